/* rocks: one RocksDB database with our column families, through its C API; no other file sees its
 * types. Opens it, and opens it again after a background error. */
#ifndef TOYSTORE_IO_ROCKS_H
#define TOYSTORE_IO_ROCKS_H

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>
#include <toystore/store.h>

#include "io/store/cache_budget.h"
#include "io/store/log_sync.h"
#include "io/store/deletion_markers.h"
#include "io/store/reserve_file.h"
#include "base/base.h"

/* One family a space, and one for the names of value files: (space, key) -> reference. */
enum { ROCKS_FILES = TOYSTORE_SPACES, ROCKS_FAMILIES };

/* Owned by rocks_options.c. */
struct rocks_sizes {
    struct cache_budget budget;
    uint64_t workspace;        /* see rocks_workspace() */
    uint64_t memtable_bytes;   /* of each family */
    atomic_bool is_replicated; /* any thread may set it, for the next rocks_resize() */
    bool has_large_blocks;     /* in the tables that are written from now on */
};

struct rocks {
    char *path;
    struct rocks_sizes sizes;
    rocksdb_t *db; /* NULL: could not be opened again after an error */
    rocksdb_column_family_handle_t *families[ROCKS_FAMILIES];
    rocksdb_options_t *options;
    rocksdb_block_based_table_options_t *table;
    rocksdb_cache_t *cache;
    rocksdb_readoptions_t *read, *read_cached;
    rocksdb_writeoptions_t *write;
    pthread_rwlock_t lock;    /* held shared by who reads, exclusively while it is opened again */
    pthread_mutex_t turnstile; /* held while waiting for `lock` exclusively */
    atomic_uint emptyings;    /* how often a family was thrown away */
    atomic_bool failed;       /* takes no writes until it is opened again */
    atomic_uint damaged;      /* a bit for each family in which a damaged block was found; the one
                                 above them: nobody knows in which */
    atomic_ullong mend_at_ms; /* the next attempt, after it could not be opened for writing */
    atomic_int mend_status;   /* and why */
    atomic_uint openings;     /* how often it was closed to be opened again */
    struct log_sync logs;
    struct markers markers;
    atomic_bool purge_cancelled; /* see rocks_purge_cancel() */
    struct reserve_file *reserve; /* the opener's; NULL: none */
};

const char *rocks_family_name(size_t family);
/* The end of the message for a file that a later RocksDB has written. */
#define ROCKS_TOO_NEW                                                                              \
    ", which this program's RocksDB cannot read. Keep the directory, and run the build that last " \
    "used it, or one with a newer RocksDB"

/* rocks_options.c */
void rocks_options_make(struct rocks *rocks); /* rocks->path must be set */
void rocks_options_free(struct rocks *rocks);
/* Returns options for reading, which the caller destroys. Every iterator needs them. */
rocksdb_readoptions_t *rocks_read_options_new(void);
/* Fits the block cache, the memtables and the blocks of new tables to the size of the tables. May
 * write to the disk. Any thread that does not hold the lock, one at a time. */
void rocks_resize(struct rocks *rocks, uint64_t table_bytes);
/* The most free space that a compaction needs on a disk of this size. */
uint64_t rocks_workspace(uint64_t disk_bytes);
/* Whether the linked RocksDB supports this format of tables. Does not touch the disk. */
bool rocks_reads_table_format(uint32_t version);

/* Errors as toystore_store_ops.open. */
/* ROCKS_NEW: where there is no database an empty one is made. ROCKS_TORN: the log counts up
 * to its first damaged record. ROCKS_SKIP_DAMAGE: what cannot be
 * read in the log is left out. ROCKS_DAMAGED: the same in all files, to read what is left. */
enum rocks_open { ROCKS_NEW, ROCKS_OLD, ROCKS_TORN, ROCKS_SKIP_DAMAGE, ROCKS_DAMAGED };
int rocks_open(struct rocks *rocks, const char *path, enum rocks_open how, char *error,
               size_t error_size);
void rocks_close(struct rocks *rocks);
/* The database stays open from begin to end. -EIO: it could not be opened again after an error. */
int rocks_read_begin(struct rocks *rocks);
void rocks_read_end(struct rocks *rocks);
/* Like rocks_read_begin(), for a pool of threads, whose overlapping reads could otherwise keep the
 * database from being opened again. The thread must not hold the lock. */
int rocks_read_begin_in_turn(struct rocks *rocks);
/* Changes whenever rows may have changed without a write. */
unsigned rocks_epoch(struct rocks *rocks);
/* Returns options for reads that use only memtables and cached blocks. The caller destroys them. */
rocksdb_readoptions_t *rocks_cached_options_new(void);
/* Like rocks_error(), for a read: -EUCLEAN, -EIO, or -EWOULDBLOCK if a block was not cached. */
int rocks_read_error(struct rocks *rocks, size_t family, char *text);
/* 0, -ENOSPC, -EIO or -EUCLEAN. A database that failed is opened again first, if the disk takes
 * data. One that is damaged takes nothing more: what meets the damaged block would fail for ever.
 */
int rocks_commit(struct rocks *rocks, rocksdb_writebatch_t *batch);
/* For a batch with merge operands, which must be applied exactly once and to the values that they
 * were made from: fails if the database has failed, or was opened again since rocks->openings had
 * this value, and does not retry. */
int rocks_commit_once(struct rocks *rocks, rocksdb_writebatch_t *batch, unsigned openings);
/* Opens the database again if it has failed. Any thread that does not hold the lock. */
int rocks_recover(struct rocks *rocks);
uint64_t rocks_table_bytes(struct rocks *rocks); /* of all families; 0 if unknown */
int rocks_sync(struct rocks *rocks); /* any thread */
/* Makes a new MANIFEST from the tables and the log of a database that is not open. The last resort:
 * it does not know which tables were replaced, and drops what the log has of families without a
 * table, which are told; to be given one before the next attempt. */
int rocks_repair(const char *path, bool ret_lost[ROCKS_FAMILIES], char *error, size_t error_size);
int rocks_add_families(const char *path, const bool wanted[ROCKS_FAMILIES], char *error,
                       size_t error_size);

/* Stands beside a database that was found damaged while it was open, and holds what was said. */
#define ROCKS_MARK ".is-damaged"
bool rocks_is_marked(const char *directory); /* the database in this data directory */
/* Stands in the data directory from a repair until the node has noted what that means. */
#define ROCKS_REPAIRED "db.was-repaired"
/* Beside ROCKS_REPAIRED: no repair since the node's last start has skipped fsynced data. */
#define ROCKS_LOSSLESS "db.was-complete"
/* Turns RocksDB's text into an errno and frees it. ROCKS_FAMILIES: of no family alone. */
int rocks_error(struct rocks *rocks, size_t family, char *text);
/* Throws away all that a family holds, with its damaged tables: an index can be made anew. Waits
 * for the reads of other threads. */
int rocks_empty(struct rocks *rocks, size_t family);
void rocks_mended(struct rocks *rocks, size_t family); /* all of it is there again, and synced */

#endif
