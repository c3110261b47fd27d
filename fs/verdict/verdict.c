/* Runs the steps that judge the cluster's health, and assembles the result; see verdict.h. */
#include "verdict/verdict_priv.h"

#include <jansson.h>
#include <stdlib.h>

VERDICT_STRUCTS(REPORT_DEFINE)

/* A node learns of a check with a delay. Lower ranks are more recent. */
static uint64_t check_rank(const struct status_report *status)
{
    return field_or(status->check_age_seconds,
                    field_is(status->check_result, "unknown") ? UINT64_MAX : UINT64_MAX - 1);
}

static const struct status_report *find_latest_check(const struct judgement *judgement)
{
    const struct status_report *latest = NULL;
    FOR_ANSWERED (member, judgement) {
        const struct status_report *status = member->status;
        if (status->check_result.is_known &&
            (latest == NULL || check_rank(status) < check_rank(latest)))
            latest = status;
    }
    return latest;
}

/* A healthy verdict has no warning about any member, and every storage node in service that is up
 * has given a report. Only a warning that may end lets the cluster recover by itself. */
static void assert_invariants(const struct judgement *judgement)
{
    const struct verdict *verdict = judgement->verdict;
    size_t warnings = judgement->warnings.count;
    assert(!verdict->healthy || warnings == 0);
    assert(!verdict->has_routine_work || warnings == 0);
    assert(!verdict->may_recover || warnings > 0 || verdict->has_routine_work);
    assert(verdict->conditions.count <= warnings || verdict->has_routine_work);
    FOR_ITEMS (member, judgement->members) {
        bool is_unknown = member->is_storing && member->is_up && member->status == NULL &&
                          !list_has_text(verdict->departed, member->id);
        assert(!member->is_marked); /* else its warning was never added */
        assert(warnings > 0 || (!member->has_warning && !is_unknown));
    }
}

void verdict_make(const struct verdict_evidence *evidence, struct verdict *ret)
{
    static const struct layout_info no_layout;
    const struct layout_info *newest = ring_newest(&evidence->cluster->ring);
    struct judgement judgement = {.evidence = evidence,
                                  .verdict = ret,
                                  .arena = &ret->arena,
                                  .layout = newest != NULL ? newest : &no_layout,
                                  .now_s = (int64_t)evidence->cluster->now_s};
    *ret = (struct verdict){0};
    members_load(&judgement);
    judgement.checked = find_latest_check(&judgement);

    judge_troubles(&judgement);
    judge_secrets(&judgement);
    judge_members(&judgement);
    judge_witnesses(&judgement);
    judge_work(&judgement);
    judge_rebalance(&judgement);
    judge_jobs(&judgement);
    judge_clock(&judgement);
    judge_clock_offsets(&judgement);
    judge_buckets(&judgement);
    judge_quotas(&judgement);
    judge_trash(&judgement);
    if (evidence->records->items[RECORD_LOSSES].state == RECORD_UNKNOWN &&
        ret->conditions.count == 0)
        warning_add(
            &judgement, KIND_losses_unknown, WARNING_CONDITION, NULL,
            "cannot read the record of losses: too few of its replicas answered in time" REMEDY
            "%s",
            advise_on_unread_record(&judgement));
    judge_tolerance(&judgement);
    warnings_demote_routine(&judgement);

    /* A rebalance needs no attention, but scripts take `healthy` as leave to stop a node. */
    ret->healthy = judgement.warnings.count == 0 &&
                   !(ret->has_routine_work && routine_has_planned_work(&judgement));
    ret->may_recover = judgement.ends && !judgement.holds;
    assert_invariants(&judgement);
    write_summary(&judgement);
    judgement.report.warnings = judgement.warnings;
    FOR_ITEMS (advisory, judgement.advisories)
        *REPORT_APPEND(&ret->arena, &judgement.report.warnings) = *advisory;
    describe_members(&judgement);
    ret->report = REPORT_CLONE(verdict_report, &judgement.report);
    members_release(&judgement);
}

void verdict_clear(struct verdict *verdict)
{
    report_free(verdict->report);
    arena_free(&verdict->arena);
    *verdict = (struct verdict){0};
}

json_t *verdict_for_status(struct verdict_report *verdict)
{
    json_t *health = verdict != NULL ? json_deep_copy(report_source(verdict)) : json_pack("n");
    json_object_del(health, FIELD_KEY(verdict_report, members));
    json_object_del(health, FIELD_KEY(verdict_report, snapshots));
    return health;
}

struct cluster_report *verdict_local_evidence(char *status, char *members, char *ring,
                                              int64_t now_s)
{
    struct member_status_info entry = {.status = slice_str(status != NULL ? status : "")};
    struct status_report *own = REPORT_DECODE(status_report, entry.status);
    struct member_info_list *listed = REPORT_TAKE(member_info_list, members);
    struct ring_report *layouts = REPORT_TAKE(ring_report, ring);
    entry.id = own != NULL ? own->id : "";
    struct cluster_report evidence = {
        .id = entry.id,
        .now_s = now_s > 0 ? (uint64_t)now_s : 0,
        .members = listed != NULL ? *listed : (struct member_info_list){0},
        .ring = layouts != NULL ? *layouts : (struct ring_report){.layouts.count = 0},
        .reports = {.items = &entry, .count = own != NULL}};
    struct cluster_report *result = REPORT_CLONE(cluster_report, &evidence);
    report_free(layouts);
    report_free(listed);
    report_free(own);
    free(status);
    return result;
}
