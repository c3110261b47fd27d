/* Persistent handles of files and directories. Like a vfs_node, a handle finds its file after a
 * rename, but it is only bytes, so a program can keep millions on disk. The rules of vfs.h apply.
 */
#ifndef TOYSTORE_FS_VFS_VFS_HANDLE_H
#define TOYSTORE_FS_VFS_VFS_HANDLE_H

#include "base/buf.h"
#include "vfs/vfs.h"

/* Appends the handle of a file of any kind to `out`. */
void vfs_handle_of(const struct vfs_node *node, struct buf *out);
/* Like vfs_stat() of the file with this vfs_handle_of() handle, even if renamed. -ENOENT: no name
 * of it was found. The resulting vfs_node lacks its ancestors, so create no entry below it. */
void vfs_stat_handle(struct vfs *vfs, struct slice handle, vfs_done_fn *done, void *arg);

/* Finds the current key of a directory or regular file, as `kind` says, from its FILEID and an
 * earlier key, which may be empty. The result has only `attr.st_nlink`, and the key in `bytes`.
 * That is empty if all names are in the file's overflow lists of hard links. -ENOENT: no name was
 * found. */
void vfs_locate(struct vfs *vfs, const struct toystore_op *file, mode_t kind, struct slice key,
                vfs_done_fn *done, void *arg);

#endif
