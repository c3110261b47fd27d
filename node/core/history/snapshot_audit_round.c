/* snapshot_audit_round: the node that seals a snapshot asks all storage nodes for their audits, and
 * repeats the question until a majority of every partition is done
 * (protocol/snapshot-sealing.md#audit). It gives up when no node has been working for IDLE_MS; the
 * snapshot is then not listed. */
#include "core/history/snapshot_audit_priv.h"
#include "core/members/members.h"
#include "core/view/view.h"

#include <stdlib.h>

enum {
    PAUSE_MS = 100,
    URGENT_MS = 3000, /* from then on, nodes that are catching up must audit too */
    IDLE_MS = 3000,
    LONGEST_MS = 600000,
    ROUNDS_AT_ONCE = 2 /* the keeper's, and that of a named or held snapshot */
};

struct audit_round {
    pool_handle handle;
    enum seal_step step;
    uint64_t at_us;
    members_done_fn *done;
    uint64_t done_handle;
    /* Monotonic times of the start, and when a node was last working. */
    uint64_t began_us, worked_us;
    bool urgent;
    struct timer pause;
};

void audit_rounds_init(struct audit *audit)
{
    pool_init(&audit->rounds, sizeof(struct audit_round), ROUNDS_AT_ONCE);
}

bool audit_covers(const struct core *core, uint64_t at_us)
{
    return !protocol_allows(core, PROTOCOL_AUDITS) || core->history->audit->covered_us >= at_us;
}

bool audit_reply_take(struct core *core, const struct rpc_answer *answer, node_id from,
                      struct audit_reply *ret)
{
    if (answer->status != TOYSTORE_OK || !audit_reply_decode(answer->result, ret))
        return false;
    struct view view = view_of(core, 0);
    snapshot_clock_observe(core, ret->view.marks);
    if (ret->status == TOYSTORE_STALE)
        view_adopt(core, 0, &ret->view, from, REPLICA_TIMEOUT_MS, NULL, 0);
    return ret->status == TOYSTORE_OK && ret->done.size == view_ring_size(core) &&
           ret->view.oldest == view.oldest && ret->view.newest == view.newest;
}

enum toystore_status audit_reply_status(const struct rpc_answer *answer,
                                        const struct audit_reply *reply)
{
    if (answer->status != TOYSTORE_OK)
        return answer->status;
    return reply->status != TOYSTORE_OK ? (enum toystore_status)reply->status : TOYSTORE_STALE;
}

struct obstacle audit_obstacle(const struct core *core)
{
    return core->history->audit->obstacle;
}

bool audit_is_delayed(const struct core *core, struct obstacle *ret_obstacle)
{
    const struct audit_round *round;
    *ret_obstacle = audit_obstacle(core);
    POOL_EACH(round, &core->history->audit->rounds)
    {
        if (core->now_us > round->began_us + URGENT_MS * 1000ULL)
            return true;
    }
    return false;
}

/* What one node has answered. */
struct auditor {
    node_id id;
    bool busy;
    /* The node's audit state for each partition; empty if its answer is unusable. */
    struct slice done;
    struct obstacle obstacle; /* why the node has not audited its remaining partitions */
};

static struct auditor auditor_of(struct core *core, const struct rpc_answer *answer)
{
    struct audit_reply reply = {.status = TOYSTORE_UNKNOWN};
    struct audit_obstacle_reply longer;
    struct auditor auditor = {.id = answer->from, .obstacle.member = answer->from};
    if (!audit_reply_take(core, answer, answer->from, &reply)) {
        auditor.obstacle =
            obstacle_of_status(core, answer->from, audit_reply_status(answer, &reply));
        return auditor;
    }
    auditor.done = reply.done;
    auditor.busy = reply.busy;
    if (audit_obstacle_reply_decode(answer->result, &longer))
        auditor.obstacle = obstacle_from_wire(longer.cause, longer.member);
    return auditor;
}

static struct obstacle obstacle_of_replica(const struct core *core, uint32_t partition, node_id id,
                                           const struct auditor *auditors, size_t count)
{
    if (rpc_reachable(core, id) && !view_reachable(core, partition, id))
        return (struct obstacle){CAUSE_RECOVERING, id};
    for (size_t i = 0; i < count; i++)
        if (auditors[i].id == id)
            return auditors[i].obstacle;
    return obstacle_of_status(core, id, TOYSTORE_UNAVAILABLE);
}

/* Returns false with an obstacle among the replicas of a partition that lacks its majority. */
static bool has_majorities(const struct core *core, const struct auditor *auditors, size_t count,
                           struct obstacle *ret_obstacle)
{
    bool has_all = true;
    node_id full = 0;
    *ret_obstacle = (struct obstacle){0};
    for (uint32_t partition = 0; partition < view_ring_size(core); partition++) {
        struct electorate electorate;
        uint32_t audited = 0;
        view_electorate(core, partition, 0, 0, &electorate);
        for (size_t i = 0; i < count; i++) {
            int index = electorate_index(&electorate, auditors[i].id);
            if (index >= 0 && auditors[i].done.size > 0 && auditors[i].done.data[partition] != 0)
                audited |= 1U << index;
        }
        if (electorate_has(&electorate, audited, QUORUM_MAJORITY))
            continue;
        has_all = false;
        for (unsigned i = 0; i < electorate.member_count; i++)
            if ((audited >> i & 1) == 0 && !gone_is(core, electorate.members[i]))
                obstacle_prefer(
                    ret_obstacle,
                    obstacle_of_replica(core, partition, electorate.members[i], auditors, count));
        for (unsigned i = 0; i < electorate.member_count; i++)
            if ((audited >> i & 1) == 0 && rpc_reachable(core, electorate.members[i]) &&
                members_condition(core, electorate.members[i])->disk_full)
                full = electorate.members[i];
    }
    /* Beside a node that is down, a full one is needed, and cannot store the records that it lacks.
     * A command that deletes must learn that waiting is in vain. */
    if (full != 0 && ret_obstacle->cause == CAUSE_DOWN)
        *ret_obstacle = (struct obstacle){CAUSE_NO_SPACE, full};
    return has_all;
}

static void round_ask(struct core *core, struct timer *timer);

static void round_on_replies(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                             size_t count)
{
    struct audit *audit = core->history->audit;
    struct audit_round *round = pool_get(&audit->rounds, handle);
    struct auditor *auditors = base_alloc(count * sizeof *auditors);
    bool busy = false;
    for (size_t i = 0; i < count; i++) {
        auditors[i] = auditor_of(core, &answers[i]);
        busy = busy || auditors[i].busy;
    }
    if (has_majorities(core, auditors, count, &audit->obstacle))
        audit->covered_us = max_u64(audit->covered_us, round->at_us);
    free(auditors);
    if (busy)
        round->worked_us = core->now_us;
    if (audit_covers(core, round->at_us) || core->now_us > round->worked_us + IDLE_MS * 1000ULL ||
        core->now_us > round->began_us + LONGEST_MS * 1000ULL) {
        seal_send(core, round->step, round->at_us, round->done, round->done_handle);
        pool_delete(&audit->rounds, handle);
        return;
    }
    bool at_once = busy || !round->urgent;
    round->urgent = round->urgent || !busy || core->now_us > round->began_us + URGENT_MS * 1000ULL;
    timer_set_after_ms(core, &round->pause, at_once ? 0 : PAUSE_MS, round_ask);
}

static void round_ask(struct core *core, struct timer *timer)
{
    const struct audit_round *round = container_of(timer, struct audit_round, pause);
    size_t count;
    node_id *ids = seal_members(core, true, &count);
    members_call(
        core, ids, count, METHOD_AUDIT,
        RPC_PARAMS(audit_request,
                   {.view = view_of(core, 0), .at_us = round->at_us, .urgent = round->urgent}),
        AUDIT_TIMEOUT_MS, round_on_replies, round->handle);
    free(ids);
}

void audit_round(struct core *core, enum seal_step step, uint64_t at_us, members_done_fn *done,
                 uint64_t handle)
{
    pool_handle own;
    struct audit_round *round = pool_new(&core->history->audit->rounds, &own);
    assert(round != NULL);
    *round = (struct audit_round){.handle = own,
                                  .step = step,
                                  .at_us = at_us,
                                  .done = done,
                                  .done_handle = handle,
                                  .began_us = core->now_us,
                                  .worked_us = core->now_us};
    round_ask(core, &round->pause);
}
