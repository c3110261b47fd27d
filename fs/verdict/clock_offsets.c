/* clock_offsets: compares the wall clock of each node and mount with the cluster's time, which is
 * the median of the storage nodes' clocks (protocol/snapshots.md#cluster-time).
 *
 * A member reads its clock between the collector's request and the reply, so the time between those
 * bounds the error, and a slow member is not taken for a wrong one. If either runs an older
 * release, the collector's estimate from gossip stands in. */
#include "verdict/verdict_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum { WRONG_MS = 5000, MINUTE_S = 60, DAY_S = 86400 };

/* Bounds a number from a report, so that sums of a few cannot overflow. */
static int64_t bounded(long long value)
{
    const int64_t limit = INT64_C(1) << 60;
    return value > limit ? limit : value < -limit ? -limit : value;
}

/* Returns the offset from the collector's clock. */
static struct member_clock measure(const struct cluster_report *cluster,
                                   const struct judged_member *member)
{
    const struct observed_info *observed = member->status->observed;
    struct member_clock clock = {.member = member->entry,
                                 .offset_ms = bounded(member->entry->clock_ahead_ms)};
    if (cluster->timing == NULL || observed == NULL)
        return clock;
    FOR_ITEMS (reply, cluster->timing->replies) {
        if (!field_is(reply->id, member->id))
            continue;
        int64_t lead_us = bounded(observed->wall_us) - bounded(cluster->timing->asked_us);
        clock.error_ms = (int64_t)(reply->took_us / 2000);
        clock.offset_ms = lead_us / 1000 - clock.error_ms;
    }
    return clock;
}

static int compare_offsets(const void *one, const void *other)
{
    const struct member_clock *a = one, *b = other;
    return (a->offset_ms > b->offset_ms) - (a->offset_ms < b->offset_ms);
}

/* Of two clocks in the middle, the one that is nearer to the collector's idea of the cluster's time
 * counts. Without a storage node, that idea itself does. */
static struct member_clock find_median(struct arena *arena, const struct cluster_report *cluster,
                                       struct member_clock_list clocks)
{
    int64_t cluster_ms = cluster->timing != NULL ? cluster->timing->cluster_ahead_us / 1000 : 0;
    struct member_clock_list nodes = {0};
    FOR_ITEMS (clock, clocks)
        if (clock->member->storing)
            *REPORT_APPEND(arena, &nodes) = *clock;
    if (nodes.count == 0)
        return (struct member_clock){.offset_ms = cluster_ms};
    qsort(nodes.items, nodes.count, sizeof *nodes.items, compare_offsets);
    struct member_clock low = nodes.items[(nodes.count - 1) / 2];
    struct member_clock high = nodes.items[nodes.count / 2];
    return cluster_ms - low.offset_ms <= high.offset_ms - cluster_ms ? low : high;
}

static struct member_clock_list compare_clocks(const struct judgement *judgement)
{
    const struct cluster_report *cluster = judgement->evidence->cluster;
    struct member_clock_list clocks = {0};
    FOR_ANSWERED (member, judgement)
        *REPORT_APPEND(judgement->arena, &clocks) = measure(cluster, member);
    struct member_clock median = find_median(judgement->arena, cluster, clocks);
    FOR_ITEMS (clock, clocks) {
        clock->offset_ms -= median.offset_ms;
        clock->error_ms += median.error_ms;
        clock->is_wrong = llabs(clock->offset_ms) > WRONG_MS + clock->error_ms;
    }
    return clocks;
}

struct member_clock_list verdict_clocks(struct arena *arena, const struct cluster_report *cluster)
{
    struct judgement judgement = {.evidence = &(struct verdict_evidence){.cluster = cluster},
                                  .arena = arena};
    members_load(&judgement);
    struct member_clock_list clocks = compare_clocks(&judgement);
    members_release(&judgement);
    return clocks;
}

const char *verdict_format_offset(int64_t offset_ms, char ret[CLOCK_OFFSET_TEXT_SIZE])
{
    const size_t size = CLOCK_OFFSET_TEXT_SIZE;
    long long tenths = (llabs(offset_ms) + 50) / 100, seconds = (tenths + 5) / 10;
    long long minutes = (seconds + MINUTE_S / 2) / MINUTE_S;
    const char *side = offset_ms < 0 ? "behind" : "ahead";
    if (tenths == 0)
        snprintf(ret, size, "in step");
    else if (seconds < 2LL * MINUTE_S)
        snprintf(ret, size, "%lld.%lld s %s", tenths / 10, tenths % 10, side);
    else if (minutes < 60)
        snprintf(ret, size, "%lld min %s", minutes, side);
    else if (seconds < 2LL * DAY_S)
        snprintf(ret, size, "%lld h %lld min %s", minutes / 60, minutes % 60, side);
    else
        snprintf(ret, size, "%lld days %s", (seconds + DAY_S / 2) / DAY_S, side);
    return ret;
}

void judge_clock_offsets(struct judgement *judgement)
{
    struct member_clock_list clocks = compare_clocks(judgement);
    FOR_ITEMS (clock, clocks) {
        struct judged_member *member = member_by_id(judgement, clock->member->id);
        char offset[CLOCK_OFFSET_TEXT_SIZE];
        member->clock_offset_ms = known_i64(clock->offset_ms);
        if (clock->is_wrong)
            warning_add(
                judgement, KIND_clock_wrong, WARNING_ADVISORY, member,
                "the clock of %s (%s) is %s%s the cluster's time, so files get wrong times, "
                "and S3 may refuse requests" REMEDY
                "compare the machines with date -u, and synchronize the wrong one "
                "(timedatectl set-ntp true); toystore clock lists all offsets",
                quote_name(member->name), member->entry->host,
                verdict_format_offset(clock->offset_ms, offset), clock->offset_ms > 0 ? " of" : "");
    }
}
