/* trash_job: works on one entry of the trash list under a claim. It deletes the tree or the remains
 * of the copy (reap.h), and keeps the entry up to date for `toystore status`.
 */
#ifndef TOYSTORE_FS_TREE_TRASH_JOB_H
#define TOYSTORE_FS_TREE_TRASH_JOB_H

#include "tree/reap.h"

/* The release with protocol version 8 builds a copy beside its target, under this prefix and its
 * name in the trash. */
#define COPY_PREFIX ".toystore-clone-"

enum trash_effort {
    TRASH_LEAVES_TO_NODES, /* only makes sure that the tree is in the trash, and listed */
    TRASH_REAPS,
    TRASH_REAPS_PACED
};

struct trash_job_options {
    struct vfs *vfs;          /* as for reap_start() */
    struct trash_entry entry; /* it is copied */
    enum claim_action claim;  /* CLAIM_ADD for one's own entry, or CLAIM_TAKE */
    enum trash_effort effort;
    /* Runs often, with the names that the job has deleted. Returns false to leave the rest to the
     * nodes. May be NULL. */
    bool (*on_progress)(void *arg, uint64_t removed);
    bucket_rescued_fn *on_rescued; /* as for reap_start() */
    /* Errors: -ESTALE if another process has taken the entry first; those of reap_start(). */
    tree_done_fn *done;
    void *arg;
};

void trash_job_start(const struct trash_job_options *options);

#endif
