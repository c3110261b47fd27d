/* Compares the names that a cut would remove from the receiver with the source's losses. */
#ifndef TOYSTORE_FS_MIRROR_SEND_SEND_GUARD_H
#define TOYSTORE_FS_MIRROR_SEND_SEND_GUARD_H

#include "mirror/trees.h"

/* Releases the cut `new` and stops the run if a loss forbids it (loss_guard.h). `theirs` is the
 * receiver's tree, and `old` is the source's own snapshot of that, which may have lost names too.
 */
void send_guard_require(const struct tree *theirs, const struct tree *old,
                        const struct scanned_tree *new);

#endif
