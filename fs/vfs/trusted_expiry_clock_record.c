/* The rules and the format of the trusted clock; see trusted_expiry_clock.h and
 * protocol/buckets.md#the-trusted-clock. The record is a MessagePack array of integers: the time,
 * the confirmations, and three for each setback. */
#include "vfs/trusted_expiry_clock.h"

#include "wire/cursor.h"
#include "wire/pack.h"

#define NS_PER_S INT64_C(1000000000)
#define TICK_NS  (TRUSTED_CLOCK_TICK_S * NS_PER_S)
#define GRACE_NS (TRUSTED_CLOCK_GRACE_S * NS_PER_S)
#define DOUBT_NS (TRUSTED_CLOCK_DOUBT_S * NS_PER_S)
/* The year 2255. It leaves room for every sum below. */
#define TIME_MAX_NS (9000000000 * NS_PER_S)

/* Monotonic clocks drift, and a restart of all nodes loses some seconds. The estimate therefore
 * moves towards a wall clock within DOUBT_NS, by one part in this many of the elapsed time. */
enum { SLEW_DIVISOR = 1000 };

static int64_t clamp(int64_t value, int64_t low, int64_t high)
{
    return value < low ? low : value > high ? high : value;
}

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int64_t earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static bool decode_time(struct cursor *cursor, int64_t *ret)
{
    return cursor_i64(cursor, ret) && *ret >= 0 && *ret <= TIME_MAX_NS;
}

bool clock_record_decode(struct slice value, struct clock_record *ret)
{
    struct cursor cursor = cursor_of(value);
    uint32_t count;
    *ret = (struct clock_record){0};
    if (!cursor_array(&cursor, &count) || count % 3 != 2 ||
        count / 3 > TRUSTED_CLOCK_SETBACKS_MAX || !decode_time(&cursor, &ret->passed_ns) ||
        !cursor_u64(&cursor, &ret->confirmations))
        return false;
    while (ret->setback_count < count / 3) {
        struct clock_setback *setback = &ret->setbacks[ret->setback_count++];
        if (!decode_time(&cursor, &setback->from_ns) || !decode_time(&cursor, &setback->to_ns) ||
            !decode_time(&cursor, &setback->behind_ns))
            return false;
    }
    return cursor.at == cursor.end;
}

void clock_record_encode(const struct clock_record *record, struct buf *out)
{
    pack_array(out, (uint32_t)(2 + 3 * record->setback_count));
    pack_i64(out, record->passed_ns);
    pack_u64(out, record->confirmations);
    for (size_t i = 0; i < record->setback_count; i++) {
        pack_i64(out, record->setbacks[i].from_ns);
        pack_i64(out, record->setbacks[i].to_ns);
        pack_i64(out, record->setbacks[i].behind_ns);
    }
}

struct trusted_time trusted_time_of(const struct clock_record *record, int64_t wall_ns)
{
    int64_t passed_ns = record->passed_ns;
    wall_ns = clamp(wall_ns, 0, TIME_MAX_NS);
    return (struct trusted_time){
        .earliest_ns = wall_ns <= passed_ns + GRACE_NS ? wall_ns : passed_ns,
        .latest_ns = wall_ns >= passed_ns - GRACE_NS ? wall_ns : passed_ns + GRACE_NS,
        .record = *record};
}

int64_t trusted_time_of_stamp(const struct trusted_time *time, int64_t stamp_ns)
{
    int64_t behind_ns = 0;
    stamp_ns = clamp(stamp_ns, 0, TIME_MAX_NS);
    for (size_t i = 0; i < time->record.setback_count; i++) {
        const struct clock_setback *setback = &time->record.setbacks[i];
        if (stamp_ns >= setback->from_ns && stamp_ns <= setback->to_ns)
            behind_ns = later(behind_ns, setback->behind_ns);
    }
    return stamp_ns + earlier(behind_ns, TIME_MAX_NS - stamp_ns);
}

/* Records that a wall clock shows `wall_ns`, and lags by `behind_ns`. The range includes a margin
 * for the time until that clock is read again. Returns true if the record has changed. */
static bool note_setback(struct clock_record *record, int64_t wall_ns, int64_t behind_ns)
{
    struct clock_setback *nearest = NULL;
    int64_t distance_ns = INT64_MAX;
    for (size_t i = 0; i < record->setback_count; i++) {
        struct clock_setback *each = &record->setbacks[i];
        int64_t apart_ns = later(each->from_ns - wall_ns, wall_ns + GRACE_NS - each->to_ns);
        if (apart_ns <= 0 && each->behind_ns >= behind_ns)
            return false;
        if (apart_ns < distance_ns) {
            nearest = each;
            distance_ns = apart_ns;
        }
    }
    if (nearest == NULL ||
        (distance_ns > DOUBT_NS && record->setback_count < TRUSTED_CLOCK_SETBACKS_MAX)) {
        nearest = &record->setbacks[record->setback_count++];
        *nearest = (struct clock_setback){.from_ns = TIME_MAX_NS};
    }
    nearest->from_ns = clamp(wall_ns - GRACE_NS, 0, nearest->from_ns);
    nearest->to_ns = clamp(wall_ns + DOUBT_NS, nearest->to_ns, TIME_MAX_NS);
    nearest->behind_ns = clamp(behind_ns + GRACE_NS, nearest->behind_ns, TIME_MAX_NS);
    return true;
}

bool clock_record_advance(struct clock_record *record, struct clock_estimate *estimate,
                          uint64_t now_ns, int64_t wall_ns)
{
    int64_t passed_ns = 0;
    wall_ns = clamp(wall_ns, 0, TIME_MAX_NS);
    if (estimate->at_ns != 0 && estimate->confirmations == record->confirmations) {
        int64_t elapsed_ns = (int64_t)(now_ns - estimate->at_ns);
        int64_t slew_ns = elapsed_ns / SLEW_DIVISOR;
        passed_ns = earlier(estimate->passed_ns + elapsed_ns, TIME_MAX_NS);
        if (wall_ns - passed_ns < DOUBT_NS && passed_ns - wall_ns < DOUBT_NS)
            passed_ns += clamp(wall_ns - passed_ns, -slew_ns, slew_ns);
    }
    passed_ns = later(passed_ns, record->passed_ns);
    *estimate = (struct clock_estimate){passed_ns, now_ns, record->confirmations};

    bool noted =
        passed_ns - wall_ns > GRACE_NS && note_setback(record, wall_ns, passed_ns - wall_ns);
    if (!noted && passed_ns - record->passed_ns < TICK_NS * 9 / 10)
        return false; /* another process has just advanced it */
    record->passed_ns = passed_ns;
    return true;
}

void clock_record_confirm(struct clock_record *record, int64_t wall_ns)
{
    wall_ns = clamp(wall_ns, 0, TIME_MAX_NS);
    if (wall_ns < record->passed_ns - GRACE_NS) { /* the record was wrong, and not these clocks */
        size_t kept = 0;
        for (size_t i = 0; i < record->setback_count; i++)
            if (record->setbacks[i].to_ns - DOUBT_NS < wall_ns - record->setbacks[i].behind_ns)
                record->setbacks[kept++] = record->setbacks[i];
        record->setback_count = kept;
    }
    record->passed_ns = wall_ns;
    record->confirmations++;
}
