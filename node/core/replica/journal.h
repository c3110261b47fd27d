/* journal: the keys that this node has written recently, and that a snapshot may not yet have made
 * durable on enough replicas (PROTOCOL 12, "Durability").
 *
 * Each entry is a row in TOYSTORE_META. It is committed in the batch of its write, so the two agree
 * after any crash. There are no entries while history is off, or before protocol version 6. */
#ifndef TOYSTORE_CORE_JOURNAL_H
#define TOYSTORE_CORE_JOURNAL_H

#include "core/state/disk.h"

#define META_JOURNAL "journal/"

/* Divides the entries into those made before a point in time, and later ones. */
struct journal_mark {
    uint64_t start; /* identifies this start of the node */
    uint64_t ms;    /* monotonic */
};

struct journal_entry {
    struct slice key;
    bool is_old;     /* its put has ended, and a running replica has synced the write unasked */
    uint32_t layout; /* the newest one when the entry was made; 0: not known */
    bool is_copy;    /* the put may have been acknowledged in an earlier layout */
};

struct journal {
    uint64_t floor_ms;            /* no new entry is earlier */
    uint64_t first_mark_ms;       /* 0: no mark was taken since the start */
    uint64_t dropped_ms;          /* entries before this are gone; 0: earlier starts have some */
    struct journal_mark released; /* the latest; ms 0: none since the start */
    struct journal_mark dropping; /* that the running scan deletes for; ms 0: none runs */
    uint64_t written_ms;          /* the time of the latest entry */
};

/* Returns a mark behind all present entries, and before all later ones. */
struct journal_mark journal_mark(struct core *core);

/* Scans for the entries before `mark`, from the row behind `after`, which is empty at first. The
 * rows of EVENT_SCANNED are for journal_decode(). */
void journal_scan(struct core *core, struct journal_mark mark, struct slice after, size_t limit,
                  struct resume resume);
/* Returns false if the row is no entry before `mark`. ret_entry->key points into `row`. */
bool journal_decode(const struct core *core, struct journal_mark mark, struct slice row,
                    struct slice value, struct journal_entry *ret_entry);

/* Notes that all acknowledged writes before `mark` are durable on enough replicas, and deletes the
 * old ones among their entries in the background. A younger entry stays, because its put may have
 * been in progress. Ignores a mark of another start. */
void journal_release(struct core *core, struct journal_mark mark);
/* Returns true if a mark has been released since the node started. */
bool journal_was_released(const struct core *core);
/* Returns true if there may be entries. */
bool journal_has_entries(const struct core *core);

#endif
