/* trashed_bucket_recovery: moves an S3 bucket that has object versions from the trash to
 * lost+found.
 *
 * `toystore rm -r` refuses a tree with such a bucket, but one can enter the tree after that check.
 * Its versions may be locked, and only a bucket with a name can be read or emptied. */
#ifndef TOYSTORE_FS_TREE_TRASHED_BUCKET_RECOVERY_H
#define TOYSTORE_FS_TREE_TRASHED_BUCKET_RECOVERY_H

#include "vfs/vfs.h"

/* Moves `bucket`, the entry `name` of `parent`, to lost+found. All three arguments must stay valid
 * until `done`. The result's `bytes` are the new path. The rules of vfs/vfs.h apply. */
void bucket_rescue(struct vfs_node *parent, const char *name, struct vfs_node *bucket,
                   vfs_done_fn *done, void *arg);

#endif
