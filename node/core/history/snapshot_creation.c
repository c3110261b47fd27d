/* snapshot_creation: takes a named or held snapshot (protocol/snapshot-sealing.md#sealing). The
 * snapshots of one node are taken in order.
 *
 * Normal path: all members publish what they have deferred, and delegating mounts their backlogs.
 * Every storage node confirms a time shortly ahead, so all of them keep versions for it. The time
 * is recorded in the settings, all nodes fence it once it has come, its contents are made durable,
 * and it is listed.
 *
 * If a node does not confirm or fence, a time that every node keeps unasked is recorded instead,
 * and left to the keeper: a full second beyond the horizon of every node that may miss the record.
 * Before protocol version 9, if a clock is far ahead, or if sealing has failed, it is the next full
 * minute.
 */
#include "core/history/cluster_snapshots_priv.h"
#include "core/delegate/directory_delegation.h"
#include "core/state/operation.h"
#include "core/view/view.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    LEAD_US = 50000,          /* how far ahead the first time is; doubles after each refusal */
    RESERVE_LEAD_US = 200000, /* the same beyond the horizon; covers a durable put */
    TRIES_MAX = 6
};

struct take {
    struct operation op;
    struct list link;
    struct history_call *call;
    char name[SNAPSHOT_NAME_SIZE_MAX + 1];
    struct snapshot snapshot;
    /* Earlier time tried for this snapshot, which the settings may still list. */
    uint64_t recorded_us;
    uint64_t due_us; /* monotonic time at which the logical clock reaches the snapshot's time */
    uint32_t layout; /* newest layout number when the snapshot's time was confirmed */
    unsigned tries;
    enum history_refusal refusal;
    enum toystore_status status;
    char delayed[STOPPAGE_TEXT_SIZE];
    char unpublished[200]; /* why a mount with delegations may still have unpublished changes */
};

#define STATE(name) TAKE_##name
#define TO(name)    (1u << TAKE_##name)

static void take_check(struct core *core, struct operation *operation);
static void take_publish(struct core *core, struct operation *operation);
static void take_flush(struct core *core, struct operation *operation);
static void take_confirm(struct core *core, struct operation *operation);
static void take_record(struct core *core, struct operation *operation);
static void take_reserve(struct core *core, struct operation *operation);
static void take_hand_over(struct core *core, struct operation *operation);
static void take_fence(struct core *core, struct operation *operation);
static void take_sync(struct core *core, struct operation *operation);
static void take_list(struct core *core, struct operation *operation);
static void take_await(struct core *core, struct operation *operation);
static void take_done(struct core *core, struct operation *operation);

#define TAKE_STATES(S)                                                                             \
    S(QUEUED, NULL, TO(CHECK))                                                                     \
    S(CHECK, take_check, TO(PUBLISH) | TO(DONE))                                                   \
    S(PUBLISH, take_publish, TO(FLUSH))                                                            \
    S(FLUSH, take_flush, TO(CONFIRM) | TO(DONE))                                                   \
    S(CONFIRM, take_confirm, TO(CONFIRM) | TO(RECORD) | TO(RESERVE) | TO(AWAIT))                   \
    S(RECORD, take_record, TO(CONFIRM) | TO(FENCE) | TO(AWAIT) | TO(DONE))                         \
    S(RESERVE, take_reserve, TO(RESERVE) | TO(HAND_OVER) | TO(AWAIT) | TO(DONE))                   \
    S(HAND_OVER, take_hand_over, TO(DONE))                                                         \
    S(FENCE, take_fence, TO(CONFIRM) | TO(RESERVE) | TO(SYNC) | TO(LIST) | TO(AWAIT))              \
    S(SYNC, take_sync, TO(LIST) | TO(AWAIT))                                                       \
    S(LIST, take_list, TO(DONE))                                                                   \
    S(AWAIT, take_await, TO(DONE))                                                                 \
    S(DONE, take_done, 0)

enum { TAKE_STATES(OPERATION_ENUM) };

static struct take *take_of(struct operation *operation)
{
    return container_of(operation, struct take, op);
}

/* Checks the state machine's invariant: a snapshot time is handed over, fenced or listed only after
 * it has been recorded in the settings. */
static bool take_holds(struct operation *operation)
{
    const struct take *take = take_of(operation);
    return operation->state < TAKE_HAND_OVER || operation->state > TAKE_LIST ||
           take->recorded_us == take->snapshot.at_us;
}

OPERATION_TABLE_THAT(take_table, "snapshot", TAKE_STATES, take_holds)

static struct take *running(struct core *core)
{
    return container_of(core->history->takes.queue.next, struct take, link);
}

static void move(struct core *core, unsigned state)
{
    operation_move(core, &running(core)->op, state);
}

static struct snapshot_owner owner_of(const struct core *core, const struct take *take)
{
    return (struct snapshot_owner){take->name, core->session};
}

/* ---- the end ---- */

static void fail_for_settings(struct core *core, const struct take *take)
{
    struct stoppage_text text;
    char message[2 * STOPPAGE_TEXT_SIZE + 2];
    enum obstacle_step step = take->snapshot.at_us == 0 ? STEP_READ : STEP_LIST;
    stoppage_describe(core, (struct stoppage){step, obstacle_of_settings(core, take->status)},
                      &text);
    snprintf(message, sizeof message, "%s; %s", text.problem, text.remedy);
    history_call_fail(core, take->call,
                      take->status == STATUS_UNPUBLISHED ? TOYSTORE_UNAVAILABLE : take->status,
                      message);
}

static void take_done(struct core *core, struct operation *operation)
{
    struct take *take = take_of(operation);
    struct history_call *call = take->call;
    bool taken = take->status == TOYSTORE_OK && take->refusal == HISTORY_DONE;
    struct buf value = {0};
    if (!taken && pool_get(&core->history->holds.local, call->hold) != NULL)
        pool_delete(&core->history->holds.local, call->hold);
    snapshot_reply_encode(&value,
                          &(struct snapshot_reply){take->snapshot.at_us, slice_str(take->delayed)});
    if (taken)
        history_call_value(core, call, buf_slice(&value));
    else if (take->unpublished[0] != '\0')
        history_call_fail(core, call, take->status, take->unpublished);
    else if (take->status != TOYSTORE_OK)
        fail_for_settings(core, take);
    else
        history_call_fail(core, call, TOYSTORE_CONFLICT, history_refusal_text(take->refusal));
    buf_free(&value);
    list_remove(&take->link);
    free(take);
    if (!list_empty(&core->history->takes.queue))
        move(core, TAKE_CHECK);
}

static void take_on_last_update(struct core *core, uint64_t handle, enum toystore_status status)
{
    (void)handle;
    running(core)->status = status;
    move(core, TAKE_DONE);
}

/* Edits the settings: adds the running take's snapshot, and removes the time that an earlier try
 * has recorded. Returns true if the settings changed; a refusal is left in take->refusal. */
static bool record_edit(struct core *core, uint64_t handle, struct history_settings *settings)
{
    struct take *take = running(core);
    struct snapshot_owner owner = owner_of(core, take);
    const struct snapshot *earlier = history_find_at(settings, take->recorded_us);
    bool replaces = earlier != NULL && earlier->state == SNAPSHOT_CONFIRMED;
    (void)handle;
    if (replaces)
        history_remove(settings, take->recorded_us);
    if (take->op.state == TAKE_AWAIT && settings->minute_us != 0)
        take->snapshot = history_next_minute(settings, snapshot_clock_latest_us(core));
    if (take->op.state == TAKE_RESERVE && settings->minute_us != 0)
        take->snapshot = history_next_second(settings, &owner, snapshot_clock_latest_us(core),
                                             (uint64_t)RESERVE_LEAD_US << take->tries);
    take->refusal = history_add(settings, &owner, take->snapshot);
    struct local_hold *hold = pool_get(&core->history->holds.local, take->call->hold);
    const struct snapshot *added = history_find_at(settings, take->snapshot.at_us);
    if (hold != NULL) {
        hold->at_us = take->snapshot.at_us;
        hold->time_us = added != NULL ? added->time_us : 0; /* for an unhold before it is sealed */
    }
    return take->refusal == HISTORY_DONE || replaces;
}

/* ---- the next full minute ---- */

static void take_await(struct core *core, struct operation *operation)
{
    (void)operation;
    settings_update(core, record_edit, take_on_last_update, 0);
}

static void fall_back(struct core *core, const char *before, node_id member, const char *after)
{
    struct take *take = running(core);
    snprintf(take->delayed, sizeof take->delayed, "%s%s%s", before,
             member != 0 ? seal_member_name(core, member) : "", after);
    seal_round(core, SEAL_CANCEL, take->snapshot.at_us, NULL, 0);
    move(core, TAKE_AWAIT);
}

static void fall_back_for(struct core *core, enum obstacle_step step, struct obstacle obstacle)
{
    struct stoppage_text text;
    stoppage_describe(core, (struct stoppage){step, obstacle}, &text);
    fall_back(core, text.problem, 0, "");
}

static void try_again(struct core *core, const char *reason)
{
    struct take *take = running(core);
    if (++take->tries == TRIES_MAX) {
        fall_back(core, reason, 0, "");
        return;
    }
    seal_round(core, SEAL_CANCEL, take->snapshot.at_us, NULL, 0);
    move(core, TAKE_CONFIRM);
}

/* ---- a full second beyond the horizon ---- */

static bool hand_over_edit(struct core *core, uint64_t handle, struct history_settings *settings)
{
    struct take *take = running(core);
    struct snapshot_owner owner = owner_of(core, take);
    (void)handle;
    take->refusal = history_await(settings, &owner, take->snapshot.at_us);
    return take->refusal == HISTORY_DONE;
}

static void take_hand_over(struct core *core, struct operation *operation)
{
    (void)operation;
    settings_update(core, hand_over_edit, take_on_last_update, 0);
}

/* Chooses a lead that would have covered the last try, since each try on slow disks takes many
 * seconds. Returns false if none is long enough. */
static bool lengthen_lead(const struct core *core, struct take *take)
{
    uint64_t needed_us = ((uint64_t)RESERVE_LEAD_US << take->tries) + RETENTION_HORIZON_US +
                         core->snapshot_clock.marks.clock_us - take->snapshot.at_us;
    while (take->tries < TRIES_MAX && (uint64_t)RESERVE_LEAD_US << take->tries <= needed_us)
        take->tries++;
    return take->tries < TRIES_MAX;
}

static void take_on_reserved(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct take *take = running(core);
    (void)handle;
    take->status = status;
    if (status != TOYSTORE_OK || take->refusal != HISTORY_DONE ||
        take->snapshot.state == SNAPSHOT_AWAITED) {
        move(core, TAKE_DONE);
        return;
    }
    take->recorded_us = take->snapshot.at_us;
    /* A read that has missed the put has left its clock at a replica that has acknowledged it. */
    if (core->snapshot_clock.marks.clock_us + RETENTION_HORIZON_US < take->snapshot.at_us)
        move(core, TAKE_HAND_OVER);
    else if (lengthen_lead(core, take))
        move(core, TAKE_RESERVE);
    else
        fall_back(core, "the storage nodes answer too slowly", 0, "");
}

static void take_reserve(struct core *core, struct operation *operation)
{
    (void)operation;
    settings_update(core, record_edit, take_on_reserved, 0);
}

/* Gives up the instant snapshot, because a node has not confirmed or fenced it. */
static void do_without(struct core *core, struct obstacle absent)
{
    if (!protocol_allows(core, PROTOCOL_HORIZONS)) {
        fall_back_for(core, STEP_CONFIRM, absent);
        return;
    }
    seal_round(core, SEAL_CANCEL, running(core)->snapshot.at_us, NULL, 0);
    move(core, TAKE_RESERVE);
}

/* ---- an instant snapshot ---- */

static bool list_edit(struct core *core, uint64_t handle, struct history_settings *settings)
{
    struct take *take = running(core);
    (void)handle;
    take->refusal = history_seal(settings, take->snapshot.at_us);
    return take->refusal == HISTORY_DONE;
}

static void take_list(struct core *core, struct operation *operation)
{
    (void)operation;
    settings_update(core, list_edit, take_on_last_update, 0);
}

static void take_on_durable(struct core *core, uint64_t at_us, const struct obstacle *failure)
{
    (void)at_us;
    if (failure == NULL)
        move(core, TAKE_LIST);
    else
        fall_back_for(core, STEP_BARRIER, *failure);
}

static void take_sync(struct core *core, struct operation *operation)
{
    barrier_begin(core, take_of(operation)->snapshot.at_us, take_on_durable);
}

static void take_on_fenced(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                           size_t count)
{
    struct seal_outcome outcome = seal_evaluate(core, answers, count);
    (void)handle;
    if (outcome.absent.member != 0)
        do_without(core, outcome.absent);
    else if (outcome.layout != running(core)->layout || view_newest(core)->number != outcome.layout)
        try_again(core, "storage nodes are joining or leaving"); /* one may not have confirmed */
    else if (!audit_covers(core, running(core)->snapshot.at_us))
        fall_back_for(core, STEP_AUDIT, audit_obstacle(core));
    else if (!outcome.fenced)
        try_again(core, "some writes have not reached their replicas yet");
    else
        move(core, protocol_allows(core, PROTOCOL_DURABLE_SNAPSHOTS) ? TAKE_SYNC : TAKE_LIST);
}

static void take_on_due(struct core *core, struct timer *timer)
{
    (void)timer;
    seal_round(core, SEAL_FENCE_INSTANT, running(core)->snapshot.at_us, take_on_fenced, 0);
}

/* Schedules the fence for the snapshot's time. Fencing earlier would make the clock jump, and each
 * snapshot would move it further ahead. */
static void take_fence(struct core *core, struct operation *operation)
{
    struct take *take = take_of(operation);
    timer_set(core, &take->call->timer, max_u64(take->due_us, core->now_us), take_on_due);
}

static void take_on_recorded(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct take *take = running(core);
    (void)handle;
    take->status = status;
    if (status == TOYSTORE_OK && take->refusal == HISTORY_DONE) {
        take->recorded_us = take->snapshot.at_us;
        move(core, TAKE_FENCE);
    } else if (status == TOYSTORE_OK && take->refusal == HISTORY_CLOSED) {
        try_again(core, "the storage nodes answer too slowly");
    } else {
        seal_round(core, SEAL_CANCEL, take->snapshot.at_us, NULL, 0);
        move(core, TAKE_DONE);
    }
}

static void take_record(struct core *core, struct operation *operation)
{
    (void)operation;
    settings_update(core, record_edit, take_on_recorded, 0);
}

static void take_on_confirmed(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                              size_t count)
{
    struct seal_outcome outcome = seal_evaluate(core, answers, count);
    struct take *take = running(core);
    (void)handle;
    /* The replies may have corrected the cluster's time. */
    take->snapshot.time_us = core_cluster_us(core) + take->due_us - core->now_us;
    if (outcome.clock_ahead != 0)
        fall_back(core, "the clock of ", outcome.clock_ahead, " is more than 5 s ahead");
    else if (outcome.absent.member != 0)
        do_without(core, outcome.absent);
    else if (outcome.too_late != 0)
        try_again(core, "the storage nodes answer too slowly");
    else
        move(core, TAKE_RECORD);
}

static void take_confirm(struct core *core, struct operation *operation)
{
    struct take *take = take_of(operation);
    uint64_t lead_us = (uint64_t)LEAD_US << take->tries;
    uint64_t at_us =
        max_u64(snapshot_clock_latest_us(core), core->history->cache.settings.closed_us) + lead_us;
    at_us += at_us % RETENTION_SECOND_US == 0; /* full seconds are the keeper's */
    take->snapshot = (struct snapshot){.at_us = at_us, .state = SNAPSHOT_CONFIRMED};
    take->due_us = core->now_us + lead_us;
    take->layout = view_newest(core)->number;
    seal_round(core, SEAL_CONFIRM, take->snapshot.at_us, take_on_confirmed, 0);
}

static void take_on_flushed(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct take *take = running(core);
    (void)handle;
    take->status = result->status;
    snprintf(take->unpublished, sizeof take->unpublished, "%s", result->message);
    move(core, result->status == TOYSTORE_OK ? TAKE_CONFIRM : TAKE_DONE);
}

static void take_flush(struct core *core, struct operation *operation)
{
    (void)operation;
    delegate_flush_all(core, take_on_flushed, 0);
}

static void take_on_published(struct core *core)
{
    move(core, TAKE_FLUSH);
}

/* Precedes the flush, because a delegating mount publishes into its backlog. */
static void take_publish(struct core *core, struct operation *operation)
{
    (void)operation;
    deferred_publish_all(core, take_on_published);
}

static void take_on_settings(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct take *take = running(core);
    struct snapshot_owner owner = owner_of(core, take);
    (void)handle;
    take->status = status;
    if (status == TOYSTORE_OK)
        take->refusal = history_check_add(settings_current(core), &owner);
    move(core, status == TOYSTORE_OK && take->refusal == HISTORY_DONE ? TAKE_PUBLISH : TAKE_DONE);
}

static void take_check(struct core *core, struct operation *operation)
{
    (void)operation;
    settings_refresh(core, take_on_settings, 0);
}

static void refuse(struct core *core, struct history_call *call, enum toystore_status status,
                   const char *message)
{
    ask_refuse(core, call->done, call->done_handle, status, message);
    history_call_free(core, call);
}

void take_snapshot(struct core *core, struct history_call *call, struct slice name, uint64_t conn)
{
    struct list *queue = &core->history->takes.queue;
    if (!protocol_allows(core, PROTOCOL_SEALS)) {
        refuse(core, call, TOYSTORE_MISMATCH, "a member runs an older version of toystore");
        return;
    }
    if (name.size > 0 && !history_name_is_valid(name)) {
        refuse(core, call, TOYSTORE_INVALID, HISTORY_NAME_RULE);
        return;
    }
    if (name.size == 0) {
        struct local_hold *hold = pool_new(&core->history->holds.local, &call->hold);
        if (hold == NULL) {
            refuse(core, call, TOYSTORE_BUSY, "too many holds");
            return;
        }
        *hold = (struct local_hold){.handle = call->hold, .conn = conn};
    }
    struct take *take = base_alloc(sizeof *take);
    bool idle = list_empty(queue);
    take->op = (struct operation){.table = &take_table, .handle = call->handle};
    take->call = call;
    if (name.size > 0)
        memcpy(take->name, name.data, name.size);
    list_push_back(queue, &take->link);
    if (idle)
        move(core, TAKE_CHECK);
}

void takes_free(struct takes *takes)
{
    struct list *link;
    while ((link = list_pop_front(&takes->queue)) != NULL)
        free(container_of(link, struct take, link));
}
