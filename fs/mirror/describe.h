/* Adds extended attributes and link targets, which a scan does not read, to a mirror's plan. */
#ifndef TOYSTORE_FS_MIRROR_DESCRIBE_H
#define TOYSTORE_FS_MIRROR_DESCRIBE_H

#include "mirror/format/plan.h"
#include "mirror/trees.h"

/* Reads the extended attributes and link targets of the items with `described` set. `items` has one
 * item for each entry of `scanned`. */
void describe_items(struct plan_items *items, struct scanned_tree *scanned);

#endif
