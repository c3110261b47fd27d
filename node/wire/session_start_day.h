/* session_start_day: the day on which a session began, and ranges of such days
 * (protocol/sessions.md#retired-ranges).
 *
 * A dated session is 8 random bytes, a tag, and its day. A range has the form of a session, so that
 * it is retired like one: a longer tag, its first day and its last. */
#ifndef TOYSTORE_WIRE_SESSION_START_DAY_H
#define TOYSTORE_WIRE_SESSION_START_DAY_H

#include "base/byte_order.h"
#include "wire/types.h"

#include <string.h>

enum { SESSION_UNDATED = -1, SESSION_DAY_MAX = UINT16_MAX };
enum { SESSION_TAG_AT = 8, SESSION_DAY_AT = 10, SESSION_TAG = 0xda7e };
/* A range sorts after all sessions, so a node that reads its list in key order has them first. */
#define SESSION_RANGE_TAG UINT64_MAX

static_assert(SESSION_SIZE == SESSION_DAY_AT + 2, "the day ends a session");

struct day_range {
    int first, last;
};

/* Returns the number of the day, counted from 1970, clamped to the range that a session id can
 * store. */
static inline int session_day_at(int64_t wall_us)
{
    int64_t day = wall_us / (INT64_C(86400) * 1000000);
    return day < 0 ? 0 : day > SESSION_DAY_MAX ? SESSION_DAY_MAX : (int)day;
}

static inline bool session_is_range(const struct session *session)
{
    return load_be(session->bytes, SESSION_TAG_AT) == SESSION_RANGE_TAG;
}

/* Returns the day on which a session began, or SESSION_UNDATED for an id that encodes a range of
 * days, and for the random session id of an older release. */
static inline int session_day(const struct session *session)
{
    if (session_is_range(session) || load_be(session->bytes + SESSION_TAG_AT, 2) != SESSION_TAG)
        return SESSION_UNDATED;
    return (int)load_be(session->bytes + SESSION_DAY_AT, 2);
}

/* Stores the start day in a new, random session id. The id becomes an undated one if the day is out
 * of range. */
static inline void session_set_day(struct session *session, int day)
{
    bool is_valid = day >= 0 && day <= SESSION_DAY_MAX;
    store_be(session->bytes + SESSION_TAG_AT, is_valid ? SESSION_TAG : 0, 2);
    store_be(session->bytes + SESSION_DAY_AT, is_valid ? (uint64_t)day : 0, 2);
}

static inline struct session session_of_range(struct day_range range)
{
    struct session session;
    store_be(session.bytes, SESSION_RANGE_TAG, SESSION_TAG_AT);
    store_be(session.bytes + SESSION_TAG_AT, (uint64_t)range.first, 2);
    store_be(session.bytes + SESSION_DAY_AT, (uint64_t)range.last, 2);
    return session;
}

/* Returns the days that a session id stands for: the range that it encodes, or else the session's
 * start day, which may be SESSION_UNDATED. */
static inline struct day_range session_days(const struct session *session)
{
    if (!session_is_range(session))
        return (struct day_range){session_day(session), session_day(session)};
    return (struct day_range){(int)load_be(session->bytes + SESSION_TAG_AT, 2),
                              (int)load_be(session->bytes + SESSION_DAY_AT, 2)};
}

/* Returns true if the session id `range` encodes a range of days that contains `inner`: a session
 * that began on one of them, or a smaller range. */
static inline bool session_range_covers(const struct session *range, const struct session *inner)
{
    struct day_range outer = session_days(range), days = session_days(inner);
    return session_is_range(range) && outer.first <= days.first && days.first <= days.last &&
           days.last <= outer.last && memcmp(range, inner, sizeof *range) != 0;
}

#endif
