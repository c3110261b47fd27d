/* durability_barrier: makes the contents of a sealed snapshot durable before it is listed
 * (protocol/snapshot-durability.md#the-barrier). This is the side of the node that takes the
 * snapshot.
 *
 * Normal path: every storage node flushes its disks and reports that it is intact. Each write is
 * then durable on the nodes that acknowledged it.
 * If a node fails, is slow or is not intact, the nodes also verify their journals. The barrier is
 * passed when those that have done so include an acknowledger of every write. */
#include "core/history/cluster_snapshots_priv.h"
#include "core/members/members.h"
#include "core/view/view.h"

#include <stdlib.h>

enum { FLUSH_PATIENCE_MS = 2000 };

enum progress { UNASKED, OPEN, SUCCEEDED, FAILED, SILENT, RECOVERING };

struct barrier_node {
    node_id id;
    /* Progress of the node's flush, which succeeds only if it has lost no write, and of its journal
     * verification. */
    enum progress flush, verify;
    struct journal_mark mark; /* the node's journal position at its flush; ms 0: none */
    struct obstacle obstacle; /* why the node has not verified its journal */
};

struct barrier {
    pool_handle handle;
    struct barrier_node *nodes;
    size_t count;
    uint64_t at_us;
    bool verifies;
    struct timer patience;
    barrier_done_fn *done;
};

void barriers_init(struct pool *barriers)
{
    pool_init(barriers, sizeof(struct barrier), 2); /* for a take, and for the keeper */
}

void barriers_free(struct pool *barriers)
{
    struct barrier *barrier;
    POOL_EACH(barrier, barriers)
    {
        free(barrier->nodes);
    }
    pool_free(barriers);
}

node_id *barrier_members(const struct core *core, size_t *ret_count)
{
    const struct layout *oldest = view_oldest(core), *newest = view_newest(core);
    node_id *ids = base_alloc(
        (oldest->member_count + newest->member_count + members_count(core) + 1) * sizeof *ids);
    size_t count = 0;
    for (size_t i = 0; i < newest->member_count; i++)
        if (!gone_is(core, newest->members[i].id))
            ids[count++] = newest->members[i].id;
    for (size_t i = 0; i < oldest->member_count; i++)
        if (!layout_find(newest, oldest->members[i].id) && !gone_is(core, oldest->members[i].id))
            ids[count++] = oldest->members[i].id;
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (member->storing && members_alive(core, member->id) && !gone_is(core, member->id) &&
            view_was_in(core, member->id) && !layout_find(newest, member->id) &&
            !layout_find(oldest, member->id))
            ids[count++] = member->id;
    }
    if (count == 0)
        ids[count++] = newest->members[0].id;
    *ret_count = count;
    return ids;
}

static void ask_node(struct core *core, const struct barrier *barrier, size_t index,
                     enum barrier_step step, rpc_done_fn *done)
{
    const struct barrier_node *node = &barrier->nodes[index];
    rpc_call(core, node->id, METHOD_BARRIER,
             RPC_PARAMS(barrier_request, {.step = step,
                                          .at_us = barrier->at_us,
                                          .start = node->mark.start,
                                          .mark_ms = node->mark.ms}),
             SYNC_TIMEOUT_MS, done, barrier->handle, index);
}

/* ---- the outcome ---- */

static size_t count_flushes(const struct barrier *barrier, enum progress progress)
{
    size_t count = 0;
    for (size_t i = 0; i < barrier->count; i++)
        count += barrier->nodes[i].flush == progress;
    return count;
}

static size_t count_verifications(const struct barrier *barrier, enum progress progress)
{
    size_t count = 0;
    for (size_t i = 0; i < barrier->count; i++)
        count += barrier->nodes[i].verify == progress;
    return count;
}

/* A sloppy put can be on any w nodes, so fewer than w may be left out, unless they are silent.
 * A node that has lost state may not have the put any more, so it counts like a silent one. */
static bool enough_have_verified(const struct core *core, const struct barrier *barrier)
{
    node_id *ids = base_alloc(barrier->count * sizeof *ids);
    size_t count = 0;
    for (size_t i = 0; i < barrier->count; i++)
        if (barrier->nodes[i].verify == SUCCEEDED)
            ids[count++] = barrier->nodes[i].id;
    size_t others = barrier->count - count;
    size_t excused =
        count_verifications(barrier, SILENT) + count_verifications(barrier, RECOVERING);
    bool enough = seal_blocks_every_quorum(core, ids, count) &&
                  (others < view_newest(core)->w || others == excused);
    free(ids);
    return enough;
}

/* The barrier can usually do without a silent or recovering node, so a node that has failed to
 * verify comes first. */
static struct obstacle find_obstacle(const struct barrier *barrier)
{
    struct obstacle found = {0};
    bool has_failed = count_verifications(barrier, FAILED) > 0;
    for (size_t i = 0; i < barrier->count; i++)
        if (has_failed ? barrier->nodes[i].verify == FAILED : barrier->nodes[i].verify != SUCCEEDED)
            obstacle_prefer(&found, barrier->nodes[i].obstacle);
    return found;
}

static void barrier_finish(struct core *core, struct barrier *barrier, bool passed)
{
    bool all_intact = count_flushes(barrier, SUCCEEDED) == barrier->count;
    barrier_done_fn *done = barrier->done;
    uint64_t at_us = barrier->at_us;
    struct obstacle obstacle = find_obstacle(barrier);
    for (size_t i = 0; passed && i < barrier->count; i++)
        if (barrier->nodes[i].mark.ms != 0 && (all_intact || barrier->nodes[i].verify == SUCCEEDED))
            ask_node(core, barrier, i, BARRIER_RELEASE, NULL);
    timer_cancel(core, &barrier->patience);
    free(barrier->nodes);
    pool_delete(&core->history->barriers, barrier->handle);
    done(core, at_us, passed ? NULL : &obstacle);
}

static void barrier_check(struct core *core, struct barrier *barrier)
{
    size_t intact = count_flushes(barrier, SUCCEEDED);
    if (intact == barrier->count || (barrier->verifies && enough_have_verified(core, barrier)))
        barrier_finish(core, barrier, true);
    else if (barrier->verifies && count_verifications(barrier, OPEN) == 0 &&
             (intact + count_flushes(barrier, OPEN) < barrier->count))
        barrier_finish(core, barrier, false);
}

/* ---- the steps ---- */

static enum progress progress_of(const struct rpc_answer *answer, struct barrier_reply *ret_reply)
{
    *ret_reply = (struct barrier_reply){0};
    if (answer->status == TOYSTORE_UNAVAILABLE)
        return SILENT;
    bool decoded = answer->status == TOYSTORE_OK && barrier_reply_decode(answer->result, ret_reply);
    if (decoded && ret_reply->status == TOYSTORE_MUTE)
        return RECOVERING;
    return decoded && ret_reply->status == TOYSTORE_OK ? SUCCEEDED : FAILED;
}

/* An older node answers UNAVAILABLE without saying what it has waited for. */
static struct obstacle obstacle_of(const struct core *core, node_id id,
                                   const struct rpc_answer *answer, enum toystore_status status)
{
    struct barrier_obstacle_reply reply;
    if (answer->status != TOYSTORE_OK)
        return obstacle_of_status(core, id, answer->status);
    if (barrier_obstacle_reply_decode(answer->result, &reply) && reply.member != 0)
        return obstacle_from_wire(reply.cause, reply.member);
    return obstacle_of_status(core, id, status == TOYSTORE_UNAVAILABLE ? TOYSTORE_UNKNOWN : status);
}

static void barrier_on_verified(struct core *core, uint64_t handle, uint64_t index,
                                const struct rpc_answer *answer)
{
    struct barrier *barrier = pool_get(&core->history->barriers, handle);
    struct barrier_reply reply;
    if (barrier == NULL)
        return;
    struct barrier_node *node = &barrier->nodes[index];
    node->verify = progress_of(answer, &reply);
    node->obstacle = obstacle_of(core, node->id, answer, (enum toystore_status)reply.status);
    if (node->verify == FAILED && !members_alive(core, node->id))
        node->verify = SILENT;
    barrier_check(core, barrier);
}

static void barrier_verify(struct core *core, struct barrier *barrier)
{
    for (size_t i = 0; !barrier->verifies && i < barrier->count; i++) {
        bool alive = members_alive(core, barrier->nodes[i].id);
        barrier->nodes[i].verify = alive ? OPEN : SILENT;
        barrier->nodes[i].obstacle =
            obstacle_of_status(core, barrier->nodes[i].id, TOYSTORE_TIMEOUT);
        if (alive)
            ask_node(core, barrier, i, BARRIER_VERIFY, barrier_on_verified);
    }
    barrier->verifies = true;
}

static void barrier_on_patience(struct core *core, struct timer *timer)
{
    struct barrier *barrier = container_of(timer, struct barrier, patience);
    barrier_verify(core, barrier);
    barrier_check(core, barrier);
}

static void barrier_on_flushed(struct core *core, uint64_t handle, uint64_t index,
                               const struct rpc_answer *answer)
{
    struct barrier *barrier = pool_get(&core->history->barriers, handle);
    struct barrier_reply reply;
    if (barrier == NULL)
        return;
    struct barrier_node *node = &barrier->nodes[index];
    node->flush = progress_of(answer, &reply);
    node->mark = (struct journal_mark){reply.start, reply.mark_ms};
    if (node->flush != SUCCEEDED)
        barrier_verify(core, barrier);
    barrier_check(core, barrier);
}

void barrier_begin(struct core *core, uint64_t at_us, barrier_done_fn *done)
{
    pool_handle handle;
    size_t count;
    node_id *ids = barrier_members(core, &count);
    struct barrier *barrier = pool_new(&core->history->barriers, &handle);
    assert(barrier != NULL);
    *barrier = (struct barrier){.handle = handle,
                                .nodes = base_alloc(count * sizeof *barrier->nodes),
                                .count = count,
                                .at_us = at_us,
                                .done = done};
    bool are_reachable = true;
    for (size_t i = 0; i < count; i++) {
        bool alive = members_alive(core, ids[i]);
        are_reachable = are_reachable && alive && rpc_reachable(core, ids[i]);
        barrier->nodes[i] = (struct barrier_node){.id = ids[i], .flush = alive ? OPEN : SILENT};
        if (alive)
            ask_node(core, barrier, i, BARRIER_FLUSH, barrier_on_flushed);
    }
    free(ids);
    timer_set_after_ms(core, &barrier->patience, are_reachable ? FLUSH_PATIENCE_MS : 0,
                       barrier_on_patience);
}
