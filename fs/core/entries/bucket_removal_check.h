/* bucket_removal_check: prevents the removal of an S3 bucket that has object versions. Versions and
 * settings are outside the bucket's directory, which may therefore look empty although it must stay
 * (protocol/object-versions.md#rules). For an entry that has never had bucket settings, both
 * functions call `done` with 0 before they return. */
#ifndef TOYSTORE_FS_CORE_ENTRIES_BUCKET_REMOVAL_CHECK_H
#define TOYSTORE_FS_CORE_ENTRIES_BUCKET_REMOVAL_CHECK_H

#include "fs/core/store/fs_priv.h"

/* Checks that the directory `seen` at `key` is not an S3 bucket with object versions. Calls `done`
 * with 0, with -ENOTEMPTY if it has versions, or with another error without a quorum. */
void bucket_guard_check(struct fs *fs, struct slice key, const struct seen *seen,
                        void (*done)(void *arg, int error), void *arg);

/* Deletes the settings and the empty version directories of the bucket `seen`, which has been
 * removed from `key`. Always calls `done` with 0: no directory gets that FILEID again, so records
 * that remain after a failure have no effect. */
void bucket_guard_forget(struct fs *fs, struct slice key, const struct seen *seen,
                         void (*done)(void *arg, int error), void *arg);

#endif
