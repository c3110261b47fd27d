/* promote_inline_file: a file stays inline in its directory entry only while a single mount can
 * change it. Any other mount first promotes it to a file record before changing or renaming it. The
 * data then stays in place while names change (requests/promote_inline_file.c). */
#ifndef TOYSTORE_FS_CORE_REQUESTS_PROMOTE_INLINE_FILE_H
#define TOYSTORE_FS_CORE_REQUESTS_PROMOTE_INLINE_FILE_H

#include "fs/core/inodes/inode.h"

/* Gives a loaded inline file that is about to be changed a file record, if another live session
 * created it. Calls `done` afterwards, possibly before returning. */
void promote_before_change(struct inode *inode, void (*done)(void *arg, int error), void *arg);

/* Gives the inline file `seen` at `key` a file record, so that it can be renamed. Calls `done`,
 * which must read the entry again. */
void promote_for_rename(struct fs *fs, struct slice key, const struct seen *seen,
                        void (*done)(void *arg, int error), void *arg);

#endif
