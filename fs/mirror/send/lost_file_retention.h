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

/* Keeps a mirror from deleting its copies of files whose data the source has lost: puts the
 * receiver's entries, from `theirs`, in their place in new->tree, and prints the paths. Returns
 * true if any file is lost. `old` is the source's snapshot of the last run, valid only if
 * `has_base`. The empty map `kept` gets the entry in `theirs` for each of those files. */
bool send_kept_apply(const struct tree *theirs, struct scanned_tree *old, bool has_base,
                     struct scanned_tree *new, struct entry_map *kept);

#endif
