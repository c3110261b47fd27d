/* The snapshots of a mount. Each entry of .toystore/at that a program enters gets a view
 * (mount/past_view.h). This module routes requests to the views, holds the snapshots that are in
 * use, and frees the views that are not. */
#ifndef TOYSTORE_FS_MOUNT_SNAPSHOT_FS_H
#define TOYSTORE_FS_MOUNT_SNAPSHOT_FS_H

#include "mount/fuse/ops.h"

struct pasts;
/* `config` is that of `present`. `is_part`: the mount shows one directory (--root), so a snapshot
 * that is entered at all is in use for as long as the mount exists. */
struct pasts *pasts_new(struct fs *present, const struct fs_config *config, bool is_part);
void pasts_free(struct pasts *pasts); /* before `present` is freed */

/* Call this for each request. If it concerns a snapshot, ops->fs and ops->view are that snapshot's
 * until pasts_leave(), and the node in the request is translated. Returns 0, or the size of an
 * answer to send instead: the request would change the snapshot, asks for a lock, or comes after
 * the snapshot is gone. */
size_t pasts_enter(struct pasts *pasts, struct ops *ops, void *bytes, size_t size,
                   uint8_t ret_answer[PROTOCOL_REFUSAL_SIZE]);
void pasts_leave(struct pasts *pasts, struct ops *ops);
bool pasts_has(struct fs *present, uint64_t node); /* the node is in a snapshot */
void pasts_forget(struct pasts *pasts, uint64_t node, uint64_t count);

/* Call this about once a second. `device` is the minor device number of the mount. */
void pasts_sweep(struct pasts *pasts, unsigned device);
void pasts_end(struct pasts *pasts); /* the mount ends: releases all holds */

#endif
