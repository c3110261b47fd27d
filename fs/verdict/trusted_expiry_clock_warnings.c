/* trusted_expiry_clock_warnings: the part of a verdict about the trusted clock of object locks and
 * lifecycle rules. No data is at risk while it differs from the wall clock, so its warnings are
 * advisory. */
#include "verdict/verdict_priv.h"

#include "base/utc_format.h"
#include "vfs/trusted_expiry_clock.h"

void judge_clock(struct judgement *judgement)
{
    const struct verdict_record *items = judgement->evidence->records->items;
    const struct verdict_record *stored = &items[RECORD_CLOCK];
    struct clock_record record;
    if (stored->state == RECORD_ABSENT || items[RECORD_LOSSES].state == RECORD_UNKNOWN)
        return; /* without a quorum, another warning says that all records are unknown */
    if (stored->state == RECORD_UNKNOWN ||
        !clock_record_decode(buf_slice(&stored->value), &record)) {
        warning_add(judgement, KIND_clock_unknown, WARNING_ADVISORY, NULL,
                    "cannot read the trusted clock, so no object lock ends and no lifecycle rule "
                    "runs" REMEDY "%s",
                    advise_on_unread_record(judgement));
        return;
    }
    int64_t passed_s = record.passed_ns / 1000000000;
    char trusted[UTC_TEXT_SIZE], wall[UTC_TEXT_SIZE];
    utc_text((uint64_t)passed_s * 1000000, true, trusted);
    utc_text((uint64_t)judgement->now_s * 1000000, true, wall);
    if (judgement->now_s >= passed_s + TRUSTED_CLOCK_DOUBT_S)
        warning_add(judgement, KIND_clock_jumped, WARNING_ADVISORY, NULL,
                    "the clock has jumped ahead to %s, or all nodes were down, so object locks and "
                    "lifecycle rules follow the elapsed time, which gives %s" REMEDY
                    "correct the clocks, or if they are right, run: toystore clock --confirm",
                    wall, trusted);
    else if (judgement->now_s <= passed_s - TRUSTED_CLOCK_DOUBT_S)
        warning_add(judgement, KIND_clock_jumped, WARNING_ADVISORY, NULL,
                    "the clock has jumped back to %s, but by the elapsed time it is %s, from which "
                    "new object locks count" REMEDY
                    "correct the clocks, or if they are right, run: "
                    "toystore clock --confirm",
                    wall, trusted);
}
