/* The snapshots of a mount. Each entry of .toystore/at that a program enters gets a view
 * (mount/past_view.h). This module routes requests to the views, holds the snapshots that are in
 * use, and frees the views that are not. */
#ifndef TOYSTORE_FS_MOUNT_SNAPSHOT_FS_H
#define TOYSTORE_FS_MOUNT_SNAPSHOT_FS_H

#include "mount/fuse/ops.h"

struct snapshot_fs;
/* `config` is that of `present`. `is_part`: the mount shows one directory (--root), so a snapshot
 * that is entered at all is in use for as long as the mount exists. */
struct snapshot_fs *snapshot_fs_new(struct fs *present, const struct fs_config *config,
                                    bool is_part);
void snapshot_fs_free(struct snapshot_fs *pasts); /* before `present` is freed */

/* Call this for each request. If it concerns a snapshot, ops->fs and ops->view are that snapshot's
 * until snapshot_fs_leave(), and the node in the request is translated. Returns 0, or the size of
 * an answer to send instead: the request would change the snapshot, asks for a lock, or comes after
 * the snapshot is gone. */
size_t snapshot_fs_enter(struct snapshot_fs *pasts, struct ops *ops, void *bytes, size_t size,
                         uint8_t ret_answer[PROTOCOL_REFUSAL_SIZE]);
void snapshot_fs_leave(struct snapshot_fs *pasts, struct ops *ops);
struct fs *snapshot_fs_present(const struct snapshot_fs *pasts);
bool snapshot_fs_has(struct fs *present, uint64_t node); /* the node is in a snapshot */
void snapshot_fs_forget(struct snapshot_fs *pasts, uint64_t node, uint64_t count);

/* Call this about once a second. `device` is the minor device number of the mount. */
void snapshot_fs_sweep(struct snapshot_fs *pasts, unsigned device);
void snapshot_fs_end(struct snapshot_fs *pasts); /* the mount ends: releases all holds */

#endif
