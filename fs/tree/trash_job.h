/* trash_job: works on one entry of the trash list under a claim. It settles the tree's trash
 * snapshot (trash_snapshot.h), deletes the tree or the remains of the copy (tree_delete.h), and
 * keeps the entry up to date for `toystore status`. */
#ifndef TOYSTORE_FS_TREE_TRASH_JOB_H
#define TOYSTORE_FS_TREE_TRASH_JOB_H

#include "tree/tree_delete.h"

/* Name prefix of an unfinished copy. The release with protocol version 8 builds a copy beside its
 * target, named by this prefix and trash_name_format(). */
#define COPY_PREFIX ".toystore-clone-"

enum trash_effort {
    TRASH_LEAVES_TO_NODES, /* list the tree and take its snapshot; the nodes delete it later */
    TRASH_REAPS,
    TRASH_REAPS_PACED
};

struct trash_job_options {
    struct vfs *vfs;          /* must use durable writes and strict quorums */
    struct trash_entry entry; /* trash list entry to work on; the job copies it */
    enum claim_action claim;  /* CLAIM_ADD to add a new entry, or CLAIM_TAKE to take one over */
    enum trash_effort effort;
    /* Called often, with the total number of names that the job has deleted. Returns false to leave
     * the rest to the storage nodes. May be NULL. */
    bool (*on_progress)(void *arg, uint64_t removed);
    /* Called when the step that snapshots the trashed tree has ended. `why_missed` is NULL, or the
     * reason why `undelete` will lack that snapshot. May be NULL. */
    void (*on_snapshot)(void *arg, const char *why_missed);
    /* Called for each versioned bucket that is moved to lost+found; may be NULL. */
    bucket_rescued_fn *on_rescued;
    /* Called when the job has ended. Errors: -ESTALE if another process has taken the entry first;
     * those of reap_start(). */
    tree_done_fn *done;
    void *arg;
};

void trash_job_start(const struct trash_job_options *options);

#endif
