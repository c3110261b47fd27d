/* snapshot_only_data: the index of what this replica keeps only for snapshots
 * (protocol/snapshot-expiry.md#freeing): deleted chunks and pages, and the old versions in
 * registers. It counts their bytes, and frees them when the last snapshot that shows them is gone.
 *
 * Each item has a note in TOYSTORE_META, filed under the newest snapshot that shows it. When that
 * snapshot goes, its notes are visited: each is filed under an older snapshot, or its item is
 * freed. Whoever deletes a chunk therefore need not know about snapshots. */
#ifndef TOYSTORE_CORE_REPLICA_SNAPSHOT_ONLY_DATA_H
#define TOYSTORE_CORE_REPLICA_SNAPSHOT_ONLY_DATA_H

#include "core/replica/index_counter_rebuild.h"
#include "core/replica/replica.h"
#include "core/state/pace.h"
#include "rules/snapshot_retention.h"

#define META_RETAINED "retained/"
/* Row prefix of an earlier release; the first sweep converts such rows. */
#define META_RETAINED_V4 "late/"

struct retained;
struct retained *retained_new(void);
void retained_free(struct retained *retained);
/* Adds an index row ("note") of data kept for snapshots to the counters in memory, at startup. The
 * row may have either prefix, META_RETAINED or META_RETAINED_V4. */
void retained_restore(struct core *core, struct slice meta_key, struct slice value);

/* Merges work->incoming into the record of an immutable key. A tombstone replaces a chunk unless a
 * snapshot shows the chunk, whichever of the two arrived first. A chunk that stays is marked with
 * the earliest time of its deletion, so the fact reaches every later replica. Returns OK, or
 * INVALID for a malformed record. */
enum toystore_status retained_immutable(struct core *core, struct replica_work *work);
/* Returns true if the stored record is a chunk that must be kept for a snapshot, despite the
 * deletion in work->incoming. Changes nothing. */
bool retained_keeps_chunk(const struct core *core, struct replica_work *work);
/* Frees the chunk if it is marked as deleted and no snapshot shows it. The sweep does that too, but
 * a repair of the database may have lost the index row that leads the sweep to the chunk. */
void retained_review(struct core *core, struct replica_work *work);

enum chunk_life { CHUNK_UNKNOWN, CHUNK_LIVE, CHUNK_DELETED /* whether or not snapshots keep it */ };
/* Returns whether `record` is a live or a deleted chunk; CHUNK_UNKNOWN if empty or malformed. */
enum chunk_life retained_chunk_life(struct replica_work *work, struct slice record);
/* Undoes this replica's deletion of a chunk, in favour of work->incoming, which is the live chunk
 * or empty. Returns OK, or INVALID like retained_immutable(). */
enum toystore_status retained_undelete(struct replica_work *work);

/* ---- counting ---- */

/* retained_save() encodes the counts of data kept for snapshots, at a clean stop. retained_load()
 * loads them at the next start, or retained_recount() rebuilds them by a scan; see
 * core/shutdown_summary.h. */
void retained_save(const struct core *core, struct buf *out);
void retained_load(struct core *core, struct slice section);
void retained_recount(struct core *core, recount_done_fn *on_first_page);
/* Returns false while the counts of data kept for snapshots are being rebuilt. They are too low
 * then, and no sweep runs. */
bool retained_is_counted(const struct core *core);

size_t retained_chunk_count(const struct core *core);
uint64_t retained_bytes(const struct core *core);
/* Returns the bytes of the deleted chunks and old versions that some snapshot of `plan` shows.
 * Freeing them may give back less space; see retained_survey(). */
uint64_t retained_bytes_for(const struct core *core, const struct retention *plan);

/* Whether a key of this replica has a gap (an old version that could not be kept) in any snapshot,
 * or in the one at `at_us`. */
bool retained_has_gaps(const struct core *core);
bool retained_has_gap(const struct core *core, uint64_t at_us, bool complete);

/* ---- snapshot_only_data_usage.c ---- */

enum retained_survey_end {
    SURVEY_FAILED,  /* the result must not be used */
    SURVEY_STOPPED, /* ended early: the result lacks the items of the newer snapshots */
    SURVEY_COMPLETE
};
struct retained_query {
    /* A bit for each pool of disk space (enum space_pool) that holds metadata records. */
    unsigned metadata_pools;
    struct retention kept; /* snapshots that stay; the data that they show is not measured */
    /* Called after each round of RETAINED_ROUND_NOTES measured items. Returns false if the result
     * so far is enough, and otherwise sets the priority of the next round. The first round is not
     * paced. */
    bool (*wants_more)(struct core *core, enum pace_priority *ret_priority);
    /* Called when the measurement ends. `took_us` excludes the time spent waiting for a sweep. */
    void (*done)(struct core *core, enum retained_survey_end end, uint64_t took_us);
};
enum { RETAINED_ROUND_NOTES = 1024 };
/* Starts a survey, which measures the real disk space of the data kept only for snapshots, from the
 * oldest snapshot on, and calls request->done later. Only one survey may run at a time. */
void retained_survey(struct core *core, const struct retained_query *request);
/* Returns the disk space of the deleted chunks and old versions that `plan` shows, as the latest
 * retained_survey() has measured it so far: in one `pool`, or with SPACE_POOLS, on all disks. */
uint64_t retained_surveyed_bytes(const struct core *core, const struct retention *plan,
                                 enum space_pool pool);

/* ---- snapshot_only_data_sweep.c ---- */

/* The sweep calls a retained_trim_fn for each register with old versions that no snapshot needs. It
 * must remove them by a put, the only way that they can leave a register, and then call
 * retained_sweep_continue(), which lets the sweep go on. */
typedef void retained_trim_fn(struct core *core, struct slice key);
void retained_sweep_continue(struct core *core);

/* Starts a sweep, which frees the deleted chunks and old versions that no snapshot in
 * core->retention needs. Does nothing if a sweep or the first round of retained_survey() is
 * running, or the retention plan is unknown. `priority` also applies to a sweep that is running. */
void retained_sweep(struct core *core, retained_trim_fn *trim, enum pace_priority priority);
/* Makes the next sweep check every item kept for snapshots, as is needed after `history
 * --forget`. */
void retained_sweep_all(struct core *core);
/* Returns true if no sweep of expired snapshot data is running or has anything to do. */
bool retained_is_swept(const struct core *core);

#endif
