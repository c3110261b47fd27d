/* Opens the directory trees (client/scan/scanned_tree.h) that a mirror run reads, and prints the
 * mirror's advice when a call on one fails. */
#ifndef TOYSTORE_FS_MIRROR_OPEN_SCANNED_TREES_H
#define TOYSTORE_FS_MIRROR_OPEN_SCANNED_TREES_H

#include "client/scan/scanned_tree.h"
#include "mirror/run_context.h"

/* Opens the snapshot taken at `time_us`, for a scan of the mirrored directory. */
void trees_open_snapshot(struct scanned_tree *scanned, const struct run *run, uint64_t time_us,
                         enum scanned_tree_damage damage);
void trees_open_live(struct scanned_tree *scanned, const struct run *run, enum vfs_quotas quotas);
/* Makes `scanned` read each target directory of another mirror from its snapshot in `cuts`, to
 * avoid half-applied updates. NULL selects each target's last fully received snapshot. */
void trees_overlay(struct scanned_tree *scanned, const struct received_cuts *cuts);
/* Makes `path` the root of `scanned`. Returns false if it is missing; exits if it is not a
 * directory. After trees_overlay(), `path` must be the mirrored directory. */
bool trees_find_directory(struct scanned_tree *scanned, const char *path);
/* Handles a failed call on a scanned tree: exits with advice if the snapshot being sent is
 * unreadable, or if space has run out. Returns for any other failure. */
void trees_on_failure(struct scanned_tree *scanned, const char *path, const struct reply *reply);

static inline const struct run *run_of(const struct scanned_tree *scanned)
{
    return scanned->owner;
}

#endif
