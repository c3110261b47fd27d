/* A *workspace* is a directory in the trash in which one file or tree is built for a *destination*
 * directory (protocol/trees.md#copies). No path leads there, and a reaper deletes it like any
 * removed tree.
 *
 * New files get the destination's storage class and snapshot setting, and must fit into its quotas.
 * Those count them from their publication. While a workspace is open, its vfs must change nothing
 * else. The rules of vfs.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_COPY_WORKSPACE_H
#define TOYSTORE_FS_VFS_VFS_COPY_WORKSPACE_H

#include "vfs/vfs.h"

/* Creates and opens the workspace `name`. It is the result's `node`, which the caller must keep, as
 * well as `destination` (NULL: the root), until vfs_workspace_close(). */
void vfs_workspace_open(struct vfs *vfs, struct vfs_node *destination, const char *name,
                        vfs_done_fn *done, void *arg);
/* Renames the workspace's only entry, `from`, to `to` in the destination, without replacing.
 * -ENOENT: a reaper has begun to delete it, or the destination was removed. */
void vfs_workspace_publish(struct vfs_path from, struct vfs_path to, vfs_done_fn *done, void *arg);
/* Returns true if a vfs_workspace_publish() that failed with `error` certainly had no effect. */
bool vfs_workspace_is_refusal(int error);
/* Makes the workspace an ordinary tree in the trash. */
void vfs_workspace_close(struct vfs_node *workspace);

#endif
