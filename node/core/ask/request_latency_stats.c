/* request_latency_stats: latency histograms and failure counts of the requests that entered at this
 * node since it started. */
#include "core/ask/ask_priv.h"
#include "core/state/request_load_counters.h"
#include "wire/reports.h"

static const char *const kind_names[ASK_KINDS] = {"get", "put", "list", "sync"};
static const uint64_t bounds_us[ASK_BOUNDS] = {250,     1000,    2500,    5000,   10000,
                                               25000,   50000,   100000,  250000, 1000000,
                                               2500000, 5000000, 10000000};

struct timed {
    ask_done_fn *done;
    uint64_t handle, began_us, written_bytes;
    enum ask_kind kind;
};

void times_init(struct asks *asks)
{
    /* Up to CALLS_MAX requests from the embedding API, and as many from clients. */
    pool_init(&asks->timed, sizeof(struct timed), 2 * CALLS_MAX);
}

void times_free(struct asks *asks)
{
    pool_free(&asks->timed);
}

/* Returns the histogram for a request type, or ASK_KINDS if the type is not measured. */
static enum ask_kind kind_of(enum toystore_request_type type)
{
    switch (type) {
    case TOYSTORE_GET:
    case TOYSTORE_STAT:
    case TOYSTORE_FETCH:
    case TOYSTORE_PART:
        return ASK_GETS;
    case TOYSTORE_PUT:
    case TOYSTORE_STORE:
        return ASK_PUTS;
    case TOYSTORE_LIST:
    case TOYSTORE_LIST_SORTED:
        return ASK_LISTS;
    case TOYSTORE_SYNC:
        return ASK_SYNCS;
    default:
        return ASK_KINDS;
    }
}

static void request_on_done(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct asks *asks = core->asks;
    struct timed timed = *(struct timed *)pool_get(&asks->timed, handle);
    struct ask_times *times = &asks->times[timed.kind];
    struct load_sample sample =
        load_sample_of_result(core, timed.began_us, timed.written_bytes, result);
    uint64_t took_us = sample.took_us;
    load_count(core, LOAD_PROGRAM, "", sample);
    pool_delete(&asks->timed, handle);
    times->count++;
    times->failed += sample.end == LOAD_FAILED;
    times->sum_us += took_us;
    for (size_t i = 0; i < ASK_BOUNDS; i++)
        times->within[i] += took_us <= bounds_us[i];
    timed.done(core, timed.handle, result);
}

void ask_any(struct core *core, const struct toystore_request *request,
             const struct session *session, ask_done_fn *done_fn, uint64_t handle)
{
    enum ask_kind kind = kind_of(request->type);
    pool_handle own = 0;
    struct timed *timed = kind < ASK_KINDS ? pool_new(&core->asks->timed, &own) : NULL;
    if (timed) {
        *timed = (struct timed){done_fn, handle, core->now_us, request->value.size, kind};
        done_fn = request_on_done;
        handle = own;
    }
    if (request->simple)
        raw_ask(core, request, session, done_fn, handle);
    else
        ask(core, request, session, done_fn, handle);
}

void times_report(const struct core *core, struct arena *arena, struct metrics_report *metrics)
{
    for (size_t kind = 0; kind < ASK_KINDS; kind++) {
        const struct ask_times *times = &core->asks->times[kind];
        struct latency_info latency = {
            .count = times->count, .failed = known_u64(times->failed), .sum_us = times->sum_us};
        for (size_t i = 0; i < ASK_BOUNDS; i++)
            *REPORT_APPEND(arena, &latency.within) =
                (struct latency_bucket_info){.us = bounds_us[i], .count = times->within[i]};
        *REPORT_APPEND(arena, &metrics->request_times) =
            (struct request_kind_info){kind_names[kind], latency};
    }
}
