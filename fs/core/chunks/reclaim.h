/* reclaim: the disk space of what was deleted and replaced comes back. */
#ifndef TOYSTORE_FS_CHUNKS_RECLAIM_H
#define TOYSTORE_FS_CHUNKS_RECLAIM_H

#include "fs/core/chunks/chunk_id_list.h"

/* A version of a file record, and the version that has replaced it. */
struct replaced_record {
    struct toystore_op old, now;   /* now: none: the record was deleted */
    const struct piece_list *gone; /* chunks and pages that `old` names and `now` does not */
    const struct extent_map *map;  /* what `now` shows */
    bool durable;                  /* `now` was put durably */
    struct toystore_op tombstone;  /* of a deleted record; none: the SYNC has to read it first */
    uint32_t content_version;      /* of `old`, unless the record was deleted */
    uint64_t bytes;                /* of file data in `gone` */
    struct slice key;              /* a name that the file has or had; may be empty */
};

void reclaim_init(struct fs *fs);

/* It was replaced in an exclusive put that was answered OK. */
void reclaim_replaced(struct fs *fs, const struct toystore_op *file,
                      const struct replaced_record *replaced);
/* A name of the file is gone: if it was the last, so is its record, then its chunks. */
void reclaim_file(struct fs *fs, const struct toystore_op *file);
/* What was stored for nothing goes: to be called where segments may have been let go of. */
void reclaim_unnamed(struct fs *fs);
/* Like reclaim_unnamed(), and calls `done` when those chunks are deleted or a delete has failed,
 * possibly before returning. */
void reclaim_unnamed_wait(struct fs *fs, waitq_fn *done, void *arg);
/* Deletes all garbage without a pause, or stores it in garbage lists. Then calls `done`, possibly
 * before returning. */
void reclaim_finish(struct fs *fs, void (*done)(void *arg), void *arg);
/* Returns true if cleanups must not pause, because the file system or its process is ending. */
bool reclaim_is_hurried(const struct fs *fs);
/* Returns true if the file system is hurried or held, so that no cleanup may wait for a batch. */
bool reclaim_is_coming_to_rest(const struct fs *fs);
/* Returns true if deletion has fallen behind. */
bool reclaim_is_behind(const struct fs *fs);
/* Backpressure for a call that makes garbage. Returns false if the call may continue. Otherwise
 * returns true, and calls `resume` from the event loop within 1 s. */
bool reclaim_delays(struct fs *fs, void (*resume)(void *arg), void *arg);
/* Deletes pieces that were given up earlier, unless the file record uses any of them. `record` is
 * the version that was just read, or none. */
void reclaim_adopt(struct fs *fs, const struct toystore_op *file, struct toystore_op record,
                   const struct leftover_piece *pieces, size_t count);
/* Deletes the pieces of an item of a garbage list, which no open file keeps, unless the file record
 * uses any of them. It starts with the next reclaim_run(), which may call `done`: with 0 if the
 * item is obsolete, and otherwise with an error. fs_free() drops the call. */
void reclaim_collect(struct fs *fs, const struct garbage_item *item, waitq_fn *done, void *arg);
/* Adds the pieces that wait for their deletion to the notes of the process. */
void reclaim_note_all(struct fs *fs);
/* While reclamation is held, it starts no request. */
void reclaim_hold(struct fs *fs, bool is_held);
/* Passes the chunks that wait for their deletion in the state of a handover
 * (store/mount_handover_encoding.h). Reclamation must be held, and have no request in flight. */
struct state_io;
void reclaim_state(struct state_io *io, struct fs *fs);
void reclaim_free(struct fs *fs);
void reclaim_run(
    struct fs *fs); /* whatever can go on goes on; between chunks/burial.c and chunks/reclaim.c */

#endif
