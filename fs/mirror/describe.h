/* Completes the items of a plan with what a scan does not read. */
#ifndef TOYSTORE_FS_MIRROR_DESCRIBE_H
#define TOYSTORE_FS_MIRROR_DESCRIBE_H

#include "mirror/format/plan.h"
#include "mirror/trees.h"

/* Reads the extended attributes and link targets of the described items. `items` has one item for
 * each entry of `scanned`. */
void describe_items(struct plan_items *items, struct scanned_tree *scanned);

#endif
