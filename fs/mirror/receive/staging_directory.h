/* The staging directory, DIR/.toystore-mirror-MIRROR, in which the receiver assembles a cut. It is
 * inside the mirrored directory so that it has that directory's quota, and only root can enter it.
 * It is removed before the receiver takes its snapshot.
 *
 *   plan-HASH   marks the plan to which the other entries belong
 *   N           the *slot* of entry N of the plan's tree: an object on its way to that name
 *   N.part      the beginning of a large file for that slot */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_STAGING_DIRECTORY_H
#define TOYSTORE_FS_MIRROR_RECEIVE_STAGING_DIRECTORY_H

#include "client/overlay/mirror_state_names.h"
#include "mirror/format/tree_diff_plan.h"
#include "mirror/open_scanned_trees.h"

#define STAGING_MARK_PREFIX "plan-"

struct short_name staging_slot(uint32_t entry);
struct short_name staging_part(uint32_t entry);
/* Returns the staging directory's path in the store. The caller frees it. */
char *staging_path(const struct run *run);

/* Creates the mirrored directory and its staging directory, each with access for root only, if they
 * are missing. */
void staging_create(const struct run *run);
/* Removes the staging directory with everything in it, if it exists. A directory with an S3 bucket,
 * which an interrupted run was moving, is put into the mirrored directory instead. */
void staging_remove(const struct run *run);

/* Maps each entry that the plan creates to its staged entry in `tree`, or to TREE_NONE. `staging`
 * is the staging directory in `tree`. An entry is staged under its final name if its directory is
 * new too, and otherwise under its number. The caller frees the map. */
struct entry_map staging_locate(const struct plan *plan, const struct tree *tree, uint32_t staging);

#endif
