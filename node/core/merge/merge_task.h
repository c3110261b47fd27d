/* merge_task: the interface between the queue of merge tasks (merge_tasks.h) and their
 * implementations. One task runs at a time, and has one request in progress. The *loser* is the
 * version that the merge has replaced. */
#ifndef TOYSTORE_CORE_REPORT_MERGE_TASK_H
#define TOYSTORE_CORE_REPORT_MERGE_TASK_H

#include "core/ask/ask.h"
#include "core/state/operation.h"
#include "core/state/state.h"
#include "rules/key.h"

/* The characters are stored. Tasks run in this order, so the quick ones that protect data are
 * first. */
enum merge_task_kind {
    TASK_FILE_NAMES = 'a',         /* list the loser's names in the file record */
    TASK_DIRECTORY_NAME = 'b',     /* delete the name if its directory has another */
    TASK_REPLACED_DIRECTORY = 'c', /* give the loser a name if it has entries and no name */
    TASK_REMOVED_DIRECTORY = 'd',  /* record a loss in the same case */
    TASK_CYCLE = 'e',              /* record a loss if the directory is below itself */
    TASK_FILE_MODE = 'f',          /* give the file or directory the loser's mode and owner */
    TASK_FILE_REVIVE = 'g', /* give the file a name if the loser, a deletion, has left none */
    TASK_FILE_COPY = 'h',   /* copy the loser to a conflict file */
    TASK_RECEIPT = 'r',     /* store that the tasks above are done */
    TASK_WATCH = 'w'        /* record a loss unless the node that has the loser stores that */
};

struct merge_task {
    struct operation operation;
    struct arena arena; /* lasts as long as the task */
    enum merge_task_kind kind;
    struct slice key;
    struct version loser;
    const struct toystore_attributes *winner; /* of TASK_FILE_MODE; NULL if 0.4.0 has stored it */
    struct slice sibling_key;                 /* of merge_sibling_put() */
    void *state;                              /* of the file that carries it out; in the arena */
    void (*free_state)(void *state);          /* may be NULL */
};

enum merge_task_result { TASK_DONE, TASK_LOST, TASK_REPEAT, TASK_WAITS };

/* The state of merge_receipt.c that outlasts a task. */
struct merge_receipts {
    bool is_due; /* `busy` is set */
    struct timer busy;
    node_id awaited;      /* by the last watch */
    struct op_id version; /* of its receipt */
    uint64_t silent_since_us;
};

struct merge_receipts *merge_receipts(const struct core *core);
/* Has this node show the other replicas that it is working, until it puts its receipt. */
void merge_receipt_note_busy(struct core *core);
/* Stores a task that gives `winner`, which is at `key`, the permissions of `loser` if those are to
 * stay. Records a loss if it is unknown which are. */
void merge_task_keep_access(struct core *core, struct slice key, const struct version *winner,
                            const struct version *loser);

struct merge_task *merge_task_current(const struct core *core);
/* Ends the current task. TASK_LOST records a loss at its key; TASK_REPEAT begins it again.
 * TASK_WAITS does so too, however often it is needed. */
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

/* These read `key` from a strict quorum, and write it durably if its current version is `over`
 * (zero: if it has none), for the running merge task. */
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

/* The entry points of the kinds of merge task. Each starts `task`, which is the current one. */
void merge_directory_begin(struct core *core, struct merge_task *task);
void merge_cycle_begin(struct core *core, struct merge_task *task);
void merge_record_begin(struct core *core, struct merge_task *task);
void merge_revive_begin(struct core *core, struct merge_task *task);
void merge_copy_begin(struct core *core, struct merge_task *task);
void merge_receipt_begin(struct core *core, struct merge_task *task);
void merge_watch_begin(struct core *core, struct merge_task *task);

#endif
