/* scratch_file_jobs: see scratch_file_jobs.h. */
#include "io/scratch_file_jobs.h"

#include "core/state/scratch_file_job.h"
#include "io/driver_priv.h"
#include "io/persistent_scratch_file.h"
#include "io/temporary_file.h"

#include <stdlib.h>

enum { THREADS_MAX = 4, PROGRESS_MS = 1000 };

struct job_file {
    struct list link;
    struct driver *driver;
    uint64_t id;
    struct temporary_file temporary;
    struct lasting_disk_file lasting; /* used only if the file is one that survives restarts */
    enum { FILE_IDLE, FILE_IN_JOB, FILE_CLOSING } state;
    struct job job;
    struct scratch_job *core_job;
    struct resume resume;
    uint64_t reported_transfers;
};

static struct job_file *file_of(struct list *link)
{
    return container_of(link, struct job_file, link);
}

static void close_run(struct job *job)
{
    temporary_file_close(&container_of(job, struct job_file, job)->temporary);
}

static void close_on_done(struct job *job)
{
    struct job_file *file = container_of(job, struct job_file, job);
    temporary_file_close(&file->temporary); /* if the job was cancelled */
    list_remove(&file->link);
    free(file);
}

static void file_close(struct job_file *file)
{
    file->state = FILE_CLOSING;
    file->job = (struct job){.run = close_run, .done = close_on_done};
    lane_submit(file->driver->scratch.lane, &file->job, JOB_BACKGROUND);
}

static void job_run(struct job *job)
{
    struct job_file *file = container_of(job, struct job_file, job);
    bool lasts = file->id >= LASTING_FILE_FIRST;
    file->core_job->run(file->core_job, lasts ? &file->lasting.base.file : &file->temporary.file);
}

static void job_on_done(struct job *job)
{
    struct job_file *file = container_of(job, struct job_file, job);
    file->state = FILE_IDLE;
    if (file->driver->closing)
        return;
    if (file->temporary.is_cancelled)
        file_close(file);
    driver_event(file->driver, &(struct core_event){.type = EVENT_SCRATCH, .resume = file->resume});
}

static void progress_on_timer(uv_timer_t *timer)
{
    struct driver *driver = timer->data;
    if (list_empty(&driver->scratch.files))
        uv_timer_stop(timer);
    LIST_EACH(link, &driver->scratch.files)
    {
        struct job_file *file = file_of(link);
        uint64_t transfers = file->temporary.transfers;
        if (file->state == FILE_IN_JOB && transfers != file->reported_transfers && !driver->closing)
            driver_event(driver, &(struct core_event){
                                     .type = EVENT_SCRATCH, .resume = file->resume, .more = true});
        file->reported_transfers = transfers;
    }
}

static struct job_file *file_get(struct driver *driver, uint64_t id)
{
    struct scratch_jobs *jobs = &driver->scratch;
    if (jobs->lane == NULL) {
        jobs->lane = lane_new_bulk(driver->offload.workers, THREADS_MAX);
        list_init(&jobs->files);
        uv_timer_init(&driver->loop, &jobs->progress_timer);
        jobs->progress_timer.data = driver;
    }
    LIST_EACH(link, &jobs->files)
    if (file_of(link)->id == id && !file_of(link)->temporary.is_cancelled)
        return file_of(link);
    struct job_file *file = base_alloc(sizeof *file);
    file->driver = driver;
    file->id = id;
    temporary_file_init(&file->temporary, driver->ledger.data);
    if (id >= LASTING_FILE_FIRST)
        lasting_file_init(&file->lasting, &file->temporary, (unsigned)(id - LASTING_FILE_FIRST),
                          driver->ledger.data != NULL);
    list_push_back(&jobs->files, &file->link);
    uv_timer_start(&jobs->progress_timer, progress_on_timer, PROGRESS_MS, PROGRESS_MS);
    return file;
}

void scratch_jobs_act(struct driver *driver, const struct action *action)
{
    struct job_file *file = file_get(driver, action->conn);
    if (action->scratch_job == NULL) {
        file->temporary.is_cancelled = true;
        if (file->state == FILE_IDLE)
            file_close(file);
        return;
    }
    assert(file->state == FILE_IDLE);
    file->state = FILE_IN_JOB;
    file->core_job = action->scratch_job;
    file->resume = action->resume;
    file->temporary.reserve = driver->ledger.reserve;
    file->job = (struct job){.run = job_run, .done = job_on_done};
    lane_submit(driver->scratch.lane, &file->job, JOB_BACKGROUND);
}

uint64_t scratch_jobs_disk_bytes(const struct driver *driver)
{
    if (driver->ledger.data == NULL)
        return 0;
    uint64_t bytes = lasting_files_bytes(driver->ledger.data);
    if (driver->scratch.lane == NULL)
        return bytes;
    LIST_EACH(link, &driver->scratch.files)
    bytes += file_of(link)->id < LASTING_FILE_FIRST ? file_of(link)->temporary.size : 0;
    return bytes;
}

void scratch_jobs_cancel(struct scratch_jobs *jobs)
{
    if (jobs->lane == NULL)
        return;
    LIST_EACH(link, &jobs->files)
    file_of(link)->temporary.is_cancelled = true;
}

bool scratch_jobs_free(struct scratch_jobs *jobs)
{
    bool has_all = true;
    if (jobs->lane == NULL)
        return true;
    LIST_EACH(link, &jobs->files)
    {
        struct job_file *file = file_of(link);
        has_all = has_all && file->state != FILE_IN_JOB;
        if (file->state == FILE_IDLE)
            close_on_done(&file->job);
    }
    return has_all;
}
