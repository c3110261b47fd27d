/* tree_delete: deletes a tree that is in the trash, in bounded memory (protocol/trees.md#removal).
 *
 * A reaper may be killed at any point, and several may work on one tree. If an entry cannot be
 * deleted, only it and its ancestors remain. The rules of vfs/vfs.h apply, and the vfs must be
 * durable and strict: after a power cut, no entry may return to a directory that is gone. */
#ifndef TOYSTORE_FS_TREE_TREE_DELETE_H
#define TOYSTORE_FS_TREE_TREE_DELETE_H

#include "tree/trash_entry_lease.h"
#include "vfs/vfs.h"

/* Reports that an S3 bucket with object versions was moved to `path` instead of being deleted
 * (trashed_bucket_recovery.h). */
typedef void bucket_rescued_fn(void *arg, const char *path);

struct reap_options {
    struct vfs *vfs;
    uint64_t id; /* the tree's id in the trash list, which also names its cleanup journal */
    /* If `at` is set, the path of a tree to delete where it is, instead of one in the trash. It is
     * then deleted as by rm -rf: not atomically, and with no guard against concurrent moves. */
    struct vfs_path in_place;
    /* Expected FILEID at `in_place`; the deletion fails with -ECANCELED on a mismatch. */
    struct toystore_op in_place_file;
    bool is_paced; /* true to throttle the deletion, leaving most capacity to clients */
    /* Called often, with the number of names deleted since its last call. Returns false to stop the
     * reaper, which first completes the deletions in progress. */
    bool (*on_progress)(void *arg, uint64_t removed);
    /* Called for each bucket with object versions that is moved to lost+found. Unused with
     * `in_place`, where such a bucket is a failure. */
    bucket_rescued_fn *on_rescued;
    /* Called once at the end. The error is 0 if the tree is gone or never existed, and -EINTR if
     * the reaper was stopped. With any other error, `why` names the last entry that failed. */
    tree_done_fn *done;
    void *arg;
};

void reap_start(const struct reap_options *options);

#endif
