/* swim_self: what others say of this node. A suspicion is refuted; news of another process under
 * this node's id is old (our last process), or shows that the data directory has a twin
 * (protocol/rollbacks.md#detecting-a-rollback). */
#include "core/members/identity.h"
#include "core/members/rollback_detection.h"
#include "core/rpc/rpc.h"
#include "core/swim/swim_priv.h"

void swim_refute(struct core *core, uint64_t accused_incarnation)
{
    core->self.incarnation = max_u64(core->self.incarnation, accused_incarnation) + 1;
    core->swim->refutes++;
    identity_save(core);
    gossip_queue(core, core->members->list[0]);
}

static bool is_own_start(const struct core *core, uint64_t nonce)
{
    for (size_t i = 0; i < core->nonce_count; i++)
        if (core->nonces[i] == nonce)
            return true;
    return core->nonce_count == NONCES_MAX; /* it may be one that was forgotten */
}

static bool is_new(const struct core *core)
{
    return core->now_us - core->swim->started_us < NEW_PROBES * swim_interval_us(core);
}

/* A process that outbids us again and again lives. The later of the two stops itself. */
static void on_rival(struct core *core, const struct member *rival)
{
    struct swim *swim = core->swim;
    if (rival->incarnation <= swim->rival_incarnation)
        return;
    swim->rival_incarnation = rival->incarnation;
    if (++swim->rival_claims < RIVAL_CLAIMS_MAX)
        return;
    if (!is_own_start(core, rival->nonces[0]) &&
        (is_own_start(core, rival->nonces[1]) ||
         session_compare(&core->session, &rival->session) <= 0))
        return;
    /* A recent copy is not behind yet, but must not take over when its original next stops. */
    if (core->config.storing)
        identity_stop_duplicate(core, &rival->rpc);
    else
        core_stop(core, -EEXIST,
                  "this member runs already, at %s:%u; stop that process, or use another --data",
                  rival->rpc.host, rival->rpc.port);
}

static bool is_unknown_start(const struct core *core, const struct member *member)
{
    return core->config.storing && is_new(core) && !is_own_start(core, member->nonces[0]);
}

/* A start of this node that this directory does not know, and that is over: the directory is older
 * than its node. What it has forgotten the others have. */
static void on_later_start(struct core *core, const struct member *member)
{
    identity_add_start(core, member->nonces[0]);
    core->hooks->outdated(core, member->layout_newest, (struct resume){0});
}

void swim_hear_own_past(struct core *core, const struct member *member)
{
    if (!core->swim->left && !core->clean_marked && is_unknown_start(core, member))
        on_later_start(core, member);
}

/* Nobody else can say which of the two is the copy. Who was told to join ends, and keeps its data;
 * the other one, which founded the cluster, goes on. */
static void on_twin(struct core *core, const struct member *twin)
{
    if (core->config.seed_count > 0)
        core_stop(
            core, -EEXIST,
            "the node at %s:%u has the same data directory as this one, which must be a copy: "
            "to begin as a new member, start with another --data",
            twin->rpc.host, twin->rpc.port);
}

static bool is_alone(const struct core *core)
{
    for (size_t i = 1; i < core->members->count; i++)
        if (core->members->list[i]->own.storing)
            return false;
    return true;
}

/* The members have confirmed this directory, so the other process has just started too. It stops by
 * itself if it is behind. If the members follow it instead, they will say that this one is. */
static void ask_again(struct core *core, node_id member)
{
    if (member != core->id)
        rpc_ping(core, member, TELL_TIMEOUT_MS, NULL, 0);
    join_exchange_soon(core);
}

void swim_hear_of_self(struct core *core, const struct news *news)
{
    const struct member *member = &news->member;
    bool ours = session_compare(&member->session, &core->session) == 0;
    bool alive = member->state == TOYSTORE_ALIVE;
    if (core->swim->left)
        return;
    bool unknown = !ours && is_unknown_start(core, member);
    /* A copy of a running node knows that node's start, but not how far it has come. */
    bool behind = !ours && is_new(core) && progress_was_behind(core, member->nonces[0]);
    if (unknown || behind) {
        bool elsewhere = alive && !address_equal(&member->rpc, &core->self.rpc);
        if (core->clean_marked)
            return;
        if (elsewhere && is_alone(core)) {
            on_twin(core, member);
            return;
        }
        if (elsewhere && (behind || !progress_is_confirmed(core))) {
            identity_stop_duplicate(core, &member->rpc);
            return;
        }
        if (elsewhere)
            ask_again(core, news->from);
        else if (unknown)
            on_later_start(core, member);
    }
    if (member->incarnation < core->self.incarnation || (ours && alive))
        return;
    if (!ours && alive)
        on_rival(core, member);
    if (ours)
        swim_awareness(core, 1);
    if (!core->stopped)
        swim_refute(core, member->incarnation);
}
