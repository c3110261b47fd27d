/* copy: copies a tree atomically. The result of the clone (clone.h) appears complete and durable,
 * or not at all (protocol/trees.md#copies).
 *
 * It is claimed in the trash list, built in a workspace in the trash (vfs/vfs_copy_workspace.h),
 * and then renamed. After a failure or a crash, a node deletes the workspace. */
#ifndef TOYSTORE_FS_TREE_COPY_H
#define TOYSTORE_FS_TREE_COPY_H

#include "tree/clone.h"

#define COPY_TARGET_EXISTS "it exists, and is never replaced; name a target that does not exist"
#define COPY_REMOVED       "its directory or the unfinished copy was removed meanwhile"

enum copy_outcome {
    COPY_DONE,
    COPY_FAILED,   /* the target was not created */
    COPY_UNDECIDED /* the outcome is unknown; if the target appears, it is complete */
};

struct copying;

struct copy_options {
    /* Options of the underlying clone. Its `to` and `journal_id` are ignored, and its `done` is not
     * called. If `on_failure` lets the clone continue, the copy appears without that entry. */
    struct clone_options clone;
    /* Vfs to write to. It must use durable writes and strict quorums, and make no other changes
     * during the copy. */
    struct vfs *target;
    struct vfs_node *directory; /* parent directory of the target, or NULL for the root; borrowed */
    /* Full path of the target, used for its last name and in messages; borrowed. */
    const char *path;
    /* Called when the tree has been cloned, before it is published. The copy then waits for
     * copy_continue(). May be NULL. */
    void (*on_cloned)(void *arg, struct copying *copy);
    /* Called when the copy has ended. `failure` is NULL after a success, and if one of the clone's
     * callbacks has aborted the copy. */
    void (*done)(void *arg, enum copy_outcome outcome, const struct reply *failure);
};

void copy_start(const struct copy_options *options);
/* Resumes a copy after `on_cloned`: renames it to its target if `publishes`, else fails it. */
void copy_continue(struct copying *copy, bool publishes);

#endif
