/* Narrows the top directory of a cut by the barriers above it at the source (access/barrier.h). The
 * sender does that, so it works with any receiver, and wherever that keeps its directory. */
#ifndef TOYSTORE_FS_MIRROR_SEND_TOP_ACCESS_H
#define TOYSTORE_FS_MIRROR_SEND_TOP_ACCESS_H

#include "mirror/scanned_tree.h"

/* Changes the attributes of the tree's top. Returns its extended attributes for a plan, which last
 * as long as the tree; their `data` is NULL if the top needs no change. */
struct slice top_access_narrow(struct scanned_tree *cut);
/* Returns the tree's version digest. It also covers a narrowed top, whose attributes change without
 * its version. */
uint64_t top_access_digest(const struct tree *tree, struct slice narrowed_xattrs);

#endif
