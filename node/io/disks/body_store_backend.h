/* body_store_backend: the implementations of the body store (core/state/chunk_body_store.h). All
 * functions are for the event loop's thread. */
#ifndef TOYSTORE_IO_DISKS_BODY_STORE_BACKEND_H
#define TOYSTORE_IO_DISKS_BODY_STORE_BACKEND_H

#include <toystore/store.h>

#include "core/state/event.h"
#include "io/disks/disk_io_threads.h"
#include "io/store/reader_threads.h"

/* The store, worker threads and callbacks that a body store uses. No callback may call back into
 * the body store. */
struct bodies_host {
    struct toystore_store *store;
    struct workers *workers;
    void (*answer)(void *arg, struct core_event *event);
    void (*log)(void *arg, int level, const char *line);
    void (*want_sync)(void *arg); /* requests a sync of the store within a second */
    /* Called when bodies have become missing, or a disk has changed its state. */
    void (*changed)(void *arg);
    /* Called when freed bodies may have been erased, so that packs_purged() may have a new
     * result. */
    void (*reclaimed)(void *arg);
    void *arg;
    struct readers *readers; /* threads that read the index; NULL: the event loop reads it */
};

struct bodies;

struct bodies_ops {
    /* Carries out a body store request (ACTION_BODY). The answer may come before this returns. */
    void (*request)(struct bodies *bodies, const struct action *action);
    /* Writes `writes` to the store, and applies the body `changes` in the same batch. Consumes the
     * tickets (ids) of the bodies that were written ahead for these changes. */
    int (*write)(struct bodies *bodies, const struct toystore_write *writes, size_t count,
                 const struct body_change *changes, size_t change_count);
    /* Whether the key has a body, or is listed as missing. True if that cannot be read. This and
     * `measure` only read the store, so they may be part of an attempt (io/store/reader_threads.h).
     */
    bool (*knows)(struct bodies *bodies, struct slice key);
    /* Sets *ret to the bytes that the key's body takes, and the space pools that freeing it helps.
     * -ENOENT if the store has nothing for the key. If the space returns only when a whole group of
     * bodies, such as a pack, is freed, *ret describes the group, with the number of its bodies as
     * `keys`, and *ret_group gets an id for it that is no key. */
    int (*measure)(struct bodies *bodies, struct slice key, struct body_usage *ret,
                   struct blob **ret_group);
    void (*report)(struct bodies *bodies, struct body_report *ret);
    void (*free)(struct bodies *bodies); /* frees the body store; call it after workers_stop() */
};

struct bodies {
    const struct bodies_ops *ops;
};

/* Fills disk->problem with a message for its `measure_error` or `write_error`, unless it is set. */
void disk_report_explain(struct disk_report *disk);

/* ---- for any store: the bodies are values in it ---- */

struct bodies *plain_bodies_new(const struct bodies_host *host);

/* ---- for store_rocksdb: the bodies are in pack files ---- */

/* Callbacks that record, outside a directory, where its file system was mounted. They protect a new
 * disk until it has its DISK file. Any thread may call them; both may be NULL. */
struct mount_notes {
    bool (*is_unmounted)(const char *path);
    void (*note)(const char *path);
};

struct packs_options {
    const char *data;         /* path of the data directory */
    const char *const *disks; /* NULL-terminated absolute paths of the disks; may be NULL */
    const char *cluster, *node;
    uint64_t node_id; /* this node's id; 0 at its first start */
    uint64_t random_seed;
    uint32_t probe_interval_ms;
    bool repaired; /* true if the database was repaired, and may have lost parts of the index */
    bool is_witness;
    struct mount_notes mounts;
};

/* Opens the body store that uses pack files: loads the tables of disks and packs, and checks each
 * disk. Fails, with a message, for a disk of another node and for a new directory that cannot be
 * used. *ret must be freed even then. */
int packs_open(const struct bodies_host *host, const struct packs_options *options,
               struct bodies **ret, char *error, size_t error_size);
/* Allows the body store to write to its disks as node `id`; until then no disk is changed.
 * `reserve` is the space to keep free on the file system of the data directory. Call it before each
 * request, and before each tick. */
void packs_allow(struct bodies *bodies, node_id id, uint64_t reserve);
/* Sets whether the other members confirm that the body index is current; call it before each tick.
 * Until the first call, the unindexed ranges that a crash has left in packs are not freed. */
void packs_set_standing(struct bodies *bodies, enum index_standing standing);
/* Returns true if bodies that the index does not list are being kept for a recovery from other
 * members. */
bool packs_await_recovery(struct bodies *bodies);
/* Chunk bodies that the index lacks are normally freed once the node has recovered from its peers.
 * While `is_lossy`, they stay: the recovery may have missed their records, and an administrator may
 * still restore a newer data directory that has them. Call it before packs_set_standing(). */
void packs_set_recovery_lossy(struct bodies *bodies, bool is_lossy);
/* Probes the disks and starts the background work; call it every packs_tick_ms(). */
void packs_tick(struct bodies *bodies, int64_t wall_s);
uint64_t packs_tick_ms(const struct bodies *bodies);

/* Prefetches the index rows that a write of this body change would read. Changes nothing. */
void packs_read_before_write(struct bodies *bodies, const struct body_change *change);

/* These report a sync of the store, so that the space of bodies freed before it can be reclaimed:
 * that is safe only once the commit that freed them is durable. Call packs_sync_begins() before
 * each sync, and pass its result to packs_synced() if the sync succeeds. */
uint64_t packs_sync_begins(struct bodies *bodies);
void packs_synced(struct bodies *bodies, uint64_t generation);
/* Returns true while the store sync number `generation` must not be acknowledged to the writer of a
 * body, because the body's disk has not yet fsynced its commit counter (SERIAL), and so could not
 * reveal a rollback of the index. The wait also ends if the disk fails or stalls. */
bool packs_serials_lag(struct bodies *bodies, uint64_t generation);
/* Checks whether the bodies freed before the sync `generation` (from packs_sync_begins()) are
 * erased from the disks. Returns 0 if so, -EAGAIN if not yet, -EINPROGRESS while the index may be
 * older than the disks, or -EIO if an absent disk still has some. */
int packs_purged(struct bodies *bodies, uint64_t generation);

/* Replaces *size and *free, the size and free space of the data directory, with the totals over the
 * node's usable disks. A file system that several disks share counts once. */
void packs_space(struct bodies *bodies, uint64_t *size, uint64_t *free);
/* Fills in the space pools of `report`, given `metadata`, the space of the data directory. Bodies
 * that are freed and not yet punched count as free space. */
void packs_pools(struct bodies *bodies, struct pool_space metadata, struct body_report *report);
/* Blocks until all bodies are fsynced, or their disks have failed or hang. */
void packs_flush(struct bodies *bodies);
/* Saves the scrub's progress and starts no more work. Call it before workers_stop(). */
void packs_close(struct bodies *bodies);

#endif
