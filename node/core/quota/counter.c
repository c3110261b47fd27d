/* counter: counts a quota's directory as `toystore du` does; see counter.h. Near the limit it
 * recounts continuously, for a twentieth of the time, so that deletions by a mount that died are
 * noticed soon. Otherwise it recounts once a minute. A counter that gets no report for 90 s is
 * freed. */
#include "core/quota/counter.h"
#include "core/coord/coord.h"
#include "core/state/state.h"
#include "rules/quota.h"

#include <stdlib.h>

enum {
    COUNTERS_MAX = 4096,
    WAITING_MAX = 256,          /* mounts that wait for the first count */
    NEAR_LIMIT_PAUSE_MS = 2000, /* minimum pause after a count near the limit */
    NORMAL_PAUSE_MS = 60000,    /* minimum pause otherwise */
    PAUSE_FACTOR = 20,          /* a pause is also at least this multiple of the count's duration */
    IDLE_TIMEOUT_MS = 90000,
    DEADLINE_MS = 600000
};

struct counter {
    pool_handle handle;
    struct blob *key, *prefix;
    uint64_t limits[QUOTA_KINDS];
    struct quota_use use;
    struct timer timer; /* starts the next count */
    uint64_t due_us;    /* when the timer fires */
    uint64_t began_us, last_report_us;
    uint64_t not_before_us;
    struct rpc_origin waiting[WAITING_MAX];
    size_t waiting_count;
};

struct counters {
    struct pool all;
    struct map by_key;
};

struct counters *counters_new(void)
{
    struct counters *counters = base_alloc(sizeof *counters);
    pool_init(&counters->all, sizeof(struct counter), COUNTERS_MAX);
    return counters;
}

static void counter_clear(struct counter *counter)
{
    blob_unref(&counter->key);
    blob_unref(&counter->prefix);
}

void counters_free(struct counters *counters)
{
    struct counter *counter;
    POOL_EACH(counter, &counters->all)
    counter_clear(counter);
    pool_free(&counters->all);
    map_free(&counters->by_key);
    free(counters);
}

/* ---- counting ---- */

static bool is_near_limit(const struct counter *counter)
{
    for (enum quota_kind k = 0; k < QUOTA_KINDS; k++)
        if (counter->limits[k] != 0 &&
            quota_used_at_most(&counter->use, k) >= counter->limits[k] - counter->limits[k] / 8)
            return true;
    return !counter->use.known;
}

static void reply(struct core *core, const struct counter *counter, const struct rpc_origin *origin)
{
    RPC_REPLY(core, origin, use_reply,
              {.status = TOYSTORE_OK,
               .known = counter->use.known,
               .bytes = quota_used(&counter->use, QUOTA_BYTES),
               .files = quota_used(&counter->use, QUOTA_FILES)});
}

static void reply_all(struct core *core, struct counter *counter)
{
    for (size_t i = 0; i < counter->waiting_count; i++)
        reply(core, counter, &counter->waiting[i]);
    counter->waiting_count = 0;
}

static void counter_on_timer(struct core *core, struct timer *timer);

static void set_due(struct core *core, struct counter *counter, uint64_t at_us)
{
    counter->due_us = max_u64(at_us, core->now_us);
    counter->timer.handle = counter->handle;
    timer_set(core, &counter->timer, counter->due_us, counter_on_timer);
}

static void count_on_result(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct counter *counter = pool_get(&core->counters->all, handle);
    struct sums sums;
    uint64_t took_us = core->now_us - counter->began_us;
    if (result->status == TOYSTORE_OK &&
        sums_decode(slice_public(result->versions[0].value), &sums))
        quota_end(&counter->use,
                  (uint64_t[QUOTA_KINDS]){sums.bytes, sums.files + sums.directories});
    counter->use.counting = false;
    reply_all(core, counter);
    counter->not_before_us =
        core->now_us + max_u64(PAUSE_FACTOR * took_us, NEAR_LIMIT_PAUSE_MS * UINT64_C(1000));
    set_due(core, counter,
            is_near_limit(counter)
                ? counter->not_before_us
                : max_u64(counter->not_before_us, core->now_us + NORMAL_PAUSE_MS * 1000ull));
}

static void count_start(struct core *core, struct counter *counter)
{
    struct toystore_request request = {.type = TOYSTORE_SUM,
                                       .key = slice_to_public(blob_slice(counter->prefix)),
                                       .deadline_ms = DEADLINE_MS};
    counter->began_us = core->now_us;
    timer_cancel(core, &counter->timer);
    quota_begin(&counter->use);
    coord_sum(core, &request, count_on_result, counter->handle);
}

static void counter_on_timer(struct core *core, struct timer *timer)
{
    struct counter *counter = pool_get(&core->counters->all, timer->handle);
    if (core->now_us < counter->last_report_us + IDLE_TIMEOUT_MS * 1000ull) {
        count_start(core, counter);
        return;
    }
    map_remove(&core->counters->by_key, blob_slice(counter->key));
    counter_clear(counter);
    pool_delete(&core->counters->all, counter->handle);
}

/* ---- reports from mounts ---- */

static struct counter *counter_get(struct core *core, const struct use_request *report)
{
    struct counters *counters = core->counters;
    struct counter *counter = map_get(&counters->by_key, report->quota);
    pool_handle handle;
    if (counter != NULL || (counter = pool_new(&counters->all, &handle)) == NULL)
        return counter;
    counter->handle = handle;
    counter->key = blob_copy(report->quota);
    counter->prefix = blob_copy(report->prefix);
    map_put(&counters->by_key, report->quota, counter);
    return counter;
}

void counter_handle(struct core *core, const struct rpc_request *request)
{
    struct use_request report;
    if (!use_request_decode(request->params, &report)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Use");
        return;
    }
    struct counter *counter = counter_get(core, &report);
    if (counter == NULL || core->stopping) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many quotas in use");
        return;
    }
    const struct quota_change change = {.added = {report.added_bytes, report.added_files},
                                        .removed = {report.removed_bytes, report.removed_files}};
    counter->last_report_us = core->now_us;
    counter->limits[QUOTA_BYTES] = report.limit_bytes;
    counter->limits[QUOTA_FILES] = report.limit_files;
    quota_add_report(&counter->use, &report.teller, &change);
    if (report.moved)
        quota_moved(&counter->use);
    if (!counter->use.counting && is_near_limit(counter) && counter->not_before_us <= core->now_us)
        count_start(core, counter);
    else if (!counter->use.counting && is_near_limit(counter) &&
             counter->due_us > counter->not_before_us)
        set_due(core, counter, counter->not_before_us);
    /* Delay the reply until the first count ends, or short jobs would creep over the limit. */
    if (!counter->use.known && counter->use.counting && counter->waiting_count < WAITING_MAX)
        counter->waiting[counter->waiting_count++] = request->origin;
    else
        reply(core, counter, &request->origin);
}
