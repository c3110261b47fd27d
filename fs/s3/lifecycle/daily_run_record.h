/* daily_run_record: the cluster's record of the daily run of lifecycle rules, and its rules. Pure.
 *
 * The record spares the nodes double work, and adds up what several attempts have deleted. No
 * deletion depends on it: each is conditional, so two nodes that both run do no harm. */
#ifndef TOYSTORE_FS_S3_LIFECYCLE_DAILY_RUN_RECORD_H
#define TOYSTORE_FS_S3_LIFECYCLE_DAILY_RUN_RECORD_H

#include "base/buf.h"

#define KEY_LIFECYCLE ".toystore/config/lifecycle"

/* The counters of a run. Their order is stored, so never renumber them. */
enum lifecycle_total {
    /* These counters add up all attempts of the day. */
    TOTAL_OBJECTS,
    TOTAL_VERSIONS,
    TOTAL_MARKERS,
    TOTAL_UPLOADS,
    TOTAL_INTERRUPTIONS,
    /* These counters cover only the last attempt. */
    TOTAL_BUCKETS,
    TOTAL_LOCKED,
    TOTAL_FAILURES,
    TOTAL_COUNT
};

enum daily_state { DAILY_DONE, DAILY_RUNNING, DAILY_FAILED };

struct daily_record {
    uint64_t day; /* the day of the run, in days since the epoch */
    enum daily_state state;
    uint64_t owner;    /* the random ID of the server that made the last attempt */
    uint64_t until_s;  /* no other attempt begins before this time, in seconds since the epoch */
    uint64_t attempts; /* number of attempts at the run on this day */
    uint64_t totals[TOTAL_COUNT];
};

/* Decodes the state of the daily S3 lifecycle run. An empty or malformed value gives zeroes. */
void daily_record_decode(struct slice value, struct daily_record *ret);
void daily_record_encode(const struct daily_record *record, struct buf *out);

struct daily_time {
    /* Earliest possible current time by the cluster's trusted clock, in seconds since the epoch. */
    uint64_t now_s;
    /* Latest possible current time, in seconds since the epoch; a record dated later was made with
     * a wrong clock. */
    uint64_t most_s;
    uint64_t day_s;
};
/* Claims the daily run of S3 lifecycle rules for the server `owner`. False if no run is due. */
bool daily_record_claim(struct daily_record *record, uint64_t owner, struct daily_time time);
/* Sets the state of the daily S3 lifecycle run, and the time from which it can be claimed again. */
void daily_record_set(struct daily_record *record, enum daily_state state, struct daily_time time);
/* Formats the run's summary for the administrative log. `failure` describes its first failure. */
void daily_record_describe(const struct daily_record *record, const char *failure, char *ret,
                           size_t size);

#endif
