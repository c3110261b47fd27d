/* large_value_threads: see large_value_threads.h. */
#include "io/large_value_threads.h"

#include "base/bulk_buffer.h"
#include "core/state/large_value_computation.h"
#include "io/driver_priv.h"

#include <stdlib.h>
#include <unistd.h>

enum { THREADS_MAX = 8, TRIM_MS = 5000 };

struct work_job {
    struct job job;
    struct driver *driver;
    struct work *work;
};

void offload_init(struct offload *offload, uv_loop_t *loop)
{
    long processors = sysconf(_SC_NPROCESSORS_ONLN);
    unsigned threads = (unsigned)min_u64(processors > 0 ? (uint64_t)processors : 1, THREADS_MAX);
    offload->workers = workers_new(loop);
    offload->io = lane_new_bulk(offload->workers, THREADS_MAX);
    offload->computes = lane_new_bulk(offload->workers, threads);
    offload->requests = lane_new(offload->workers, 1);
}

static void work_job_run(struct job *job)
{
    struct work *work = container_of(job, struct work_job, job)->work;
    work->run(work);
}

static void work_job_on_done(struct job *job)
{
    struct work_job *own = container_of(job, struct work_job, job);
    if (!own->driver->closing)
        driver_event(own->driver, &(struct core_event){.type = EVENT_WORKED, .work = own->work});
    free(own);
}

void offload_work(struct driver *driver, struct work *work)
{
    struct work_job *own = base_alloc(sizeof *own);
    *own = (struct work_job){{.run = work_job_run, .done = work_job_on_done}, driver, work};
    offload_job(driver, &own->job);
}

void offload_job(struct driver *driver, struct job *job)
{
    lane_submit(driver->offload.computes, job, JOB_CLIENT);
}

void offload_io(struct driver *driver, struct job *job)
{
    lane_submit(driver->offload.io, job, JOB_CLIENT);
}

void offload_request(struct driver *driver, struct job *job)
{
    lane_submit(driver->offload.requests, job, JOB_CLIENT);
}

void offload_trim(struct offload *offload, uint64_t now_ms)
{
    if (now_ms - offload->trimmed_ms < TRIM_MS)
        return;
    offload->trimmed_ms = now_ms;
    bulk_trim();
}
