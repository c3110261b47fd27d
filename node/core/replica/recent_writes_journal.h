/* recent_writes_journal: the keys that this node has written recently, and that a snapshot may not
 * yet have made durable on enough replicas (protocol/snapshot-durability.md#the-barrier).
 *
 * Each entry is a row in TOYSTORE_META. It is committed in the batch of its write, so the two agree
 * after any crash. There are no entries while history is off, or before protocol version 6. */
#ifndef TOYSTORE_CORE_REPLICA_RECENT_WRITES_JOURNAL_H
#define TOYSTORE_CORE_REPLICA_RECENT_WRITES_JOURNAL_H

#include "core/state/disk.h"

#define META_JOURNAL "journal/"

/* A point in time that divides the journal's entries into earlier and later ones. */
struct journal_mark {
    uint64_t start; /* identifies the run of the node in which the mark was taken */
    uint64_t ms;    /* time of the mark, by the journal's monotonic clock */
};

struct journal_entry {
    struct slice key;
    /* True if the entry is so old that its put has ended, and a running replica has synced the
     * write without a request. */
    bool is_old;
    uint32_t layout; /* number of the newest layout when the entry was made; 0: unknown */
    /* True for a chunk copied from another replica, whose put may have been acknowledged in an
     * earlier layout. */
    bool is_copy;
};

struct journal {
    uint64_t floor_ms; /* lowest timestamp that a new entry may get */
    /* Time of the first journal position taken (journal_mark()) since the node started; 0: none
     * yet. */
    uint64_t first_mark_ms;
    /* Entries before this time are deleted; 0: some of earlier runs may remain. */
    uint64_t dropped_ms;
    /* Latest position before which all writes are known to be durable (journal_release()); ms is 0
     * if none in this run. */
    struct journal_mark released;
    /* Journal position before which a scan is deleting old entries; ms is 0 if no scan runs. */
    struct journal_mark dropping;
    uint64_t written_ms; /* timestamp of the latest entry */
};

/* Returns a mark that is later than all existing journal entries, and earlier than all future
 * ones. */
struct journal_mark journal_mark(struct core *core);

/* Scans the journal for the entries before `mark`, starting after the row `after`, which is empty
 * at first. Pass the rows of EVENT_SCANNED to journal_decode(). */
void journal_scan(struct core *core, struct journal_mark mark, struct slice after, size_t limit,
                  struct resume resume);
/* Decodes a journal row. Returns false unless it is an entry before `mark`. ret_entry->key points
 * into `row`. */
bool journal_decode(const struct core *core, struct journal_mark mark, struct slice row,
                    struct slice value, struct journal_entry *ret_entry);

/* Notes that all acknowledged writes before `mark` are durable on enough replicas, and deletes the
 * old ones among their entries in the background. A younger entry stays, because its put may have
 * been in progress. Ignores a mark from another run of the node. */
void journal_release(struct core *core, struct journal_mark mark);
/* Returns true if journal_release() has declared any journaled writes durable since the node
 * started. */
bool journal_was_released(const struct core *core);
/* Returns true if the journal may have entries. */
bool journal_has_entries(const struct core *core);

#endif
