/* Converts a file's chunks to another storage class. The rules of vfs.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_STORAGE_CLASS_CONVERSION_H
#define TOYSTORE_FS_VFS_VFS_STORAGE_CLASS_CONVERSION_H

#include "vfs/vfs.h"

/* Reports that `bytes` more were converted. Returns false to end the conversion with -EINTR. */
typedef bool vfs_progress_fn(void *arg, uint64_t bytes);

/* Stores each chunk of a regular file again that does not have the storage class of the path. The
 * contents, the times and the changes of concurrent writers are kept. `progress` is called with the
 * bytes of the file that each step has converted; these stay converted if a later step fails. The
 * result's `size` is their sum.
 *
 * -ESTALE: writers kept adding such chunks. -ENODEV: too few nodes are up to store shards. */
void vfs_rewrite(struct vfs *vfs, struct vfs_path path, vfs_progress_fn *progress,
                 vfs_done_fn *done, void *arg);

/* Like vfs_rewrite(), with the storage class of `directory`, which must last until `done`. If
 * `progress` is NULL, converts nothing, and the result's `size` is 0 only if no chunk needs
 * conversion. */
void vfs_rewrite_as(struct vfs *vfs, struct vfs_path path, const struct vfs_node *directory,
                    vfs_progress_fn *progress, vfs_done_fn *done, void *arg);

#endif
