/* Adds extended attributes and link targets, which a scan does not read, to a mirror's plan. */
#ifndef TOYSTORE_FS_MIRROR_PLAN_METADATA_H
#define TOYSTORE_FS_MIRROR_PLAN_METADATA_H

#include "mirror/format/tree_diff_plan.h"
#include "mirror/open_scanned_trees.h"

/* Reads into `items` the extended attributes and symlink targets that a mirror needs: those of
 * items with `described` set. Item i belongs to entry i of `scanned`. Exits on failure. */
void describe_items(struct plan_items *items, struct scanned_tree *scanned);

#endif
