/* counter: serves the requests for a quota's usage; see counter.h. The first request creates the
 * counter, which reads its record (counter_record.c) and counts when that is due
 * (counter_schedule.c). A counter without requests is freed. */
#include "core/quota/counter_priv.h"

#include <stdlib.h>

enum {
    COUNTERS_MAX = 4096,
    WAITING_MAX = 4096, /* requests that wait for one read */
    TICK_MS = 250,
    IDLE_MS = 90000,
    OLDER_REPORT_AGE_MS = 2500 /* a mount of protocol version 7 reports every 2 s, without an age */
};

struct use_call {
    struct rpc_origin origin;
    enum use_action action;
    struct op_id id;
    struct quota_report report;
};

/* ---- counters ---- */

struct counters *counters_new(void)
{
    struct counters *counters = base_alloc(sizeof *counters);
    pool_init(&counters->all, sizeof(struct counter), COUNTERS_MAX);
    pool_init(&counters->forgets, sizeof(struct rpc_origin), COUNTERS_MAX);
    return counters;
}

static void counter_clear(struct counter *counter)
{
    blob_unref(&counter->key);
    blob_unref(&counter->prefix);
    buf_free(&counter->waiting);
}

void counters_free(struct counters *counters)
{
    struct counter *counter;
    POOL_EACH(counter, &counters->all)
    counter_clear(counter);
    pool_free(&counters->all);
    pool_free(&counters->forgets);
    map_free(&counters->by_key);
    quota_round_free(&counters->round);
    free(counters);
}

static void counter_delete(struct core *core, struct counter *counter)
{
    counter_cancel_count(core, counter);
    counter->record.is_loaded = false;
    counter_on_read(core, counter);
    map_remove(&core->counters->by_key, blob_slice(counter->key));
    counter_clear(counter);
    pool_delete(&core->counters->all, counter->handle);
}

/* Each quota gets a request once a minute (periodic_quota_pass.c), so an idle counter has been
 * replaced by that of another node, or its quota was removed. */
static void counters_on_tick(struct core *core, struct timer *timer)
{
    struct counters *counters = core->counters;
    struct counter *counter;
    POOL_EACH(counter, &counters->all)
    {
        if (core->now_us >= counter->asked_us + IDLE_MS * UINT64_C(1000) &&
            counter->use.count == QUOTA_IDLE && !counter->record.has_new_count) {
            counter_delete(core, counter);
        } else if (!core->stopping) {
            counter_count_if_due(core, counter);
            counter_store(core, counter);
        }
    }
    counters->is_ticking = counters->all.count > 0 && !core->stopping;
    if (counters->is_ticking)
        timer_set_poll(core, timer, TICK_MS, counters_on_tick);
}

static struct counter *counter_get(struct core *core, const struct use_aged_request *request)
{
    struct counters *counters = core->counters;
    struct counter *counter = map_get(&counters->by_key, request->quota);
    pool_handle handle;
    if (counter != NULL || (counter = pool_new(&counters->all, &handle)) == NULL)
        return counter;
    counter->handle = handle;
    counter->changed_us = core->now_us;
    counter->key = blob_copy(request->quota);
    counter->prefix = blob_copy(request->prefix);
    map_put(&counters->by_key, request->quota, counter);
    if (!counters->is_ticking)
        timer_set_poll(core, &counters->tick, TICK_MS, counters_on_tick);
    counters->is_ticking = true;
    return counter;
}

/* ---- requests ---- */

static bool was_applied(const struct counters *counters, const struct op_id *id)
{
    for (size_t i = 0; id->sequence != 0 && i < APPLIED_REPORTS; i++)
        if (op_id_equal(&counters->applied[i], id))
            return true;
    return false;
}

static void apply_report(struct core *core, struct counter *counter, const struct use_call *call)
{
    struct counters *counters = core->counters;
    const struct quota_report *report = &call->report;
    if (quota_report_is_empty(report) || was_applied(counters, &call->id))
        return;
    counters->applied[counters->applied_next++ % APPLIED_REPORTS] = call->id;
    counter->changed_us = core->now_us;
    quota_add_report(&counter->use, report, core->now_us);
    if (report->tree_left || report->is_repeated || report->unreported_us > counter->count.began_us)
        counter->history.is_outdated = counter->count.is_outdated = true;
}

static void serve(struct core *core, struct counter *counter, const struct use_call *call)
{
    struct count_history *history = &counter->history;
    apply_report(core, counter, call);
    if (call->action == USE_REPORT && history->used_us == 0)
        history->used_us = core_cluster_us(core);
    counter_count_if_due(core, counter);
    counter_store(core, counter);
    bool known = counter->use.known;
    RPC_REPLY(
        core, &call->origin, use_aged_reply,
        {.status = TOYSTORE_OK,
         .known = known,
         .bytes = known ? quota_used(&counter->use, QUOTA_BYTES) : 0,
         .files = known ? quota_used(&counter->use, QUOTA_FILES) : 0,
         .counting = !known || counter->use.count != QUOTA_IDLE || counter->record.has_new_count,
         .age_ms = known ? counter_age_us(core, history->counted_us) / 1000 : 0,
         .problem = slice_str(counter->count.problem)});
}

void counter_on_read(struct core *core, struct counter *counter)
{
    struct buf waiting = counter->waiting;
    struct use_call call;
    counter->waiting = (struct buf){0};
    for (size_t at = 0; at < waiting.size; at += sizeof call) {
        memcpy(&call, waiting.blob->data + at, sizeof call);
        if (counter->record.is_loaded)
            serve(core, counter, &call);
        else
            rpc_fail(core, &call.origin, TOYSTORE_UNAVAILABLE, "its stored usage cannot be read");
    }
    buf_free(&waiting);
}

static bool decode(struct slice params, struct use_aged_request *ret)
{
    struct use_request older;
    char error[80];
    if (!use_aged_request_decode(params, ret)) {
        if (!use_request_decode(params, &older))
            return false;
        *ret = (struct use_aged_request){.quota = older.quota,
                                         .prefix = older.prefix,
                                         .limit_bytes = older.limit_bytes,
                                         .limit_files = older.limit_files,
                                         .added_bytes = older.added_bytes,
                                         .added_files = older.added_files,
                                         .removed_bytes = older.removed_bytes,
                                         .removed_files = older.removed_files,
                                         .moved = older.moved,
                                         .age_ms = OLDER_REPORT_AGE_MS};
    }
    /* The counter writes that key, so it must not be any other. */
    return ret->action <= USE_FORGET && key_has_prefix(ret->quota, KEY_QUOTA_USE) &&
           key_check(ret->quota, error, sizeof error) == TOYSTORE_OK &&
           key_check(ret->prefix, error, sizeof error) == TOYSTORE_OK;
}

void counter_handle(struct core *core, const struct rpc_request *request)
{
    struct use_aged_request use;
    if (!decode(request->params, &use)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Use");
        return;
    }
    if (!core->ready || core->stopping) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE,
                 "its counter is starting or stopping");
        return;
    }
    struct counter *counter = map_get(&core->counters->by_key, use.quota);
    if (use.action == USE_FORGET) {
        if (counter != NULL)
            counter_delete(core, counter);
        counter_delete_record(core, use.quota, &request->origin);
        return;
    }
    struct use_call call = {request->origin, use.action, use.id,
                            quota_report_decode(&use, core->now_us)};
    counter = counter_get(core, &use);
    if (counter == NULL || counter->waiting.size >= WAITING_MAX * sizeof call) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many quotas in use");
        return;
    }
    counter->asked_us = core->now_us;
    counter->limits[QUOTA_BYTES] = use.limit_bytes;
    counter->limits[QUOTA_FILES] = use.limit_files;
    if (counter->record.state == RECORD_IDLE && core->now_us >= counter->record.trusted_until_us)
        counter_read(core, counter);
    if (counter->record.state == RECORD_READING)
        buf_append(&counter->waiting, &call, sizeof call);
    else
        serve(core, counter, &call);
}
