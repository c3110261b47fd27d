/* merge_task: what the queue of merge tasks (merge_tasks.c) shares with the files that carry them
 * out. One task runs at a time, and has one request in progress. */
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
    TASK_FILE_MODE = 'f',          /* give the file the loser's mode and owner */
    TASK_FILE_REVIVE = 'g', /* give the file a name if the loser, a deletion, has left none */
    TASK_FILE_COPY = 'h'    /* copy the loser to a conflict file */
};

struct merge_task {
    struct operation operation;
    struct arena arena; /* lasts as long as the task */
    enum merge_task_kind kind;
    struct slice key;
    struct version loser;
    struct slice sibling_key;        /* of merge_sibling_put() */
    void *state;                     /* of the file that carries it out; in the arena */
    void (*free_state)(void *state); /* may be NULL */
};

enum merge_task_result { TASK_DONE, TASK_LOST, TASK_REPEAT };

struct merge_task *merge_task_current(const struct core *core);
/* Ends the current task. TASK_LOST records a loss at its key; TASK_REPEAT begins it again. */
void merge_task_end(struct core *core, enum merge_task_result result);
/* Enters the task's state again after a pause. Gives the task up as a loss if it keeps failing
 * although all storage nodes run. */
void merge_task_retry(struct core *core);
/* Like merge_task_retry(), for data that the replicas lack. The other partitions get some seconds
 * to finish their merges, but all tasks share those. */
void merge_task_on_missing(struct core *core);
/* Forgets the failures so far, in a task whose number of requests has no bound. */
void merge_task_note_progress(struct core *core);
/* Calls merge_task_retry() and returns true, unless the status is OK, NOT_FOUND or CONFLICT. */
bool merge_task_has_failed(struct core *core, const struct toystore_result *result);

/* A strict get, and a durable put over the version `over`, or over nothing if that is zero. */
void merge_task_get(struct core *core, struct slice key, ask_done_fn *done);
void merge_task_put(struct core *core, struct slice key, const struct version *version,
                    struct toystore_op over, ask_done_fn *done);
/* The callback of a task's last put. Repeats the task after a conflict. */
void merge_task_on_last_put(struct core *core, uint64_t handle,
                            const struct toystore_result *result);

/* Returns false for the record of an object version or an upload, whose names have no siblings. */
bool merge_sibling_is_possible(const struct toystore_attributes *attributes, struct slice record);
/* Returns an op id that follows from the loser's, and is the only one of its session. */
struct op_id merge_sibling_op(const struct merge_task *task);
/* Adds a reference with these attributes to the name `key`, which must be in the task's arena, and
 * then ends the task. */
void merge_sibling_put(struct core *core, struct slice key,
                       const struct toystore_attributes *attributes);

/* Each begins the current task, which has one of its kinds. */
void merge_directory_begin(struct core *core, struct merge_task *task);
void merge_cycle_begin(struct core *core, struct merge_task *task);
void merge_record_begin(struct core *core, struct merge_task *task);
void merge_revive_begin(struct core *core, struct merge_task *task);
void merge_copy_begin(struct core *core, struct merge_task *task);

#endif
