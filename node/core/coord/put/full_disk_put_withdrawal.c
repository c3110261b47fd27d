/* full_disk_put_withdrawal: see full_disk_put_withdrawal.h. */
#include "core/coord/put/full_disk_put_withdrawal.h"

/* With a W below the majority, the requesting node may still store it as a sloppy put. */
static bool may_succeed_sloppily(const struct coord_put *put)
{
    const struct electorate *electorate = &put->call.tally.electorate;
    unsigned others = (unsigned)__builtin_popcount(electorate_all(electorate) & ~put->refused_by);
    return put->put.condition != TOYSTORE_IF_ABSENT &&
           others >= max_u64(put->w, electorate->layouts[electorate->layout_count - 1].w);
}

bool withdrawal_begin(struct coord_put *put)
{
    if (put->kind != TASK_PUT || put->withdraws || put->finishing ||
        key_is_durable(put->call.key) || may_succeed_sloppily(put))
        return false;
    put->withdraws = electorate_has(&put->call.tally.electorate, put->refused_by, QUORUM_BLOCK);
    return put->withdraws;
}

void withdrawal_on_promises(struct core *core, struct coord_put *put)
{
    struct tally *tally = &put->call.tally;
    struct judge_put judged = put->put;
    if (era_compare(judged.op.era, put->held_in) < 0) /* no collection had erased it by then */
        judged.op.era = put->held_in;
    judge(&tally->arena, &tally->base, &judged, &put->judgement);
    if (put->judgement.verdict == VERDICT_ANSWERED || put->judgement.verdict == VERDICT_TOO_LATE) {
        put_short(core, put);
        return;
    }
    judge_unchanged(&tally->base, &put->put, &put->judgement.record);
    put->answer = TOYSTORE_NO_SPACE;
    put_move(core, put, PUT_ADOPT);
}
