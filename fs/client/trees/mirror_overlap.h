/* Decides whether a tree overlaps the directory of a mirror, which is known by the hash of its path
 * (vfs/mirror_snapshot_name.h). Paths have no symbolic links. */
#ifndef TOYSTORE_FS_CLIENT_TREES_MIRROR_OVERLAP_H
#define TOYSTORE_FS_CLIENT_TREES_MIRROR_OVERLAP_H

#include "client/overlay/mirror_targets.h"

bool mirror_is_at_or_above(const char *path, uint32_t hash);
/* Returns true if the mirror directory whose path has this `hash` is at or below `path`. Searches
 * the tree if an earlier release has recorded no path. A failed read is stored in
 * receivers->outage. */
bool mirror_is_at_or_below(struct receivers *receivers, const char *path, uint32_t hash);

/* Checks that, in the data that `io` reads, no mirror is partly applied at, above or below the
 * directory `top`; some files would then be in the mirror's staging directory. Prints a refusal,
 * and returns an exit status. */
int mirror_require_settled(struct store_io *io, struct vfs_node *top);

#endif
