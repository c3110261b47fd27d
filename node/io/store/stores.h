/* stores: the stores that come with toystore. */
#ifndef TOYSTORE_IO_STORES_H
#define TOYSTORE_IO_STORES_H

#include <toystore/store.h>

#include "base/base.h"

extern const struct toystore_store_ops store_memory, store_rocksdb;

/* Of store_rocksdb: a sixth space, for small values whose keys begin with a byte of 0x10 or more. It
 * shares a column family with the index of value files, so older versions need not know it. */
#define ROCKSDB_BODY_INDEX TOYSTORE_SPACES

/* Of store_rocksdb: a listing that cannot be read is thrown away, written anew by whoever asks for
 * that, and synced. Until it is made anew, to read it is -EUCLEAN; until it is synced, the next
 * start repairs the store. */
int rocksdb_names_drop(struct toystore_store *store);
void rocksdb_names_made(struct toystore_store *store);
void rocksdb_names_synced(struct toystore_store *store);

/* Of store_rocksdb: rocks_purge() and rocks_purge_cancel() for keys of TOYSTORE_RECORDS. Replaced
 * value files are not their job: the next sync deletes those. */
int rocksdb_records_purge(struct toystore_store *store, struct slice *keys, size_t count);
void rocksdb_purge_cancel(struct toystore_store *store);

/* Of store_rocksdb, for the thread that writes. */
struct value_reference;
/* If this key of TOYSTORE_RECORDS has a value file, returns the directory for value_file_read(). */
const char *rocksdb_find_value_file(struct toystore_store *store, struct slice key,
                                    struct value_reference *ret_reference);
struct garbage *rocksdb_garbage(struct toystore_store *store);
uint64_t rocksdb_table_bytes(struct toystore_store *store);
/* When a record that mostly repeats its previous value is written as a delta (base/record_delta.h).
 * Programs that speak only protocol version 4 cannot read such a record. */
enum rocksdb_deltas {
    DELTAS_NEVER,
    DELTAS_ON_DURABLE, /* as io/store/delta_bases.h allows */
    DELTAS_ALWAYS      /* for a nearly full disk, where a whole record may not fit */
};
void rocksdb_use_deltas(struct toystore_store *store, enum rocksdb_deltas when);

const struct toystore_store_ops *store_by_name(const char *name); /* NULL: no such */

static inline struct slice slice_from(struct toystore_bytes bytes)
{
    return slice_of(bytes.data, bytes.size);
}

static inline struct toystore_bytes bytes_of(struct slice slice)
{
    return (struct toystore_bytes){slice.data, slice.size};
}

#endif
