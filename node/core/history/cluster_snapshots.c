/* cluster_snapshots: the life cycle of the snapshot module, its periodic work, and the dispatch of
 * requests. */
#include "core/coord/quorum_call.h"
#include "core/history/cluster_snapshots_priv.h"
#include "core/replica/snapshot_only_data.h"
#include "core/view/view.h"
#include "wire/reports.h"

#include <stdlib.h>

enum {
    POLL_S = 10,        /* less than HISTORY_OFF_TERM_US */
    POLL_CLIENT_S = 30, /* of a member that stores and holds nothing */
    POLL_HORIZON_S = 2, /* less than RETENTION_HORIZON_US */
    POLL_RETRY_S = 1,
    SWEEP_S = 5,
    TICKS_PER_MINUTE = 12, /* at least; and at least one a second */
    HOLDS_LOCAL_MAX = 4096
};

struct history *history_new(void)
{
    struct history *history = base_alloc(sizeof *history);
    pool_init(&history->calls, sizeof(struct history_call), 2 * (size_t)CALLS_MAX);
    pool_init(&history->holds.local, sizeof(struct local_hold), HOLDS_LOCAL_MAX);
    settings_cache_init(&history->cache);
    history->audit = audit_new();
    list_init(&history->updates.queue);
    list_init(&history->takes.queue);
    barriers_init(&history->barriers);
    verify_init(&history->verify);
    return history;
}

static void call_clear(struct history_call *call)
{
    arena_free(&call->arena);
    if (call->result != NULL)
        arena_free(&call->result->arena);
    free(call->result);
}

void history_free(struct history *history)
{
    struct history_call *call;
    POOL_EACH(call, &history->calls)
    {
        call_clear(call);
    }
    pool_free(&history->calls);
    pool_free(&history->holds.local);
    audit_free(history->audit);
    takes_free(&history->takes);
    barriers_free(&history->barriers);
    verify_free(&history->verify);
    settings_updates_free(&history->updates);
    settings_cache_free(&history->cache);
    free(history);
}

void history_restore(struct core *core, struct slice key, struct slice value)
{
    struct history *history = core->history;
    struct cursor cursor = cursor_of(value);
    uint64_t number;
    if (slice_equal(key, slice_str(META_HISTORY_FOUNDS)))
        history->cache.founds = true;
    else if (slice_equal(key, slice_str(META_HISTORY_DOUBT)))
        history->gaps.doubt = DOUBT_DUE;
    else if (slice_equal(key, slice_str(META_HISTORY_AGED)) && cursor_u64(&cursor, &number))
        history->cache.aged_us = history->cache.aged_stored_us = number;
    else if (slice_equal(key, slice_str(META_HISTORY_PURGED)) && cursor_u64(&cursor, &number))
        history->purge.done_serial = number;
}

/* ---- periodic work ---- */

static void on_trimmed(struct core *core, uint64_t handle, uint64_t index,
                       enum toystore_status status)
{
    (void)handle, (void)index, (void)status; /* a later sweep finds what is left */
    retained_sweep_continue(core);
}

/* Drops from the register of `key` the old versions that no snapshot needs, by a Paxos round that
 * accepts it unchanged, and then continues the sweep. Skips the key unless this node is its first
 * reachable replica and a majority is reachable. */
static void trim_register(struct core *core, struct slice key)
{
    struct electorate electorate;
    view_electorate_key(core, key, 0, 0, &electorate);
    uint32_t reachable = electorate_reachable(core, view_partition_of(core, key), &electorate);
    int self = electorate_index(&electorate, core->id);
    if (self >= 0 && electorate_has(&electorate, reachable, QUORUM_MAJORITY) &&
        view_first(core, &electorate, reachable) == 1u << self)
        coord_settle(core, key, on_trimmed, 0, 0);
    else
        retained_sweep_continue(core);
}

static uint64_t poll_interval_us(const struct core *core)
{
    const struct settings_cache *cache = &core->history->cache;
    bool active = core->config.storing || core->history->holds.local.count > 0;
    uint64_t interval_us = (active ? POLL_S : POLL_CLIENT_S) * SECOND_US;
    if (cache->loaded_by != cache->reads)
        return POLL_RETRY_S * SECOND_US;
    if (settings_need_horizon(core))
        interval_us = POLL_HORIZON_S * SECOND_US;
    /* Settings of protocol version 4 are changed without a word to the nodes. */
    if (cache->settings.minute_us != 0 && cache->settings.generation == 0)
        return min_u64(interval_us, cache->settings.minute_us / 2);
    return interval_us;
}

static void tick(struct core *core, struct timer *timer)
{
    struct history *history = core->history;
    const struct settings_cache *cache = &history->cache;
    if (core->stopping || view_partition_count(core) == 0)
        return;
    bool overtaken = core->config.storing && cache->settings.generation != 0 &&
                     !settings_are_newest(core) &&
                     core->now_us >= cache->asked_us + POLL_RETRY_S * SECOND_US;
    if (!cache->reading && (cache->reads == 0 || overtaken ||
                            core->now_us >= cache->asked_us + poll_interval_us(core)))
        settings_refresh(core, NULL, 0);
    uint64_t minute_us = cache->settings.minute_us;
    bool working = (core->config.storing && (minute_us != 0 || !retained_is_swept(core))) ||
                   history->holds.local.count > 0;
    uint64_t pause_us = working ? SECOND_US : poll_interval_us(core);
    if (working && minute_us != 0)
        pause_us = min_u64(pause_us, minute_us / TICKS_PER_MINUTE);
    timer_set(core, timer, core->now_us + pause_us, tick);
    overdue_tick(core);
    if (cache->loaded_by == 0)
        return;
    holds_tick(core);
    gaps_tick(core);
    if (!core->config.storing)
        return;
    if (retention_is_off(&core->retention) && journal_has_entries(core))
        journal_release(core, journal_mark(core));
    keeper_tick(core);
    settler_run(core);
    space_tick(core);
    purge_tick(core);
    if (core->now_us >= history->sweep_us) {
        history->sweep_us = core->now_us + SWEEP_S * SECOND_US;
        /* On a disk that is short of space, clients' writes depend on what the sweep frees. */
        retained_sweep(core, trim_register, space_is_short(core) ? PACE_FOREGROUND : PACE_DEGRADED);
    }
}

void history_wake(struct core *core)
{
    timer_set(core, &core->history->tick, core->now_us, tick);
}

void history_start(struct core *core)
{
    history_on_view_changed(core);
}

/* Rereads the history settings when this node enters a live layout, and triggers the first read if
 * there was none. A snapshot is confirmed by the nodes of the live layouts. A node that enters one
 * may have missed that, and keeps everything until it has read the settings again. */
void history_on_view_changed(struct core *core)
{
    struct history *history = core->history;
    const struct layout *newest = view_newest(core);
    if (!core->started || newest == NULL)
        return;
    bool in_layout = layout_find(newest, core->id) || layout_find(view_oldest(core), core->id);
    bool enters = in_layout && !history->in_layout;
    history->in_layout = in_layout;
    if (enters && history->cache.reads > 0) {
        history->cache.joined_at = history->cache.reads;
        settings_plan(core);
        settings_refresh(core, NULL, 0);
    }
    if (history->cache.reads == 0)
        history_wake(core);
}

void history_on_step(struct core *core)
{
    settings_on_step(core);
    gaps_watch_losses(core);
}

/* ---- calls ---- */

struct history_call *history_call_new(struct core *core, ask_done_fn *done, uint64_t handle)
{
    pool_handle own;
    struct history_call *call = pool_new(&core->history->calls, &own);
    if (call != NULL)
        *call = (struct history_call){.handle = own, .done = done, .done_handle = handle};
    else if (done != NULL)
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
    return call;
}

struct history_call *history_call_accept(struct core *core, const struct rpc_request *request)
{
    struct history_call *call = history_call_new(core, NULL, 0);
    if (call != NULL)
        call->origin = request->origin;
    else
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many requests");
    return call;
}

struct history_call *history_call_find(struct core *core, uint64_t handle)
{
    struct history_call *call = pool_get(&core->history->calls, handle);
    assert(call != NULL);
    return call;
}

void history_call_free(struct core *core, struct history_call *call)
{
    timer_cancel(core, &call->timer);
    call_clear(call);
    pool_delete(&core->history->calls, call->handle);
}

void history_call_answer(struct core *core, struct history_call *call,
                         const struct toystore_result *result)
{
    call->done(core, call->done_handle, result);
    history_call_free(core, call);
}

void history_call_fail(struct core *core, struct history_call *call, enum toystore_status status,
                       const char *message)
{
    history_call_answer(core, call,
                        &(struct toystore_result){.status = status, .message = message});
}

void history_call_value(struct core *core, struct history_call *call, struct slice value)
{
    struct toystore_version version = {.kind = TOYSTORE_INTERNAL, .value = slice_to_public(value)};
    history_call_answer(
        core, call,
        &(struct toystore_result){.message = "", .versions = &version, .version_count = 1});
}

/* ---- SNAPSHOT_LIST, the report, and SNAPSHOT_ANNOUNCE ---- */

static void list_on_settings(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct history_call *call = history_call_find(core, handle);
    struct buf out = {0};
    if (status == TOYSTORE_OK) {
        history_moments(core, &out);
        buf_append(&out, "\n", 1);
    }
    if (call->done != NULL && status == TOYSTORE_OK) {
        history_call_value(core, call, buf_slice(&out));
    } else if (call->done != NULL) {
        history_call_fail(core, call, status, SETTINGS_UNREAD);
    } else {
        if (status == TOYSTORE_OK)
            RPC_REPLY(core, &call->origin, report_reply, {.json = buf_slice(&out)});
        else
            rpc_fail(core, &call->origin, status, SETTINGS_UNREAD);
        history_call_free(core, call);
    }
    buf_free(&out);
}

void history_handle_report(struct core *core, const struct rpc_request *request)
{
    struct history_call *call = history_call_accept(core, request);
    if (call == NULL)
        return;
    settings_refresh(core, list_on_settings, call->handle);
}

static void announce_on_replies(struct core *core, uint64_t handle,
                                const struct rpc_answer *answers, size_t count)
{
    struct buf out = {0};
    struct arena arena = {0};
    struct purge_info_list nodes = {0};
    for (size_t i = 0; i < count; i++) {
        struct seal_reply reply;
        bool answered = answers[i].status == TOYSTORE_OK &&
                        seal_reply_decode(answers[i].result, &reply) && reply.status == TOYSTORE_OK;
        struct purge_info *node = REPORT_APPEND(&arena, &nodes);
        node->name = seal_member_name(core, answers[i].from);
        node->answered = answered;
        node->purged_serial = answered ? reply.purged_serial : 0;
        node->remains = arena_string(&arena, answered ? reply.remains : slice_str(""));
    }
    REPORT_ENCODE(purge_info_list, &out, &nodes);
    arena_free(&arena);
    history_call_value(core, history_call_find(core, handle), buf_slice(&out));
    buf_free(&out);
}

static void announce_on_settings(struct core *core, uint64_t handle, enum toystore_status status)
{
    if (status == TOYSTORE_OK)
        seal_round(core, SEAL_REFRESH, 0, announce_on_replies, handle);
    else
        history_call_fail(core, history_call_find(core, handle), status, SETTINGS_UNREAD);
}

void history_ask(struct core *core, const struct toystore_request *request, uint64_t conn,
                 ask_done_fn *done, uint64_t handle)
{
    struct snapshot_request in = {.action = SNAPSHOT_LIST};
    if (request->type == TOYSTORE_SNAPSHOT &&
        (!snapshot_request_decode(slice_public(request->value), &in) ||
         in.action > SNAPSHOT_ANNOUNCE || in.name.size > SNAPSHOT_NAME_SIZE_MAX)) {
        ask_refuse(core, done, handle, TOYSTORE_INVALID, "malformed snapshot request");
        return;
    }
    struct history_call *call = history_call_new(core, done, handle);
    if (call == NULL)
        return;
    call->time_us = in.time_us;
    if (request->type != TOYSTORE_SNAPSHOT)
        snapshot_read(core, call, request);
    else if (in.action == SNAPSHOT_LIST)
        settings_refresh(core, list_on_settings, call->handle);
    else if (in.action == SNAPSHOT_TAKE)
        take_snapshot(core, call, in.name, conn);
    else if (in.action == SNAPSHOT_HOLD)
        holds_add(core, call, conn, in.name.size > 0);
    else if (in.action == SNAPSHOT_UNHOLD)
        holds_remove(core, call, conn);
    else
        settings_refresh(core, announce_on_settings, call->handle);
}
