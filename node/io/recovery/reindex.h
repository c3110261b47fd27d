/* reindex: makes the indexes agree with the records after a repair of the store. A record's lost
 * token or listing entry is recreated. A token without a record becomes a corrupt copy, not an
 * absent key, so the record is fetched from other replicas, or reads as unknown. */
#ifndef TOYSTORE_IO_RECOVERY_REINDEX_H
#define TOYSTORE_IO_RECOVERY_REINDEX_H

#include <toystore/store.h>

#include "base/buf.h"
#include "io/recovery/repair_progress.h"

/* Scans all records and indexes of the store, and repairs the entries that disagree. It goes on
 * from the file `checkpoint`, unless that is NULL, and does nothing once that says that it is done.
 * Returns 0 or the store's error. */
int reindex(struct toystore_store *store, const char *checkpoint, struct repair_progress *progress);

/* These repair the index entries of one key. The first recreates a record's token and listing entry
 * if they are lost. The second is for a key with a token: it returns 1 if the record was lost, and
 * is now marked as corrupt. */
int reindex_record(struct toystore_store *store, struct slice key);
int reindex_token(struct toystore_store *store, struct slice key);

/* The position of a running rebuild of the listing index. */
struct reindex_names {
    struct buf from; /* the next key to reindex; the caller frees it */
    bool by_tokens;  /* true to walk the token index, because some records cannot be scanned */
};
/* Rebuilds the listing index entries of the next few keys. Returns 1 if more remain, 0 when the
 * index is complete, or the store's error, after which the next call retries the same keys. */
int reindex_names(struct toystore_store *store, struct reindex_names *names);

#endif
