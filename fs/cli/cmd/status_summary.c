/* status_summary: the one-line summary of a cluster's state in `toystore status`. */
#include "cli/watch.h"

#include "base/base.h"

#include <stdio.h>

static size_t number(const json_t *report, const char *name)
{
    json_int_t value = json_integer_value(json_object_get(report, name));
    return value > 0 ? (size_t)value : 0;
}

/* Returns the usage of the fullest disk, where writes fail first, or -1 if no node reports one. */
static int percent_full(const json_t *members)
{
    size_t index;
    const json_t *member;
    int fullest = -1;
    json_array_foreach(members, index, member)
    {
        const char *state = json_string_value(json_object_get(member, "state"));
        size_t size = number(member, "disk_bytes"), free = number(member, "disk_free_bytes");
        bool counts = state && strcmp(state, "alive") == 0 && size > 0 && free <= size;
        int full = counts ? (int)((double)(size - free) * 100 / (double)size) : -1;
        fullest = full > fullest ? full : fullest;
    }
    return fullest;
}

static size_t count_warnings(const struct health *health, const char *prefix)
{
    size_t count = 0;
    const char *what;
    const json_t *line;
    json_object_foreach(health->troubles, what, line)
    {
        count += strncmp(what, prefix, strlen(prefix)) == 0;
    }
    return count;
}

/* Returns NULL if all data can be read. A node that has made no survey, such as an older one, does
 * not say, so the stripe is then compared with the nodes that answer. */
static const char *describe_failing_reads(const struct health *health, const json_t *own,
                                          const json_t *layout, size_t absent)
{
    const char *reads = json_string_value(json_object_get(own, "reads"));
    size_t members = json_array_size(json_object_get(layout, "members"));
    size_t stripe = number(layout, "stripe");
    if (reads == NULL && stripe != 0) {
        size_t shards = min_size(stripe + number(layout, "replicas") - 1, members);
        if (shards < stripe + absent)
            reads = "too_few_shards";
        else if (health->lacks_chunks || count_warnings(health, "disk_absent ") > 0)
            reads = "uncertain";
    }
    if (reads == NULL || strcmp(reads, "ok") == 0)
        return count_warnings(health, "copies_damaged ") > 0 ? "some reads may fail" : NULL;
    if (strcmp(reads, "too_few_shards") == 0)
        return "reads of coded data fail";
    return strcmp(reads, "no_quorum") == 0 ? "some reads and writes fail" : "some reads may fail";
}

static void describe_tolerance(struct health *health, const json_t *own)
{
    size_t replicated = number(own, "can_lose_replicated");
    char coded[60] = "";
    if (json_object_get(own, "can_lose_replicated") == NULL)
        return;
    if (json_object_get(own, "can_lose_coded") != NULL)
        snprintf(coded, sizeof coded, ", and coded data %zu", number(own, "can_lose_coded"));
    snprintf(health->tolerance, sizeof health->tolerance,
             "replicated data can lose %zu more node%s%s", replicated, replicated == 1 ? "" : "s",
             coded);
}

/* Describes whether reads and writes succeed. Each key has `copies` replicas among the members. */
static const char *describe_availability(const struct health *health, const json_t *own,
                                         const json_t *layout, size_t absent)
{
    size_t members = json_array_size(json_object_get(layout, "members"));
    size_t copies = min_size(number(layout, "replicas"), members);
    size_t writes = number(layout, "write_quorum"), reads = number(layout, "read_quorum");
    if (members < number(layout, "replicas")) /* reads need only overlap every write */
        reads = copies + 1 - min_size(writes, copies);
    size_t quorum = max_size(writes, reads);
    size_t wanted = min_size(max_size(copies / 2 + 1, quorum), copies);
    size_t full = count_warnings(health, "disk_full ");
    if (absent + wanted > copies)
        return copies == members || members - absent < wanted ? "reads and writes fail"
                                                              : "some reads and writes fail";
    const char *failing_reads = describe_failing_reads(health, own, layout, absent);
    if (failing_reads != NULL)
        return failing_reads;
    if (absent + full + wanted > copies)
        return "some writes fail";
    return "reads and writes go on";
}

static void describe_last_check(struct health *health, const json_t *own)
{
    enum { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400 };
    const char *result = json_string_value(json_object_get(own, "check_result"));
    size_t age_s = number(own, "check_age_seconds");
    size_t unit_s = age_s >= 2UL * DAY_S ? DAY_S : age_s >= 2UL * HOUR_S ? HOUR_S : MINUTE_S;
    if (result == NULL)
        return;
    if (json_object_get(own, "check_age_seconds") == NULL)
        snprintf(health->last_check, sizeof health->last_check, "last check: %s", result);
    else
        snprintf(health->last_check, sizeof health->last_check, "last check: %zu %s ago, %s%s",
                 age_s / unit_s,
                 unit_s == DAY_S    ? "days"
                 : unit_s == HOUR_S ? "hours"
                                    : "min",
                 strcmp(result, "damage") == 0 ? "damage found" : "no damage",
                 json_is_true(json_object_get(own, "check_incomplete"))
                     ? "; a later one was not complete"
                     : "");
}

void verdict_make(struct health *health, const json_t *own, const json_t *ring,
                  const json_t *members)
{
    const json_t *layouts = json_object_get(ring, "layouts");
    const json_t *layout = json_array_get(layouts, json_array_size(layouts) - 1);
    size_t count = json_array_size(json_object_get(layout, "members"));
    size_t absent = min_size(json_array_size(json_object_get(own, "absent")), count);
    health->copies = number(layout, "replicas");
    size_t copies = min_size(health->copies, count);
    int full = percent_full(members);
    char disks[40] = "";
    describe_last_check(health, own);
    if (count == 0) {
        snprintf(health->verdict, sizeof health->verdict, "not in a cluster yet");
        return;
    }
    if (full >= 0)
        snprintf(disks, sizeof disks, " %d %% full,", full);
    describe_tolerance(health, own);
    bool well = health->why[0] == 0 && json_object_size(health->troubles) == 0;
    snprintf(health->verdict, sizeof health->verdict, "%zu of %zu node%s, %zu cop%s,%s %s",
             count - absent, count, count == 1 ? "" : "s", copies, copies == 1 ? "y" : "ies", disks,
             well ? "all is well" : describe_availability(health, own, layout, absent));
}
