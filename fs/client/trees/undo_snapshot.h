/* undo_snapshot: the snapshot that `toystore rm -r` takes first, and keeps for a day.
 *
 * An obstacle that passes, such as a stalled mount, is waited out. A lasting one waives the undo:
 * snapshots are off, a disk is full, too many are kept, or all attempts have failed for 5 minutes.
 */
#ifndef TOYSTORE_FS_CLIENT_TREES_UNDO_SNAPSHOT_H
#define TOYSTORE_FS_CLIENT_TREES_UNDO_SNAPSHOT_H

#include "client/client.h"
#include "rules/snapshot_settings.h"

struct undo_snapshot {
    uint64_t time_us;  /* the snapshot's time; 0 if the removal goes ahead without an undo */
    uint64_t trash_id; /* id of the tree, if it needs a second snapshot once in the trash; or 0 */
    char text[SNAPSHOT_TEXT_SIZE]; /* the snapshot's time as text, or empty */
    char why[600];                 /* why the removal goes ahead without an undo */
};

/* Takes and keeps a snapshot that can undo the removal of `path`, or goes without one after a
 * lasting obstacle. Unless `trash_id` is 0, the tree that gets this id in the trash then needs a
 * second snapshot there (rules/trash_snapshot_holds.h). Returns an exit status; a failure, which it
 * prints, means that the connection is lost. */
int undo_snapshot_take(struct store_client *client, const char *path, uint64_t trash_id,
                       struct undo_snapshot *ret);
/* Releases the undo snapshot of a removal that has changed nothing. If this fails, the snapshot
 * merely stays. */
void undo_snapshot_release(struct store_client *client, const char *path,
                           struct undo_snapshot *undo);

#endif
