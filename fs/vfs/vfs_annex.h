/* Annexes: hidden directories that belong to a directory of the tree (rules/annex.h). No path
 * reaches an annex, but its files count as the usage of its owner, and get the owner's storage
 * class. The rules of vfs.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_ANNEX_H
#define TOYSTORE_FS_VFS_VFS_ANNEX_H

#include "rules/annex.h"
#include "vfs/vfs_install.h"

/* Finds an annex of `bucket`, a top-level directory, for use as `at`. An installation in it fails
 * with -ENOENT if the bucket has been removed. -EOPNOTSUPP: it must be made, and a member is older
 * than protocol version 7. */
void vfs_annex(struct vfs_node *bucket, enum annex_kind kind, enum vfs_missing missing,
               vfs_done_fn *done, void *arg);

/* Finds or makes the directory for a file that must count against every quota above `key`. That is
 * the bucket's annex, or inside it the annex of the innermost directory of `key` that has a quota.
 * The result's `bytes` is its path from the bucket's annex: empty, or names that end with "/". */
void vfs_annex_for(struct vfs_node *bucket, const char *key, enum annex_kind kind,
                   vfs_done_fn *done, void *arg);

/* Removes the directories inside an annex, if it has no files. A missing annex is no error.
 * -ENOTEMPTY: it has files. */
void vfs_annex_prune(struct vfs_node *bucket, enum annex_kind kind, vfs_done_fn *done, void *arg);
/* Like vfs_annex_prune(), and then removes the annex. Only for a bucket that has been removed. */
void vfs_annex_remove(struct vfs_node *bucket, enum annex_kind kind, vfs_done_fn *done, void *arg);

#endif
