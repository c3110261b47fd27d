/* Compares two snapshots of the source, and works out the plan for the receiver.
 *
 * Objects are paired by FILEID (tree/tree_entry_matching.h), so a rename of any kind costs one
 * record. A pair with equal versions is not read. A file whose contents have changed is created
 * anew, with its old version as the basis; so is a file that has replaced another under the same
 * name. */
#ifndef TOYSTORE_FS_MIRROR_SEND_DIFF_H
#define TOYSTORE_FS_MIRROR_SEND_DIFF_H

#include "mirror/format/tree_diff_plan.h"
#include "mirror/open_scanned_trees.h"

struct diff {
    struct plan_items items; /* how the receiver obtains each entry of the new tree */
    struct entry_map bases; /* an entry of the new tree -> the old file that its delta is against */
};

/* Computes the changes that a mirror must send to turn snapshot `old` into `new`. ret->items refer
 * to `theirs`, the receiver's copy of old->tree; where that copy differs, files are sent whole.
 * `kept` has the lost files from send_kept_apply(). The caller frees *ret. */
void diff_compute(struct scanned_tree *old, struct scanned_tree *new, const struct tree *theirs,
                  const struct entry_map *kept, struct diff *ret);
void diff_free(struct diff *diff);

#endif
