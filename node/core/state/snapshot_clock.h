/* snapshot_clock: the logical clock that stamps versions, and the fence behind which no put may be
 * stamped any more (PROTOCOL 12).
 *
 * The clock follows the cluster's wall clock, plus the offset in the history settings, but never
 * goes back: it stays above every stamp that this node has seen, also across restarts. The marks
 * travel in every view, so a put that follows another one is stamped later. */
#ifndef TOYSTORE_CORE_SNAPSHOT_CLOCK_H
#define TOYSTORE_CORE_SNAPSHOT_CLOCK_H

#include "core/state/event.h"
#include "rules/retention.h"

struct old_version_rules;

#define META_SNAPSHOT_CLOCK "snapshot_clock"
/* Higher marks are malformed. The bound leaves room for adding to them. */
#define SNAPSHOT_MARK_MAX (1ULL << 61)

struct snapshot_clock {
    struct snapshot_marks marks;
    struct snapshot_marks stored; /* on the disk; clock_us is a bound somewhat ahead */
    uint64_t offset_us;           /* from the history settings */
    uint64_t unaudited_us;        /* the last fence before protocol version 6 */
    uint64_t written_us; /* monotonic: the last commit of a key that snapshots need; 0: none */
};

/* Returns the current logical time, as derived from the cluster's wall clock. It ignores the
 * observed stamps, which may be ahead of it. */
uint64_t snapshot_clock_now_us(const struct core *core);
/* Like snapshot_clock_now_us(), but not before any observed stamp. */
uint64_t snapshot_clock_latest_us(const struct core *core);
/* Raises this node's marks (clock, fence and generation of the settings) to at least `marks`. A
 * storage node commits them before any later write. */
void snapshot_clock_observe(struct core *core, struct snapshot_marks marks);
/* Raises the clock to the stamps in a record. */
void snapshot_clock_observe_record(struct core *core, const struct record *record);
/* Notes that this replica commits the key now. */
void snapshot_clock_note_write(struct core *core, struct slice key);
/* Adds a write of this node's marks to `batch`, for a caller that must know when they are
 * durable. */
void snapshot_clock_save(struct core *core, struct batch *batch);
void snapshot_clock_restore(struct core *core, struct slice value);

/* Returns true if snapshots show the key: names, directories and file records. */
bool snapshot_covers_key(struct slice key);
/* Returns the rules by which this node stamps, keeps and reads versions of the key now. */
struct old_version_rules snapshot_rules(const struct core *core, struct slice key);

#endif
