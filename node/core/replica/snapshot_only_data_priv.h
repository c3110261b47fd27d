/* snapshot_only_data_priv: the private state of the index of data kept only for snapshots
 * (snapshot_only_data.h). A *note* is a row of that index, for one deleted chunk or old version. */
#ifndef TOYSTORE_CORE_REPLICA_SNAPSHOT_ONLY_DATA_PRIV_H
#define TOYSTORE_CORE_REPLICA_SNAPSHOT_ONLY_DATA_PRIV_H

#include "core/replica/replica_priv.h"
#include "core/replica/snapshot_only_data.h"
#include "rules/versions_kept_for_snapshots.h"

/* The *pin* of a note is the newest snapshot that shows its item, plus this flag for an item of a
 * transient file. Such a note is due earlier: when its minute becomes an incomplete snapshot. */
#define PIN_TRANSIENT (1ULL << 63)

/* The index row of one deleted chunk or old version that is kept for snapshots. Stored as
 * META_RETAINED, pin, since_us, key -> span.first_us, deleted_us, bytes, and then marked + 2 * gap
 * unless that is 0. */
struct retained_note {
    /* First and last snapshot that show the item; zero if no known snapshot does, so the next sweep
     * visits it. */
    struct snapshot_span span;
    uint64_t since_us;   /* timestamp of the old version, or creation time of the chunk */
    uint64_t deleted_us; /* for a chunk, the time of its deletion */
    uint64_t bytes;
    uint64_t marked; /* 1 for a chunk whose own record also has the time of deletion */
    uint64_t gap;    /* 1 for an old version that could not be kept; from protocol version 6 */
    /* Enum shown_by: which kinds of snapshots show the item. It has 64 bits because notes are
     * compared as bytes, and must have no padding. */
    uint64_t shown_by;
};

static inline uint64_t retained_pin(const struct retained_note *note)
{
    return note->span.last_us | (note->shown_by == SHOWN_BY_COMPLETE ? PIN_TRANSIENT : 0);
}

/* Returns true if `plan` has a snapshot from `first_us` to `pin` that still needs the items filed
 * under `pin`: the time of the newest snapshot that showed them, perhaps with PIN_TRANSIENT.
 * `ret_span` may be NULL. */
bool retained_pin_is_needed(const struct retention *plan, uint64_t first_us, uint64_t pin,
                            struct snapshot_span *ret_span);

/* An index row that a commit adds or removes. The counters change only if the commit succeeds. */
struct retained_change {
    struct retained_change *next;
    struct retained_note note;
    bool adds;
};

/* Totals of the items that the same range of snapshots keeps: those with equal span and pin. */
struct retained_bucket {
    struct retained_bucket_key {
        uint64_t first_us, pin;
    } key;
    uint64_t count, bytes;
    uint64_t marked; /* how many of `count` are chunks whose record has the time of deletion */
    uint64_t gaps;
};

enum {
    RETAINED_PAGE_NOTES = 64,
    VERSION_OVERHEAD_BYTES = 150 /* bytes that a version adds to its record, besides its value */
};

struct retained_sweep {
    enum { SWEEP_IDLE, SWEEP_DUE, SWEEP_ALL_V4, SWEEP_ALL } state;
    retained_trim_fn *trim;
    uint64_t pin_us;       /* in SWEEP_DUE: time of the snapshot whose items are being visited */
    struct blob *after;    /* key of the last index row that was read */
    bool more;             /* true if more index rows follow `after` */
    uint64_t changes;      /* retained->changes when the scan began, to detect rows added since */
    size_t open;           /* items of the current page whose visit has not ended */
    struct pace_step step; /* pacer step that throttles the visit of one page of index rows */
    enum pace_priority priority;
    struct retained_note notes[RETAINED_PAGE_NOTES];
    struct blob *note_keys[RETAINED_PAGE_NOTES];
};

struct retained_survey {
    enum { SURVEY_IDLE, SURVEY_WAITING /* for the sweep */, SURVEY_RUNNING } state;
    struct retained_query request;
    struct pace_step step; /* pacer step that throttles the measuring of one page of index rows */
    enum pace_priority priority;
    uint64_t began_us;
    uint64_t pages; /* number of pages of index rows that are measured */
    /* Chunk data that clones share is sampled: `shared` tracks only the data whose identifying
     * key's hash ends in this many zero bits. */
    unsigned sample_bits;
    /* Measured space, by the range of snapshots that keeps it (struct retained_bucket_key). */
    struct map buckets;
    /* Chunk data that clones share: its identifying key from body_measure() -> struct
     * shared_body. */
    struct map shared;
    struct blob *after; /* key of the last index row that was read, if more follow */
    bool has_failed;
    size_t open; /* unanswered body store requests of the current page */
    struct {
        struct blob *key, *origin;
        struct retained_bucket_key bucket;
        uint64_t bytes;
        /* Chunk data shared by clones whose keys this request counts, or NULL. */
        struct shared_body *shared;
    } page[RETAINED_PAGE_NOTES];
};

struct retained {
    /* Total number of old versions that snapshots need, but that could not be kept. */
    uint64_t gaps;
    /* Range of snapshots (struct retained_bucket_key) -> totals of the data that it keeps. */
    struct map buckets;
    /* Set of the keys of deleted chunks whose record lacks the time of deletion, as before protocol
     * version 5. */
    struct map chunks;
    /* True once a sweep was scheduled to add the time of deletion to the records of `chunks`. */
    bool marking_begun;
    uint64_t changes; /* number of index rows added so far */
    bool is_loaded;   /* true if the counts were loaded from the summary of a clean stop */
    bool visit_all;   /* true if the next sweep must visit every index row */
    struct retained_sweep sweep;
    struct retained_survey survey;
};

void retained_survey_free(struct retained_survey *survey);
/* Starts a waiting space measurement (retained_survey()) if the sweep is idle. Returns true if no
 * sweep may start now. */
bool retained_survey_excludes_sweep(struct core *core);

void retained_note_add(struct replica_work *work, struct retained_note note);
/* Adds the removal of `note`, an index row of data kept for snapshots, to the work's batch.
 * `meta_key` is the key under which it is stored. */
void retained_note_remove(struct replica_work *work, struct slice meta_key,
                          struct retained_note note);
/* Appends the key and the value of the index row `note` for `item`, the key of data kept for
 * snapshots. */
void retained_note_encode(struct slice item, const struct retained_note *note, struct buf *key,
                          struct buf *value);
/* Decodes a stored index row (note) of data kept for snapshots into *ret_note, and the key of its
 * item into *ret_key. Returns false if it is malformed. A note of protocol version 4 has no span
 * and no bytes. */
bool retained_note_decode(struct slice meta_key, struct slice value, struct retained_note *ret_note,
                          struct slice *ret_key);
/* Appends to `out` the lowest key of the index rows that are filed under the snapshot at
 * `pin_us`. */
void retained_pin_key(struct buf *out, uint64_t pin_us);

/* Returns the index row (note) for the old version work->record.reg.past[index]: its size, and the
 * span of snapshots that need it under the current retention plan. */
struct retained_note retained_version_note(const struct core *core, const struct replica_work *work,
                                           size_t index);
/* Whether a snapshot needs the encoded `chunk`, which was deleted at `deleted_us`. If so, *ret_note
 * is the index row to store for the chunk. */
bool retained_chunk_note(const struct core *core, struct replica_work *work, struct slice chunk,
                         uint64_t deleted_us, struct retained_note *ret_note);
/* Stores the deleted `chunk`, which snapshots still need, as the key's record, with its time of
 * deletion if note->marked is set. */
void retained_chunk_keep(struct replica_work *work, struct slice chunk,
                         const struct retained_note *note);
/* Frees a deleted chunk: replaces its record with a tombstone of the partition's current era
 * (layout and epoch). */
void retained_chunk_free(struct core *core, struct replica_work *work, uint64_t deleted_us);
/* Returns the earlier of two times of deletion, of which 0 means none. */
uint64_t retained_earlier(uint64_t a_us, uint64_t b_us);

/* Adds index rows for the old versions that a write adds to a mutable key's record. */
void retained_on_write(struct core *core, struct replica_op *op);
void retained_on_commit(struct core *core, const struct replica_op *op);

#endif
