/* verdict: the steps of a judgement; see verdict.h. */
#include "verdict/verdict_priv.h"

#include <limits.h>

/* A node learns of a check with a delay. Lower ranks are more recent. */
static long long check_rank(const json_t *status)
{
    if (json_object_get(status, "check_age_seconds") != NULL)
        return field_number(status, "check_age_seconds");
    return field_is(status, "check_result", "unknown") ? LLONG_MAX : LLONG_MAX - 1;
}

static const json_t *find_latest_check(const struct judgement *judgement)
{
    const json_t *latest = NULL;
    for (size_t i = 0; i < judgement->member_count; i++) {
        const json_t *status = judgement->members[i].status;
        if (json_object_get(status, "check_result") != NULL &&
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
    size_t warnings = json_array_size(judgement->warnings);
    assert(!verdict->healthy || warnings == 0);
    assert(!verdict->has_routine_work || warnings == 0);
    assert(!verdict->may_recover || warnings > 0 || verdict->has_routine_work);
    assert(json_array_size(verdict->conditions) <= warnings || verdict->has_routine_work);
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        bool is_unknown = member->is_storing && member->is_up && member->status == NULL &&
                          !list_has_text(verdict->departed, member->id);
        assert(!member->is_marked); /* else its warning was never added */
        assert(warnings > 0 || (!member->has_warning && !is_unknown));
    }
}

void verdict_make(const struct verdict_evidence *evidence, struct verdict *ret)
{
    const json_t *layouts = json_object_get(json_object_get(evidence->cluster, "ring"), "layouts");
    struct judgement judgement = {.evidence = evidence,
                                  .verdict = ret,
                                  .layout = json_array_get(layouts, json_array_size(layouts) - 1),
                                  .now_s = field_number(evidence->cluster, "now_s"),
                                  .warnings = json_array(),
                                  .advisories = json_array()};
    *ret = (struct verdict){
        .json = json_object(), .conditions = json_array(), .departed = json_array()};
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
    judge_buckets(&judgement);
    judge_trash(&judgement);
    if (evidence->records->items[RECORD_LOSSES].state == RECORD_UNKNOWN &&
        json_array_size(ret->conditions) == 0)
        warning_add(
            &judgement, KIND_losses_unknown, WARNING_CONDITION, NULL,
            "cannot read the record of losses: too few of its replicas answered in time" REMEDY
            "%s",
            advise_on_unread_record(&judgement));
    judge_tolerance(&judgement);
    warnings_demote_routine(&judgement);

    /* A rebalance needs no attention, but scripts take `healthy` as leave to stop a node. */
    ret->healthy = json_array_size(judgement.warnings) == 0 &&
                   !(ret->has_routine_work && routine_has_planned_work(&judgement));
    ret->may_recover = judgement.ends && !judgement.holds;
    assert_invariants(&judgement);
    write_summary(&judgement);
    json_array_extend(judgement.warnings, judgement.advisories);
    json_decref(judgement.advisories);
    json_object_set_new(ret->json, "warnings", judgement.warnings);
    json_object_set_new(ret->json, "members", describe_members(&judgement));
    members_release(&judgement);
}

void verdict_clear(struct verdict *verdict)
{
    json_decref(verdict->json);
    json_decref(verdict->conditions);
    json_decref(verdict->departed);
    *verdict = (struct verdict){0};
}

json_t *verdict_for_status(const json_t *verdict)
{
    json_t *health = verdict != NULL ? json_deep_copy(verdict) : null_value();
    json_object_del(health, "members");
    json_object_del(health, "snapshots");
    return health;
}

json_t *verdict_local_evidence(json_t *status, json_t *members, json_t *ring, int64_t now_s)
{
    const char *id = field_text(status, "id");
    return json_pack("{s:s, s:I, s:O?, s:O?, s:{s:O?}}", "id", id, "now_s", (json_int_t)now_s,
                     "members", members, "ring", ring, "reports", id, status);
}
