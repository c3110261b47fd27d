/* The part of the vfs for directories without automatic snapshots (inodes/snapshot_exclusion.h).
 * The rules of vfs.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_SNAPSHOT_EXCLUSION_H
#define TOYSTORE_FS_VFS_VFS_SNAPSHOT_EXCLUSION_H

#include "base/buf.h"
#include "vfs/vfs.h"

/* Returns the vfs that a node belongs to, for a caller that reads several snapshots. */
struct vfs *vfs_of(const struct vfs_node *node);
/* Appends the key that the entry `name` of a directory has in the store. */
void vfs_entry_key(const struct vfs_node *directory, const char *name, struct buf *out);

/* Returns true if automatic snapshots are off for new files in the directory. This and the next two
 * predicates use the version of the directory that vfs_stat() or vfs_list() last read. */
bool vfs_snapshots_are_off(const struct vfs_node *directory);
bool vfs_may_have_transient_files(const struct vfs_node *directory);
/* True if entries may move through the directory, whatever the snapshot setting of the other
 * directory (vfs_set_staging()). */
bool vfs_is_staging(const struct vfs_node *directory);

/* Turns automatic snapshots on or off for new files in one directory, and in the directories that
 * are created in it afterwards. Needs protocol version 5. */
void vfs_set_snapshots(struct vfs *vfs, struct vfs_path path, bool on, vfs_done_fn *done,
                       void *arg);

/* Marks a directory through which entries may be renamed and linked, whether the other directory
 * has snapshots on or off. Such moves do not take the cluster's rename lock. */
void vfs_set_staging(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);

/* Excludes an empty file from vfs_stage() from automatic snapshots if a new file at `path` would be
 * excluded. Use it for a file that is first installed somewhere else. The path need not exist. */
void vfs_follow_snapshots_of(struct vfs_file *file, struct vfs_path path, vfs_done_fn *done,
                             void *arg);

#endif
