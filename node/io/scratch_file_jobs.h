/* scratch_file_jobs: carries out ACTION_SCRATCH (core/state/scratch_file_job.h) on threads of its
 * own.
 *
 * The files are in the data directory, or without one, in the directory for temporary files. */
#ifndef TOYSTORE_IO_SCRATCH_FILE_JOBS_H
#define TOYSTORE_IO_SCRATCH_FILE_JOBS_H

#include "io/disks/disk_io_threads.h"

struct action;
struct driver;

struct scratch_jobs {
    /* Queue and threads of the jobs; NULL before the first job, when the other fields are not set
     * up. */
    struct lane *lane;
    struct list files;
    uv_timer_t progress_timer;
};

void scratch_jobs_act(struct driver *driver, const struct action *action);
/* Returns the bytes that the jobs' temporary files take in the data directory. */
uint64_t scratch_jobs_disk_bytes(const struct driver *driver);
/* Makes the running jobs fail, so that they end soon. Call it before workers_stop(). */
void scratch_jobs_cancel(struct scratch_jobs *jobs);
/* Closes the files, after the workers have stopped. Returns false if a job has been abandoned on a
 * hung disk: it may still use the core's memory. */
bool scratch_jobs_free(struct scratch_jobs *jobs);

#endif
