/* bucket_rename_tracking: keeps store/renamed_locked_buckets.h up to date while a directory is
 * renamed or removed. For an entry that has never had bucket settings, each function calls `done`
 * with 0 before it returns. An empty key stands for no name at all. */
#ifndef TOYSTORE_FS_CORE_ENTRIES_BUCKET_RENAME_TRACKING_H
#define TOYSTORE_FS_CORE_ENTRIES_BUCKET_RENAME_TRACKING_H

#include "fs/core/store/fs_priv.h"

/* If `seen` is a bucket with object lock, records that it is about to move from `from` to `to`.
 * After an error the caller must not move it. Both keys must remain valid until `done`. */
void bucket_watch_begin(struct fs *fs, const struct seen *seen, struct slice from, struct slice to,
                        void (*done)(void *arg, int error), void *arg);
/* After an attempted rename or removal, records the bucket `seen` as now at `key` in the list of
 * renamed or removed S3 buckets with object lock. An error leaves only a needless warning. */
void bucket_watch_end(struct fs *fs, const struct seen *seen, struct slice key,
                      void (*done)(void *arg, int error), void *arg);
/* Drops a deliberately deleted bucket from the list of renamed or removed S3 buckets with object
 * lock. Call it in place of bucket_watch_begin() and bucket_watch_end(). */
void bucket_watch_drop(struct fs *fs, const struct seen *seen, void (*done)(void *arg, int error),
                       void *arg);

#endif
