/* segments: uploads and downloads chunks and extent pages. */
#ifndef TOYSTORE_FS_CHUNKS_SEGMENTS_H
#define TOYSTORE_FS_CHUNKS_SEGMENTS_H

#include "fs/core/chunks/hard_link_overflow.h"
#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/unlink_sync_batch.h"
#include "fs/core/chunks/chunk_id_list.h"
#include "fs/core/chunks/reclaim_throttle.h"
#include "fs/core/chunks/transfer_queue.h"
#include "fs/core/chunks/transfer_window.h"
#include "fs/core/store/fs_priv.h"

enum { PROGRESS_SLOTS = 64 };

/* A file system's state for chunk transfers, syncs and the deletion of garbage. */
struct chunks {
    unsigned sending; /* number of uploads that have left `send_queue` and not ended yet */
    size_t sending_bytes;
    /* True if an upload waits in the transfer queue. Only one does, so file systems take turns. */
    bool is_send_waiting;
    /* transfer queues to use if the process has no shared ones */
    struct transfer_queues own_transfers;
    struct window send_window;
    /* lowest recent upload and download latency of large chunks */
    struct chunk_latency send_latency, fetch_latency;
    struct list send_queue; /* uploads that have not started */
    /* memory budget in use: the backend's shared one, or else `own_memory` */
    struct fs_memory *memory, own_memory;
    /* versions of directory entries and file records that are known to be durable */
    struct map durable;
    /* after a failed sync, optional syncs are skipped until this time; see firm_try() */
    uint64_t sync_again_ns;
    /* renames in progress that delay syncs of their names (struct firm_hold) */
    struct list sync_holds;
    /* syncs of names that wait for a rename in progress (`sync_holds`) to finish */
    struct waitq sync_waiters;
    /* chunks of replaced file versions to delete (struct remains), oldest first */
    struct list garbage;
    /* uploaded chunks that were released before any file record referred to them */
    struct list unnamed;
    /* callers of reclaim_unnamed_wait(), which wait for never-used chunks to be deleted */
    struct waitq unnamed_waiters;
    uint64_t compact_again_ns; /* no compaction starts before this time (compaction.c) */
    /* running cleanups after unlinks, which later unlinks may join; by file record key */
    struct map settling;
    /* when an upload, a sync, or a read or rewrite of extent pages last advanced, by file; files
     * may share a slot */
    uint64_t progress_ns[PROGRESS_SLOTS];
    struct last_bucket last_bucket;
    struct name_sync name_sync;
    /* delays unlinks while too many of their cleanups are unfinished (links_delay()) */
    struct reclaim_throttle cleanup_throttle;
    /* limit on the hard links that a file record lists itself; NAMES_IN_RECORD, except in tests */
    unsigned names_in_record;
    /* numbers of cleanups after unlinks, and of garbage deletion requests, in flight */
    unsigned link_cleanups, reclaiming;
    bool is_reclaim_held; /* true while reclaim_hold() has suspended the deletion of garbage */
    uint64_t timer;
    /* callback of reclaim_finish(), for when all garbage deletions and cleanups after unlinks have
     * ended */
    void (*finished)(void *arg);
    void *arg;
};

/* Creates a file system's chunk state. If `memory` is NULL, it gets a private memory budget. */
struct chunks *chunks_new(struct fs_memory *memory);
/* Returns the transfer queues of the process, or else of this file system. */
struct transfer_queues *chunks_transfers(struct fs *fs);
/* Returns how many bytes of uploads the file system may have in flight now. */
size_t chunks_send_window(struct fs *fs);

/* Records the time of progress in an operation whose duration grows with the file's size: an
 * upload, a sync, or the reading or rewriting of its pages. Deadlines count from the last progress.
 * Several files may share one timestamp. */
void chunks_note_progress(struct fs *fs, const struct toystore_op *file);
uint64_t chunks_progress_ns(const struct fs *fs, const struct toystore_op *file);

/* Storage class of a file's new chunks. LAYOUT_DEFAULT stores replicated copies, but a clone may
 * share a chunk of any layout. */
struct chunk_class {
    enum { LAYOUT_DEFAULT, LAYOUT_COPIES, LAYOUT_CODED } layout;
    bool uncompressed;
};

enum {
    CODED_SIZE_MIN = 128 << 10
}; /* smaller shards cost more in heads and seeks than they save */

/* Returns the bits that encode layout and compression (rules/key.h) in the id of a new chunk of
 * this class and size. */
uint64_t chunk_class_format(struct chunk_class class, size_t size);

/* The uploads of one file. They may outlive the open file. */
struct outbox {
    unsigned refs;
    size_t unsent; /* written bytes of the file that are only in memory so far */
    int failed;    /* negative errno of a failed upload, to report to the next caller; 0: none */

    /* Storage class of the file's new chunks (classes/storage_classes.h). */
    struct chunk_class class;
    /* key prefix of the directory whose storage class applies; NULL: the file's parent */
    struct blob *directory;
    /* time of the first write while the file was large enough for chunks; 0: none yet */
    uint64_t first_write_ns;
};

struct outbox *outbox_new(void);
struct outbox *outbox_ref(struct outbox *outbox);
void outbox_unref(struct outbox *outbox);
void outbox_set_directory(struct outbox *outbox, struct slice prefix);
void outbox_add(struct fs *fs, struct outbox *outbox, size_t bytes);
/* Subtracts `bytes` from the unsent data of the file and of the mount, because they no longer need
 * memory, and wakes the writers that wait for memory. */
void outbox_sent(struct fs *fs, struct outbox *outbox, size_t bytes);

/* Builds the store key of a segment, which must have a chunk id. */
void segment_key(const struct segment *segment, struct file_key *ret);
/* Uploads the segment as a chunk of `file`, under a new id. If its erasure-coded shards cannot be
 * stored, it is stored as full replicas under yet another id. */
void segment_send(struct fs *fs, struct outbox *outbox, const struct toystore_op *file,
                  struct segment *segment);
/* Uploads a stored or failed segment again. Its data must be in memory. */
void segment_send_again(struct fs *fs, struct outbox *outbox, const struct toystore_op *file,
                        struct segment *segment);
/* Makes a chunk of `file` that shares the stored data of the chunk `source`. Calls `done` with a
 * reference to it, or with NULL if the bytes must be copied instead. Like an uploaded chunk, it is
 * deleted if it is released before a file record names it. */
void segment_link(struct fs *fs, const struct toystore_op *file, struct segment *source,
                  void (*done)(void *arg, struct segment *linked), void *arg);
/* Returns true if partial reads have cost as much as fetching the whole chunk would. */
bool segment_is_read_randomly(const struct segment *segment);
/* Sets the size of the cache for randomly read chunks. */
void segments_keep(struct fs *fs, uint64_t bytes);
/* Downloads the segment's data. `done` may be NULL, and may be called before this returns. */
void segment_fetch(struct fs *fs, struct segment *segment, void (*done)(void *arg, int error),
                   void *arg);
/* Frees the in-memory copy of a stored segment. */
void segment_forget(struct segment *segment);
/* Drops the cached data of a segment that a sequential reader has finished with. */
void segment_passed(struct fs *fs, struct segment *segment);
void segment_wait(struct segment *segment, void (*done)(void *arg, int error), void *arg);

#endif
