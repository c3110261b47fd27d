/* summary: the fields that sum up a verdict: nodes, copies, usage, fault tolerance, the last check,
 * and the line that is made of them. */
#include "verdict/verdict_priv.h"

#include <stdio.h>

/* Returns how full the device is that stops this node's writes first, or -1. An older node reports
 * only the total of its disks. */
static int node_percent_full(const json_t *status)
{
    size_t size = field_count(status, "disk_bytes"), free = field_count(status, "disk_free_bytes");
    if (json_is_integer(json_object_get(status, "full_percent")))
        return (int)min_size(field_count(status, "full_percent"), 100);
    return size > 0 && free <= size ? (int)((double)(size - free) * 100 / (double)size) : -1;
}

static int percent_full(const struct judgement *judgement)
{
    int fullest = -1;
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        int full = member_is_witness(member) ? -1 : node_percent_full(member->status);
        fullest = full > fullest ? full : fullest;
    }
    return fullest;
}

/* Counts the nodes of the live layouts that are dead, or have not answered. */
static size_t count_absent(const struct judgement *judgement)
{
    size_t absent = json_array_size(json_object_get(judgement->own, "absent"));
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        absent += member->is_up && member->status == NULL &&
                  field_is_true(member->entry, "in_ring") &&
                  !list_has_text(json_object_get(judgement->own, "absent"), member->name);
    }
    return absent;
}

/* A client cannot tell whether an older node has caught up, so its
 * survey would count that node as empty. */
const json_t *judgement_survey(const struct judgement *judgement)
{
    for (size_t i = 0; i < judgement->member_count; i++)
        if (judgement->members[i].is_storing && member_is_too_old(&judgement->members[i]) &&
            !field_is_true(judgement->own, "storing"))
            return NULL;
    return json_object_get(judgement->evidence->cluster, "tolerance");
}

/* A cluster with a stripe may have no coded data: writers fall back to copies during a rebalance.
 * An older node does not count its coded chunks. */
static bool shows_coded_data(const struct judgement *judgement)
{
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        if (field_number(member->status, "coded_chunks") > 0 ||
            (member->is_storing && member_is_too_old(member)))
            return true;
    }
    return false;
}

/* Returns NULL if all data can be read. Without a survey, as from an older node, the stripe is
 * compared with the nodes that answer. */
static const char *describe_failing_reads(const struct judgement *judgement, size_t absent)
{
    const json_t *layout = judgement->layout;
    const char *reads = json_string_value(json_object_get(judgement_survey(judgement), "reads"));
    size_t members = json_array_size(json_object_get(layout, "members"));
    size_t stripe = field_count(layout, "stripe");
    if (reads == NULL && stripe != 0) {
        size_t shards = min_size(stripe + field_count(layout, "replicas") - 1, members);
        if (shards < stripe + absent)
            reads = "too_few_shards";
        else if (judgement->verdict->lacks_chunks || warning_count(judgement, "disk_absent") > 0)
            reads = "uncertain";
    }
    if (reads == NULL || strcmp(reads, "ok") == 0)
        return warning_count(judgement, "copies_damaged") > 0 ? "some reads may fail" : NULL;
    if (strcmp(reads, "too_few_shards") == 0 && shows_coded_data(judgement))
        return "reads of coded data fail";
    return strcmp(reads, "no_quorum") == 0 ? "some reads and writes fail" : "some reads may fail";
}

/* Like describe_availability(), for a layout with witnesses. Counting nodes is not enough there: a
 * witness may be on standby, and zones decide which nodes share a partition. */
static const char *describe_with_witnesses(const struct judgement *judgement,
                                           const struct ring_roles *roles, size_t absent)
{
    const json_t *survey = judgement_survey(judgement);
    size_t places = roles->data_copies + (roles->witnesses > 0), quorum = places / 2 + 1;
    size_t up = roles->data_up + min_size(roles->witnesses_up, 1);
    size_t down = roles->data - roles->data_up + (roles->witnesses_up < roles->witnesses);
    bool has_no_quorum = json_object_get(survey, "reads") != NULL
                             ? field_is(survey, "reads", "no_quorum")
                             : down + quorum > places;
    if (up < quorum)
        return "reads and writes fail";
    if (has_no_quorum)
        return "some reads and writes fail";
    const char *failing_reads = describe_failing_reads(judgement, absent);
    if (failing_reads != NULL)
        return failing_reads;
    if (warning_count(judgement, "disk_full") + quorum > roles->data_copies &&
        warning_count(judgement, "disk_full") > 0)
        return "some writes fail";
    if (down > 0 &&
        warning_count(judgement, "witness_full") + warning_count(judgement, "disk_failing") > 0)
        return "some writes may fail";
    return "reads and writes go on";
}

/* Describes whether reads and writes succeed. Each key has `copies` replicas among the members. */
static const char *describe_availability(const struct judgement *judgement, size_t absent)
{
    const json_t *layout = judgement->layout;
    struct ring_roles roles = ring_roles_of(judgement);
    if (roles.witnesses + roles.standby > 0)
        return describe_with_witnesses(judgement, &roles, absent);
    size_t members = json_array_size(json_object_get(layout, "members"));
    struct layout_quorums quorums = layout_quorums_of(layout);
    size_t copies = quorums.replicas, wanted = quorums.service;
    if (absent + wanted > copies)
        return copies == members || members - absent < wanted ? "reads and writes fail"
                                                              : "some reads and writes fail";
    const char *failing_reads = describe_failing_reads(judgement, absent);
    if (failing_reads != NULL)
        return failing_reads;
    size_t unwritable = absent + warning_count(judgement, "disk_full");
    if (unwritable + wanted > copies)
        return "some writes fail";
    if (unwritable + warning_count(judgement, "disk_failing") + wanted > copies)
        return "some writes may fail";
    return "reads and writes go on";
}

bool survey_proves_second_copy(const struct judgement *judgement)
{
    const json_t *survey = judgement_survey(judgement);
    return field_count(survey, "can_lose_replicated") > 0 &&
           (json_object_get(survey, "can_lose_coded") == NULL ||
            field_count(survey, "can_lose_coded") > 0);
}

/* The survey measures when it is asked, so it can be ahead of the nodes' periodic checks. One that
 * has failed is empty, and proves nothing. Only an older release makes none. */
void judge_tolerance(struct judgement *judgement)
{
    const json_t *survey = judgement_survey(judgement);
    struct ring_roles roles = ring_roles_of(judgement);
    size_t copies = roles.data_copies + (roles.witnesses > 0);
    if (json_array_size(judgement->warnings) > 0 || copies == 0 || survey == NULL)
        return;
    if (field_count(survey, "can_lose_replicated") < (copies - 1) / 2 ||
        (roles.data_copies > 1 && !survey_proves_second_copy(judgement)) ||
        !field_is(survey, "reads", "ok"))
        warning_add(judgement, KIND_tolerance_reduced, WARNING_CONDITION, NULL,
                    "some data has fewer confirmed copies than it should" REMEDY
                    "stop no node, and if this lasts, run toystore repair");
}

static json_t *describe_last_check(const json_t *status)
{
    json_t *result = json_object_get(status, "check_result");
    json_t *age_s = json_object_get(status, "check_age_seconds"), *text;
    char age[AGE_TEXT_SIZE];
    format_age((int64_t)field_count(status, "check_age_seconds"), age);
    if (age_s == NULL)
        text = json_sprintf("last check: %s", result != NULL ? text_of(result) : "unknown");
    else
        text = json_sprintf(
            "last check: %s, %s%s", age,
            field_is(status, "check_result", "damage") ? "damage found" : "no damage",
            field_is_true(status, "check_incomplete") ? "; a later one was not complete" : "");
    return json_pack("{s:O?, s:O?, s:o}", "result", result, "age_seconds", age_s, "text", text);
}

static void write_brief(const struct judgement *judgement, size_t nodes, size_t absent, int full)
{
    struct verdict *verdict = judgement->verdict;
    struct ring_roles roles = ring_roles_of(judgement);
    size_t copies = roles.data_copies;
    size_t advisories = json_array_size(judgement->advisories);
    char members[NAMES_SIZE], disks[40] = "", advice[60] = "";
    if (nodes == 0) {
        snprintf(verdict->brief, sizeof verdict->brief, "not in a cluster yet");
        return;
    }
    if (full >= 0)
        snprintf(disks, sizeof disks, " %d %% full,", full);
    if (json_array_size(judgement->warnings) == 0 && advisories > 0)
        snprintf(advice, sizeof advice, ", %zu advisory warning%s", advisories,
                 advisories == 1 ? "" : "s");
    if (roles.data < nodes)
        format_roles(&roles, members);
    else
        snprintf(members, sizeof members, "%zu of %zu node%s", nodes - absent, nodes,
                 nodes == 1 ? "" : "s");
    snprintf(verdict->brief, sizeof verdict->brief, "%.80s, %zu cop%s,%s %s%s", members, copies,
             copies == 1 ? "y" : "ies", disks,
             verdict->healthy && advisories == 0 ? "all is well"
                                                 : describe_availability(judgement, absent),
             advice);
}

void write_summary(struct judgement *judgement)
{
    struct verdict *verdict = judgement->verdict;
    size_t nodes = json_array_size(json_object_get(judgement->layout, "members"));
    size_t absent = min_size(count_absent(judgement), nodes);
    int full = percent_full(judgement);
    struct ring_roles roles = ring_roles_of(judgement);
    json_t *tolerance = describe_tolerance(judgement);
    const char *state = json_array_size(judgement->warnings) > 0     ? "warning"
                        : json_array_size(judgement->advisories) > 0 ? "advisory"
                                                                     : "well";
    verdict->copies = field_count(judgement->layout, "replicas");
    write_brief(judgement, nodes, absent, full);
    json_t *summary = nodes == 0
                          ? json_string(verdict->brief)
                          : json_sprintf("%s; %s", verdict->brief, field_text(tolerance, "text"));
    json_object_update_new(
        verdict->json,
        json_pack("{s:s, s:b, s:o, s:I, s:I, s:I, s:o, s:o, s:o}", "state", state, "healthy",
                  verdict->healthy, "summary", summary, "nodes", (json_int_t)nodes, "nodes_up",
                  (json_int_t)(nodes - absent), "copies", (json_int_t)roles.data_copies,
                  "percent_full", full >= 0 ? json_integer(full) : null_value(), "tolerance",
                  tolerance, "last_check", describe_last_check(judgement->checked)));
    if (roles.data < nodes)
        json_object_set_new(verdict->json, "witnesses",
                            json_pack("{s:I, s:I, s:I}", "active", (json_int_t)roles.witnesses,
                                      "up", (json_int_t)roles.witnesses_up, "standby",
                                      (json_int_t)roles.standby));
}
