/* fault_tolerance: the two numbers of a verdict that say how many more storage nodes the cluster
 * can do without, whichever they are (protocol/health.md#rules-of-the-verdict).
 *
 *   can_stop   reads and writes go on; the summary says that so many nodes "can fail"
 *   can_fail   no data is lost; this key was released with that meaning
 *
 * Both come from the survey, and are unknown without one. */
#include "verdict/verdict_priv.h"

#include <stdint.h>

struct layout_quorums layout_quorums_of(const struct layout_info *layout)
{
    size_t wanted = layout->replicas;
    size_t replicas = min_size(wanted, layout->members.count);
    size_t writes = min_size(layout->write_quorum, replicas);
    size_t reads = replicas < wanted ? replicas + 1 - writes /* they need only meet every write */
                                     : layout->read_quorum;
    size_t put = min_size(max_size(writes, replicas / 2 + 1), replicas);
    return (struct layout_quorums){
        .replicas = replicas, .put = put, .service = min_size(max_size(put, reads), replicas)};
}

static size_t minus(size_t a, size_t b)
{
    return a > b ? a - b : 0;
}

/* The survey of an earlier release only counts the losses that data survives. Each of them leaves
 * the n - q + 1 replicas that meet every put, which gives a lower bound of those that serve. */
static size_t estimate_writable(const struct judgement *judgement, size_t can_lose)
{
    size_t least = can_lose;
    FOR_ITEMS (layout, judgement->evidence->cluster->ring.layouts) {
        struct layout_quorums quorums = layout_quorums_of(layout);
        size_t serving = can_lose + quorums.replicas - quorums.put + 1;
        least = min_size(least, minus(serving, quorums.service));
    }
    return minus(least, warning_count(judgement, "disk_full"));
}

struct tolerance_info describe_tolerance(const struct judgement *judgement)
{
    const struct survey_info *survey = judgement_survey(judgement);
    if (!survey->can_lose_replicated.is_known)
        return (struct tolerance_info){.text = "fault tolerance unknown"};
    size_t replicated = survey->can_lose_replicated.value;
    size_t can_lose = min_size(replicated, field_or(survey->can_lose_coded, SIZE_MAX));
    size_t writable = field_or(survey->can_lose_writable, estimate_writable(judgement, replicated));
    size_t can_stop = min_size(can_lose, minus(writable, warning_count(judgement, "disk_failing")));
    const char *text = arena_format(judgement->arena, "%zu more node%s can fail", can_stop,
                                    can_stop == 1 ? "" : "s");
    if (can_stop < can_lose)
        text =
            arena_format(judgement->arena, "%s, but data survives the loss of %zu", text, can_lose);
    return (struct tolerance_info){.can_stop = known_u64(can_stop),
                                   .can_fail = known_u64(can_lose),
                                   .replicated = survey->can_lose_replicated,
                                   .coded = survey->can_lose_coded,
                                   .text = text};
}
