/* The record of the daily run is a sequence of MessagePack integers; see daily_run_record.h. */
#include "s3/lifecycle/daily_run_record.h"

#include "wire/cursor.h"
#include "wire/pack.h"

#include <inttypes.h>
#include <stdio.h>

enum { CLAIM_S = 300, RETRIES_PER_DAY = 24 };

void daily_record_decode(struct slice value, struct daily_record *ret)
{
    struct cursor cursor = cursor_of(value.size > 0 ? value : slice_str(""));
    uint64_t state = 0;
    bool valid = cursor_u64(&cursor, &ret->day) && cursor_u64(&cursor, &state) &&
                 cursor_u64(&cursor, &ret->owner) && cursor_u64(&cursor, &ret->until_s) &&
                 cursor_u64(&cursor, &ret->attempts) && state <= DAILY_FAILED;
    for (size_t i = 0; valid && i < TOTAL_COUNT; i++)
        valid = cursor_u64(&cursor, &ret->totals[i]);
    if (valid)
        ret->state = (enum daily_state)state;
    else
        *ret = (struct daily_record){0};
}

void daily_record_encode(const struct daily_record *record, struct buf *out)
{
    pack_u64(out, record->day);
    pack_u64(out, record->state);
    pack_u64(out, record->owner);
    pack_u64(out, record->until_s);
    pack_u64(out, record->attempts);
    for (size_t i = 0; i < TOTAL_COUNT; i++)
        pack_u64(out, record->totals[i]);
}

void daily_record_set(struct daily_record *record, enum daily_state state, struct daily_time time)
{
    record->state = state;
    record->until_s = state == DAILY_RUNNING  ? time.now_s + CLAIM_S
                      : state == DAILY_FAILED ? time.now_s + time.day_s / RETRIES_PER_DAY
                                              : (record->day + 1) * time.day_s;
}

bool daily_record_claim(struct daily_record *record, uint64_t owner, struct daily_time time)
{
    uint64_t today = time.now_s / time.day_s;
    bool is_from_future = record->day > time.most_s / time.day_s + 1;
    bool is_own = record->state == DAILY_RUNNING && record->owner == owner;
    if (time.now_s < record->until_s && !is_from_future && !is_own)
        return false;
    /* An interrupted attempt's deletions are not in the log yet, so its totals carry over. */
    if (record->state == DAILY_RUNNING)
        record->totals[TOTAL_INTERRUPTIONS] += !is_own;
    else if (record->day != today)
        *record = (struct daily_record){0};
    for (size_t i = TOTAL_BUCKETS; i < TOTAL_COUNT; i++)
        record->totals[i] = 0;
    record->day = today;
    record->owner = owner;
    record->attempts++;
    daily_record_set(record, DAILY_RUNNING, time);
    return true;
}

static const char *plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

void daily_record_describe(const struct daily_record *record, const char *failure, char *ret,
                           size_t size)
{
    const uint64_t *totals = record->totals;
    char locked[64] = "", failures[64] = "";
    if (totals[TOTAL_LOCKED] > 0)
        snprintf(locked, sizeof locked, "; kept %" PRIu64 " locked version%s", totals[TOTAL_LOCKED],
                 plural(totals[TOTAL_LOCKED]));
    if (totals[TOTAL_FAILURES] > 0)
        snprintf(failures, sizeof failures, "; will retry after %" PRIu64 " failure%s, such as ",
                 totals[TOTAL_FAILURES], plural(totals[TOTAL_FAILURES]));
    snprintf(ret, size,
             "expired %s%" PRIu64 " object%s, %" PRIu64 " old version%s, %" PRIu64
             " delete marker%s and %" PRIu64 " upload%s in %" PRIu64 " bucket%s%s%s%s",
             totals[TOTAL_INTERRUPTIONS] > 0 ? "(with an interruption) at least " : "",
             totals[TOTAL_OBJECTS], plural(totals[TOTAL_OBJECTS]), totals[TOTAL_VERSIONS],
             plural(totals[TOTAL_VERSIONS]), totals[TOTAL_MARKERS], plural(totals[TOTAL_MARKERS]),
             totals[TOTAL_UPLOADS], plural(totals[TOTAL_UPLOADS]), totals[TOTAL_BUCKETS],
             plural(totals[TOTAL_BUCKETS]), locked, failures, *failures ? failure : "");
}
