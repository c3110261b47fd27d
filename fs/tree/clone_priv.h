/* The state of a clone. clone.c schedules its tasks. clone_entry.c and clone_directory.c carry them
 * out. */
#ifndef TOYSTORE_FS_TREE_CLONE_PRIV_H
#define TOYSTORE_FS_TREE_CLONE_PRIV_H

#include "base/waitq.h"
#include "tree/clone.h"

enum { CLONE_SLOTS = 64 }; /* most entries that one clone copies concurrently */

enum task_state {
    TASK_NEW,      /* the entry has yet to be created in the target */
    TASK_OPEN,     /* the directory exists in the target, and its entries are being copied */
    TASK_COMPLETE, /* the directory has all its entries, and has yet to get its attributes */
    TASK_FAILED    /* the directory could not be copied, so its entries are skipped */
};

/* The copying of one entry of a tree. A task is queued, runs in one of the clone's slots, or is a
 * directory that waits for its entries. */
struct task {
    struct list link; /* link in clone->ready, or in the parent's `waiting` list */
    struct clone *clone;
    struct task *parent; /* task of the parent directory; NULL for the root of the tree */
    enum task_state state;
    enum clone_outcome outcome;
    mode_t kind;
    bool was_there; /* true if a merging clone found the name already in the target */
    /* True if the target already has a different directory of this name: its inode differs from the
     * source's, and so does its owner, group or mode. */
    bool is_substitute;
    struct stat listed; /* source attributes from the listing; complete only for a directory */
    bool may_be_transient;
    struct list waiting; /* tasks of child entries that wait until this directory is created */
    /* Reference count: one for the task's own work and, for a directory, one for the walker and one
     * for each unfinished child. */
    size_t holds;
    /* The directory in the source and its copy; NULL for other file types. */
    struct vfs_node *source, *target;

    /* The task's index in clone->slots. This and the remaining fields are used only while the task
     * runs. */
    unsigned slot;
    struct reply inspected;
    struct vfs_file *file; /* target file that is being written, or NULL */
    uint64_t offset;
    struct toystore_op file_id;
    /* Existing copy of the source file, to which this name is linked; or NULL. */
    struct vfs_node *first_copy;
    /* True if linking to `first_copy` failed with -EXDEV, so the file is copied. */
    bool is_unlinked;
    /* Mtime of a symlink or special file that was already in the target. */
    struct timespec found_mtime;
    struct clone_directory held;
    /* Task for another hard link to the same file, which runs after this one. */
    struct task *next_name;
    /* True while the task counts as a running copy of a large file (clone->large_files). */
    bool is_large;
    char path[];
};

struct clone {
    struct clone_options options;
    struct vfs *target;
    struct walker *walker;
    enum { CLONE_WALKS, CLONE_HAS_WALKED } walk;
    bool is_ended_early;
    struct list ready;
    size_t unfinished; /* number of entries yet to be created in the target (TASK_NEW) */
    struct task *slots[CLONE_SLOTS];
    unsigned running;
    unsigned large_files;
    struct waitq large_waiters;

    /* Contents of the cleanup journal: for each concurrent task (`slots`), the FILEID that was
     * logged last, so that a crash leaves no orphan. */
    struct toystore_op noted[CLONE_SLOTS];
    struct waitq journal_waiters, next_journal_waiters;
    struct reply journal_failure;
};

/* ---- clone.c ---- */
/* Ends the cloning of one entry, so that another can start. `failure` is NULL after a success. */
void task_end(struct task *task, const struct reply *failure);

/* ---- clone_entry.c ---- */
void task_run(struct task *task);
/* Creates the task's name for a file with hard links: links it to the file's existing copy, or else
 * copies the file. Call it only after earlier tasks for the same file have ended. */
void task_take_turn(struct task *task);
/* Returns the path of the task's entry in the target. */
struct vfs_path task_target(const struct task *task);
/* Handles a failed vfs call. Returns false if `result` has no error and skipped no extended
 * attribute. Otherwise returns true, and the caller must not continue the task: it fails or, if a
 * merging clone got -EEXIST, continues with the existing entry. */
bool task_has_failed(struct task *task, const struct vfs_result *result);
/* If the clone has been aborted, fails the task with -EINTR and returns true. */
bool task_is_interrupted(struct task *task);
/* Callback for a task's last vfs call: ends the task `arg` with the call's result. */
vfs_done_fn task_on_done;
/* Returns the attributes for a copy of a file. They borrow from its vfs_inspect() reply. */
struct vfs_attributes clone_attributes(const struct reply *inspected);

/* ---- clone_directory.c ---- */
/* Creates the task's directory in the target, unless it exists, and ends the task. The source must
 * have been inspected. */
void directory_task_open(struct task *task);
/* Copies the source's attributes to the task's target directory, and ends the task. */
void directory_task_complete(struct task *task);

#endif
