/* Support for unfinished uploads: finding them, checking their quotas, and awaiting their data. */
#ifndef TOYSTORE_FS_VFS_VFS_UPLOADS_H
#define TOYSTORE_FS_VFS_VFS_UPLOADS_H

#include "vfs/vfs.h"

/* Lists one page of the names of hidden directories, for vfs_hidden(). The result is that of
 * vfs_list(), but an entry has only its name. */
void vfs_hidden_names(struct vfs *vfs, uint64_t after, vfs_done_fn *done, void *arg);

/* Lets the quota checks of this vfs disregard `files` files and `bytes` bytes in `directory`,
 * because the change that is being checked will free them. Replaces the amounts of an earlier call.
 * Other clients learn nothing of it, so a change that then fails has freed nothing. */
void vfs_discount(struct vfs_node *directory, unsigned files, uint64_t bytes);
/* Makes quota checks count the files and bytes of the last vfs_discount() again. With `freed`,
 * subtracts them from the directory's usage instead; that allows at most one file. Does nothing
 * without a vfs_discount(). */
void vfs_discount_end(struct vfs *vfs, bool freed);

/* Waits until the chunks that the vfs has written so far are stored, except for a short last one,
 * so that a commit is quick. Publishes nothing. Fails if a chunk cannot be stored. */
void vfs_await_chunks(struct vfs *vfs, vfs_done_fn *done, void *arg);
/* Makes `file` writable again after vfs_copy() has failed with -ESTALE. The range of that call may
 * hold any bytes, so the caller must write all of it again. */
void vfs_copy_again(struct vfs_file *file);

#endif
