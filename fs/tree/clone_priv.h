/* The state of a clone. clone.c schedules its tasks. clone_entry.c and clone_directory.c carry them
 * out. */
#ifndef TOYSTORE_FS_TREE_CLONE_PRIV_H
#define TOYSTORE_FS_TREE_CLONE_PRIV_H

#include "base/waitq.h"
#include "tree/clone.h"

enum { CLONE_SLOTS = 64 }; /* tasks that run at once */

enum task_state {
    TASK_NEW,      /* its entry is to be created */
    TASK_OPEN,     /* a directory that takes entries */
    TASK_COMPLETE, /* a directory that is to get its attributes */
    TASK_FAILED    /* nothing is created below it */
};

/* One entry of the tree. It is queued, runs in a slot, or is an open directory. */
struct task {
    struct list link; /* in clone->ready, or in the `waiting` of another task */
    struct clone *clone;
    struct task *parent; /* NULL for the top */
    enum task_state state;
    enum clone_outcome outcome;
    mode_t kind;
    bool was_there;     /* a merging clone has found the name in the target */
    bool is_substitute; /* see struct clone_entry */
    struct stat listed; /* the source; complete only for a directory */
    bool may_be_transient;
    struct list waiting; /* the entries of a directory that has yet to be created */
    size_t holds; /* of a directory: its own creation, the walker, and each unfinished entry */
    struct vfs_node *source, *target; /* of a directory */

    /* While it runs. */
    unsigned slot;
    struct reply inspected;
    struct vfs_file *file; /* that is being written */
    uint64_t offset;
    struct toystore_op file_id;
    struct vfs_node *first_copy; /* of the file, if the target has one */
    bool is_unlinked;            /* the link to that copy was refused */
    struct timespec found_mtime; /* of a link or special file that was there */
    struct clone_directory held;
    struct task *next_name; /* another name of the file, which waits in its slot for this task */
    bool is_large;          /* counted in clone->large_files */
    char path[];
};

struct clone {
    struct clone_options options;
    struct vfs *target;
    struct walker *walker;
    enum { CLONE_WALKS, CLONE_HAS_WALKED } walk;
    bool is_ended_early;
    struct list ready;
    size_t unfinished; /* tasks in the state TASK_NEW */
    struct task *slots[CLONE_SLOTS];
    unsigned running;
    unsigned large_files;
    struct waitq large_waiters;

    /* The journal has one FILEID for each slot: that of the last task which needed a note. */
    struct toystore_op noted[CLONE_SLOTS];
    struct waitq journal_waiters, next_journal_waiters;
    struct reply journal_failure;
};

/* ---- clone.c ---- */
/* Ends the cloning of one entry, so that another can start. `failure` is NULL after a success. */
void task_end(struct task *task, const struct reply *failure);

/* ---- clone_entry.c ---- */
void task_run(struct task *task);
/* Continues a task for a file with hard links, when no task for another of its names is ahead. */
void task_take_turn(struct task *task);
/* Returns the path of the task's entry in the target. */
struct vfs_path task_target(const struct task *task);
/* If `result` is an error or has skipped an extended attribute, takes the task over and returns
 * true. The task then fails, unless a merging clone has met an existing name. */
bool task_has_failed(struct task *task, const struct vfs_result *result);
/* Likewise, if the clone has been ended early. */
bool task_is_interrupted(struct task *task);
/* Ends the task that is its `arg` with the result. */
vfs_done_fn task_on_done;
/* Returns the attributes for a copy of a file. They borrow from its vfs_inspect() reply. */
struct vfs_attributes clone_attributes(const struct reply *inspected);

/* ---- clone_directory.c ---- */
/* Creates the directory of an inspected task, unless it was there, and ends the task. */
void directory_task_open(struct task *task);
/* Gives the directory its attributes, and ends the task. */
void directory_task_complete(struct task *task);

#endif
