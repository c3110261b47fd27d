/* background_sort_jobs: the scratch space of a check, and the background jobs that use it. Whatever
 * grows with the store is in a sorter or in the table of directories. The event loop uses only the
 * sorters' buffers; everything that may touch the temporary file, or take long, is a job on another
 * thread.
 *
 * While its job runs, a check stands still: replies that arrive change only the streams and the
 * fetches, which no job uses. If the scratch space fails, so does the check. */
#include "core/check/check_priv.h"

void check_scratch_init(const struct core *core, struct check *check)
{
    uint32_t size = core->config.check_buffer_size;
    scratch_init(&check->scratch, size != 0 ? size : SCRATCH_BUFFER_SIZE);
    for (unsigned id = 0; id < SORTERS; id++)
        sorter_init(&check->sorters[id], &check->scratch);
    check->directories.table.scratch = &check->scratch;
}

static uint64_t file_of(const struct check *check)
{
    enum checkpoint_slot slot = check->checkpoint.slot;
    return slot != SLOT_NONE ? LASTING_FILE_FIRST + slot : check->operation.handle;
}

static void job_run(struct scratch_job *job, struct scratch_file *file)
{
    struct check *check = container_of(job, struct check, job.base);
    check->scratch.file = file;
    check->job.work(check);
    for (unsigned id = 0; id < SORTERS; id++)
        sorter_do_io(&check->sorters[id]);
    if (check->scratch.error != 0)
        scratch_explain(&check->scratch, check->job.problem, sizeof check->job.problem);
    check->scratch.file = NULL;
}

static void job_on_event(struct core *core, const struct core_event *event, struct resume resume)
{
    struct check *check = pool_get(&core->checker->checks, resume.handle);
    assert(check != NULL && check->job.is_running);
    check_on_progress(core, check);
    if (event->more)
        return;
    check->job.is_running = false;
    checkpoint_on_job_end(core, check);
    if (check->scratch.error != 0)
        check_fail(check, "on %s, %s", core->self.name, check->job.problem);
    if (check->is_ended)
        check_release(core, check);
    else
        check_continue(core, check);
}

void check_start_job(struct core *core, struct check *check, void (*work)(struct check *check))
{
    assert(!check->job.is_running);
    check->job.base.run = job_run;
    check->job.work = work;
    check->job.is_running = check->job.has_file = true;
    scratch_job_start(core, file_of(check), &check->job.base,
                      resume_to(job_on_event, check->operation.handle, 0));
}

static void only_serve_sorters(struct check *check)
{
    (void)check;
}

bool check_sorters_ready(struct core *core, struct check *check)
{
    for (unsigned id = 0; id < SORTERS; id++) {
        if (sorter_needs_io(&check->sorters[id])) {
            check_start_job(core, check, only_serve_sorters);
            return false;
        }
    }
    return true;
}

void check_delete_file(struct core *core, struct check *check)
{
    if (check->job.has_file)
        scratch_file_delete(core, file_of(check));
    check->job.has_file = false;
}
