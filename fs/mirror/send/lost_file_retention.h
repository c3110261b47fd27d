/* Keeps the receiver's copies of what the source has lost, after the loss has been acknowledged.
 *
 * The tree of the cut is changed before it is compared: each lost entry gives way to the receiver's
 * copy, or is left out if there is none. An entry is lost if
 *
 *   - it cannot be read because of an acknowledged loss (client/losses/lost_files.h);
 *   - only the receiver has it, and not even the source's own snapshot of the receiver's cut, which
 *     would still have a deleted file; or
 *   - the receiver's copy differs from the file in that snapshot, which has not been written since.
 */
#ifndef TOYSTORE_FS_MIRROR_SEND_LOST_FILE_RETENTION_H
#define TOYSTORE_FS_MIRROR_SEND_LOST_FILE_RETENTION_H

#include "mirror/open_scanned_trees.h"

/* Rebuilds new->tree with the receiver's copy in place of each lost entry, which it prints. Returns
 * true if anything is lost. `theirs` is the receiver's tree, and `old` the source's snapshot of
 * that, valid only if `has_base`. The empty map `kept` gets each such entry's copy in `theirs`. */
bool send_kept_apply(const struct tree *theirs, struct scanned_tree *old, bool has_base,
                     struct scanned_tree *new, struct entry_map *kept);

#endif
