/* counter_schedule: decides when a quota's directory is counted, and runs the count. Reports keep
 * the usage current, so a recount only corrects it for the reports that were lost. It matters most
 * near the limit. protocol/quotas.md#recounts has the table of pauses. */
#include "core/members/protocol_version.h"
#include "core/quota/counter_priv.h"

#include <stdio.h>

#define SECOND_US UINT64_C(1000000)

enum {
    NEAR_PAUSE_S = 2,
    QUIET_S = 3, /* longer than the time between two reports of a busy writer */
    FAR_PAUSE_S = 60,
    UNUSED_PAUSE_S = 86400,
    COST_FACTOR = 20, /* a pause is this multiple of the cost, for each eighth that is free */
    UNUSED_COST_FACTOR = 1000,
    RETRY_S = 10,
    RECOUNTS_MAX = 2, /* no recount starts while so many counts run on this node */
    COUNTS_MAX = 8,   /* nor does a first count */
    /* A count that took longer than this has waited for a node, which the next one need not. */
    COST_BASE_US = 100000,
    COST_PER_FILE_US = 1000
};

/* Returns how many whole eighths of the quota's tighter limit (bytes or files) are surely free. */
static uint64_t free_eighths(const struct counter *counter)
{
    uint64_t eighths = 8;
    for (enum quota_kind k = 0; k < QUOTA_KINDS; k++) {
        uint64_t limit = counter->limits[k], used = quota_used_at_most(&counter->use, k);
        if (limit != 0)
            eighths = min_u64(eighths, (limit - min_u64(limit, used)) / (limit / 8 + 1));
    }
    return eighths;
}

static bool has_paused(const struct core *core, uint64_t since_us, uint64_t least_s,
                       uint64_t pause_us)
{
    return counter_age_us(core, since_us) >= max_u64(least_s * SECOND_US, pause_us);
}

static bool recount_is_due(const struct core *core, const struct counter *counter)
{
    const struct count_history *last = &counter->history;
    uint64_t eighths = free_eighths(counter);
    bool is_quiet =
        core->now_us - counter->changed_us >= max_u64(QUIET_S * SECOND_US, last->cost_us);
    if (last->is_outdated || (is_quiet && !quota_is_exact(&counter->use)))
        return has_paused(core, last->counted_us, NEAR_PAUSE_S, last->cost_us);
    if (last->used_us == 0)
        return has_paused(core, last->counted_us, UNUSED_PAUSE_S,
                          UNUSED_COST_FACTOR * last->cost_us);
    if (eighths == 0)
        return has_paused(core, last->counted_us, NEAR_PAUSE_S, COST_FACTOR * last->cost_us);
    if (!protocol_allows(core, PROTOCOL_STORED_USAGE)) /* an older node reports no RPC request */
        return has_paused(core, last->counted_us, FAR_PAUSE_S, COST_FACTOR * last->cost_us);
    return has_paused(core, last->used_us, FAR_PAUSE_S, COST_FACTOR * eighths * last->cost_us);
}

static void count_on_result(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct counter *counter = pool_get(&core->counters->all, handle);
    struct sums sums;
    if (counter == NULL || counter->use.count == QUOTA_IDLE) /* a refusal cannot be cancelled */
        return;
    core->counters->counting--;
    counter->count.problem[0] = '\0';
    if (result->status != TOYSTORE_OK ||
        !sums_decode(slice_public(result->versions[0].value), &sums)) {
        snprintf(counter->count.problem, sizeof counter->count.problem, "%s",
                 result->message[0] ? result->message : toystore_status_meaning(result->status));
        uint64_t took_us = core->now_us - counter->count.began_us;
        counter->count.retry_us = core->now_us + max_u64(RETRY_S * SECOND_US, took_us / 2);
        quota_end(&counter->use, NULL, core->now_us);
        return;
    }
    uint64_t files = sums.files + sums.directories;
    quota_end(&counter->use, (uint64_t[QUOTA_KINDS]){sums.bytes, files}, core->now_us);
    counter->history =
        (struct count_history){.counted_us = core_cluster_us(core),
                               .cost_us = min_u64(core->now_us - counter->count.began_us,
                                                  COST_BASE_US + files * COST_PER_FILE_US),
                               .is_outdated = counter->count.is_outdated};
    counter->record.has_new_count = true;
    counter_store(core, counter);
}

/* Starts a usage count if one is due. The first has priority, since enforcement waits for it. */
void counter_count_if_due(struct core *core, struct counter *counter)
{
    bool is_first = !counter->use.known;
    if (!counter->record.is_loaded || counter->use.count != QUOTA_IDLE ||
        core->now_us < counter->count.retry_us ||
        core->counters->counting >= (is_first ? COUNTS_MAX : RECOUNTS_MAX) ||
        (!is_first && !recount_is_due(core, counter)))
        return;
    struct toystore_request request = {.type = TOYSTORE_SUM,
                                       .key = slice_to_public(blob_slice(counter->prefix))};
    core->counters->counting++;
    quota_begin(&counter->use);
    counter->count.began_us = core->now_us;
    counter->count.is_outdated = false;
    counter->count.handle = coord_sum_paced(core, &request, is_first ? PACE_DEGRADED : PACE_NORMAL,
                                            count_on_result, counter->handle);
}

void counter_cancel_count(struct core *core, struct counter *counter)
{
    if (counter->use.count == QUOTA_IDLE)
        return;
    core->counters->counting--;
    coord_sum_cancel(core, counter->count.handle);
    quota_end(&counter->use, NULL, core->now_us);
}
