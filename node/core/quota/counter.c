/* counter: see counter.h. It counts as `toystore du` does: again and again near the limit, with a
 * twentieth of its time, so that what a mount that died has deleted is missed soon; else once a
 * minute. One that nobody has asked for a minute is forgotten.
 *
 * Enters from: core.c. Leaves to: coord_sum.c, and back to the mounts. */
#include "core/quota/counter.h"
#include "core/coord/coord.h"
#include "core/state/state.h"
#include "rules/quota.h"

#include <stdlib.h>

enum {
    COUNTERS_MAX = 4096,
    WAITING_MAX = 256, /* mounts that wait for the first number */
    NEAR_MS = 2000,    /* the pause behind a count near the limit, at least, */
    FAR_MS = 60000,    /* and elsewhere */
    PAUSE_TIMES = 20,  /* what the count took */
    FORGET_MS = 90000,
    DEADLINE_MS = 600000
};

struct counter {
    pool_handle handle;
    struct blob *key, *prefix;
    uint64_t limits[QUOTA_KINDS];
    struct quota_use use;
    struct timer timer; /* the next count */
    uint64_t due_us;    /* when that is */
    uint64_t began_us, heard_us;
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

static bool is_near(const struct counter *counter)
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

static void due(struct core *core, struct timer *timer);

static void set_due(struct core *core, struct counter *counter, uint64_t at_us)
{
    counter->due_us = max_u64(at_us, core->now_us);
    counter->timer.handle = counter->handle;
    timer_set(core, &counter->timer, counter->due_us, due);
}

static void counted(struct core *core, uint64_t handle, const struct toystore_result *result)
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
        core->now_us + max_u64(PAUSE_TIMES * took_us, NEAR_MS * UINT64_C(1000));
    set_due(core, counter,
            is_near(counter) ? counter->not_before_us
                             : max_u64(counter->not_before_us, core->now_us + FAR_MS * 1000ull));
}

static void count(struct core *core, struct counter *counter)
{
    struct toystore_request request = {.type = TOYSTORE_SUM,
                                       .key = slice_to_public(blob_slice(counter->prefix)),
                                       .deadline_ms = DEADLINE_MS};
    counter->began_us = core->now_us;
    timer_cancel(core, &counter->timer);
    quota_begin(&counter->use);
    coord_sum(core, &request, counted, counter->handle);
}

static void due(struct core *core, struct timer *timer)
{
    struct counter *counter = pool_get(&core->counters->all, timer->handle);
    if (core->now_us < counter->heard_us + FORGET_MS * 1000ull) {
        count(core, counter);
        return;
    }
    map_remove(&core->counters->by_key, blob_slice(counter->key));
    counter_clear(counter);
    pool_delete(&core->counters->all, counter->handle);
}

/* ---- what mounts tell ---- */

static struct counter *find(struct core *core, const struct use_request *ask)
{
    struct counters *counters = core->counters;
    struct counter *counter = map_get(&counters->by_key, ask->quota);
    pool_handle handle;
    if (counter != NULL || (counter = pool_new(&counters->all, &handle)) == NULL)
        return counter;
    counter->handle = handle;
    counter->key = blob_copy(ask->quota);
    counter->prefix = blob_copy(ask->prefix);
    map_put(&counters->by_key, ask->quota, counter);
    return counter;
}

void counter_handle(struct core *core, const struct rpc_request *request)
{
    struct use_request ask;
    if (!use_request_decode(request->params, &ask)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Use");
        return;
    }
    struct counter *counter = find(core, &ask);
    if (counter == NULL || core->stopping) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many quotas in use");
        return;
    }
    const struct quota_change change = {.added = {ask.added_bytes, ask.added_files},
                                        .removed = {ask.removed_bytes, ask.removed_files}};
    counter->heard_us = core->now_us;
    counter->limits[QUOTA_BYTES] = ask.limit_bytes;
    counter->limits[QUOTA_FILES] = ask.limit_files;
    quota_told(&counter->use, &ask.teller, &change);
    if (ask.moved)
        quota_moved(&counter->use);
    if (!counter->use.counting && is_near(counter) && counter->not_before_us <= core->now_us)
        count(core, counter);
    else if (!counter->use.counting && is_near(counter) && counter->due_us > counter->not_before_us)
        set_due(core, counter, counter->not_before_us);
    /* Who asks for the first time waits for a number: short jobs would creep over the limit. */
    if (!counter->use.known && counter->use.counting && counter->waiting_count < WAITING_MAX)
        counter->waiting[counter->waiting_count++] = request->origin;
    else
        reply(core, counter, &request->origin);
}
