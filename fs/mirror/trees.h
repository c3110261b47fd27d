/* The scanned trees (client/scan/scanned_tree.h) of a run, with the mirror's messages. */
#ifndef TOYSTORE_FS_MIRROR_TREES_H
#define TOYSTORE_FS_MIRROR_TREES_H

#include "client/scan/scanned_tree.h"
#include "mirror/run.h"

/* Both open a scanned tree of the run's directory. */
void trees_open_snapshot(struct scanned_tree *scanned, const struct run *run, uint64_t time_us,
                         enum scanned_tree_damage damage);
void trees_open_live(struct scanned_tree *scanned, const struct run *run, enum vfs_quotas quotas);
/* Makes an open scanned tree of the source show receivers' directories as in `cuts` (overlay.h).
 * NULL stands for the cuts that are confirmed now. */
void trees_overlay(struct scanned_tree *scanned, const struct received_cuts *cuts);
/* Makes the directory `path` the top. Returns false if nothing has that name. With an overlay,
 * `path` must be the mirrored directory. */
bool trees_find_directory(struct scanned_tree *scanned, const char *path);
/* The `on_failure` of these trees. */
void trees_on_failure(struct scanned_tree *scanned, const char *path, const struct reply *reply);

static inline const struct run *run_of(const struct scanned_tree *scanned)
{
    return scanned->owner;
}

#endif
