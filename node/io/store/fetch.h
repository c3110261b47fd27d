/* fetch: rows of store_rocksdb that a thread has read for the event loop.
 *
 * Between rocksdb_fetch_begin() and rocksdb_fetch_end(), `get` and `scan` use only memory. A read
 * that needs the disk returns -EWOULDBLOCK, and adds a fetch to the caller's set. A thread runs the
 * fetch, and the caller repeats its reads. The set keeps the fetched rows until it is released, so
 * progress does not depend on the size of any cache.
 *
 * Invariant: a read returns what the database holds now. A write invalidates the fetches of its
 * row, and marks that row in each fetched range, where it is then looked up again.
 *
 * All functions but rocksdb_fetch_run() are for the thread that writes. */
#ifndef TOYSTORE_IO_STORE_FETCH_H
#define TOYSTORE_IO_STORE_FETCH_H

#include <stdatomic.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"
#include "io/store/read_ahead.h"
#include "io/store/stores.h"

enum fetch_kind { FETCH_ROW, FETCH_RANGE, FETCH_FILE, FETCH_AHEAD, FETCH_KINDS };

struct fetch;

struct fetch_set {
    /* Has a thread call rocksdb_fetch_run(), after which the loop calls fetch_finish(). */
    void (*submit)(struct fetch_set *set, struct fetch *fetch);
    bool keeps_hits;   /* it also keeps the rows that were cached, for a write that follows */
    bool reads_files;  /* value files in the page cache are read at once */
    size_t unfinished; /* of `fetches` */
    struct fetch *fetches;
};

struct fetched_row {
    struct slice key, value; /* the value has no tag */
    int status;              /* of reading the value */
};

struct fetch {
    enum fetch_kind kind;
    struct rocksdb_store *store;
    struct fetch_set *set; /* NULL: a FETCH_AHEAD, or released while a thread has the fetch */
    struct fetch *next_in_set, *next_in_table;
    struct blob *name; /* a byte for the family, then the key, first key or value reference */
    bool is_current;   /* it is in the store's table */
    bool is_finished;
    atomic_bool has_started; /* earlier writes need not be noted: the thread will see them */

    /* FETCH_RANGE; a FETCH_AHEAD has only page.rows */
    struct store_page page; /* its slices are in `name` and `end` */
    struct blob *end;
    struct buf written; /* struct slice: the keys in the range that were written since the start */
    struct arena written_keys;
    size_t written_bytes;

    char *directory; /* FETCH_FILE, which must not use the store: it may outlive it */

    /* The results belong to the thread until the fetch is finished. */
    int status;
    unsigned epoch;     /* see rocks_epoch() */
    struct blob *value; /* of a row, with its tag, or of a file */
    struct buf rows;    /* struct fetched_row */
    struct arena arena;
    bool has_more;     /* rows may follow the last one */
    struct blob *stop; /* the scan has stopped early, after this key; or NULL */
};

/* The current fetches of a store. Zero-initialized, it is empty. */
struct fetch_table {
    struct fetch_set *set; /* of the reads that are running; NULL: reads wait for the disk */
    struct map rows;       /* name -> the first fetch of that row or file */
    struct fetch *ranges;
    struct buf name;
    unsigned cold_reads; /* in a row: the reads that began with a record that was not cached */
    struct read_ahead ahead;
};

/* ---- for callers ---- */

void rocksdb_fetch_begin(struct toystore_store *store, struct fetch_set *set);
void rocksdb_fetch_end(struct toystore_store *store);
/* Reads the fetch's row, range or value file from the disk. Blocks, and may run on any thread. */
void rocksdb_fetch_run(struct fetch *fetch);
/* Ends a worker thread's database read: makes its result available, or discards it unless
 * `has_run`. Returns the fetch_set that owns it, or NULL if that has been released. */
struct fetch_set *fetch_finish(struct fetch *fetch, bool has_run);
/* Frees the set's rows. The set can be used again; its unfinished fetches no longer refer to it. */
void fetch_set_release(struct fetch_set *set);

/* ---- for the files of the store ---- */

enum { FAMILY_OF_VALUE_FILES = 0xff }; /* in the name of a FETCH_FILE */

/* Returns a worker thread's finished, still valid read of a RocksDB row or value file, or NULL. */
const struct fetch *fetch_find(struct rocksdb_store *self, size_t family, struct slice key);
/* Returns the current fetch_set's finished read of a range with the bounds of `page`, or NULL. */
struct fetch *fetch_find_range(struct rocksdb_store *self, const struct store_page *page);
/* Both queue a read for a worker thread in the current fetch_set, and return -EWOULDBLOCK. */
int fetch_row(struct rocksdb_store *self, size_t family, struct slice key);
int fetch_range(struct rocksdb_store *self, const struct store_page *page);
/* Returns true for a request's first record read, unless it precedes a commit and so is cached.
 * The next two functions are only for such reads. */
bool fetch_begins_record_read(const struct fetch_table *table, size_t family);
/* Returns true if the read should go straight to a thread, because recent ones have missed the
 * caches, and a miss costs half as much as the fetch. */
bool fetch_skips_caches(const struct fetch_table *table);
/* Notes whether the read has gone to a thread. May submit a FETCH_AHEAD, for which no set waits. */
void fetch_note_record_read(struct rocksdb_store *self, struct slice key, bool has_missed);
/* Saves a cache hit in the current fetch_set, if it has `keeps_hits`. `status` is 0 or -ENOENT. */
void fetch_keep_hit(struct rocksdb_store *self, size_t family, struct slice key, int status,
                    struct slice value);
/* Invalidates the fetched copies of a row. Call it after each write of it, even a failed one. */
void fetch_note_write(struct rocksdb_store *self, size_t family, struct slice key);
void fetch_table_free(struct fetch_table *table);

static inline struct slice fetch_key(const struct fetch *fetch)
{
    return slice_of(fetch->name->data + 1, fetch->name->size - 1);
}

#endif
