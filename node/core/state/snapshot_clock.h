/* snapshot_clock: the logical clock that stamps versions, and the fence behind which no put may be
 * stamped any more (protocol/snapshots.md#stamps).
 *
 * The clock follows the cluster's wall clock, plus the offset in the history settings, but never
 * goes back: it stays above every stamp that this node has seen, also across restarts. The marks
 * travel in every view, so a put that follows another one is stamped later. */
#ifndef TOYSTORE_CORE_SNAPSHOT_CLOCK_H
#define TOYSTORE_CORE_SNAPSHOT_CLOCK_H

#include "core/state/event.h"
#include "rules/snapshot_retention.h"

struct old_version_rules;

#define META_SNAPSHOT_CLOCK "snapshot_clock"
/* The highest valid clock, fence or generation value. The bound leaves room for adding to them. */
#define SNAPSHOT_MARK_MAX (1ULL << 61)

struct snapshot_clock {
    struct snapshot_marks marks;
    /* The clock, fence and settings generation (`marks`) as last written to disk; its clock_us is
     * an upper bound, somewhat ahead of the clock. */
    struct snapshot_marks stored;
    /* Offset of the logical clock from the wall clock; from the history settings. */
    uint64_t offset_us;
    /* Last snapshot time closed to puts (fenced) before protocol version 6, and so without an
     * audit. */
    uint64_t unaudited_us;
    /* Monotonic time of the last commit of a key that snapshots need; 0: none. */
    uint64_t written_us;
};

/* Returns the current logical time, as derived from the cluster's wall clock. It ignores the
 * observed stamps, which may be ahead of it. */
uint64_t snapshot_clock_now_us(const struct core *core);
/* Returns the current logical time like snapshot_clock_now_us(), but not before any timestamp that
 * this node has seen. */
uint64_t snapshot_clock_latest_us(const struct core *core);
/* Raises this node's snapshot clock, fence (the time up to which puts are refused) and settings
 * generation to at least `marks`. A storage node commits them before any later write. */
void snapshot_clock_observe(struct core *core, struct snapshot_marks marks);
/* Advances the snapshot clock to at least the timestamps in `record`. */
void snapshot_clock_observe_record(struct core *core, const struct record *record);
/* Records that this replica commits the key now: sets `written_us` if snapshots need the key, and
 * for an immutable key may advance the stored clock. */
void snapshot_clock_note_write(struct core *core, struct slice key);
/* Adds this node's snapshot clock, fence and settings generation to `batch`, for a caller that must
 * know when they are durable. */
void snapshot_clock_save(struct core *core, struct batch *batch);
void snapshot_clock_restore(struct core *core, struct slice value);

/* Returns true if snapshots show the key: names, directories and file records. */
bool snapshot_covers_key(struct slice key);
/* Returns the rules by which this node stamps, keeps and reads versions of the key now. */
struct old_version_rules snapshot_rules(const struct core *core, struct slice key);

#endif
