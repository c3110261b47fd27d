/* Completes the items of a plan with what a scan does not read. */
#ifndef TOYSTORE_FS_MIRROR_DESCRIBE_H
#define TOYSTORE_FS_MIRROR_DESCRIBE_H

#include "mirror/format/plan.h"
#include "mirror/scanned_tree.h"

/* Reads the extended attributes and link targets of the described items. `items` has one item for
 * each entry of `scanned`, and borrows from `arena` afterwards. */
void describe_items(struct plan_item *items, struct scanned_tree *scanned, struct arena *arena);
/* Reads the target of a symbolic link that has been inspected, into memory of the arena. */
struct slice describe_target(struct scanned_tree *scanned, uint32_t entry,
                             const struct reply *inspected, struct arena *arena);

#endif
