/* Renames, and in-place updates of files with durable checkpoints, for programs that keep one tree
 * equal to another. The rules of vfs.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_RENAME_AND_UPDATE_H
#define TOYSTORE_FS_VFS_VFS_RENAME_AND_UPDATE_H

#include "vfs/vfs.h"

/* Renames like rename(2). The text of `to` must be a single name in the directory `to.at`. A
 * directory can only be renamed within its parent, or moved into or out of a staging directory
 * (vfs_set_staging()). */
void vfs_rename(struct vfs *vfs, struct vfs_path from, struct vfs_path to, vfs_done_fn *done,
                void *arg);
/* Like vfs_rename(), but fails with -EEXIST if `to` exists. */
void vfs_rename_exclusive(struct vfs *vfs, struct vfs_path from, struct vfs_path to,
                          vfs_done_fn *done, void *arg);
/* Like vfs_rename_exclusive(), into or out of the trash (vfs_trash.h). -ECANCELED: `from` does not
 * have the FILEID `file`, unless that is zero. */
void vfs_rename_at_trash(struct vfs *vfs, struct vfs_path from, struct toystore_op file,
                         struct vfs_path to, vfs_done_fn *done, void *arg);

/* Opens an existing regular file for vfs_write(), vfs_copy() and vfs_commit(), and keeps its
 * contents. */
void vfs_update(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
/* Publishes the writes to a file from vfs_update() durably, and leaves the file open. */
void vfs_checkpoint(struct vfs_file *file, vfs_done_fn *done, void *arg);

/* Gives a file that is open for writing the storage class of `directory`, into which it will be
 * moved. A new file also follows that directory's snapshot setting. Call before the first write. */
void vfs_belongs_in(struct vfs_file *file, const struct vfs_node *directory);

#endif
