/* Narrows the top directory of a cut by the barriers above it at the source (access/barrier.h). The
 * sender does that, so it works with any receiver, and wherever that keeps its directory. */
#ifndef TOYSTORE_FS_MIRROR_SEND_TOP_ACCESS_H
#define TOYSTORE_FS_MIRROR_SEND_TOP_ACCESS_H

#include "mirror/trees.h"

/* Starts zeroed. */
struct top_access {
    bool is_narrowed;
    struct buf xattrs; /* then those of the top, as in a plan. The caller frees them */
};

/* Changes the attributes of the tree's top, if it needs that. */
void top_access_narrow(struct scanned_tree *cut, struct top_access *ret);
/* Returns the tree's version digest. It also covers a narrowed top, whose attributes change without
 * its version. */
uint64_t top_access_digest(const struct tree *tree, const struct top_access *access);

#endif
