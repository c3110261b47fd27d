/* promote: a file stays inline in its directory entry only while a single mount can change it. Any
 * other mount first promotes it to a file record before changing or renaming it. The data then
 * stays in place while names change (requests/promote.c). */
#ifndef TOYSTORE_FS_REQUESTS_PROMOTE_H
#define TOYSTORE_FS_REQUESTS_PROMOTE_H

#include "inodes/inode.h"

/* Promotes a loaded file that is about to be changed, if it needs a file record. Calls `done`
 * afterwards, possibly before returning. */
void promote_before_change(struct inode *inode, void (*done)(void *arg, int error), void *arg);

/* Promotes the entry `seen` at `key`, and calls `done`, which must read the entry again. */
void promote_for_rename(struct fs *fs, struct slice key, const struct seen *seen,
                        void (*done)(void *arg, int error), void *arg);

#endif
