/* trash_job: works on one entry of the trash list under a claim. It settles the tree's trash
 * snapshot (trash_snapshot.h), deletes the tree or the remains of the copy (reap.h), and keeps the
 * entry up to date for `toystore status`. */
#ifndef TOYSTORE_FS_TREE_TRASH_JOB_H
#define TOYSTORE_FS_TREE_TRASH_JOB_H

#include "tree/reap.h"

/* The release with protocol version 8 builds a copy beside its target, under this prefix and its
 * name in the trash. */
#define COPY_PREFIX ".toystore-clone-"

enum trash_effort {
    TRASH_LEAVES_TO_NODES, /* only lists the tree, and takes its trash snapshot */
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
    /* Runs when the work on the trash snapshot has ended. `why_missed` is NULL unless the undo has
     * to do without that snapshot. May be NULL. */
    void (*on_snapshot)(void *arg, const char *why_missed);
    bucket_rescued_fn *on_rescued; /* as for reap_start() */
    /* Errors: -ESTALE if another process has taken the entry first; those of reap_start(). */
    tree_done_fn *done;
    void *arg;
};

void trash_job_start(const struct trash_job_options *options);

#endif
