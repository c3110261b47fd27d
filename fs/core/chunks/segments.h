/* segments: uploads and downloads chunks and extent pages. */
#ifndef TOYSTORE_FS_CHUNKS_SEGMENTS_H
#define TOYSTORE_FS_CHUNKS_SEGMENTS_H

#include "fs/core/chunks/link_buckets.h"
#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/name_sync.h"
#include "fs/core/chunks/piece_list.h"
#include "fs/core/chunks/reclaim_throttle.h"
#include "fs/core/chunks/transfer_queue.h"
#include "fs/core/chunks/window.h"
#include "fs/core/store/fs_priv.h"

enum { PROGRESS_SLOTS = 64 };

/* This module's state for one file system. */
struct chunks {
    unsigned sending; /* uploads that have left `send_queue` */
    size_t sending_bytes;
    /* One of those waits in the transfer queue. Only one does, so file systems take turns. */
    bool is_send_waiting;
    struct transfer_queues own_transfers; /* see chunks_transfers() */
    struct window send_window;
    struct chunk_latency send_latency, fetch_latency; /* of large chunks */
    struct list send_queue;                           /* uploads that have not started */
    struct fs_memory *memory, own_memory; /* `memory` is `own_memory`, or the backend's budget */
    struct map durable;        /* versions of names and records that a sync has covered (firm.c) */
    uint64_t firm_again_ns;    /* replicas count as unavailable until then; see firm_try() */
    struct list sync_holds;    /* see firm_hold() */
    struct waitq sync_waiters; /* syncs that wait for a hold */
    struct list garbage;       /* left by replaced versions, oldest first (reclaim.c) */
    struct list unnamed;       /* stored segments that were released before a record used them */
    struct waitq unnamed_waiters; /* see reclaim_unnamed_wait() */
    uint64_t compact_again_ns;    /* no compaction starts before then (compaction.c) */
    struct map settling;          /* link cleanups that others may join, by file record key */
    uint64_t progress_ns[PROGRESS_SLOTS]; /* see chunks_note_progress() */
    struct last_bucket last_bucket;
    struct name_sync name_sync;
    struct reclaim_throttle cleanup_throttle; /* counts link cleanups; see links_delay() */
    unsigned names_in_record;                 /* NAMES_IN_RECORD, except in tests */
    unsigned burials, reclaiming;             /* link cleanups, and reclaim requests, in flight */
    bool is_reclaim_held;                     /* see reclaim_hold() */
    uint64_t timer;
    void (*finished)(void *arg); /* see reclaim_finish() */
    void *arg;
};

struct chunks *chunks_new(struct fs_memory *memory); /* NULL: use a private budget */
/* Returns the transfer queues of the process, or else of this file system. */
struct transfer_queues *chunks_transfers(struct fs *fs);
/* Returns how many bytes of uploads the file system may have in flight now. */
size_t chunks_send_window(struct fs *fs);

/* Notes that a job whose work grows with the file has advanced: an upload, a sync, or the reading
 * or rewriting of its pages. Deadlines count from then. Files may share such a note. */
void chunks_note_progress(struct fs *fs, const struct toystore_op *file);
uint64_t chunks_progress_ns(const struct fs *fs, const struct toystore_op *file);

/* How a file's new chunks are stored. LAYOUT_DEFAULT makes copies, but shares any chunk. */
struct chunk_class {
    enum { LAYOUT_DEFAULT, LAYOUT_COPIES, LAYOUT_CODED } layout;
    bool uncompressed;
};

enum {
    CODED_SIZE_MIN = 128 << 10
}; /* smaller shards cost more in heads and seeks than they save */

/* Returns the format bits (rules/key.h) in the name of a new chunk of this size. */
uint64_t chunk_class_format(struct chunk_class class, size_t size);

/* The uploads of one file. They may outlive the open file. */
struct outbox {
    unsigned refs;
    size_t unsent; /* bytes that are in memory only */
    int failed;    /* error of a failed upload, for the next caller */

    /* See classes/classes.h. */
    struct chunk_class class;
    struct blob *directory;  /* the prefix whose class applies; NULL: that of the file's name */
    uint64_t first_write_ns; /* to the file while it was large; 0: none yet */
};

struct outbox *outbox_new(void);
struct outbox *outbox_ref(struct outbox *outbox);
void outbox_unref(struct outbox *outbox);
void outbox_set_directory(struct outbox *outbox, struct slice prefix);
void outbox_add(struct fs *fs, struct outbox *outbox, size_t bytes);
/* Subtracts `bytes` from the unsent data of the file and of the mount, because they no longer need
 * memory, and wakes the writers that wait for memory. */
void outbox_sent(struct fs *fs, struct outbox *outbox, size_t bytes);

void segment_key(const struct segment *segment, struct file_key *ret); /* it must have a chunk id */
/* Uploads the segment as a chunk of `file`, under a new id. If its shards cannot be stored, it is
 * stored as copies under yet another id. */
void segment_send(struct fs *fs, struct outbox *outbox, const struct toystore_op *file,
                  struct segment *segment);
/* Uploads a stored or failed segment again. Its data must be in memory. */
void segment_send_again(struct fs *fs, struct outbox *outbox, const struct toystore_op *file,
                        struct segment *segment);
/* Makes a chunk of `file` that shares the body of the stored chunk `source`. Calls `done` with a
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
/* Drops the cached copy of a segment that a sequential reader has left behind. */
void segment_passed(struct fs *fs, struct segment *segment);
void segment_wait(struct segment *segment, void (*done)(void *arg, int error), void *arg);

#endif
