/* scratch_file_job: work on more data than fits into memory (base/scratch_file.h).
 *
 * The driver runs a job on a thread that may block, and lends it a temporary file. The core names
 * the file by an id. The file is created by its first write. Only a *lasting* file outlives the
 * process. */
#ifndef TOYSTORE_CORE_STATE_SCRATCH_FILE_JOB_H
#define TOYSTORE_CORE_STATE_SCRATCH_FILE_JOB_H

#include "base/scratch_file.h"
#include "core/state/state.h"

/* A scratch file that survives restarts, with its checkpoint. The calls block, and return 0 or a
 * negative errno. */
struct lasting_file {
    struct scratch_file file;
    /* Makes the file durable, and then atomically replaces its checkpoint. After an error, either
     * checkpoint may be in force. */
    int (*save)(struct lasting_file *file, struct slice checkpoint);
    /* Appends the checkpoint to `out`. -ENOENT: there is none. */
    int (*load)(struct lasting_file *file, struct buf *out);
    /* Deletes the checkpoint, and empties the file. */
    void (*discard)(struct lasting_file *file);
};

/* Scratch files that survive restarts have the highest ids, from LASTING_FILE_FIRST on. */
enum { LASTING_FILES = 3 };
#define LASTING_FILE_FIRST (UINT64_MAX - LASTING_FILES + 1)

struct scratch_job {
    /* Does the job, on a thread. Uses only memory that the core leaves alone until the job has
     * ended. Its result depends only on that memory and on the file, so the core stays
     * deterministic. */
    void (*run)(struct scratch_job *job, struct scratch_file *file);
};

/* Runs `job` (borrowed) on a thread, with the temporary file `file`: one job per file at a time.
 * `resume` gets EVENT_SCRATCH at the end, and may get some with `more` on progress. */
static inline void scratch_job_start(struct core *core, uint64_t file, struct scratch_job *job,
                                     struct resume resume)
{
    struct action *action = core_act(core, ACTION_SCRATCH);
    action->conn = file;
    action->scratch_job = job;
    action->resume = resume;
}

/* Deletes the temporary file of scratch jobs, or only closes one that survives restarts. The I/O of
 * a running job fails with -ECANCELED. */
static inline void scratch_file_delete(struct core *core, uint64_t file)
{
    core_act(core, ACTION_SCRATCH)->conn = file;
}

#endif
