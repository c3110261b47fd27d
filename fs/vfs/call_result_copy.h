/* call_result_copy: an owned copy of the result of a vfs call, for use after the callback has
 * returned.
 */
#ifndef TOYSTORE_FS_VFS_CALL_RESULT_COPY_H
#define TOYSTORE_FS_VFS_CALL_RESULT_COPY_H

#include "vfs/xattr_array.h"
#include "vfs/vfs.h"

/* A copy of a vfs_result. It owns everything but `file`. */
struct reply {
    bool done;
    int error;
    char *why;
    int xattr_error; /* error for a skipped extended attribute, whose name is in `text`; or 0 */
    enum toystore_status status;
    struct vfs_node *node;
    struct stat attr;
    struct toystore_op version;
    struct vfs_file *file;
    char *text; /* copy of the result's `bytes`, such as a symlink's target */
    uint64_t size, next;
    struct vfs_xattr *xattrs;
    struct vfs_entry *entries; /* listed directory entries; only subdirectories keep their `node` */
    size_t count;
};

/* A vfs callback that copies the result into its `arg`, a zeroed `struct reply`. */
vfs_done_fn reply_store;
/* Frees the reply and zeroes it for the next call. */
void reply_clear(struct reply *reply);

/* Returns true if a call has failed because the cluster does not answer or the snapshot is gone,
 * and not because of the file. */
bool reply_is_outage(const struct reply *reply);

#endif
