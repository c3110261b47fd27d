/* trash_snapshot: takes the snapshot that has a removed tree in its final state, in the trash
 * (rules/trash_snapshot_holds.h, protocol/trees.md#trash-snapshots), and releases it if the undo
 * snapshot has the same tree.
 *
 * The history settings have the whole state, so any process may start at any time, and several may
 * work on one tree. If no snapshot can be taken for 5 minutes, or a disk is full, the state becomes
 * MISSED. The rules of vfs/vfs.h apply. */
#ifndef TOYSTORE_FS_TREE_TRASH_SNAPSHOT_H
#define TOYSTORE_FS_TREE_TRASH_SNAPSHOT_H

#include "rules/trash_snapshot_holds.h"
#include "vfs/vfs.h"

/* How long a snapshot may keep failing before the obstacle counts as lasting. It exceeds the delay
 * from a dead mount or a node's restart. */
enum { SNAPSHOT_OBSTACLE_LASTING_MS = 300000 };

struct trash_snapshot_options {
    struct vfs *vfs;
    uint64_t id;
    /* The tree's path in the snapshot from before its removal, with which the trashed tree is
     * compared; borrowed. If it is empty, the tree counts as changed. NULL: only take the snapshot,
     * and end in the state TRASH_SNAPSHOT_UNCOMPARED. */
    const char *path;
    bool (*goes_on)(void *arg); /* polled often; returning false aborts the work with -EINTR */
    /* Called when taking and comparing the snapshot has ended. Without an error, the snapshot is
     * still pending (TRASH_SNAPSHOT_DUE) only if the tree is not in the trash. `why` explains an
     * error, or why no snapshot was taken (TRASH_SNAPSHOT_MISSED). */
    void (*done)(void *arg, int error, const char *why, struct trash_snapshot_status status);
    void *arg;
};

void trash_snapshot_start(const struct trash_snapshot_options *options);

/* Returns true if a snapshot has failed, with this status and message, because a disk is full. */
bool snapshot_lacks_space(enum toystore_status status, const char *why);

#endif
