/* The part of the version store for commands that measure, convert, check and repair it. The rules
 * of versions.h apply. */
#ifndef TOYSTORE_FS_VFS_VERSIONS_VERSION_STORE_MAINTENANCE_H
#define TOYSTORE_FS_VFS_VERSIONS_VERSION_STORE_MAINTENANCE_H

#include "vfs/versions/versions.h"

/* Returns the directory in which `directory` was looked up, or NULL for the root. Borrowed. */
struct vfs_node *versions_parent(const struct vfs_node *directory);
/* Returns the path from `ancestor`, or with NULL from the root, to `directory`. The caller frees
 * it. */
char *versions_path_between(const struct vfs_node *ancestor, const struct vfs_node *directory);

/* Rebuilds the version list entry of an S3 version's data file from its extended attributes, for
 * VERSIONS_RELIST, except for `place`. Returns the object's key, which the caller frees, or NULL
 * without XATTR_VERSION. */
char *versions_describe_data(const struct vfs_node *file, struct object_version *ret);

/* Frees the record and chunks of an S3 version file (FLAG_VERSIONED) that a store check has found
 * without a name. The bucket's interrupted changes must have been cleaned up first (VERSIONS_TIDY),
 * so that no writer can still need the file. A version list is kept if `writer_runs`, since its
 * writer may still install it. The result's `size` is 1 if the file is being deleted; that ends in
 * the background, before vfs_free() does. */
void versions_discard(struct vfs *vfs, struct toystore_op file, bool writer_runs, vfs_done_fn *done,
                      void *arg);

#endif
