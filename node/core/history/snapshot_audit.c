/* snapshot_audit: a storage node compares its partitions with their other replicas, up to the
 * snapshot time that it has fenced (protocol/snapshot-sealing.md#audit).
 *
 * A *pass* takes each partition through these states:
 *   IDLE       no pass works on it; the next Audit request starts one
 *   PROBED     its Merkle root is with the other replicas, which fence on receipt
 *   COMPARING  it is compared with one whose root differs, and differing keys are settled
 *   COMPARED   it agrees with a majority, and waits for the keys of
 *              replica/keys_awaiting_consensus.h
 *   FINISHED   it is recorded as audited, and becomes IDLE
 *
 * A partition returns to IDLE unfinished if its view changes, or if a key cannot be settled.
 * A replica that is still copying the partition is compared only while no majority is left without
 * it. An Audit request is answered when the pass ends, or after REPLY_MS with what is done so far.
 */
#include "core/history/snapshot_audit_priv.h"
#include "core/replica/snapshot_audit_progress.h"
#include "core/view/view.h"

#include <stdlib.h>

enum { REPLY_MS = 500, REQUESTS_MAX = 256 };

struct audit_call {
    pool_handle handle;
    struct rpc_origin origin;
    uint64_t at_us;
    struct timer timer;
    /* The reply; done.data is set once it only waits for its commit. */
    struct audit_obstacle_reply reply;
    uint8_t done[PARTITIONS_MAX];
};

struct audit *audit_new(void)
{
    struct audit *audit = base_alloc(sizeof *audit);
    pool_init(&audit->calls, sizeof(struct audit_call), REQUESTS_MAX);
    audit_compare_init(audit);
    audit_rounds_init(audit);
    return audit;
}

void audit_free(struct audit *audit)
{
    for (size_t i = 0; i < SETTLER_ROUNDS_MAX; i++)
        blob_unref(&audit->settling[i].key);
    pool_free(&audit->calls);
    audit_compare_free(audit);
    pool_free(&audit->rounds);
    free(audit->partitions);
    free(audit);
}

static bool is_done(struct core *core, uint32_t partition, uint64_t at_us)
{
    struct audit_progress progress = audited_progress(core, partition);
    return view_owner(core, partition, core->id) && !view_mute(core, partition) &&
           (progress.audited_us >= at_us ||
            (progress.unaudited_us >= at_us && audited_is_learner(core, partition)));
}

/* ---- the reply ---- */

static void call_on_saved(struct core *core, const struct core_event *event, struct resume resume)
{
    struct audit_call *call = pool_get(&core->history->audit->calls, resume.handle);
    struct buf out = {0};
    call->reply.status = event->status == 0 ? TOYSTORE_OK : TOYSTORE_IO;
    audit_obstacle_reply_encode(&out, &call->reply);
    rpc_reply(core, &call->origin, &out);
    pool_delete(&core->history->audit->calls, call->handle);
}

static void call_answer(struct core *core, struct timer *timer)
{
    struct audit_call *call = container_of(timer, struct audit_call, timer);
    for (uint32_t i = 0; i < view_ring_size(core); i++)
        call->done[i] = is_done(core, i, call->at_us);
    struct obstacle obstacle = audit_own_obstacle(core);
    call->reply = (struct audit_obstacle_reply){.view = view_of(core, 0),
                                                .cause = obstacle.cause,
                                                .member = obstacle.member,
                                                .busy = core->history->audit->target_us != 0,
                                                .done = slice_of(call->done, view_ring_size(core))};
    audited_save(core, resume_to(call_on_saved, call->handle, 0));
}

/* ---- the states of a partition ---- */

static struct audit_partition *audit_partition_of(struct operation *operation)
{
    return container_of(operation, struct audit_partition, operation);
}

static void partition_finished(struct core *core, struct operation *operation)
{
    uint64_t target_us = core->history->audit->target_us;
    assert(target_us != 0);
    if (audit_partition_of(operation)->is_learner)
        audited_skip(core, (uint32_t)operation->handle, target_us);
    else
        audited_raise(core, (uint32_t)operation->handle, target_us);
    operation_move(core, operation, AUDIT_IDLE);
}

#define STATE(name) AUDIT_##name
#define TO(name)    (1U << AUDIT_##name)

#define AUDIT_STATES(S)                                                                            \
    S(IDLE, NULL, TO(PROBED) | TO(COMPARED))                                                       \
    S(PROBED, NULL, TO(COMPARING) | TO(COMPARED) | TO(IDLE))                                       \
    S(COMPARING, NULL, TO(PROBED) | TO(IDLE))                                                      \
    S(COMPARED, NULL, TO(FINISHED) | TO(IDLE))                                                     \
    S(FINISHED, partition_finished, TO(IDLE))

/* Only replicas that have the fence count, a learner compares nothing, and a partition with a key
 * that could not be settled goes no further. */
static bool partition_holds(struct operation *operation)
{
    const struct audit_partition *partition = audit_partition_of(operation);
    bool is_comparing = operation->state == AUDIT_PROBED || operation->state == AUDIT_COMPARING;
    return ((partition->behind | partition->copying | partition->compared | partition->tried) &
            ~partition->fenced) == 0 &&
           !(partition->is_learner && is_comparing) &&
           (!partition->failed || operation->state == AUDIT_IDLE);
}

OPERATION_TABLE_THAT(partition_table, "audit", AUDIT_STATES, partition_holds)

/* ---- a pass ---- */

/* Every chosen put is at a majority of the oldest layout, unless that layout has finished
 * unnoticed, which a majority of the newest would know. */
static bool is_compared(const struct audit_partition *partition,
                        const struct electorate *electorate)
{
    return (unsigned)__builtin_popcount(partition->compared & electorate->layouts[0].mask) >=
               electorate->layouts[0].maj &&
           electorate_has(electorate, partition->fenced, QUORUM_MAJORITY);
}

/* A node that is catching up would repeat that work key by key. The others usually suffice. */
static bool may_compare(struct core *core, uint32_t number)
{
    bool catching_up = replica_hinted(core) || (!view_holds(core, number) &&
                                                layout_owns(view_newest(core), number, core->id));
    return core->history->audit->urgent || !catching_up;
}

static void partition_advance(struct core *core, uint32_t number)
{
    struct audit *audit = core->history->audit;
    struct audit_partition *partition = &audit->partitions[number];
    struct electorate electorate;
    view_electorate(core, number, 0, 0, &electorate);
    if (is_compared(partition, &electorate)) {
        operation_move(core, &partition->operation, AUDIT_COMPARED);
    } else if (audit->probes == 0 && audit->syncs < AUDIT_SYNCS_MAX) {
        bool has_begun = may_compare(core, number) && audit_compare(core, number, &electorate);
        operation_move(core, &partition->operation, has_begun ? AUDIT_COMPARING : AUDIT_IDLE);
    }
}

/* A comparison with a replica that is copying can take hours, and no later time is audited before
 * the pass ends. It is therefore given up as soon as another replica has answered. */
static void partition_shorten(struct core *core, uint32_t number)
{
    struct audit_partition *partition = &core->history->audit->partitions[number];
    struct electorate electorate;
    view_electorate(core, number, 0, 0, &electorate);
    if (audit_needs_copying(core, partition, &electorate))
        return;
    audit_compare_cancel(core, number);
    operation_move(core, &partition->operation, partition->failed ? AUDIT_IDLE : AUDIT_PROBED);
}

static void pass_end(struct core *core)
{
    struct audit *audit = core->history->audit;
    struct audit_call *call;
    audit->target_us = 0;
    POOL_EACH(call, &audit->calls)
    {
        if (call->reply.done.data == NULL)
            timer_set(core, &call->timer, core->now_us, call_answer);
    }
}

static void pass_step(struct core *core, struct timer *timer)
{
    struct audit *audit = core->history->audit;
    bool blocked[PARTITIONS_MAX] = {false}, running = false;
    (void)timer;
    if (audit->target_us == 0)
        return;
    bool settling = settler_blocks(core, audit->target_us, blocked);
    for (uint32_t i = 0; i < view_ring_size(core); i++) {
        struct audit_partition *partition = &audit->partitions[i];
        struct operation *operation = &partition->operation;
        if (operation->state == AUDIT_COMPARING && partition->is_long)
            partition_shorten(core, i);
        if (operation->state == AUDIT_PROBED || operation->state == AUDIT_COMPARED) {
            struct view view = view_of(core, i);
            if (!view_at_least(&partition->view, &view) || view_mute(core, i))
                operation_move(core, operation, AUDIT_IDLE);
        }
        if (operation->state == AUDIT_PROBED)
            partition_advance(core, i);
        if (operation->state == AUDIT_COMPARED && (!blocked[i] || !settling))
            operation_move(core, operation, blocked[i] ? AUDIT_IDLE : AUDIT_FINISHED);
        running = running || operation->state != AUDIT_IDLE;
    }
    if (!running)
        pass_end(core);
}

void audit_wake(struct core *core)
{
    if (core->history->audit->target_us != 0)
        timer_set(core, &core->history->audit->step, core->now_us, pass_step);
}

static void pass_begin(struct core *core)
{
    struct audit *audit = core->history->audit;
    if (audit->partitions == NULL)
        audit->partitions = base_alloc(view_ring_size(core) * sizeof *audit->partitions);
    audit->target_us = core->snapshot_clock.marks.fence_us;
    audit->pass++;
    for (uint32_t i = 0; i < view_ring_size(core); i++) {
        struct audit_partition *partition = &audit->partitions[i];
        struct electorate electorate;
        view_electorate(core, i, 0, 0, &electorate);
        int self = electorate_index(&electorate, core->id);
        if (self < 0 || view_mute(core, i) || is_done(core, i, audit->target_us))
            continue;
        assert(partition->operation.state == AUDIT_IDLE);
        *partition =
            (struct audit_partition){.operation = {.table = &partition_table, .handle = i},
                                     .view = view_of(core, i),
                                     .fenced = 1U << self,
                                     .copying = audited_is_copying(core, i) ? 1U << self : 0,
                                     .compared = 1U << self,
                                     .is_learner = audited_is_learner(core, i)};
        operation_move(core, &partition->operation,
                       partition->is_learner ? AUDIT_COMPARED : AUDIT_PROBED);
    }
    audit_probe(core);
    audit_wake(core);
}

static bool has_long_comparison(const struct core *core)
{
    const struct audit_partition *partitions = core->history->audit->partitions;
    for (uint32_t i = 0; i < view_ring_size(core); i++)
        if (partitions[i].operation.state == AUDIT_COMPARING && partitions[i].is_long)
            return true;
    return false;
}

bool audit_admit(struct core *core, const struct rpc_request *request, const struct view *view)
{
    if (!core->config.storing || !protocol_allows(core, PROTOCOL_AUDITS)) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE, "not ready for snapshots");
        return false;
    }
    snapshot_clock_observe(core, view->marks);
    enum admit admit = view_admit_layouts(core, view->oldest, view->newest, request);
    if (admit == ADMIT_STALE)
        RPC_REPLY(core, &request->origin, audit_reply,
                  {.status = TOYSTORE_STALE, .view = view_of(core, 0)});
    return admit == ADMIT_OK;
}

void audit_handle(struct core *core, const struct rpc_request *request)
{
    struct audit *audit = core->history->audit;
    struct audit_request in;
    pool_handle handle;
    if (!audit_request_decode(request->params, &in) || in.at_us == 0 ||
        in.at_us > SNAPSHOT_MARK_MAX) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Audit");
        return;
    }
    if (!audit_admit(core, request, &in.view))
        return;
    struct audit_call *call = pool_new(&audit->calls, &handle);
    if (call == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many requests");
        return;
    }
    call->handle = handle;
    call->origin = request->origin;
    call->at_us = in.at_us;
    timer_set_after_ms(core, &call->timer, REPLY_MS, call_answer);
    snapshot_clock_observe(core, (struct snapshot_marks){.fence_us = in.at_us});
    audit->urgent = in.urgent;
    if (audit->target_us == 0)
        pass_begin(core);
    else if (audit->probes == 0 && has_long_comparison(core))
        audit_probe(core);
}
