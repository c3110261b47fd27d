/* A view is one snapshot in a mount: a read-only file system on the store as it was then, and the
 * hold that keeps the snapshot from expiring.
 *
 * Once any read has found that the snapshot is gone, the view is gone for good, and all its answers
 * must become ESTALE. The file layer cannot ensure this itself: it takes a stale read for a file
 * that was replaced, and goes on. */
#ifndef TOYSTORE_FS_MOUNT_MOUNTED_SNAPSHOT_H
#define TOYSTORE_FS_MOUNT_MOUNTED_SNAPSHOT_H

#include "fs/core/requests/fs.h"

/* Most snapshots in use in one mount: a FUSE node id has eight bits for the snapshot's number. */
enum { MOUNTED_SNAPSHOTS_MAX = 255 };

struct mounted_snapshot;

/* The parameters of a view. Everything that they point to must outlive the view. */
struct mounted_snapshot_config {
    struct fs *present;
    const struct fs_config *config; /* the configuration of the live file system, `present` */
    struct fs_memory *memory;
    uint64_t top;      /* node id of the snapshot's directory in .toystore/at */
    struct slice name; /* name of the snapshot's directory in .toystore/at */
    /* The number that FUSE node ids contain for this snapshot, from 1 to MOUNTED_SNAPSHOTS_MAX;
     * reused after mounted_snapshot_free(). */
    unsigned number;
    /* Serial number of this mounted snapshot, which unlike `number` is never reused. */
    uint32_t serial;
};

struct mounted_snapshot *mounted_snapshot_new(const struct mounted_snapshot_config *config);
/* Frees the mounted snapshot, which must be idle. Does not release the hold that keeps the snapshot
 * from expiring. */
void mounted_snapshot_free(struct mounted_snapshot *view);
struct fs *mounted_snapshot_fs(const struct mounted_snapshot *view);
bool mounted_snapshot_gone(const struct mounted_snapshot *view);
/* Returns true if the mounted snapshot has no FUSE request in progress, and no request for a hold
 * that keeps it from expiring. */
bool mounted_snapshot_idle(const struct mounted_snapshot *view);

/* Counts a FUSE request in the mounted snapshot, which is then not idle until
 * mounted_snapshot_request_end(). */
void mounted_snapshot_request_begin(struct mounted_snapshot *view);
void mounted_snapshot_request_end(struct mounted_snapshot *view);

/* Starts taking the hold that keeps the snapshot from expiring, unless the view has it. If that
 * fails, reads go on without it, and a later call tries again. */
void mounted_snapshot_hold(struct mounted_snapshot *view);
void mounted_snapshot_unhold(struct mounted_snapshot *view);
/* If the hold that keeps the snapshot from expiring is being taken, returns true and calls `done`
 * when that has succeeded or failed. Otherwise, or if an earlier attempt has failed, returns false
 * and does not call `done`. */
bool mounted_snapshot_wait_hold(struct mounted_snapshot *view, void (*done)(void *arg, int error),
                                void *arg);

/* ---- numbers, as the kernel and as the view's file system have them ---- */
/* Returns the number of the snapshot view in a FUSE node id; 0 if the node is in no view. */
unsigned mounted_snapshot_number(uint64_t kernel_node);
uint64_t mounted_snapshot_inner_node(uint64_t kernel_node);
uint64_t mounted_snapshot_kernel_node(const struct mounted_snapshot *view, uint64_t node);
/* Returns the inode number that this snapshot shows for the file `ino`. It differs in each
 * snapshot, or cp and diff would take two versions for one file. */
uint64_t mounted_snapshot_ino(const struct mounted_snapshot *view, uint64_t ino);
/* Returns the inode generation to give the kernel for `node` in this snapshot. It distinguishes an
 * NFS file handle from one of an earlier snapshot that had the same number in node ids. */
uint32_t mounted_snapshot_generation(const struct mounted_snapshot *view, uint64_t node,
                                     uint32_t generation);

#endif
