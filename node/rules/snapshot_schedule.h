/* snapshot_schedule: the retention schedule of automatic snapshots
 * (protocol/snapshots.md#settings). Pure.
 *
 * A schedule is a list of tiers. The tier "5m:1h" keeps the first snapshot of every five minutes
 * for one hour. Steps and ages count in the cluster's minutes, which tests may shorten. */
#ifndef TOYSTORE_RULES_SNAPSHOT_SCHEDULE_H
#define TOYSTORE_RULES_SNAPSHOT_SCHEDULE_H

#include "base/base.h"

enum {
    SCHEDULE_TIERS_MAX = 8,
    SCHEDULE_AGE_MINUTES_MAX = 100 * 366 * 24 * 60,
    SCHEDULE_TEXT_SIZE = SCHEDULE_TIERS_MAX * 24
};

struct schedule_tier {
    uint32_t step_minutes, age_minutes;
};

/* A retention schedule. Steps and ages both increase from tier to tier. Without tiers, there are no
 * automatic snapshots. */
struct schedule {
    struct schedule_tier tiers[SCHEDULE_TIERS_MAX];
    size_t count;
};

extern const struct schedule schedule_default;

/* Validates a schedule. Returns NULL if its tiers are in order and in range, or else an error
 * message. */
const char *schedule_check(const struct schedule *schedule);
/* Parses a schedule such as "1m:10m,5m:1h", "default" or "none". Returns NULL, or an error
 * message. */
const char *schedule_parse(const char *text, struct schedule *ret);
void schedule_format(const struct schedule *schedule, char ret[SCHEDULE_TEXT_SIZE]);

/* Returns the largest number of snapshots that the schedule keeps at one time. */
uint64_t schedule_capacity(const struct schedule *schedule);

/* Returns how long the schedule keeps the snapshot taken at `time_us`, if the one before it was
 * taken at `previous_us`; 0 if no tier keeps it. */
uint64_t schedule_lifetime_us(const struct schedule *schedule, uint64_t minute_us,
                              uint64_t previous_us, uint64_t time_us);

#endif
