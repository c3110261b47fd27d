/* Lists a part of a directory from the index in name order (TOYSTORE_LIST_SORTED, which defines the
 * *position* of an entry). The cost follows the page, not the directory. The rules of vfs.h apply.
 */
#ifndef TOYSTORE_FS_VFS_VFS_SORTED_H
#define TOYSTORE_FS_VFS_VFS_SORTED_H

#include "vfs/vfs.h"

struct vfs_sorted_range {
    struct slice from;   /* the first position */
    struct slice prefix; /* only positions that begin with this */
    size_t limit;        /* at least 1; more than VFS_LIST_MAX counts as that */
};

/* Gives entries with only a `name` and the kind in `attr.st_mode`, in the order of their positions.
 * Unless the result's `next` is 0, more may follow from the position in `bytes`, even after an
 * empty page. -EOPNOTSUPP: the index cannot answer, because a member is older or is still building
 * it, or because the vfs shows a snapshot. */
void vfs_list_sorted(struct vfs_node *directory, const struct vfs_sorted_range *range,
                     vfs_done_fn *done, void *arg);

/* Turns the prefetch of directory entries on (the default) or off. After several lookups in a
 * directory, the node fetches up to 32 entries for each, in cookie order. That is wasted on lookups
 * in name order in a large directory. */
void vfs_allow_prefetch(struct vfs *vfs, bool is_allowed);

#endif
