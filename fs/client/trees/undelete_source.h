/* undelete_source: the place from which undelete reads a path of a snapshot.
 *
 * Normally that is the path in that snapshot. If `toystore rm -r` has taken the snapshot to remove
 * the path, and the tree has changed until its removal, it is the tree in the trash snapshot
 * (rules/trash_snapshot_holds.h). A path that was deleted in between stays with the first snapshot.
 */
#ifndef TOYSTORE_FS_CLIENT_TREES_UNDELETE_SOURCE_H
#define TOYSTORE_FS_CLIENT_TREES_UNDELETE_SOURCE_H

#include "client/files/blocking_store_io.h"
#include "rules/snapshot_settings.h"

struct undelete_source {
    uint64_t time_us; /* time of the snapshot that is read */
    /* The removed tree in the trash of the snapshot `time_us`; NULL if the tree is read at its
     * original path. */
    struct vfs_node *top;
    size_t top_path_size; /* length of the path that the tree had before its removal */
    /* True if `rm -r` failed to snapshot the tree in the trash, so its last changes may be
     * missing. */
    bool may_be_outdated;
};

/* If `toystore rm -r` took the snapshot `time_us` before removing `path` or a directory above it,
 * returns the length of the longest such removed path; otherwise 0. */
size_t undelete_removed_prefix(const struct history_settings *settings, uint64_t time_us,
                               const char *path);

/* Opens `io` on the snapshot from which to restore `path`: `time_us`, or the later one that `rm -r`
 * took of the tree in the trash. Takes that later snapshot first if a killed command still owes it.
 * Returns an exit status; after a failure, which it prints, `io` is not open. Closing `io` frees
 * the source. */
int undelete_source_open(struct store_client *client, uint64_t time_us, const char *path,
                         struct store_io *io, struct undelete_source *ret);

/* Returns the vfs path for reading `path` from `source`. `path` is at, below or above the one given
 * to undelete_source_open(). */
struct vfs_path undelete_source_path(const struct undelete_source *source, const char *path);

#endif
