/* stores: the stores that come with toystore. */
#ifndef TOYSTORE_IO_STORES_H
#define TOYSTORE_IO_STORES_H

#include <toystore/store.h>

#include "base/blob.h"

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

/* A scan whose caller stops it after `rows` rows, or once their values have `bytes` bytes. */
struct store_page {
    enum toystore_space space;
    struct slice from, to;
    size_t rows, bytes;
    bool keys_only;
    bool may_stop; /* after many deletion markers (tombstone_scan_limit.h) */
};
/* Like ops->scan or ops->scan_keys. The bounds tell a thread how much to read (async_row_fetch.h).
 */
int store_scan_page(struct toystore_store *store, const struct store_page *page,
                    toystore_entry_fn *entry, void *arg);
/* The same for a page that may have `may_stop`. If the scan stops early, it sets *ret_stop to the
 * last key that it has covered, which the caller releases. */
int store_scan_bounded(struct toystore_store *store, const struct store_page *page,
                       toystore_entry_fn *entry, void *arg, struct blob **ret_stop);
/* Like ops->get, but returns the value in a new blob. */
int store_load(struct toystore_store *store, enum toystore_space space, struct slice key,
               struct blob **ret_value);

/* Of store_rocksdb, for the thread that writes. */
bool rocksdb_has_value_file(struct toystore_store *store, struct slice key); /* of a record */
/* Makes the reads that ops->write would make for these writes, and changes nothing. */
void rocksdb_read_before_write(struct toystore_store *store, const struct toystore_write *writes,
                               size_t count);
struct garbage *rocksdb_garbage(struct toystore_store *store);
/* Of store_rocksdb: see deletion_markers.h, and rocks_compact_range() for TOYSTORE_LISTING. */
struct markers *rocksdb_markers(struct toystore_store *store);
int rocksdb_listing_compact(struct toystore_store *store, struct slice first, struct slice last);
/* Returns NULL for any other store. */
struct reserve_file *rocksdb_reserve(struct toystore_store *store);
uint64_t rocksdb_table_bytes(struct toystore_store *store);
/* When a record that mostly repeats its previous value is written as a delta (base/record_delta.h).
 * Programs that speak only protocol version 4 cannot read such a record. */
enum rocksdb_deltas {
    DELTAS_NEVER,
    DELTAS_ON_DURABLE, /* as io/store/delta_write_eligibility.h allows */
    DELTAS_ALWAYS      /* for a nearly full disk, where a whole record may not fit */
};
void rocksdb_use_deltas(struct toystore_store *store, enum rocksdb_deltas when);
/* Notes whether other nodes can replace a corrupt record. If so, tables may get larger blocks from
 * the next sync on. */
void rocksdb_set_replicated(struct toystore_store *store, bool is_replicated);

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
