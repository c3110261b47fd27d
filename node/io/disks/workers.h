/* workers: threads for disk I/O that may block for a long time, or for ever.
 *
 * A lane is a queue with its own threads, so a hung disk stops only the lanes of that disk. Threads
 * start on demand. All functions are for the event loop's thread. The caller bounds each lane. */
#ifndef TOYSTORE_IO_DISKS_WORKERS_H
#define TOYSTORE_IO_DISKS_WORKERS_H

#include <uv.h>

#include "base/list.h"

struct workers;
struct lane;

enum job_priority { JOB_CLIENT, JOB_BACKGROUND, JOB_PRIORITIES };

/* `run` is called on a thread, and must use only memory that the job owns: the job may outlive
 * everything else. `done` is then called on the loop, never from inside lane_submit(). */
struct job {
    void (*run)(struct job *job);
    void (*done)(struct job *job);
    bool cancelled; /* for `done`: `run` was not called */
    struct list link;
    struct lane *lane;
    uint64_t started_ms;
};

struct workers *workers_new(uv_loop_t *loop);
/* Blocks until a job ends, and calls `done` for all that have. Returns false at `deadline_ms` (see
 * workers_now_ms()), or at once if there is no job. */
bool workers_wait(struct workers *workers, uint64_t deadline_ms);
/* Cancels the queued jobs and waits a few seconds for the running ones. Jobs that are still running
 * then are abandoned with their memory. Call it before the loop ends; it may be called again. */
void workers_stop(struct workers *workers);
void workers_free(struct workers *workers); /* after the loop has ended; also frees the lanes */
uint64_t workers_now_ms(void);

struct lane *lane_new(struct workers *workers, unsigned threads_max);
void lane_submit(struct lane *lane, struct job *job, enum job_priority priority);
void lane_cancel(struct lane *lane);             /* the jobs that have not started */
size_t lane_jobs(const struct lane *lane);       /* submitted, and not yet done */
uint64_t lane_stuck_ms(const struct lane *lane); /* how long its oldest running job has run */

#endif
