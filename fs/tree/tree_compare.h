/* tree_compare: finds out whether a directory tree is the same in two snapshots. It walks both in
 * step, in bounded memory, and stops at the first difference. The rules of vfs/vfs.h apply. */
#ifndef TOYSTORE_FS_TREE_TREE_COMPARE_H
#define TOYSTORE_FS_TREE_TREE_COMPARE_H

#include "vfs/vfs.h"

struct tree_compare_options {
    struct vfs *vfs[2];
    struct vfs_path top[2];
    bool (*goes_on)(void *arg); /* polled often; returning false aborts the comparison */
    /* Called with the result. `is_same` is true only if all entries were read and are equal. Of the
     * root, which may have been renamed, only the FILEID, owner and mode are compared. */
    void (*done)(void *arg, bool is_same);
    void *arg;
};

void tree_compare_start(const struct tree_compare_options *options);

#endif
