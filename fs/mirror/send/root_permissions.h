/* Restricts (narrows) the permissions sent for the mirrored directory to the users whom its parents
 * let in (client/access/unsearchable_parent_dirs.h). The sender does that, so it works with any
 * receiver. */
#ifndef TOYSTORE_FS_MIRROR_SEND_ROOT_PERMISSIONS_H
#define TOYSTORE_FS_MIRROR_SEND_ROOT_PERMISSIONS_H

#include "mirror/open_scanned_trees.h"

/* The restricted permissions of the mirrored directory. Starts zeroed. */
struct top_access {
    bool is_narrowed;
    /* If `is_narrowed`: the directory's extended attributes, encoded as in a plan; the caller frees
     * them. */
    struct buf xattrs;
};

/* Restricts the root's permissions in cut->tree to the users who may traverse its parent
 * directories, so that a mirror grants no extra access. *ret gets the restricted ACL, if any. */
void top_access_narrow(struct scanned_tree *cut, struct top_access *ret);
/* Returns tree_version_digest(), combined with the root's restricted permissions, which can change
 * while its version does not. */
uint64_t top_access_digest(const struct tree *tree, const struct top_access *access);

#endif
