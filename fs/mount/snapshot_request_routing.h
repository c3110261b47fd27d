/* The snapshots of a mount. Each entry of .toystore/at that a program enters gets a view
 * (mount/mounted_snapshot.h). This module routes requests to the views, holds the snapshots that
 * are in use, and frees the views that are not. */
#ifndef TOYSTORE_FS_MOUNT_SNAPSHOT_REQUEST_ROUTING_H
#define TOYSTORE_FS_MOUNT_SNAPSHOT_REQUEST_ROUTING_H

#include "mount/fuse/invalidate.h"
#include "mount/fuse/ops.h"

struct snapshot_fs;
/* Creates the set of snapshot views, initially empty, for the live file system `present`, whose
 * configuration is `config`. `is_part`: the mount shows one directory (--root), so a snapshot that
 * is entered at all is in use for as long as the mount exists. */
struct snapshot_fs *snapshot_fs_new(struct fs *present, const struct fs_config *config,
                                    bool is_part);
/* Frees all snapshot views. Call it before the live file system is freed. */
void snapshot_fs_free(struct snapshot_fs *snapshots);

/* Routes a raw FUSE request to its snapshot; call it for each request. If the request concerns a
 * snapshot, points ops->fs and ops->view at that snapshot until snapshot_fs_leave(), and translates
 * the node in the request. Returns 0, or the size of a reply in `ret_answer` to send instead: the
 * request would change the snapshot, asks for a lock, comes after the snapshot is gone, or would
 * put too many snapshots in use. */
size_t snapshot_fs_enter(struct snapshot_fs *snapshots, struct ops *ops, void *bytes, size_t size,
                         uint8_t ret_answer[PROTOCOL_REFUSAL_SIZE]);
void snapshot_fs_leave(struct snapshot_fs *snapshots, struct ops *ops);
struct fs *snapshot_fs_present(const struct snapshot_fs *snapshots);
/* Returns true if the FUSE node id `node` is inside a snapshot. */
bool snapshot_fs_has(struct fs *present, uint64_t node);
/* Returns the snapshot view that contains `node`, or whose directory in .toystore/at is `node`;
 * NULL if there is none. */
struct mounted_snapshot *snapshot_fs_view_of(const struct snapshot_fs *snapshots, uint64_t node);
/* Handles a FUSE FORGET, in a snapshot or the live files. With -o export, it is postponed for an
 * inode whose NFS handle could not be resolved once the inode is forgotten. */
void snapshot_fs_forget(struct snapshot_fs *snapshots, uint64_t node, uint64_t count);

/* Keeps the snapshots that are in use from expiring, lets the others expire again, and frees the
 * state of those that have long been idle. Call this about once a second. `device` is the minor
 * device number of the mount. The thread of `scans` reads /proc, so no request may wait for that
 * queue. */
void snapshot_fs_sweep(struct snapshot_fs *snapshots, unsigned device,
                       struct invalidate_queue *scans);
/* Returns true if no mounted snapshot has a request in progress (mounted_snapshot_idle()). */
bool snapshot_fs_is_idle(const struct snapshot_fs *snapshots);
/* Writes the idle views for a handover, or reads them after the state of the live file system. The
 * next sweep takes their holds. */
struct state_io;
void snapshot_fs_state(struct state_io *io, struct snapshot_fs *snapshots);
/* Releases the holds that keep snapshots from expiring. Call it when the mount ends. */
void snapshot_fs_end(struct snapshot_fs *snapshots);

#endif
