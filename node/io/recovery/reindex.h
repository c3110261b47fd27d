/* reindex: makes the indexes agree with the records after a repair of the store. A record's lost
 * token or listing entry is recreated. A token without a record becomes a corrupt copy, not an
 * absent key, so the record is fetched from other replicas, or reads as unknown. */
#ifndef TOYSTORE_IO_RECOVERY_REINDEX_H
#define TOYSTORE_IO_RECOVERY_REINDEX_H

#include <toystore/store.h>

#include "base/buf.h"
#include "io/recovery/repair_progress.h"

/* Scans all records and indexes of the store, and repairs the entries that disagree. Resumes from
 * the file `checkpoint` (may be NULL), and does nothing if that file records a finished scan.
 * Returns 0 or the store's error. */
int reindex(struct toystore_store *store, const char *checkpoint, struct repair_progress *progress);

/* Recreates a record's entries in the token (hash tree) index and the listing index, if they are
 * lost. */
int reindex_record(struct toystore_store *store, struct slice key);
/* Checks that a key found in the token (hash tree) index has a record. If the record was lost,
 * stores one that is marked as corrupt, and returns 1. */
int reindex_token(struct toystore_store *store, struct slice key);

/* The position of a running rebuild of the listing index. */
struct reindex_names {
    struct buf from; /* the next key to reindex; the caller frees it */
    /* True to take the keys from the token (hash tree) index, because some records cannot be
     * scanned. */
    bool by_tokens;
};
/* Rebuilds the listing index entries of the next few keys. Returns 1 if more remain, 0 when the
 * index is complete, or the store's error, after which the next call retries the same keys. */
int reindex_names(struct toystore_store *store, struct reindex_names *names);

#endif
