/* summary: the fields that sum up a verdict: nodes, copies, usage, fault tolerance, the last check,
 * and the line that is made of them. */
#include "verdict/verdict_priv.h"

#include <stdio.h>

/* Returns how full the device is that stops this node's writes first, or -1. An older node reports
 * only the total of its disks. */
static int node_percent_full(const struct status_report *status)
{
    size_t size = field_or(status->disk_bytes, 0), free = field_or(status->disk_free_bytes, 0);
    if (status->storage.full_percent.is_known)
        return (int)min_u64(status->storage.full_percent.value, 100);
    return size > 0 && free <= size ? (int)((double)(size - free) * 100 / (double)size) : -1;
}

static int percent_full(const struct judgement *judgement)
{
    int fullest = -1;
    FOR_ANSWERED (member, judgement) {
        int full = member_is_witness(member) ? -1 : node_percent_full(member->status);
        fullest = full > fullest ? full : fullest;
    }
    return fullest;
}

/* While the first storage node changes, two may collect garbage. Each counts all of it. */
static struct optional_u64 open_bytes_kept(const struct judgement *judgement)
{
    struct optional_u64 most = {0};
    FOR_ANSWERED (member, judgement)
        if (member->status->collector != NULL)
            most = known_u64(max_u64(most.value, member->status->collector->open_bytes_kept));
    return most;
}

/* Counts the nodes of the live layouts that are dead, or have not answered. */
static size_t count_absent(const struct judgement *judgement)
{
    struct text_list dead = judgement->own != NULL ? judgement->own->absent : (struct text_list){0};
    size_t absent = dead.count;
    FOR_ITEMS (member, judgement->members)
        absent += member->is_up && member->status == NULL && member->is_in_ring &&
                  !list_has_text(dead, member->name);
    return absent;
}

static const struct survey_info no_survey;

/* A client cannot tell whether an older node has caught up, so its
 * survey would count that node as empty. */
const struct survey_info *judgement_survey(const struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members)
        if (member->is_storing && member_is_too_old(member) &&
            (judgement->own == NULL || !judgement->own->storing))
            return &no_survey;
    const struct survey_info *survey = judgement->evidence->cluster->tolerance;
    return survey != NULL ? survey : &no_survey;
}

/* A cluster with a stripe may have no coded data: writers fall back to copies during a rebalance.
 * An older node does not count its coded chunks. */
static bool shows_coded_data(const struct judgement *judgement)
{
    FOR_ANSWERED (member, judgement)
        if (field_or(member->status->coded_chunks, 0) > 0 ||
            (member->is_storing && member_is_too_old(member)))
            return true;
    return false;
}

/* Returns NULL if all data can be read. Without a survey, as from an older node, the stripe is
 * compared with the nodes that answer. */
static const char *describe_failing_reads(const struct judgement *judgement, size_t absent)
{
    const struct layout_info *layout = judgement->layout;
    const char *reads = field_or(judgement_survey(judgement)->reads, NULL);
    size_t members = layout->members.count;
    size_t stripe = field_or(layout->stripe, 0);
    if (reads == NULL && stripe != 0) {
        size_t shards = min_size(stripe + layout->replicas - 1, members);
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
    const struct survey_info *survey = judgement_survey(judgement);
    size_t places = roles->data_copies + (roles->witnesses > 0), quorum = places / 2 + 1;
    size_t up = roles->data_up + min_size(roles->witnesses_up, 1);
    size_t down = roles->data - roles->data_up + (roles->witnesses_up < roles->witnesses);
    bool has_no_quorum =
        survey->reads.is_known ? field_is(survey->reads, "no_quorum") : down + quorum > places;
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
    const struct layout_info *layout = judgement->layout;
    struct ring_roles roles = ring_roles_of(judgement);
    if (roles.witnesses + roles.standby > 0)
        return describe_with_witnesses(judgement, &roles, absent);
    size_t members = layout->members.count;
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
    const struct survey_info *survey = judgement_survey(judgement);
    return field_or(survey->can_lose_replicated, 0) > 0 &&
           (!survey->can_lose_coded.is_known || survey->can_lose_coded.value > 0);
}

/* The survey measures when it is asked, so it can be ahead of the nodes' periodic checks. One that
 * has failed is empty, and proves nothing. Only an older release makes none. */
void judge_tolerance(struct judgement *judgement)
{
    const struct survey_info *survey = judgement_survey(judgement);
    struct ring_roles roles = ring_roles_of(judgement);
    size_t copies = roles.data_copies + (roles.witnesses > 0);
    if (judgement->warnings.count > 0 || copies == 0 || survey == &no_survey)
        return;
    if (field_or(survey->can_lose_replicated, 0) < (copies - 1) / 2 ||
        (roles.data_copies > 1 && !survey_proves_second_copy(judgement)) ||
        !field_is(survey->reads, "ok"))
        warning_add(judgement, KIND_tolerance_reduced, WARNING_CONDITION, NULL,
                    "some data has fewer confirmed copies than it should" REMEDY
                    "stop no node, and if this lasts, run toystore repair");
}

static struct last_check_info describe_last_check(struct arena *arena,
                                                  const struct status_report *status)
{
    char age[AGE_TEXT_SIZE];
    if (status == NULL)
        return (struct last_check_info){.text = "last check: unknown"};
    struct last_check_info check = {.result = status->check_result,
                                    .age_seconds = status->check_age_seconds};
    if (!check.age_seconds.is_known) {
        check.text = arena_format(arena, "last check: %s", field_or(check.result, "unknown"));
        return check;
    }
    format_age((int64_t)check.age_seconds.value, age);
    check.text = arena_format(
        arena, "last check: %s, %s%s", age,
        field_is(check.result, "damage") ? "damage found" : "no damage",
        field_or(status->check_incomplete, false) ? "; a later one was not complete" : "");
    return check;
}

static void write_brief(const struct judgement *judgement, size_t nodes, size_t absent, int full)
{
    struct verdict *verdict = judgement->verdict;
    struct ring_roles roles = ring_roles_of(judgement);
    size_t copies = roles.data_copies;
    size_t advisories = judgement->advisories.count;
    char members[NAMES_SIZE], disks[40] = "", advice[60] = "";
    if (nodes == 0) {
        snprintf(verdict->brief, sizeof verdict->brief, "not in a cluster yet");
        return;
    }
    if (full >= 0)
        snprintf(disks, sizeof disks, " %d %% full,", full);
    if (judgement->warnings.count == 0 && advisories > 0)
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
    size_t nodes = judgement->layout->members.count;
    size_t absent = min_size(count_absent(judgement), nodes);
    int full = percent_full(judgement);
    struct ring_roles roles = ring_roles_of(judgement);
    struct verdict_report *report = &judgement->report;
    report->tolerance = describe_tolerance(judgement);
    report->state = judgement->warnings.count > 0     ? "warning"
                    : judgement->advisories.count > 0 ? "advisory"
                                                      : "well";
    verdict->copies = judgement->layout->replicas;
    write_brief(judgement, nodes, absent, full);
    report->summary = nodes == 0 ? verdict->brief
                                 : arena_format(judgement->arena, "%s; %s", verdict->brief,
                                                report->tolerance.text);
    report->healthy = verdict->healthy;
    report->nodes = nodes;
    report->nodes_up = nodes - absent;
    report->copies = roles.data_copies;
    if (full >= 0)
        report->percent_full = known_u64((unsigned)full);
    report->open_bytes_kept = open_bytes_kept(judgement);
    report->last_check = describe_last_check(judgement->arena, judgement->checked);
    if (roles.data < nodes) {
        report->witnesses = arena_alloc(judgement->arena, sizeof *report->witnesses);
        *report->witnesses = (struct witnesses_info){
            .active = roles.witnesses, .up = roles.witnesses_up, .standby = roles.standby};
    }
}
