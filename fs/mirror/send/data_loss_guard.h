/* Keeps a mirror from deleting the receiver's copies of files that the source may have lost. */
#ifndef TOYSTORE_FS_MIRROR_SEND_DATA_LOSS_GUARD_H
#define TOYSTORE_FS_MIRROR_SEND_DATA_LOSS_GUARD_H

#include "mirror/open_scanned_trees.h"

/* Releases the snapshot `new` and exits if sending it could delete the copies of lost files
 * (backup_mirror_loss_guard.h). `theirs` is the receiver's tree, and `old` is the source's snapshot
 * of that. */
void send_guard_require(const struct tree *theirs, const struct tree *old,
                        const struct scanned_tree *new);

#endif
