/* Annexes: hidden directories that belong to a directory of the tree (rules/hidden_bucket_dirs.h).
 * No path reaches an annex, but its files count as the usage of its owner, and get the owner's
 * storage class. The rules of vfs.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_HIDDEN_BUCKET_DIRS_H
#define TOYSTORE_FS_VFS_VFS_HIDDEN_BUCKET_DIRS_H

#include "rules/hidden_bucket_dirs.h"
#include "vfs/vfs_file_install.h"

/* Looks up an annex, a hidden directory with a bucket's versions or uploads, for vfs_path.at.
 * vfs_install() in it fails with -ENOENT once `bucket`, a top-level directory, is removed.
 * -EOPNOTSUPP: it must be created, and a member is older than protocol version 7. */
void vfs_annex(struct vfs_node *bucket, enum annex_kind kind, enum vfs_missing missing,
               vfs_done_fn *done, void *arg);

/* Finds or creates a hidden directory (annex) whose files count against every quota above `key`:
 * the bucket's, or nested in it that of the innermost directory of `key` with a quota. The result's
 * `bytes` is its path from the bucket's annex: empty, or names that end with "/". */
void vfs_annex_for(struct vfs_node *bucket, const char *key, enum annex_kind kind,
                   vfs_done_fn *done, void *arg);

/* Removes the subdirectories of the bucket's hidden directory `kind`, if it has no files. Succeeds
 * if that directory does not exist. -ENOTEMPTY: it has files. */
void vfs_annex_prune(struct vfs_node *bucket, enum annex_kind kind, vfs_done_fn *done, void *arg);
/* Removes the hidden directory `kind` of an already removed bucket. -ENOTEMPTY: it has files. */
void vfs_annex_remove(struct vfs_node *bucket, enum annex_kind kind, vfs_done_fn *done, void *arg);

#endif
