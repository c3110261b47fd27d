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

/* Creates and opens the workspace `name`: a hidden directory in the trash, in which a copy is built
 * for `destination`. It is the result's `node`, which the caller must keep, as well as
 * `destination` (NULL: the root), until vfs_workspace_close(). */
void vfs_workspace_open(struct vfs *vfs, struct vfs_node *destination, const char *name,
                        vfs_done_fn *done, void *arg);
/* Moves a finished copy, `from`, the only entry of its hidden workspace directory, to `to` in the
 * destination, without replacing. -ENOENT: the trash reaper has begun to delete the workspace, or
 * the destination was removed. */
void vfs_workspace_publish(struct vfs_path from, struct vfs_path to, vfs_done_fn *done, void *arg);
/* Returns true if a vfs_workspace_publish() that failed with `error` certainly had no effect. */
bool vfs_workspace_is_refusal(int error);
/* Ends the use of the hidden directory in which a copy was built. It stays in the trash, as an
 * ordinary removed tree. */
void vfs_workspace_close(struct vfs_node *workspace);

#endif
