/* Lists a part of a directory from the index in name order (TOYSTORE_LIST_SORTED, which defines the
 * *position* of an entry). The cost follows the page, not the directory. The rules of vfs.h apply.
 */
#ifndef TOYSTORE_FS_VFS_VFS_LIST_SORTED_H
#define TOYSTORE_FS_VFS_VFS_LIST_SORTED_H

#include "vfs/vfs.h"

struct vfs_sorted_range {
    struct slice from;   /* sort key (S3 name order) at which the page starts */
    struct slice prefix; /* only entries whose sort key starts with this prefix are listed */
    size_t limit;        /* most entries in the page; at least 1, and capped at VFS_LIST_MAX */
};

/* Lists one page of a directory from the sorted name index. Entries have only `name` and the type
 * in `attr.st_mode`. Unless the result's `next` is 0, continue with its `bytes` as range->from,
 * even after an empty page. -EOPNOTSUPP: a member is too old for the index or is still building it,
 * or the vfs shows a snapshot. */
void vfs_list_sorted(struct vfs_node *directory, const struct vfs_sorted_range *range,
                     vfs_done_fn *done, void *arg);

/* Turns the prefetch of directory entries on (the default) or off. After several lookups in a
 * directory, the node fetches up to 32 entries for each, in cookie order. That is wasted on lookups
 * in name order in a large directory. */
void vfs_allow_prefetch(struct vfs *vfs, bool is_allowed);

#endif
