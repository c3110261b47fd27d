/* Works on one entry of the trash list; see trash_job.h. */
#include "tree/trash_job.h"

#include "tree/trash_snapshot.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_trash.h"

#include <stdio.h>
#include <stdlib.h>

struct trash_job {
    struct trash_job_options options;
    struct trash_claim claim;
    char *path;
    uint64_t removed;
    int error;
    char why[TRASH_FAILURE_SIZE_MAX + 1];
};

/* Returns the path of a copy that is built beside `target`; see COPY_PREFIX. The caller frees it.
 */
static char *trash_copy_path(uint64_t id, struct slice target)
{
    const uint8_t *slash = target.size > 0 ? memrchr(target.data, '/', target.size) : NULL;
    size_t size = slash != NULL ? (size_t)(slash + 1 - target.data) : 0;
    char *path = base_alloc(size + sizeof COPY_PREFIX + TRASH_NAME_SIZE);
    if (size > 0)
        memcpy(path, target.data, size);
    trash_name_format(id, stpcpy(path + size, COPY_PREFIX));
    return path;
}

static uint64_t now_s(const struct trash_job *job)
{
    const struct store_face *face = &job->claim.face;
    return (uint64_t)(face->wall_ns(face->arg) / 1000000000);
}

/* Calls `done` and frees the job. Ignores `error`: the nodes correct a stale trash list entry. */
static void job_on_released(void *arg, int error, const char *why)
{
    struct trash_job *job = arg;
    (void)error;
    (void)why;
    job->options.done(job->options.arg, job->error, job->why);
    free(job->path);
    free(job);
}

static void job_end(struct trash_job *job, enum claim_action action, int error, const char *why)
{
    job->error = error;
    snprintf(job->why, sizeof job->why, "%s", error < 0 ? why : "");
    job->claim.entry.failure = slice_str(action == CLAIM_LAPSE ? job->why : "");
    trash_claim_do(&job->claim, action, job_on_released, job);
}

static bool job_on_progress(void *arg, uint64_t removed)
{
    struct trash_job *job = arg;
    job->removed += removed;
    job->claim.entry.removed += removed;
    if (removed > 0)
        job->claim.entry.progress_s = now_s(job);
    return job->options.on_progress == NULL ||
           job->options.on_progress(job->options.arg, job->removed);
}

static void job_on_rescued(void *arg, const char *path)
{
    const struct trash_job *job = arg;
    if (job->options.on_rescued != NULL)
        job->options.on_rescued(job->options.arg, path);
}

static void job_on_reaped(void *arg, int error, const char *why)
{
    job_end(arg,
            error == 0        ? CLAIM_FINISH
            : error == -EINTR ? CLAIM_RELEASE
                              : CLAIM_LAPSE,
            error, why);
}

static bool job_goes_on(void *arg)
{
    return job_on_progress(arg, 0);
}

static void job_on_snapshot(void *arg, int error, const char *why,
                            struct trash_snapshot_status status)
{
    struct trash_job *job = arg;
    if (job->options.on_snapshot != NULL)
        job->options.on_snapshot(job->options.arg,
                                 error == 0 && status.state == TRASH_SNAPSHOT_MISSED ? why : NULL);
    if (error < 0)
        job_on_reaped(job, error, why);
    else if (status.state == TRASH_SNAPSHOT_DUE) /* the tree is not in the trash */
        job_end(job, CLAIM_FINISH, 0, NULL);
    else if (job->options.effort == TRASH_LEAVES_TO_NODES)
        job_end(job, CLAIM_RELEASE, 0, NULL);
    else
        reap_start(&(struct reap_options){.vfs = job->options.vfs,
                                          .id = job->claim.entry.id,
                                          .is_paced = job->options.effort == TRASH_REAPS_PACED,
                                          .on_progress = job_on_progress,
                                          .on_rescued = job_on_rescued,
                                          .done = job_on_reaped,
                                          .arg = job});
}

/* Nothing is deleted before the tree's trash snapshot is settled. */
static void job_reap(struct trash_job *job)
{
    bool reaps = job->options.effort != TRASH_LEAVES_TO_NODES;
    trash_snapshot_start(&(struct trash_snapshot_options){.vfs = job->options.vfs,
                                                          .id = job->claim.entry.id,
                                                          .path = reaps ? job->path : NULL,
                                                          .goes_on = job_goes_on,
                                                          .done = job_on_snapshot,
                                                          .arg = job});
}

/* Continues after an unfinished copy was moved from beside its target to the trash. A copy that is
 * missing there is in the trash already, or was published. */
static void job_on_copy_moved(void *arg, const struct vfs_result *result)
{
    struct trash_job *job = arg;
    if (result->error < 0 && result->error != -ENOENT && result->error != -ENOTDIR) {
        job_end(job, CLAIM_LAPSE, result->error, result->why);
        return;
    }
    job->claim.entry.kind = TRASH_TREE;
    job->claim.entry.progress_s = now_s(job);
    job_reap(job);
}

/* Starts the job's work, unless taking over the entry has failed. On a full disk, a tree is deleted
 * without a claim, but not an unfinished copy, whose owner may be alive. */
static void job_on_claimed(void *arg, int error, const char *why)
{
    struct trash_job *job = arg;
    const struct trash_entry *entry = &job->claim.entry;
    bool is_taken = job->options.claim == CLAIM_TAKE;
    if (error < 0 && is_taken && (error != -ENOSPC || entry->kind == TRASH_COPY)) {
        job->error = error;
        snprintf(job->why, sizeof job->why, "%s", why);
        job_on_released(job, 0, NULL);
    } else if (entry->kind == TRASH_COPY) {
        char name[TRASH_NAME_SIZE], *path = trash_copy_path(entry->id, entry->path);
        trash_name_format(entry->id, name);
        vfs_move_to_trash(job->options.vfs,
                          (struct vfs_path){.text = path, .flags = VFS_FOLLOW_PARENTS},
                          (struct toystore_op){0}, name, job_on_copy_moved, job);
        free(path);
    } else {
        job_reap(job);
    }
}

void trash_job_start(const struct trash_job_options *options)
{
    struct trash_job *job = base_alloc(sizeof *job);
    struct trash_entry *entry = &job->claim.entry;
    job->options = *options;
    job->path = base_string(options->entry.path);
    trash_claim_init(&job->claim, vfs_face(options->vfs), &options->entry);
    snprintf(job->why, sizeof job->why, "%.*s", (int)entry->failure.size,
             entry->failure.size > 0 ? (const char *)entry->failure.data : "");
    entry->path = slice_str(job->path);
    entry->failure = slice_str(job->why);
    if (options->claim == CLAIM_ADD)
        entry->progress_s = now_s(job);
    trash_claim_do(&job->claim, options->claim, job_on_claimed, job);
}
