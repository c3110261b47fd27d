/* reclaim: frees the disk space of deleted files and replaced versions. */
#ifndef TOYSTORE_FS_CHUNKS_RECLAIM_H
#define TOYSTORE_FS_CHUNKS_RECLAIM_H

#include "store/fs_priv.h"

/* A replaced version of a file record, and its replacement. */
struct replaced_record {
    struct toystore_op old, now;  /* now: none: the record was deleted */
    const struct segments *gone;  /* chunks and pages that `old` names and `now` does not */
    const struct extent_map *map; /* the extents of `now` */
    bool durable;                 /* `now` was put durably */
};

/* Schedules the deletion of the chunks and pages that only the replaced version of a file record
 * used. Call this only after the exclusive put that replaced or deleted that version has
 * succeeded. */
void reclaim_replaced(struct fs *fs, const struct toystore_op *file,
                      const struct replaced_record *replaced);
/* Starts the background cleanup after a name of the file was removed. If no name is left, the
 * cleanup deletes the file record, and then its chunks. */
void reclaim_file(struct fs *fs, const struct toystore_op *file);
/* Starts deleting the stored chunks and pages that were released before any file record used them.
 * Call this after releasing segments. */
void reclaim_unnamed(struct fs *fs);
/* Like reclaim_unnamed(), and calls `done` when those chunks are deleted or a delete has failed,
 * possibly before returning. */
void reclaim_unnamed_wait(struct fs *fs, waitq_fn *done, void *arg);
/* Deletes all pending garbage without the usual delay, for an unmount. Calls `done`, possibly
 * before returning, when the link cleanups and the deletions have ended or failed. */
void reclaim_finish(struct fs *fs, void (*done)(void *arg), void *arg);
void reclaim_free(struct fs *fs);
/* Starts the syncs, reads and deletes that are due for the pending garbage, and sets a timer for
 * the rest. Calls the waiters whose garbage is gone. */
void reclaim_run(struct fs *fs);

#endif
