/* merge_task: the interface between the queue of merge tasks (merge_tasks.h) and their
 * implementations. One task runs at a time, and has one request in progress. The *loser* is the
 * version that the merge has replaced. */
#ifndef TOYSTORE_CORE_MERGE_MERGE_TASK_H
#define TOYSTORE_CORE_MERGE_MERGE_TASK_H

#include "core/ask/ask.h"
#include "core/state/operation.h"
#include "core/state/state.h"
#include "rules/key.h"

/* The repairs that follow a merge of diverged histories. The characters are stored on disk. Tasks
 * run in this order, so the quick ones that protect data are first. */
enum merge_task_kind {
    TASK_FILE_NAMES = 'a',     /* add the losing version's names to the file record */
    TASK_DIRECTORY_NAME = 'b', /* delete this name of a directory that has another name */
    /* Give a replaced directory a name if it has entries and no name. */
    TASK_REPLACED_DIRECTORY = 'c',
    TASK_REMOVED_DIRECTORY = 'd', /* record a loss if a removed directory has entries and no name */
    TASK_CYCLE = 'e',             /* record a loss if a directory has become its own ancestor */
    TASK_FILE_MODE = 'f',   /* give the file or directory the losing version's mode and owner */
    TASK_FILE_REVIVE = 'g', /* give a file a name if a deletion, which lost, has left it none */
    TASK_FILE_COPY = 'h',   /* copy the losing version to a conflict file */
    TASK_RECEIPT = 'r',     /* publish a receipt that this node's merge tasks are done */
    /* Record a loss unless the node with the losing version publishes its receipt. */
    TASK_WATCH = 'w'
};

struct merge_task {
    struct operation operation;
    struct arena arena; /* allocations that last as long as the task */
    enum merge_task_kind kind;
    struct slice key;
    struct version loser;
    /* For TASK_FILE_MODE, the winning version's attributes; NULL if release 0.4.0 stored the
     * task. */
    const struct toystore_attributes *winner;
    struct slice sibling_key;        /* directory entry that merge_sibling_put() is writing */
    void *state;                     /* private state of the task's implementation, in the arena */
    void (*free_state)(void *state); /* releases what `state` owns; may be NULL */
};

enum merge_task_result { TASK_DONE, TASK_LOST, TASK_REPEAT, TASK_WAITS };

/* The state of merge_completion_receipt.c that outlasts a task. */
struct merge_receipts {
    /* True while the timer `busy` is set, which puts a receipt that this node is still merging. */
    bool is_due;
    struct timer busy;
    /* Node whose receipt, the record that its merge tasks are done, the last TASK_WATCH waited
     * for. */
    node_id awaited;
    /* Version of the awaited node's record of merge progress (receipt), as last read. */
    struct op_id version;
    uint64_t silent_since_us;
};

struct merge_receipts *merge_receipts(const struct core *core);
/* Starts to put an empty merge progress record (receipt) periodically, which shows the other
 * replicas that this node is still working on its merge tasks. */
void merge_receipt_note_busy(struct core *core);
/* Stores a merge task that gives `winner`, which is at `key`, the mode and owner of `loser` if
 * those should prevail. Records a loss if it is unknown which should. */
void merge_task_keep_access(struct core *core, struct slice key, const struct version *winner,
                            const struct version *loser);

struct merge_task *merge_task_current(const struct core *core);
/* Ends the current merge task. TASK_LOST records a loss at its key; TASK_REPEAT begins it again.
 * TASK_WAITS also begins it again, without a limit on the repetitions. */
void merge_task_end(struct core *core, enum merge_task_result result);
/* Retries the current merge task's step after a pause. Ends the task, and records a data loss, if
 * the step keeps failing although all storage nodes run. */
void merge_task_retry(struct core *core);
/* Like merge_task_retry(), for data that the replicas lack, perhaps because its partition is still
 * merging. All tasks share one budget of such retries, which lasts some seconds. */
void merge_task_on_missing(struct core *core);
/* Resets the current merge task's failure count, so that a long task keeps its retries. */
void merge_task_note_progress(struct core *core);
/* Calls merge_task_retry() and returns true, unless the status is OK, NOT_FOUND or CONFLICT. */
bool merge_task_has_failed(struct core *core, const struct toystore_result *result);

/* For the running merge task, merge_task_get() reads `key` from a strict quorum, and
 * merge_task_put() writes it durably if its current version is `over` (zero: if it has none). */
void merge_task_get(struct core *core, struct slice key, ask_done_fn *done);
void merge_task_put(struct core *core, struct slice key, const struct version *version,
                    struct toystore_op over, ask_done_fn *done);
/* Put callback that ends the running merge task, or repeats it after a conflict or failure. */
void merge_task_on_last_put(struct core *core, uint64_t handle,
                            const struct toystore_result *result);

/* Returns true if the file may get a conflict sibling. S3 object versions and uploads may not. */
bool merge_sibling_is_possible(const struct toystore_attributes *attributes, struct slice record);
/* Returns the conflict sibling's op id. Its session is a hash of the losing version's op id. */
struct op_id merge_sibling_op(const struct merge_task *task);
/* Stores a reference to a file record as a sibling of the directory entry `key`, and then ends the
 * current merge task. `key` must be in the task's arena. */
void merge_sibling_put(struct core *core, struct slice key,
                       const struct toystore_attributes *attributes);

/* Each starts the current `task` of one kind (enum merge_task_kind). merge_directory_begin() starts
 * the tasks that repair a directory's names after a merge. */
void merge_directory_begin(struct core *core, struct merge_task *task);
void merge_cycle_begin(struct core *core, struct merge_task *task);
void merge_record_begin(struct core *core, struct merge_task *task);
void merge_revive_begin(struct core *core, struct merge_task *task);
void merge_copy_begin(struct core *core, struct merge_task *task);
void merge_receipt_begin(struct core *core, struct merge_task *task);
void merge_watch_begin(struct core *core, struct merge_task *task);

#endif
