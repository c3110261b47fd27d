/* snapshot_settings: the cluster's record of its snapshots, .toystore/config/history
 * (protocol/snapshots.md#settings). This file has the struct, its encoding and its queries;
 * snapshot_settings_edit.h changes it. Pure.
 *
 * Two kinds of time appear. Fields called `at_us` are on the logical snapshot clock, which never
 * goes back and is compared with the stamps of versions. Fields called `time_us` are wall-clock
 * labels, by which users and requests name a snapshot. They differ only after a clock was wrong. */
#ifndef TOYSTORE_RULES_SNAPSHOT_SETTINGS_H
#define TOYSTORE_RULES_SNAPSHOT_SETTINGS_H

#include "rules/snapshot_retention.h"
#include "rules/snapshot_schedule.h"

enum {
    /* A key keeps one version per snapshot at most. The rest of its PAST_VERSIONS_MAX is for open
     * minutes and for instant snapshots that are being confirmed. */
    SNAPSHOTS_MAX = PAST_VERSIONS_MAX - 4,
    SNAPSHOT_NAMES_MAX = 40,
    SNAPSHOT_NAME_SIZE_MAX = 64,
    SNAPSHOT_HOLDS_MAX = 256,
    SNAPSHOT_FORGOTTEN_MAX = 400,
    SNAPSHOT_RANGES_MAX = 8,
    SNAPSHOT_TEXT_SIZE = 32
};
#define HISTORY_MINUTE_US 60000000ull
/* How long a node may cache that snapshot history is off before it rereads the settings. The second
 * value is for a node of protocol version 4. */
#define HISTORY_OFF_TERM_US    20000000ull
#define HISTORY_OFF_TERM_V4_US 300000000ull

/* The state of a snapshot. The values are stored: never renumber them. */
enum snapshot_state {
    SNAPSHOT_SEALED,    /* the snapshot is final, listed and readable */
    SNAPSHOT_CONFIRMED, /* recorded by the node that takes it, which has yet to validate it */
    SNAPSHOT_AWAITED    /* scheduled for a full minute or second, and sealed once that has passed */
};

/* Whether a snapshot is known to lack the version of some key. Stored from protocol version 6. */
enum snapshot_gaps { GAPS_NONE, GAPS_FOUND, GAPS_ACKNOWLEDGED };

/* One snapshot in the settings. It exists as long as it is automatic, named or held. */
struct snapshot {
    uint64_t at_us, time_us;
    /* Wall-clock label of the previous automatic snapshot; 0 if this one is not automatic. */
    uint64_t previous_us;
    enum snapshot_state state;
    /* True if the snapshot was requested before its time, and so includes the files that automatic
     * snapshots omit. Never changes. */
    bool complete;
    enum snapshot_gaps gaps;
};

struct snapshot_name {
    char text[SNAPSHOT_NAME_SIZE_MAX + 1];
    uint64_t at_us;
};

struct snapshot_hold {
    struct session holder; /* session of the member process that renews this pin on a snapshot */
    uint64_t at_us;
    uint32_t minutes_left;
};

struct history_settings {
    /* Counter that grows with each change of the settings. 0 if the record has the format of
     * protocol version 4, which stores only minute_us, from_us, names and forgotten; see
     * history_derive(). */
    uint64_t generation;
    /* Length of a snapshot "minute", which tests shorten; 0 if history is off. */
    uint64_t minute_us;
    uint64_t from_us;   /* no automatic snapshot is added before this logical time */
    uint64_t closed_us; /* no snapshot is added at or before this logical time */
    uint64_t offset_us; /* logical snapshot clock minus wall clock, in whole minutes */
    /* Wall-clock label of the last full minute that was finalized (sealed) for snapshots. */
    uint64_t last_time_us;
    struct schedule schedule;
    uint64_t limit_bytes;   /* most space that automatic snapshots may use; 0 for no limit */
    uint64_t forget_serial; /* counter that each `history --forget` increments */
    struct {
        uint64_t count, time_us;
        char by[SNAPSHOT_NAME_SIZE_MAX + 1];
        /* Snapshots expired for lack of space; `count` is 0 if none, or once acknowledged. */
    } expired_early;

    struct snapshot snapshots[SNAPSHOTS_MAX]; /* sorted by at_us */
    struct snapshot_name names[SNAPSHOT_NAMES_MAX];
    struct snapshot_hold holds[SNAPSHOT_HOLDS_MAX];
    struct forgotten forgotten[SNAPSHOT_FORGOTTEN_MAX];
    /* The ranges of wall-clock time whose minutes have been used as snapshot labels, in order. */
    struct snapshot_span labelled[SNAPSHOT_RANGES_MAX + 1];
    size_t snapshot_count, name_count, hold_count, forgotten_count, labelled_count;
};

/* Sets *ret to the settings of a cluster that has no record: history is off, with the default
 * schedule. */
void history_settings_init(struct history_settings *ret);
/* Decodes the stored settings record into *ret. Returns false if the value is malformed or exceeds
 * a limit; *ret is then unusable. */
bool history_settings_decode(struct slice value, struct history_settings *ret);
void history_settings_encode(const struct history_settings *settings, struct buf *out);

/* Returns the snapshot at the logical time `at_us`, or NULL. The next two functions likewise find a
 * final (sealed) snapshot by its wall-clock label, and a snapshot name by its text. */
const struct snapshot *history_find_at(const struct history_settings *settings, uint64_t at_us);
const struct snapshot *history_find_time(const struct history_settings *settings, uint64_t time_us);
const struct snapshot_name *history_find_name(const struct history_settings *settings,
                                              const char *name);
bool history_is_named(const struct history_settings *settings, uint64_t at_us);
bool history_is_held(const struct history_settings *settings, uint64_t at_us);

/* Fills *ret with the retention plan of these settings: the times for which old versions must be
 * kept. The plan borrows from the settings. */
void history_retention(const struct history_settings *settings, struct retention *ret);

/* Formats a snapshot's time as "2026-12-24T13.05" in UTC, followed by seconds and microseconds
 * where the time has them. */
void history_time_text(uint64_t minute_us, uint64_t time_us, char ret[SNAPSHOT_TEXT_SIZE]);

#endif
