/* disk_io_threads: threads for disk I/O that may block for a long time, or for ever.
 *
 * A lane is a queue with its own threads, so a hung disk stops only the lanes of that disk. Threads
 * start on demand. All functions are for the event loop's thread. The caller bounds each lane. */
#ifndef TOYSTORE_IO_DISKS_DISK_IO_THREADS_H
#define TOYSTORE_IO_DISKS_DISK_IO_THREADS_H

#include <uv.h>

#include "base/list.h"
#include "base/clock.h"

struct workers;
struct lane;

enum job_priority { JOB_CLIENT, JOB_BACKGROUND, JOB_PRIORITIES };

/* `run` is called on a thread, and must use only memory that the job owns: the job may outlive
 * everything else. `done` is then called on the loop, never from inside lane_submit(). */
struct job {
    void (*run)(struct job *job);
    void (*done)(struct job *job);
    bool cancelled; /* true if `done` is called without `run`, because the job was cancelled */
    struct list link;
    struct lane *lane;
    uint64_t started_ms;
};

struct workers *workers_new(uv_loop_t *loop);
/* Blocks until a job ends, and calls `done` for all that have. Returns false at `deadline_ms` (see
 * monotonic_ms()), or at once if there is no job. */
bool workers_wait(struct workers *workers, uint64_t deadline_ms);
/* Cancels the queued jobs and waits a few seconds for the running ones. Jobs that are still running
 * then are abandoned with their memory. Call it before the loop ends; it may be called again. */
void workers_stop(struct workers *workers);
/* Joins the threads and frees the workers and their lanes, unless jobs were abandoned. Call it
 * after the loop has ended. */
void workers_free(struct workers *workers);

struct lane *lane_new(struct workers *workers, unsigned threads_max);
/* Like lane_new(), for jobs that keep a CPU busy. Its threads have a lower scheduling priority. */
struct lane *lane_new_bulk(struct workers *workers, unsigned threads_max);
void lane_submit(struct lane *lane, struct job *job, enum job_priority priority);
/* Cancels the lane's jobs that have not started. Their `done` is still called. */
void lane_cancel(struct lane *lane);
/* Returns the number of the lane's jobs that were submitted and are not yet done. */
size_t lane_jobs(const struct lane *lane);
/* Returns how long the lane's oldest running job has run, or 0 if none is running. */
uint64_t lane_stuck_ms(const struct lane *lane);

#endif
