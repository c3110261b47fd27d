/* reap: deletes a tree that is in the trash, in bounded memory (PROTOCOL 27).
 *
 * It may be killed at any point, and several may work on one tree. An entry that cannot be deleted
 * keeps only its ancestors. The rules of vfs/vfs.h apply, and the vfs must be durable and strict:
 * after a power cut, no entry may return to a directory that is gone. */
#ifndef TOYSTORE_FS_TREE_REAP_H
#define TOYSTORE_FS_TREE_REAP_H

#include "tree/trash_claim.h"
#include "vfs/vfs.h"

/* `path` is the new name of an S3 bucket that was kept for its versions (bucket_rescue.h). */
typedef void bucket_rescued_fn(void *arg, const char *path);

struct reap_options {
    struct vfs *vfs;
    uint64_t id; /* of the tree and its journal */
    /* If `at` is set, the tree is this entry of that directory, and not in the trash. It is then
     * deleted as by rm -rf: not atomically, and with no guard against concurrent moves. */
    struct vfs_path in_place;
    struct toystore_op in_place_file; /* its FILEID; -ECANCELED if another entry has the name */
    bool is_paced;                    /* leaves most of the cluster's capacity to its clients */
    /* Runs often, with the number of names that were deleted since its last call. Returns false to
     * stop, once the deletions in progress are cleaned up. */
    bool (*on_progress)(void *arg, uint64_t removed);
    bucket_rescued_fn *on_rescued; /* not with `in_place`, where such a bucket is a failure */
    /* 0: the tree is gone, or never existed. -EINTR: it was stopped. Otherwise `why` names the last
     * entry that has failed. */
    tree_done_fn *done;
    void *arg;
};

void reap_start(const struct reap_options *options);

#endif
