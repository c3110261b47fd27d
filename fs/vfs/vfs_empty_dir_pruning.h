/* Removes empty directories automatically, unless they have settings that would be lost.
 *
 * A directory is *expendable* if it has no quota and no storage class, and vfs_install() would
 * recreate it with the same owner, group, mode, ACLs and other extended attributes. The attributes
 * of its S3 object, user.s3.*, do not count. The rules of vfs_file_install.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_EMPTY_DIR_PRUNING_H
#define TOYSTORE_FS_VFS_VFS_EMPTY_DIR_PRUNING_H

#include "vfs/vfs.h"

/* Removes empty directories like vfs_prune(), but stops at one whose quota, storage class or
 * attributes would be lost. Removes nothing if the list of quotas or of classes is corrupt. */
void vfs_prune_expendable(struct vfs *vfs, struct vfs_path path, const char *mark, unsigned keep,
                          vfs_done_fn *done, void *arg);
/* Removes an empty directory. -ECANCELED: it does not have `if_version`, or has a quota, storage
 * class or attributes that would be lost. Fails if the quotas or classes cannot be read. */
void vfs_rmdir_expendable(struct vfs *vfs, struct vfs_path path, struct toystore_op if_version,
                          vfs_done_fn *done, void *arg);

enum { VFS_MARK_SIZE = 17 };
/* Computes the value of the xattr that marks auto-created directories, for a directory that a user
 * has asked to remove once it is empty. With that value, vfs_prune_expendable() removes the
 * directory despite its own attributes, until they change. */
void vfs_mark_of_deleted(const struct vfs_node *directory, char ret[VFS_MARK_SIZE]);

#endif
