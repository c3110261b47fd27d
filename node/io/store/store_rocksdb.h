/* store_rocksdb: the files of the store on disk share this. */
#ifndef TOYSTORE_IO_STORE_ROCKSDB_H
#define TOYSTORE_IO_STORE_ROCKSDB_H

#include <stdatomic.h>

#include "base/buf.h"
#include "io/store/delta_write_eligibility.h"
#include "io/store/async_row_fetch.h"
#include "io/store/garbage_estimate.h"
#include "io/store/record_cache.h"
#include "io/store/rocks.h"
#include "io/store/stores.h"
#include "io/store/value_files.h"

/* Appended to value_files.directory: the log's mark as of the last commit of a value file. */
#define VALUES_MARK ".synced"

enum { STORE_FORMAT = 1 };
enum { TAG_INLINE = 0, TAG_FILE = 1 };

struct rocksdb_store {
    struct toystore_store store; /* first: what the caller holds */
    struct rocks rocks;
    struct reserve_file reserve;
    struct value_files files;
    atomic_bool is_mark_due; /* VALUES_MARK may not cover every committed value file */
    /* The number of this run's first value file, plus those that were committed or unstaged. Unless
     * that is files.next at the close, some may be unreferenced. */
    atomic_ullong settled_files;
    int lock_fd;
    uint32_t table_format; /* no table has a later one */
    bool has_files[ROCKS_FAMILIES];  /* a space may have value files: writes look for them */
    bool names_lost;                 /* the listing lacks names: to read it is -EUCLEAN */
    rocksdb_writebatch_t *batch;     /* empty, with the room that the last ones took; or NULL */
    struct record_cache cache;       /* of TOYSTORE_RECORDS; the thread's that reads and writes */
    unsigned cache_openings;         /* rocks.openings when it was empty */
    struct garbage garbage;          /* of TOYSTORE_RECORDS; the same thread's */
    enum rocksdb_deltas deltas;
    struct delta_bases delta_bases;
    struct fetch_table fetches;
};

static inline struct rocksdb_store *rocksdb_of(struct toystore_store *store)
{
    return container_of(store, struct rocksdb_store, store);
}

int rocksdb_store_open(const char *directory, char *error, size_t error_size,
                       struct toystore_store **ret_store);
int rocksdb_store_repair(const char *directory, char *error, size_t error_size);
/* Fits the caches and memtables to the size of the database. Threads as for rocks_resize(). */
void rocksdb_store_resize(struct rocksdb_store *self);
/* The parts of opening and repairing. */
int rocksdb_take_lock(const char *directory, int *ret_fd, char *error, size_t error_size);
/* -EPROTO if the directory, a table or a log has a format that a repair would misread. */
int rocksdb_check_formats(const char *directory, char *error, size_t error_size);
/* Opens what stands in `directory`, which is locked. */
int rocksdb_open_parts(struct rocksdb_store *self, const char *directory, char *error,
                       size_t error_size);
void rocksdb_close_parts(struct rocksdb_store *self);
/* Reads which value files are named, then removes all others, or moves them to the folder `aside`. */
int rocksdb_sweep_files(struct rocksdb_store *self, const char *aside);

int rocksdb_store_write(struct toystore_store *store, const struct toystore_write *writes,
                        size_t count);
int rocksdb_store_stage(struct toystore_store *store, const struct toystore_bytes parts[2],
                        struct toystore_staged *ret_staged);
void rocksdb_store_unstage(struct toystore_store *store, const struct toystore_staged *staged);
int rocksdb_store_sync(struct toystore_store *store);
int rocksdb_store_sync_log(struct toystore_store *store);
void rocksdb_store_close(struct toystore_store *store);

/* Empty after the database was opened again: after an error it may hold less than was written. */
struct record_cache *rocksdb_cache(struct rocksdb_store *self);
/* Reads a row as it is stored. After a success, the value stays valid until rocksdb_look_end().
 * -EWOULDBLOCK: see async_row_fetch.h. */
int rocksdb_look_up(struct rocksdb_store *self, size_t family, struct slice key,
                    rocksdb_pinnableslice_t **ret_pin, struct slice *ret_value);
void rocksdb_look_end(struct rocksdb_store *self, rocksdb_pinnableslice_t *pin);

/* What a read does about a value that is in a file. */
enum file_reading {
    FILES_WAIT,
    FILES_CACHED, /* -EWOULDBLOCK unless the file is in the page cache */
    FILES_FETCH,  /* like a row; see async_row_fetch.h */
    FILES_SKIP    /* the value is not needed, so it is not checked either */
};

struct stored_value {
    struct slice bytes;           /* without the tag */
    struct blob *file;            /* if not NULL, it holds the bytes */
    rocksdb_pinnableslice_t *pin; /* of rocksdb_get_value() */
};

/* Decodes a stored row. The caller drops ret->file. With FILES_WAIT, any thread may call it. */
int rocksdb_value_of(struct rocksdb_store *self, struct slice stored, enum file_reading files,
                     struct stored_value *ret);
/* Reads and decodes a row. After a success, the caller calls rocksdb_value_end(). */
int rocksdb_get_value(struct rocksdb_store *self, enum toystore_space space, struct slice key,
                      enum file_reading files, struct stored_value *ret);
void rocksdb_value_end(struct rocksdb_store *self, struct stored_value *value);
/* These implement store_load() and store_scan_bounded(). */
int rocksdb_load(struct toystore_store *store, enum toystore_space space, struct slice key,
                 struct blob **ret_value);
int rocksdb_scan_page(struct toystore_store *store, const struct store_page *page,
                      toystore_entry_fn *entry, void *arg, struct blob **ret_stop);
/* Runs a FETCH_RANGE, and returns its status. The caller keeps the database open. */
int rocksdb_fetch_range(struct fetch *fetch);

/* The key in ROCKS_FILES: space, then key. */
void rocksdb_file_key(struct buf *out, const struct toystore_write *write);
int rocksdb_iterator_status(struct rocksdb_store *self, size_t family, rocksdb_iterator_t *at);

#endif
