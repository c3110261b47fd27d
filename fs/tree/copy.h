/* copy: a clone (clone.h) that appears complete and durable, or not at all (PROTOCOL 27).
 *
 * It is listed in the trash list, built beside its target under a name of its own, and then
 * renamed. After a failure it goes into the trash, and after a crash a node moves it there. */
#ifndef TOYSTORE_FS_TREE_COPY_H
#define TOYSTORE_FS_TREE_COPY_H

#include "tree/clone.h"

#define COPY_TARGET_EXISTS "it exists, and is never replaced; name a target that does not exist"

enum copy_outcome {
    COPY_DONE,
    COPY_FAILED,   /* the target was not created */
    COPY_UNDECIDED /* the target may appear, and is then complete */
};

struct copy_options {
    /* `to` and `journal_id` are not used, and `done` is not called. If `on_failure` lets the clone
     * go on, the copy appears without that entry. */
    struct clone_options clone;
    struct vfs *target; /* durable and strict */
    const char *path;   /* of the target, from the root; borrowed */
    /* `failure` is NULL after a success, and if one of the clone's callbacks has ended the copy. */
    void (*done)(void *arg, enum copy_outcome outcome, const struct reply *failure);
};

void copy_start(const struct copy_options *options);

#endif
