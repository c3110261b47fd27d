/* cluster_bootstrap: bootstrap with --expect N, by which nodes with the same seeds create exactly
 * one cluster (protocol/bootstrap.md#creating-a-cluster).
 *
 * A node that is in no cluster polls in rounds. It asks every address of every seed, and every
 * storage node that it has heard of, whether that node is empty. Its seed set is the ids of itself
 * and of the nodes that answered for its seeds; each answer carries the hash of the sender's own.
 *
 * A question that fails is repeated within the round, if the round needs its answer. One slow
 * message thus delays a round, and does not spoil it. Otherwise no cluster would arise until the
 * messages between all pairs of seeds were fast at once.
 *
 * A node creates the cluster at the end of a round in which
 *   1. every seed answered, and at least N nodes in all, and each of them is empty;
 *   2. its seed set was the same as in the round before, and every seed reported that same set;
 *   3. it has the lowest id of the set.
 *
 * Why two nodes X and Y cannot both do so: by 2, each is a seed of the other, and by 3 their sets
 * differ. A node's reported set is fixed during a round, and after its last round the node is not
 * empty. So X reported Y's set before X's last round, and Y reported X's set before Y's last round.
 * But each of these reports is made during the other's last round, so each round would begin before
 * the other. No timing and no stored state is involved: lost messages and restarts only delay it.
 * The proof needs only that an answer is given during the round that uses it, however often the
 * question was asked. So it also covers nodes of releases that ask once in a round.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/byte_order.h"
#include "core/members/members.h"
#include "core/move/move_priv.h"

enum {
    POLL_TIMEOUT_MS = 2000,
    RETRY_TIMEOUT_MS = 5000,
    RETRY_PAUSE_MS = 200,
    PATIENCE_MS = 12000,      /* from the first question to the last repetition */
    REFUSAL_MS = 500,         /* a question that fails sooner has met a closed port, not a delay */
    REFUSALS_MAX = 3,         /* a single one may be the pause between two connections */
    ROUND_TIMEOUT_MS = 30000, /* name lookups have no timeout of their own */
    POLLS_MAX = MEMBERS_MAX + TOYSTORE_SEEDS_MAX * 16,
    NO_SEED = TOYSTORE_SEEDS_MAX,
};

/* The first four are sent as empty_reply.state. */
enum poll_state {
    POLL_EMPTY,
    POLL_IN_CLUSTER,
    POLL_KNOWS_CLUSTER, /* it is empty, but has heard of a storage node that is in a cluster */
    POLL_CLIENT,
    POLL_WAITING,
    POLL_FAILED, /* the question may be repeated */
    POLL_SILENT, /* it will not be, in this round */
    POLL_OLDER,
    POLL_TWIN,
};

struct poll {
    struct address address;
    unsigned seed; /* index of the polled seed in the configuration, or NO_SEED */
    enum poll_state state;
    node_id id;
    uint32_t expects;
    uint64_t seed_set;
    uint64_t first_asked_us, asked_us;
    unsigned tries, refusals;
};

struct expect {
    uint64_t round;    /* number of the polling round, so that late answers are ignored */
    uint64_t until_us; /* deadline of the running round; 0: none runs */
    uint64_t next_us;
    uint64_t seed_set; /* hash of the seeds' node ids in the last round; 0: a seed did not answer */
    bool resolving[TOYSTORE_SEEDS_MAX];
    struct poll polls[POLLS_MAX];
    size_t poll_count;
    char reason[400];      /* why the last round created no cluster */
    struct address silent; /* the unresponsive address that `reason` names; port 0: none */
};

/* Records a printf-style reason why this node does not create the cluster yet, and returns
 * false. */
__attribute__((format(printf, 2, 3))) static bool wait_because(struct core *core,
                                                               const char *format, ...)
{
    struct expect *expect = core->move->expect;
    va_list args;
    va_start(args, format);
    vsnprintf(expect->reason, sizeof expect->reason, format, args);
    va_end(args);
    expect->silent.port = 0;
    return false;
}

/* ---- answering ---- */

/* Returns a known storage node that belongs to a cluster, or NULL. Dead members count too: their
 * disks hold the cluster. */
static const struct member *member_in_cluster(const struct core *core)
{
    static const uint8_t none[CLUSTER_ID_SIZE];
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (member->storing && memcmp(member->cluster, none, sizeof none) != 0)
            return member;
    }
    return NULL;
}

static enum poll_state own_state(const struct core *core)
{
    if (!core->config.storing)
        return POLL_CLIENT;
    if (move_in_cluster(core))
        return POLL_IN_CLUSTER;
    return member_in_cluster(core) != NULL ? POLL_KNOWS_CLUSTER : POLL_EMPTY;
}

void move_handle_empty(struct core *core, const struct rpc_request *request)
{
    const struct expect *expect = core->move->expect;
    struct empty_request ask;
    if (!empty_request_decode(request->params, &ask)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Empty");
        return;
    }
    core_log(core, LOG_DEBUG, "a node with --expect %u asks whether this one is empty",
             ask.expects);
    RPC_REPLY(core, &request->origin, empty_reply,
              {.status = TOYSTORE_OK,
               .state = own_state(core),
               .session = core->session,
               .expects = core->config.expect,
               .seed_set = expect != NULL ? expect->seed_set : 0});
}

/* ---- asking ---- */

static void poll_on_answer(struct core *core, uint64_t round, uint64_t index,
                           const struct rpc_answer *answer)
{
    struct expect *expect = core->move->expect;
    struct empty_reply reply;
    if (round != expect->round)
        return;
    struct poll *poll = &expect->polls[index];
    poll->state = answer->status == TOYSTORE_NO_METHOD ? POLL_OLDER : POLL_FAILED;
    poll->refusals += core->now_us - poll->asked_us < REFUSAL_MS * 1000ULL;
    if (answer->status != TOYSTORE_OK || !empty_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK || reply.state > POLL_CLIENT)
        return;
    bool twin = answer->from == core->id && session_compare(&reply.session, &core->session) != 0;
    poll->state = twin ? POLL_TWIN : (enum poll_state)reply.state;
    poll->id = answer->from;
    poll->expects = reply.expects;
    poll->seed_set = reply.seed_set;
    if (address_equal(&poll->address, &expect->silent))
        wait_because(core, "the seeds are being confirmed");
}

static void poll_ask(struct core *core, size_t index)
{
    struct expect *expect = core->move->expect;
    struct poll *poll = &expect->polls[index];
    unsigned timeout_ms = poll->tries++ == 0 ? POLL_TIMEOUT_MS : RETRY_TIMEOUT_MS;
    poll->state = POLL_WAITING;
    poll->asked_us = core->now_us;
    rpc_call_address(core, &poll->address, METHOD_EMPTY,
                     RPC_PARAMS(empty_request, {.expects = core->config.expect}), timeout_ms,
                     poll_on_answer, expect->round, index);
}

static void poll_begin(struct core *core, const struct address *address, unsigned seed)
{
    struct expect *expect = core->move->expect;
    if (expect->poll_count == POLLS_MAX) {
        expect->until_us = core->now_us; /* the round is given up */
        return;
    }
    size_t index = expect->poll_count++;
    struct poll *poll = &expect->polls[index];
    *poll = (struct poll){.address = *address, .seed = seed, .first_asked_us = core->now_us};
    /* Behind NAT a node may not reach its own advertised address. */
    if (address_equal(address, &core->self.gossip)) {
        poll->state = POLL_EMPTY;
        poll->id = core->id;
        return;
    }
    poll_ask(core, index);
}

static void round_on_resolved(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct expect *expect = core->move->expect;
    if (resume.handle != expect->round)
        return;
    if (event->status == 0)
        poll_begin(core, &event->from, (unsigned)resume.index);
    expect->resolving[resume.index] = event->more;
}

static void round_begin(struct core *core)
{
    struct expect *expect = core->move->expect;
    expect->poll_count = 0;
    expect->until_us = core->now_us + ROUND_TIMEOUT_MS * 1000ull;
    for (unsigned i = 0; i < core->config.seed_count; i++) {
        struct action *action = core_act(core, ACTION_RESOLVE);
        action->resume = resume_to(round_on_resolved, expect->round, i);
        action->text = base_string(slice_str(core->config.seeds[i]));
        expect->resolving[i] = true;
    }
    for (size_t i = 1; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (member->storing && members_alive(core, member->id))
            poll_begin(core, &member->gossip, NO_SEED);
    }
}

static bool round_is_complete(const struct core *core)
{
    const struct expect *expect = core->move->expect;
    for (unsigned i = 0; i < core->config.seed_count; i++)
        if (expect->resolving[i])
            return false;
    for (size_t i = 0; i < expect->poll_count; i++)
        if (expect->polls[i].state == POLL_WAITING || expect->polls[i].state == POLL_FAILED)
            return false;
    return true;
}

/* ---- deciding ---- */

static bool is_ipv6(const struct address *address)
{
    return strchr(address->host, ':') != NULL;
}

/* Whether the seed has answered in this round; if not, records the reason for waiting. A name may
 * stand for several nodes, so all of its addresses must answer, except those of the IP version that
 * this node does not use. */
static bool seed_has_answered(struct core *core, unsigned seed)
{
    struct expect *expect = core->move->expect;
    const struct poll *silent = NULL;
    bool answered = false;
    for (size_t i = 0; i < expect->poll_count; i++) {
        const struct poll *poll = &expect->polls[i];
        if (poll->seed != seed)
            continue;
        if (poll->state != POLL_SILENT)
            answered = true;
        else if (silent == NULL || is_ipv6(&poll->address) == is_ipv6(&core->self.gossip))
            silent = poll;
    }
    if (silent != NULL && (!answered || is_ipv6(&silent->address) == is_ipv6(&core->self.gossip))) {
        wait_because(core,
                     "seed %s does not answer at %s:%u. Every seed must answer, because it may "
                     "hold an existing cluster",
                     core->config.seeds[seed], silent->address.host, silent->address.port);
        expect->silent = silent->address;
        return false;
    }
    return answered ||
           wait_because(core, "the name of seed %s does not resolve", core->config.seeds[seed]);
}

/* Returns true if a polled node's state allows a new cluster to be formed. A node that is not a
 * seed matters only if it shows an existing cluster. */
static bool poll_allows(struct core *core, const struct poll *poll)
{
    static const char *const problems[] = {
        [POLL_IN_CLUSTER] = "is in a cluster, which this node will join",
        [POLL_KNOWS_CLUSTER] = "knows a member of an existing cluster; see its log",
        [POLL_CLIENT] = "is a client; a seed of a new cluster must be a storage node",
        [POLL_OLDER] = "runs an older toystore without --expect; upgrade it",
        [POLL_TWIN] = "runs on a copy of this node's data directory; empty one of the two",
    };
    bool is_seed = poll->seed != NO_SEED;
    if (poll->state == POLL_EMPTY && is_seed && poll->id != core->id && poll->expects == 0)
        return wait_because(core, "seed %s was started without --expect; give it to every seed",
                            core->config.seeds[poll->seed]);
    if (poll->state == POLL_EMPTY || poll->state == POLL_SILENT ||
        (!is_seed && (poll->state == POLL_CLIENT || poll->state == POLL_OLDER)))
        return true;
    return wait_because(core, "the node at %s:%u %s", poll->address.host, poll->address.port,
                        problems[poll->state]);
}

static int compare_ids(const void *a, const void *b)
{
    const node_id *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

/* Fills `ids` with the sorted, distinct ids of this node and of the polled nodes that are empty
 * (only seeds if `seeds_only`). Returns their number. */
static size_t empty_nodes(const struct core *core, bool seeds_only, node_id ids[POLLS_MAX + 1])
{
    const struct expect *expect = core->move->expect;
    size_t count = 0, distinct = 1;
    ids[count++] = core->id;
    for (size_t i = 0; i < expect->poll_count; i++)
        if (expect->polls[i].state == POLL_EMPTY &&
            (!seeds_only || expect->polls[i].seed != NO_SEED))
            ids[count++] = expect->polls[i].id;
    qsort(ids, count, sizeof *ids, compare_ids);
    for (size_t i = 1; i < count; i++)
        if (ids[i] != ids[distinct - 1])
            ids[distinct++] = ids[i];
    return distinct;
}

static uint64_t hash_ids(const node_id *ids, size_t count)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < count; i++) {
        uint8_t bytes[sizeof *ids];
        store_le(bytes, ids[i], sizeof bytes);
        hash = hash64_seeded(slice_of(bytes, sizeof bytes), hash);
    }
    return hash | 1; /* never 0 */
}

static bool seeds_agree(struct core *core)
{
    const struct expect *expect = core->move->expect;
    for (size_t i = 0; i < expect->poll_count; i++) {
        const struct poll *poll = &expect->polls[i];
        if (poll->seed == NO_SEED || poll->state != POLL_EMPTY || poll->id == core->id ||
            poll->seed_set == expect->seed_set)
            continue;
        return wait_because(core,
                            poll->seed_set == 0
                                ? "seed %s waits for one of its own seeds; see its log"
                                : "the seeds create the cluster if they all list each other. The "
                                  "seeds of %s are not this node and its seeds",
                            core->config.seeds[poll->seed]);
    }
    return true;
}

/* Whether this node may create the cluster after a complete round of polls, by the three rules at
 * the top of this file. Updates the hash of the seed set, and records the reason for a refusal. */
static bool round_allows_founding(struct core *core)
{
    struct expect *expect = core->move->expect;
    const struct member *member = member_in_cluster(core);
    node_id ids[POLLS_MAX + 1];
    uint64_t reported = expect->seed_set;
    expect->seed_set = 0;
    if (member != NULL && members_alive(core, member->id))
        return wait_because(core, "%s is in a cluster, which this node will join", member->name);
    if (member != NULL)
        return wait_because(
            core,
            "%s (%s:%u) is a member of an existing cluster. If that cluster is gone "
            "for good, stop all waiting nodes and empty their data directories",
            member->name, member->gossip.host, member->gossip.port);
    for (unsigned i = 0; i < core->config.seed_count; i++)
        if (!seed_has_answered(core, i))
            return false;
    for (size_t i = 0; i < expect->poll_count; i++)
        if (!poll_allows(core, &expect->polls[i]))
            return false;
    size_t count = empty_nodes(core, true, ids);
    bool lowest = ids[0] == core->id;
    expect->seed_set = hash_ids(ids, count);
    count = empty_nodes(core, false, ids);
    if (count < core->config.expect)
        return wait_because(core, "%zu of %u nodes have answered; start the others", count,
                            core->config.expect);
    if (!seeds_agree(core))
        return false;
    if (lowest && core->config.witness)
        return wait_because(core, "a witness cannot create it; give a data node as a seed");
    if (!lowest)
        return wait_because(core, "the seed with the lowest id creates it; see the seeds' logs");
    return expect->seed_set == reported || wait_because(core, "the seeds are being confirmed");
}

/* ---- repeating ---- */

static bool poll_is_answered(const struct poll *poll)
{
    return poll->state != POLL_WAITING && poll->state != POLL_FAILED && poll->state != POLL_SILENT;
}

/* Whether the round fails without an answer to this poll; compare seed_has_answered(). */
static bool poll_is_needed(const struct core *core, const struct poll *poll)
{
    const struct expect *expect = core->move->expect;
    node_id ids[POLLS_MAX + 1];
    if (poll->seed == NO_SEED)
        return empty_nodes(core, false, ids) < core->config.expect;
    if (is_ipv6(&poll->address) == is_ipv6(&core->self.gossip))
        return true;
    for (size_t i = 0; i < expect->poll_count; i++)
        if (expect->polls[i].seed == poll->seed && poll_is_answered(&expect->polls[i]))
            return false;
    return true;
}

/* A node that only refuses connections is down. Giving it up early lets the log say so at once, and
 * the next round resolve its name again. */
static bool poll_has_hope(const struct core *core, const struct poll *poll)
{
    bool is_down = poll->refusals == poll->tries && poll->refusals >= REFUSALS_MAX;
    return !is_down && core->now_us - poll->first_asked_us < PATIENCE_MS * 1000ULL;
}

static void round_repeat_failed(struct core *core)
{
    struct expect *expect = core->move->expect;
    for (size_t i = 0; i < expect->poll_count; i++) {
        struct poll *poll = &expect->polls[i];
        if (poll->state != POLL_FAILED)
            continue;
        if (!poll_has_hope(core, poll) || !poll_is_needed(core, poll))
            poll->state = POLL_SILENT;
        else if (core->now_us - poll->asked_us >= RETRY_PAUSE_MS * 1000ULL)
            poll_ask(core, i);
    }
}

bool expect_step(struct core *core)
{
    if (core->config.expect == 0 || !core->config.storing || core->stopping ||
        move_in_cluster(core))
        return false;
    if (core->move->expect == NULL) {
        core->move->expect = base_alloc(sizeof *core->move->expect);
        wait_because(core, "the seeds have not answered yet");
    }
    struct expect *expect = core->move->expect;
    if (expect->until_us == 0) {
        if (core->now_us >= expect->next_us)
            round_begin(core);
        return false;
    }
    round_repeat_failed(core);
    bool overdue = core->now_us >= expect->until_us;
    if (!overdue && !round_is_complete(core))
        return false;
    expect->round++;
    expect->until_us = 0;
    expect->next_us = core->now_us + core->config.probe_interval_ms * 1000ull / 4;
    return !overdue && round_allows_founding(core);
}

const char *expect_reason(const struct core *core)
{
    return core->move->expect != NULL ? core->move->expect->reason : NULL;
}
