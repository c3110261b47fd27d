/* trash_check: finds out whether a directory belongs to a tree in the trash
 * (protocol/trees.md#removal).
 *
 * A process can keep its working directory in a tree that `toystore rm -r` has detached. A name
 * that it created there would be deleted, and be in no snapshot. Only the top of the tree has
 * moved, so the check reads all ancestors whose cached entries are outdated, in parallel. */
#ifndef TOYSTORE_FS_INODES_TRASH_CHECK_H
#define TOYSTORE_FS_INODES_TRASH_CHECK_H

#include "fs/core/inodes/inode.h"

/* Checks whether the directory is in a removed tree, and updates its `is_in_trash` and `removed`.
 * Returns false if the cached entries suffice. Otherwise returns true, and calls `go` with 0,
 * possibly before returning. An ancestor that cannot be read counts as it was last seen, so that
 * writes go on without a quorum. */
bool trash_check_wait(struct inode *directory, waitq_fn *go, void *arg);

#endif
