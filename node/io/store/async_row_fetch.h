/* async_row_fetch: rows of store_rocksdb that a thread has read for the event loop.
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
#ifndef TOYSTORE_IO_STORE_ASYNC_ROW_FETCH_H
#define TOYSTORE_IO_STORE_ASYNC_ROW_FETCH_H

#include <stdatomic.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"
#include "io/store/read_ahead.h"
#include "io/store/stores.h"

enum fetch_kind { FETCH_ROW, FETCH_RANGE, FETCH_FILE, FETCH_AHEAD, FETCH_KINDS };

struct fetch;

struct fetch_set {
    /* Queues the fetch for a thread, which calls rocksdb_fetch_run(). The event loop then calls
     * fetch_finish(). */
    void (*submit)(struct fetch_set *set, struct fetch *fetch);
    bool keeps_hits;   /* true if the set also keeps cache hits, for a write that follows */
    bool reads_files;  /* true if value files in the page cache are read without a thread */
    size_t unfinished; /* number of `fetches` that have not finished */
    struct fetch *fetches;
};

struct fetched_row {
    struct slice key, value; /* the row; the value lacks the store's leading tag byte */
    int status;              /* 0, or the negative errno from reading the value */
};

struct fetch {
    enum fetch_kind kind;
    struct rocksdb_store *store;
    /* The owning set; NULL for a FETCH_AHEAD, or if the set was released while a thread has the
     * fetch. */
    struct fetch_set *set;
    struct fetch *next_in_set, *next_in_table;
    /* What to read: one byte for the column family, then the key, the range's first key, or the
     * value file's reference. */
    struct blob *name;
    bool is_current; /* true while the fetch is valid, and in the store's fetch_table */
    bool is_finished;
    /* True once the worker thread has begun to read. Its result includes all earlier writes, so
     * those need not be tracked. */
    atomic_bool has_started;

    /* The bounds of the scan; its slices point into `name` and `end`. This and the next four fields
     * are for FETCH_RANGE. A FETCH_AHEAD uses only page.rows. */
    struct store_page page;
    struct blob *end;
    /* Keys in the range that were written since the fetch began, as struct slice. */
    struct buf written;
    struct arena written_keys;
    size_t written_bytes;

    /* For FETCH_FILE, the directory of the value files; such a fetch may outlive the store, and
     * must not use it. */
    char *directory;

    /* 0 or the read's negative errno. This and the remaining fields are results, which belong to
     * the thread until the fetch is finished. */
    int status;
    unsigned epoch;     /* rocks_epoch() at the read; the result is stale once that changes */
    struct blob *value; /* a row's value with its tag byte, or a value file's content */
    struct buf rows;    /* rows of a range, as struct fetched_row */
    struct arena arena;
    bool has_more;     /* true if more rows may follow the last one in `rows` */
    struct blob *stop; /* key after which the scan has stopped early, or NULL */
};

/* A store's valid reads by worker threads, running or finished. Zero-initialized, it is empty. */
struct fetch_table {
    /* Set that collects the cache misses of the running reads; NULL: reads block on the disk. */
    struct fetch_set *set;
    struct map rows; /* fetch.name -> the first fetch of that row or file */
    struct fetch *ranges;
    struct buf name;
    unsigned cold_reads; /* consecutive requests whose first record read missed the caches */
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
/* These queue the read of a row or a range for a worker thread, in the current fetch_set, and
 * return -EWOULDBLOCK. */
int fetch_row(struct rocksdb_store *self, size_t family, struct slice key);
int fetch_range(struct rocksdb_store *self, const struct store_page *page);
/* Returns true if a read of `family` is a request's first read of a record. False if a commit
 * follows (`keeps_hits`), whose record is cached. Call the next two functions only if true. */
bool fetch_begins_record_read(const struct fetch_table *table, size_t family);
/* Returns true if the read should go straight to a thread, because recent ones have missed the
 * caches, and a miss costs half as much as the fetch. */
bool fetch_skips_caches(const struct fetch_table *table);
/* Records whether a request's first record read has missed the caches. May start a read-ahead
 * (FETCH_AHEAD), for which no set waits. */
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
