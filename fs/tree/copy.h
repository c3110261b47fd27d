/* copy: a clone (clone.h) that appears complete and durable, or not at all (PROTOCOL 27).
 *
 * It is claimed in the trash list, built in a workspace in the trash (vfs/vfs_workspace.h), and
 * then renamed. After a failure or a crash, a node deletes the workspace. */
#ifndef TOYSTORE_FS_TREE_COPY_H
#define TOYSTORE_FS_TREE_COPY_H

#include "tree/clone.h"

#define COPY_TARGET_EXISTS "it exists, and is never replaced; name a target that does not exist"
#define COPY_REMOVED       "its directory or the unfinished copy was removed meanwhile"

enum copy_outcome {
    COPY_DONE,
    COPY_FAILED,   /* the target was not created */
    COPY_UNDECIDED /* the target may appear, and is then complete */
};

struct copying;

struct copy_options {
    /* `to` and `journal_id` are not used, and `done` is not called. If `on_failure` lets the clone
     * go on, the copy appears without that entry. */
    struct clone_options clone;
    struct vfs *target;         /* durable and strict; it changes nothing else meanwhile */
    struct vfs_node *directory; /* of the target, or NULL for the root; borrowed */
    const char *path; /* of the target, from the root, for its name and for messages; borrowed */
    /* Runs when the clone is whole. The copy then waits for copy_continue(). May be NULL. */
    void (*on_cloned)(void *arg, struct copying *copy);
    /* `failure` is NULL after a success, and if one of the clone's callbacks has ended the copy. */
    void (*done)(void *arg, enum copy_outcome outcome, const struct reply *failure);
};

void copy_start(const struct copy_options *options);
/* Publishes the copy, or else fails it. */
void copy_continue(struct copying *copy, bool publishes);

#endif
