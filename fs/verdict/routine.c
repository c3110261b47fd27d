/* routine: decides whether the cluster's work in progress is routine (PROTOCOL 20), which makes its
 * warnings advisory. That takes evidence from every storage node; an older one has none. */
#include "verdict/verdict_priv.h"

enum {
    STUCK_S = 60, /* without progress; hints may wait as long */
    FEW_HINTS = 1000,
    ROUNDING_S = 2 /* of two ages in whole seconds, which were reported at different times */
};

static bool has_work(const json_t *status)
{
    return json_object_get(status, "work") != NULL && !field_is(status, "work", "none");
}

static bool is_receiving(const json_t *status)
{
    return node_partitions_awaited(status) != 0 || field_number(status, "chunks_to_fetch") != 0;
}

/* A node that receives data must advance itself. The other nodes wait for such nodes, or for each
 * other, so the progress of any of them counts. */
long long routine_stuck_s(const struct judgement *judgement)
{
    long long receiver_s = 0, least_s = -1;
    for (size_t i = 0; i < judgement->member_count; i++) {
        const json_t *status = judgement->members[i].status;
        long long idle_s = (long long)field_count(status, "work_idle_s");
        if (!has_work(status) || (field_is(status, "work", "minor") && idle_s < STUCK_S))
            continue;
        if (is_receiving(status) && idle_s > receiver_s)
            receiver_s = idle_s;
        if (least_s < 0 || idle_s < least_s)
            least_s = idle_s;
    }
    long long stuck_s = receiver_s > least_s ? receiver_s : least_s;
    return stuck_s >= STUCK_S ? stuck_s : 0;
}

const struct judged_member *routine_stuck_receiver(const struct judgement *judgement)
{
    size_t stuck_s = (size_t)routine_stuck_s(judgement);
    for (size_t i = 0; stuck_s > 0 && i < judgement->member_count; i++) {
        const json_t *status = judgement->members[i].status;
        if (is_receiving(status) && field_count(status, "work_idle_s") == stuck_s)
            return &judgement->members[i];
    }
    return NULL;
}

/* A hint that is older than its target's process stands for an outage, and not for load. */
bool routine_has_only_fresh_hints(const struct judgement *judgement, const json_t *status)
{
    const json_t *queues = json_object_get(status, "hints_for");
    if (field_number(status, "hints") != 0 && json_array_size(queues) == 0)
        return false;
    for (size_t i = 0; i < json_array_size(queues); i++) {
        const json_t *queue = json_array_get(queues, i);
        const struct judged_member *target = member_with(judgement, "id", field_text(queue, "id"));
        size_t age_s = field_count(queue, "oldest_s");
        if (target == NULL || !field_is_true(queue, "reachable") ||
            json_object_get(queue, "oldest_s") == NULL || field_number(queue, "oldest_s") < 0 ||
            age_s >= STUCK_S || field_number(queue, "hints") > FEW_HINTS)
            return false;
        if (age_s + ROUNDING_S > field_count(target->status, "uptime_s") &&
            !field_is(target->status, "work", "planned"))
            return false;
    }
    return true;
}

static bool is_node_routine(const struct judgement *judgement, const json_t *status)
{
    if (!routine_has_only_fresh_hints(judgement, status))
        return false;
    if (field_is(status, "work", "planned"))
        return true;
    return (field_is(status, "work", "none") || field_is(status, "work", "minor")) &&
           (field_is_true(status, "ready") || field_is(status, "place", "left")) &&
           field_number(status, "leases_forgotten_ms") == 0 &&
           field_number(status, "partitions_uncompared") == 0 &&
           field_number(status, "partitions_uncounted") == 0;
}

/* Returns true if a write that one data node has missed is still on two others. */
static bool has_spare_copy(const struct judgement *judgement)
{
    return ring_roles_of(judgement).data_copies > 2 &&
           field_number(judgement->layout, "write_quorum") > 1;
}

/* Returns true if the work that is left may stand for a file with only one copy. */
static bool may_have_single_copy(const struct judgement *judgement)
{
    if (ring_roles_of(judgement).data_copies < 2 || has_spare_copy(judgement))
        return false;
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        if (!member_is_witness(member) && member_lacks_writes(judgement, member))
            return true;
    }
    return !survey_proves_second_copy(judgement);
}

bool member_lacks_writes(const struct judgement *judgement, const struct judged_member *member)
{
    for (size_t i = 0; i < judgement->member_count; i++) {
        const json_t *hints = json_object_get(judgement->members[i].status, "hints_for");
        for (size_t at = 0; at < json_array_size(hints); at++)
            if (field_is(json_array_get(hints, at), "id", member->id))
                return true;
    }
    return field_number(member->status, "chunks_to_fetch") != 0;
}

/* Planned work may be routine with a single copy, because it keeps the verdict unhealthy. */
bool routine_covers_all_work(const struct judgement *judgement)
{
    if (!field_is(judgement_survey(judgement), "reads", "ok") || routine_stuck_s(judgement) > 0 ||
        !field_is_true(judgement->own, "ready") ||
        (!routine_has_planned_work(judgement) && may_have_single_copy(judgement)))
        return false;
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        if (member->is_storing && member->status != NULL &&
            !is_node_routine(judgement, member->status))
            return false;
    }
    return true;
}

bool routine_has_planned_work(const struct judgement *judgement)
{
    for (size_t i = 0; i < judgement->member_count; i++)
        if (field_is(judgement->members[i].status, "work", "planned"))
            return true;
    return false;
}
