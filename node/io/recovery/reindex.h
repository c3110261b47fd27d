/* reindex: makes the indexes agree with the records after a repair of the store. A record's lost
 * token or listing entry is recreated. A token without a record becomes a corrupt copy, not an
 * absent key, so the record is fetched from other replicas, or reads as unknown. */
#ifndef TOYSTORE_IO_RECOVERY_REINDEX_H
#define TOYSTORE_IO_RECOVERY_REINDEX_H

#include <toystore/store.h>

#include "base/buf.h"

/* Walks all records and tokens of the store, and repairs the index entries that disagree with them.
 * Returns 0 or the store's error. */
int reindex(struct toystore_store *store);

/* Rebuilds the listing index entries of the next few keys. Returns 1 if more remain, 0 when the
 * index is complete, or the store's error, after which the next call retries the same keys. */
struct reindex_names {
    struct buf from; /* the next key; the caller frees it */
    bool by_tokens;  /* walk the tokens, because some records cannot be scanned */
};
/* Reindexes a few keys. Returns 1 if more remain, 0 when the index is complete, or the store's
 * error, after which the next call retries the same keys. */
int reindex_names(struct toystore_store *store, struct reindex_names *names);

#endif
