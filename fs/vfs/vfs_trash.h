/* The part of the vfs for trees in the trash (core/entries/trash.h). The rules of vfs.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_TRASH_H
#define TOYSTORE_FS_VFS_VFS_TRASH_H

#include "vfs/vfs.h"

/* Looks up the hidden directory of trees that await deletion. -ENOENT: it was never created. */
void vfs_find_trash(struct vfs *vfs, vfs_done_fn *done, void *arg);
/* Like vfs_find_trash(), but creates it if necessary. It is then durable. */
void vfs_make_trash(struct vfs *vfs, vfs_done_fn *done, void *arg);
/* Like vfs_stat(), but fails with -EPERM if `path` is an S3 bucket that has object versions, and
 * with -ENOENT if it leads through the outdated one of two names that diverged renames gave a
 * directory (core/entries/stale_dir_name.h). */
void vfs_check_removable(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg);
/* Moves an entry into the trash as `name`, which must be unused. For a directory, that is atomic
 * and durable. Errors: -EBUSY for the root; -EPERM for a bucket with versions; -ECANCELED as for
 * vfs_rename_at_trash(). */
void vfs_move_to_trash(struct vfs *vfs, struct vfs_path path, struct toystore_op file,
                       const char *name, vfs_done_fn *done, void *arg);

/* The next functions change an entry of `parent`, which must be the top of a tree in the trash,
 * or have been flagged by vfs_flag_in_trash(). */

/* Durably flags `directory`, so that it cannot be renamed. -ENOENT: it is no longer `name`. */
void vfs_flag_in_trash(struct vfs_node *parent, const char *name, const struct vfs_node *directory,
                       vfs_done_fn *done, void *arg);
/* Lets `directory` be renamed again: removes the flag of vfs_flag_in_trash(), if it is set. */
void vfs_unflag_in_trash(struct vfs_node *parent, const char *name,
                         const struct vfs_node *directory, vfs_done_fn *done, void *arg);
/* Deletes an entry of a tree in the trash with a single put. `version` is the entry's, from a
 * listing with VFS_LIST_NAMES. Updates neither the times of `parent` nor any quota. -ECANCELED: the
 * entry has changed. */
void vfs_discard(struct vfs_node *parent, const char *name, struct toystore_op version,
                 vfs_done_fn *done, void *arg);

#endif
