/* retained_priv: the notes that retained.c writes and retained_sweep.c visits. */
#ifndef TOYSTORE_CORE_RETAINED_PRIV_H
#define TOYSTORE_CORE_RETAINED_PRIV_H

#include "core/replica/replica_priv.h"
#include "core/replica/retained.h"
#include "rules/old_versions.h"

/* The *pin* of a note is the newest snapshot that shows its item, plus this flag for an item of a
 * transient file. Such a note is due earlier: when its minute becomes an incomplete snapshot. */
#define PIN_TRANSIENT (1ULL << 63)

/* Stored as META_RETAINED, pin, since_us, key -> span.first_us, deleted_us, bytes, and then
 * marked + 2 * gap unless that is 0. */
struct retained_note {
    struct snapshot_span span; /* zero: no known snapshot needs the item; it is due */
    uint64_t since_us;         /* the stamp of the version, or when the chunk was made */
    uint64_t deleted_us;       /* of a chunk */
    uint64_t bytes;
    uint64_t marked;   /* 1: of a chunk whose record has the time of deletion too */
    uint64_t gap;      /* 1: of a version that could not be kept; from protocol version 6 */
    uint64_t shown_by; /* enum shown_by; notes are compared as bytes, so they have no padding */
};

static inline uint64_t retained_pin(const struct retained_note *note)
{
    return note->span.last_us | (note->shown_by == SHOWN_BY_COMPLETE ? PIN_TRANSIENT : 0);
}

/* Returns true if a snapshot of `plan` from `first_us` to the pin shows the items of that pin.
 * `ret_span` may be NULL. */
bool retained_pin_is_needed(const struct retention *plan, uint64_t first_us, uint64_t pin,
                            struct snapshot_span *ret_span);

/* A note that a commit adds or removes. The counters follow only if the commit succeeds. */
struct retained_change {
    struct retained_change *next;
    struct retained_note note;
    bool adds;
};

/* All notes with the same span and pin. */
struct retained_bucket {
    struct retained_bucket_key {
        uint64_t first_us, pin;
    } key;
    uint64_t count, bytes;
    uint64_t marked; /* of `count`, the marked chunks */
    uint64_t gaps;
};

enum {
    RETAINED_PAGE_NOTES = 64,
    VERSION_OVERHEAD_BYTES = 150 /* of a version in its record, besides the value */
};

struct retained_sweep {
    enum { SWEEP_IDLE, SWEEP_DUE, SWEEP_ALL_V4, SWEEP_ALL } state;
    retained_trim_fn *trim;
    uint64_t pin_us;       /* SWEEP_DUE: the snapshot whose notes are being visited */
    struct blob *after;    /* the last note that was read */
    bool more;             /* notes follow it */
    uint64_t changes;      /* retained->changes when the scan was started */
    size_t open;           /* notes of this page that are being visited */
    struct pace_step step; /* one page */
    enum pace_priority priority;
    struct retained_note notes[RETAINED_PAGE_NOTES];
    struct blob *note_keys[RETAINED_PAGE_NOTES];
};

struct retained_survey {
    enum { SURVEY_IDLE, SURVEY_WAITING /* for the sweep */, SURVEY_RUNNING } state;
    struct retained_query request;
    struct pace_step step; /* one page */
    enum pace_priority priority;
    uint64_t began_us;
    uint64_t pages;       /* that are done */
    unsigned sample_bits; /* `shared` has the origins whose hashes end in so many zero bits */
    struct map buckets; /* the result, by struct retained_bucket_key */
    struct map shared;  /* origin -> struct shared_body */
    struct blob *after; /* the last note that was read, if more follow */
    bool has_failed;
    size_t open; /* requests to the body store for this page */
    struct {
        struct blob *key, *origin;
        struct retained_bucket_key bucket;
        uint64_t bytes;
        struct shared_body *shared; /* whose keys are being counted */
    } page[RETAINED_PAGE_NOTES];
};

struct retained {
    uint64_t gaps;      /* in all buckets */
    struct map buckets; /* by their keys */
    struct map chunks;  /* the keys of deleted chunks that are not marked, as before protocol
                           version 5; a set */
    bool marking_begun; /* a sweep has set out to mark those */
    uint64_t changes;   /* counts added notes */
    bool is_loaded;     /* the buckets are from a summary */
    bool visit_all;     /* the next sweep visits every note */
    struct retained_sweep sweep;
    struct retained_survey survey;
};

void retained_survey_free(struct retained_survey *survey);
/* Starts a survey that waits, if the sweep is idle. Returns true if no sweep may start. */
bool retained_survey_excludes_sweep(struct core *core);

void retained_note_add(struct replica_work *work, struct retained_note note);
/* Adds the removal of `note` to the work's batch. `meta_key` is the key under which it is
 * stored. */
void retained_note_remove(struct replica_work *work, struct slice meta_key,
                          struct retained_note note);
/* Appends the key and the value under which the note of `item` is stored. */
void retained_note_encode(struct slice item, const struct retained_note *note, struct buf *key,
                          struct buf *value);
/* Decodes a stored note into *ret_note, and the key of its item into *ret_key. Returns false if it
 * is malformed. A note of protocol version 4 has no span and no bytes. */
bool retained_note_decode(struct slice meta_key, struct slice value, struct retained_note *ret_note,
                          struct slice *ret_key);
/* Appends to `out` the lowest key of the notes that are filed under the snapshot at `pin_us`. */
void retained_pin_key(struct buf *out, uint64_t pin_us);

/* Returns the note for the old version work->record.reg.past[index]: its size, and the span of
 * snapshots that need it under the current retention plan. */
struct retained_note retained_version_note(const struct core *core, const struct replica_work *work,
                                           size_t index);
/* Whether a snapshot needs the encoded `chunk`, which was deleted at `deleted_us`. If so, *ret_note
 * is the note to store for it. */
bool retained_chunk_note(const struct core *core, struct replica_work *work, struct slice chunk,
                         uint64_t deleted_us, struct retained_note *ret_note);
/* Makes `chunk` the key's record, marked as deleted if the note says so. */
void retained_chunk_keep(struct replica_work *work, struct slice chunk,
                         const struct retained_note *note);
/* Replaces the key's record with a tombstone of the current era. */
void retained_chunk_free(struct core *core, struct replica_work *work, uint64_t deleted_us);
/* Returns the earlier of two times of deletion, of which 0 means none. */
uint64_t retained_earlier(uint64_t a_us, uint64_t b_us);

/* Adds notes for the old versions that a write adds to a register. */
void retained_on_write(struct core *core, struct replica_op *op);
void retained_on_commit(struct core *core, const struct replica_op *op);

#endif
