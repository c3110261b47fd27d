/* Chooses the sources from which a replica recovers a partition; see partition_recovery_sources.h.
 * Each live layout needs sources of its own. */
#include "rules/partition_recovery_sources.h"

/* Requires the newest layout: in an older one, copied records would count as Paxos accepts. */
bool recovery_is_ahead(struct era caught_up, struct era voted, uint32_t newest)
{
    return caught_up.layout == newest && era_compare(caught_up, voted) > 0;
}

/* Plans a recovery in a layout with too few healthy replicas. `older_is_joint`: a majority of the
 * older live layout has crashed. Every write since has needed that layout too, and a replica that
 * is new in this one may have lost power before it learned of it, and so is not recovering. */
static struct recovery_plan plan_without_quorum(uint32_t replicas, bool older_is_joint,
                                                const struct recovery_answers *answers)
{
    const struct recovery_plan waits = {.kind = RECOVERY_WAITS};
    unsigned majority = popcount(replicas) / 2 + 1;
    uint32_t answering = (answers->sound | answers->recovering) & replicas;
    uint32_t synced = answering & ~answers->set_back; /* these have all that they have fsynced */
    uint32_t crashed = synced & answers->recovering;
    bool all_answer = (replicas & ~answering & ~answers->gone) == 0;
    uint32_t given_up = answers->gives_up_unsynced ? ~answering : answers->gone;
    bool crashed_together = popcount((crashed | given_up) & replicas) >= majority;

    if (popcount(synced) <= popcount(replicas) - majority)
        return all_answer ? (struct recovery_plan){.kind = RECOVERY_FORKED, .sources = answering}
                          : waits;
    if (!all_answer && !crashed_together && !older_is_joint)
        return waits;
    /* The others go first. They have better data, and old keys of this replica must not return. */
    if ((answers->self & answers->set_back) != 0 && crashed != 0)
        return waits;
    return (struct recovery_plan){.kind = RECOVERY_JOINT, .sources = synced};
}

/* Plans the merge of a partition's diverged histories. Only the rolled-back replica may be absent:
 * each write is on a majority. Any other may have a higher ballot that the merge must see. */
static struct recovery_plan plan_merge(uint32_t replicas, const struct recovery_answers *answers)
{
    const struct recovery_plan waits = {.kind = RECOVERY_WAITS};
    uint32_t answering = (answers->sound | answers->recovering) & replicas;
    uint32_t absent = replicas & ~answering & ~answers->gone;
    uint32_t synced = answering & ~answers->set_back;
    uint32_t served = answering & answers->set_back & answers->forked;
    bool is_lossless = popcount(synced) >= popcount(replicas) - popcount(replicas) / 2;
    if ((absent & ~(is_lossless ? answers->culprit : 0)) != 0)
        return waits;
    /* A replica that has served after its rollback goes first, because only it can tell its new
     * writes from the keys of its image that have been deleted since. */
    if (served != 0 && (answers->self & answers->set_back) == 0)
        return waits;
    if (!is_lossless)
        return (struct recovery_plan){.kind = RECOVERY_FORKED, .sources = answering};
    /* One that has not served has nothing to add. */
    if ((answers->self & answers->set_back & ~answers->forked) != 0)
        return waits;
    return (struct recovery_plan){.kind = RECOVERY_MERGE, .sources = synced | served};
}

static struct recovery_plan plan_layout(const struct electorate *electorate, unsigned at,
                                        bool older_is_joint, const struct recovery_answers *answers)
{
    uint32_t replicas = electorate->layouts[at].mask;
    if (answers->forked != 0)
        return plan_merge(replicas, answers);
    unsigned wanted =
        (unsigned)min_u64(electorate->layouts[at].f, popcount(replicas & ~answers->self));
    if (wanted == 0 || popcount(answers->sound & replicas) < wanted)
        return plan_without_quorum(replicas, older_is_joint, answers);
    return (struct recovery_plan){
        .kind = RECOVERY_FROM_QUORUM, .sources = answers->sound & replicas, .met = 1U << at};
}

struct recovery_plan recovery_plan(const struct electorate *electorate,
                                   const struct recovery_answers *answers)
{
    assert((answers->self & ~answers->recovering) == 0 &&
           (answers->set_back & ~answers->recovering) == 0 &&
           (answers->forked & ~answers->recovering) == 0 &&
           (answers->ahead & ~answers->sound) == 0);
    struct recovery_plan plan = {.kind = RECOVERY_FROM_QUORUM};
    for (unsigned at = 0; at < electorate->layout_count; at++) {
        bool older_is_joint =
            plan.kind == RECOVERY_JOINT && (answers->self & answers->set_back) == 0;
        struct recovery_plan part = plan_layout(electorate, at, older_is_joint, answers);
        plan.kind = part.kind > plan.kind ? part.kind : plan.kind;
        plan.sources |= part.sources & ~answers->self;
        plan.met |= part.met;
    }
    bool is_left_out = answers->forked != 0 && (answers->forked & answers->self) == 0;
    if (plan.kind != RECOVERY_FROM_QUORUM && answers->ahead != 0 && !is_left_out)
        return (struct recovery_plan){.kind = RECOVERY_FROM_ONE,
                                      .sources = answers->ahead & -answers->ahead,
                                      .met = (1U << electorate->layout_count) - 1};
    return plan.kind == RECOVERY_WAITS ? (struct recovery_plan){.kind = RECOVERY_WAITS} : plan;
}
