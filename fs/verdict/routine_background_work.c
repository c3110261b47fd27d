/* routine_background_work: decides whether the cluster's work in progress is routine
 * (protocol/health.md#rules-of-the-verdict), which makes its warnings advisory. That takes evidence
 * from every storage node; an older one has none. */
#include "verdict/verdict_priv.h"

enum {
    STUCK_S = 60, /* work is stuck after this long without progress; hints may wait as long */
    FEW_HINTS = 1000,
    /* Tolerance for comparing two ages in whole seconds, reported at different times. */
    ROUNDING_S = 2
};

static bool has_work(const struct status_report *status)
{
    return status->work.is_known && !field_is(status->work, "none");
}

static bool is_receiving(const struct status_report *status)
{
    return node_partitions_awaited(status) != 0 || node_chunks_to_fetch(status) != 0;
}

/* A node that receives data must advance itself. The other nodes wait for such nodes, or for each
 * other, so the progress of any of them counts. */
uint64_t routine_stuck_s(const struct judgement *judgement)
{
    long long receiver_s = 0, least_s = -1;
    FOR_ANSWERED (member, judgement) {
        const struct status_report *status = member->status;
        long long idle_s = (long long)field_or(status->work_idle_s, 0);
        if (!has_work(status) || (field_is(status->work, "minor") && idle_s < STUCK_S))
            continue;
        if (is_receiving(status) && idle_s > receiver_s)
            receiver_s = idle_s;
        if (least_s < 0 || idle_s < least_s)
            least_s = idle_s;
    }
    long long stuck_s = receiver_s > least_s ? receiver_s : least_s;
    return stuck_s >= STUCK_S ? (uint64_t)stuck_s : 0;
}

const struct judged_member *routine_stuck_receiver(const struct judgement *judgement)
{
    uint64_t stuck_s = routine_stuck_s(judgement);
    FOR_ANSWERED (member, judgement)
        if (stuck_s > 0 && is_receiving(member->status) &&
            field_or(member->status->work_idle_s, 0) == stuck_s)
            return member;
    return NULL;
}

/* A hint that is older than its target's process stands for an outage, and not for load. */
bool routine_has_only_fresh_hints(const struct judgement *judgement,
                                  const struct status_report *status)
{
    FOR_ITEMS (queue, status->hints_for) {
        const struct judged_member *target = member_by_id(judgement, queue->id);
        long long age_s = field_or(queue->oldest_s, STUCK_S);
        if (target == NULL || target->status == NULL || !queue->reachable || age_s < 0 ||
            age_s >= STUCK_S || queue->hints > FEW_HINTS)
            return false;
        if ((uint64_t)age_s + ROUNDING_S > field_or(target->status->uptime_s, 0) &&
            !field_is(target->status->work, "planned"))
            return false;
    }
    return status->hints == 0 || status->hints_for.count > 0;
}

static bool is_node_routine(const struct judgement *judgement, const struct status_report *status)
{
    if (!routine_has_only_fresh_hints(judgement, status))
        return false;
    if (field_is(status->work, "planned"))
        return true;
    return (field_is(status->work, "none") || field_is(status->work, "minor")) &&
           (status->ready || field_is(status->place, "left")) &&
           field_or(status->leases_forgotten_ms, 0) == 0 &&
           field_or(status->partitions_uncompared, 0) == 0 &&
           field_or(status->partitions_uncounted, 0) == 0;
}

/* Returns true if a write that one data node has missed is still on two others. */
static bool has_spare_copy(const struct judgement *judgement)
{
    return ring_roles_of(judgement).data_copies > 2 && judgement->layout->write_quorum > 1;
}

/* Returns true if the work that is left may stand for a file with only one copy. */
static bool may_have_single_copy(const struct judgement *judgement)
{
    if (ring_roles_of(judgement).data_copies < 2 || has_spare_copy(judgement))
        return false;
    FOR_ITEMS (member, judgement->members)
        if (!member_is_witness(member) && member_lacks_writes(judgement, member))
            return true;
    return !survey_proves_second_copy(judgement);
}

bool member_lacks_writes(const struct judgement *judgement, const struct judged_member *member)
{
    FOR_ANSWERED (holder, judgement)
        FOR_ITEMS (queue, holder->status->hints_for)
            if (field_is(queue->id, member->id))
                return true;
    return member->status != NULL && node_chunks_to_fetch(member->status) != 0;
}

/* Planned work may be routine with a single copy, because it keeps the verdict unhealthy. */
bool routine_covers_all_work(const struct judgement *judgement)
{
    if (!field_is(judgement_survey(judgement)->reads, "ok") || routine_stuck_s(judgement) > 0 ||
        judgement->own == NULL || !judgement->own->ready ||
        (!routine_has_planned_work(judgement) && may_have_single_copy(judgement)))
        return false;
    FOR_ITEMS (member, judgement->members)
        if (member->is_storing && member->status != NULL &&
            !is_node_routine(judgement, member->status))
            return false;
    return true;
}

bool routine_has_planned_work(const struct judgement *judgement)
{
    FOR_ANSWERED (member, judgement)
        if (field_is(member->status->work, "planned"))
            return true;
    return false;
}
