/* trusted_expiry_clock: the time by which object locks end and lifecycle rules delete
 * (protocol/buckets.md#the-trusted-clock).
 *
 * One internal record holds a time that has certainly passed. It starts at the wall clock, and from
 * then on advances only by the time that running nodes and mounts measure with their monotonic
 * clocks. A wall clock is believed only while it is close to the record. So no jump of any or all
 * clocks ends a lock early, also not across restarts, until an administrator confirms the time.
 *
 * Callbacks run exactly once, and never before the function that took them returns. */
#ifndef TOYSTORE_FS_VFS_TRUSTED_EXPIRY_CLOCK_H
#define TOYSTORE_FS_VFS_TRUSTED_EXPIRY_CLOCK_H

#include "base/buf.h"
#include "fs/core/store/store_interface.h"

#define KEY_TRUSTED_CLOCK ".toystore/config/clock"

enum {
    TRUSTED_CLOCK_TICK_S = 10, /* interval at which the stored trusted time is advanced */
    /* A wall clock within this distance of the stored time is trusted. */
    TRUSTED_CLOCK_GRACE_S = 60,
    /* A wall clock further off needs an administrator's confirmation. */
    TRUSTED_CLOCK_DOUBT_S = 900,
    TRUSTED_CLOCK_SETBACKS_MAX = 8
};

/* A range of times shown by a wall clock that was behind, and its lag. Files may have timestamps in
 * this range. */
struct clock_setback {
    int64_t from_ns, to_ns, behind_ns;
};

/* The stored record of the trusted clock. Times are nanoseconds since the Unix epoch. */
struct clock_record {
    int64_t passed_ns;
    /* Number of times that an administrator has confirmed the time. Each confirmation resets every
     * process's clock_estimate. */
    uint64_t confirmations;
    struct clock_setback setbacks[TRUSTED_CLOCK_SETBACKS_MAX];
    size_t setback_count;
};

struct trusted_time {
    /* Lower bound of the current time. Object locks end, and objects expire, only by this bound. */
    int64_t earliest_ns;
    /* Upper bound of the current time. New retention periods and versions are dated by it. */
    int64_t latest_ns;
    struct clock_record record;
};

/* ---- the rules, without I/O (trusted_expiry_clock_record.c) ---- */

bool clock_record_decode(struct slice value, struct clock_record *ret);
void clock_record_encode(const struct clock_record *record, struct buf *out);
struct trusted_time trusted_time_of(const struct clock_record *record, int64_t wall_ns);
/* Returns the latest time at which a file with the time stamp `stamp_ns` can have been written,
 * allowing for wall clocks that were behind. */
int64_t trusted_time_of_stamp(const struct trusted_time *time, int64_t stamp_ns);

/* One process's estimate of the trusted time, by its monotonic clock. All zeroes: none yet. */
struct clock_estimate {
    int64_t passed_ns;
    uint64_t at_ns; /* monotonic time at which the trusted time was estimated as `passed_ns` */
    uint64_t confirmations;
};
/* Advances this process's `estimate` of the trusted time to the monotonic time `now_ns`, and merges
 * it with the cluster's freshly read `record`. Returns true if `record` must be stored. */
bool clock_record_advance(struct clock_record *record, struct clock_estimate *estimate,
                          uint64_t now_ns, int64_t wall_ns);
/* Sets the clock by which object locks expire to `wall_ns`, which an administrator confirmed. */
void clock_record_confirm(struct clock_record *record, int64_t wall_ns);

/* ---- the record (trusted_expiry_clock.c) ---- */

/* Callback with the trusted time. On an `error`, `why` describes it and `time` is NULL; the caller
 * must then treat every object lock as still in force. */
typedef void trusted_clock_done_fn(void *arg, int error, const char *why,
                                   const struct trusted_time *time);
/* Reads the cluster's trusted time, by which object locks and lifecycle rules expire. `face` must
 * not be a snapshot's. -ENOENT: the clock was never started, as no bucket has used either. */
void trusted_clock_read(const struct store_face *face, trusted_clock_done_fn *done, void *arg);
/* Like trusted_clock_read(), but starts the clock at the wall clock if it has not been started. */
void trusted_clock_start(const struct store_face *face, trusted_clock_done_fn *done, void *arg);

#endif
