/* tolerance: the two numbers of a verdict that say how many more storage nodes the cluster can do
 * without, whichever they are (PROTOCOL 20).
 *
 *   can_stop   reads and writes go on; the summary says that so many nodes "can fail"
 *   can_fail   no data is lost; this key was released with that meaning
 *
 * Both come from the survey, and are unknown without one. */
#include "verdict/verdict_priv.h"

#include <stdint.h>

struct layout_quorums layout_quorums_of(const json_t *layout)
{
    size_t wanted = field_count(layout, "replicas");
    size_t replicas = min_size(wanted, json_array_size(json_object_get(layout, "members")));
    size_t writes = min_size(field_count(layout, "write_quorum"), replicas);
    size_t reads = replicas < wanted ? replicas + 1 - writes /* they need only meet every write */
                                     : field_count(layout, "read_quorum");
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
    const json_t *ring = json_object_get(judgement->evidence->cluster, "ring");
    const json_t *layouts = json_object_get(ring, "layouts");
    size_t least = can_lose;
    for (size_t i = 0; i < json_array_size(layouts); i++) {
        struct layout_quorums quorums = layout_quorums_of(json_array_get(layouts, i));
        size_t serving = can_lose + quorums.replicas - quorums.put + 1;
        least = min_size(least, minus(serving, quorums.service));
    }
    return minus(least, warning_count(judgement, "disk_full"));
}

static size_t count_writable(const struct judgement *judgement, const json_t *survey)
{
    size_t writable =
        json_object_get(survey, "can_lose_writable") != NULL
            ? field_count(survey, "can_lose_writable")
            : estimate_writable(judgement, field_count(survey, "can_lose_replicated"));
    return minus(writable, warning_count(judgement, "disk_failing"));
}

json_t *describe_tolerance(const struct judgement *judgement)
{
    const json_t *survey = judgement_survey(judgement);
    if (json_object_get(survey, "can_lose_replicated") == NULL)
        return json_pack("{s:n, s:n, s:n, s:s}", "can_stop", "can_fail", "replicated", "text",
                         "fault tolerance unknown");
    json_t *coded = json_object_get(survey, "can_lose_coded");
    size_t replicated = field_count(survey, "can_lose_replicated");
    size_t can_lose =
        min_size(replicated, coded != NULL ? field_count(survey, "can_lose_coded") : SIZE_MAX);
    size_t can_stop = min_size(can_lose, count_writable(judgement, survey));
    const char *plural = can_stop == 1 ? "" : "s";
    json_t *text = can_stop == can_lose
                       ? json_sprintf("%zu more node%s can fail", can_stop, plural)
                       : json_sprintf("%zu more node%s can fail, but data survives the loss of %zu",
                                      can_stop, plural, can_lose);
    return json_pack("{s:I, s:I, s:I, s:O*, s:o}", "can_stop", (json_int_t)can_stop, "can_fail",
                     (json_int_t)can_lose, "replicated", (json_int_t)replicated, "coded", coded,
                     "text", text);
}
