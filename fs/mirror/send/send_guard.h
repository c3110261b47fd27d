/* Compares the names that a cut would remove from the receiver with the source's losses. */
#ifndef TOYSTORE_FS_MIRROR_SEND_SEND_GUARD_H
#define TOYSTORE_FS_MIRROR_SEND_SEND_GUARD_H

#include "mirror/scanned_tree.h"

/* Releases the cut `new` and stops the run if a loss forbids it (loss_guard.h). `theirs` is the
 * receiver's tree, and `old` is the source's own snapshot of that, which may have lost names too.
 */
void send_guard_require(const struct tree *theirs, const struct tree *old,
                        const struct scanned_tree *new);

/* Returns, for each entry of `from`, the entry of `to` with the same path, or TREE_NONE. The caller
 * frees the array. */
uint32_t *pair_by_path(const struct tree *from, const struct tree *to);

#endif
