/* counter_report: lists the quotas that are used up, for the cluster's health verdict. The round
 * over all quotas keeps a counter of each in memory, so this needs no request. */
#include "core/quota/counter_priv.h"
#include "wire/reports.h"

enum { REPORTED_MAX = 32 };

static bool is_used_up(const struct counter *counter)
{
    for (enum quota_kind kind = 0; counter->use.known && kind < QUOTA_KINDS; kind++)
        if (counter->limits[kind] != 0 && quota_used(&counter->use, kind) >= counter->limits[kind])
            return true;
    return false;
}

void counters_report_full(struct core *core, struct arena *arena, struct observed_info *observed)
{
    struct counter *counter;
    POOL_EACH(counter, &core->counters->all)
    {
        /* A counter that another node has replaced stays for a while, with an outdated usage. */
        if (observed->full_quotas.count < REPORTED_MAX && is_used_up(counter) &&
            coord_first_replica(core, blob_slice(counter->key)) == core->id)
            *REPORT_APPEND(arena, &observed->full_quotas) = (struct full_quota_info){
                .usage_key = blob_slice(counter->key),
                .used_bytes = min_u64(quota_used(&counter->use, QUOTA_BYTES), INT64_MAX),
                .used_files = min_u64(quota_used(&counter->use, QUOTA_FILES), INT64_MAX)};
    }
}
