/* Creates the members of an archive in the store; see extract.h.
 *
 * Commits of regular files overlap, because each one waits for round trips and disk syncs. They are
 * always for different names in one directory, so their order cannot matter. Every other member
 * waits until they have ended. */
#include "backup/extract.h"

#include "base/quote.h"
#include "backup/bucket_access.h"
#include "backup/bucket_restore.h"
#include "backup/deletions.h"
#include "backup/extract_access.h"
#include "backup/extract_job.h"
#include "backup/placement.h"

#include "client/spill.h"
#include "fs/core/store/acl.h"
#include "vfs/vfs_handle.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* What a directory gets at the end of the archive. Its ACL and its handle follow. */
struct directory_times {
    struct timespec atime, mtime;
    unsigned set; /* VFS_SET_ bits */
    mode_t mode;
    uint32_t acl_size;
    bool stays_narrow; /* it also lacks `mode` and the ACL */
    bool has_acl;
};

bool extraction_can_continue(const struct extraction *extraction)
{
    return !store_io_failed(extraction->io) && !spill_has_failed();
}

/* ---- outcomes ---- */

static void record_failure(struct extraction *extraction, const char *path, mode_t kind,
                           const char *why)
{
    path_map_put(&extraction->failed, slice_str(path), BYTES_OF(kind));
    extraction->failures++;
    progress_end(&extraction->progress);
    if (!store_io_failed(extraction->io))
        report_path(path, why);
}

/* Records that the member at `path` was restored: forgets any failure, pending deletion, outward
 * link or directory times of the file that had this name before. Reports a skipped extended
 * attribute as a failure. */
static void record_success(struct extraction *extraction, const char *path,
                           const struct reply *last_call)
{
    if (last_call->xattr_error < 0) {
        fprintf(stderr, "toystore: %s: restored without extended attribute %s: %s\n",
                quote_name(path), quote_name(last_call->text), strerror(-last_call->xattr_error));
        extraction->failures++;
    }
    store_io_note_progress(extraction->io);
    path_map_remove(&extraction->failed, path);
    path_map_remove(&extraction->deletions, path);
    path_map_remove(&extraction->outward, path);
    path_map_remove(&extraction->directories, path);
}

static bool leads_outward(const char *target)
{
    char *clean = path_clean(target);
    bool outward = clean == NULL || *target == '/';
    free(clean);
    return outward;
}

static void record_directory(const struct job *job)
{
    struct extraction *extraction = job->extraction;
    const struct member *member = job->member;
    const struct vfs_xattr *acl = job->stays_narrow ? member_xattr(member, ACL_ACCESS) : NULL;
    struct buf record = {0};
    struct directory_times late = {.atime = member->attr.st_atim,
                                   .mtime = member->attr.st_mtim,
                                   .set = member_times(member),
                                   .mode = member->attr.st_mode,
                                   .acl_size = acl ? (uint32_t)acl->value.size : 0,
                                   .stays_narrow = job->stays_narrow,
                                   .has_acl = acl != NULL};
    buf_append(&record, &late, sizeof late);
    if (acl)
        buf_append(&record, acl->value.data, acl->value.size);
    vfs_handle_of(job->call.node, &record);
    placement_note(extraction, job->call.node);
    path_map_put(&extraction->directories, slice_str(member->path), buf_slice(&record));
    buf_free(&record);
    if (extraction->settings && member->has_settings && *member->path)
        settings_restore_directory(extraction->settings, member->path, job->call.node,
                                   &member->settings);
}

static void record_job(struct job *job, int error)
{
    struct extraction *extraction = job->extraction;
    const struct member *member = job->member;
    if (error < 0) {
        record_failure(extraction, member->path, member_is_directory(member) ? S_IFDIR : S_IFREG,
                       job->why ? job->why : job->call.why);
        return;
    }
    record_success(extraction, member->path, &job->call);
    extraction->progress.files += !member_is_directory(member);
    if (member_is_directory(member))
        record_directory(job);
    else
        placement_forget(extraction, member->path);
    if (member->kind == MEMBER_FILE && member->target && leads_outward(member->target))
        path_map_add(&extraction->outward, member->path);
}

/* ---- commits in progress ---- */

static struct commit *commit_at(struct extraction *extraction, uint64_t number)
{
    return &extraction->commits[number % COMMITS_MAX];
}

static void finish_oldest_commit(struct extraction *extraction)
{
    struct commit *commit = commit_at(extraction, extraction->commits_ended++);
    if (store_io_wait(extraction->io, &commit->reply) < 0) {
        record_failure(extraction, commit->path, S_IFREG, commit->reply.why);
    } else {
        record_success(extraction, commit->path, &commit->reply);
        placement_forget(extraction, commit->path);
        extraction->progress.files++;
    }
    reply_clear(&commit->reply);
    free(commit->path);
}

static void finish_commits(struct extraction *extraction)
{
    while (extraction->commits_ended < extraction->commits_started)
        finish_oldest_commit(extraction);
}

static bool is_independent(struct extraction *extraction, const char *path)
{
    for (uint64_t i = extraction->commits_ended; i < extraction->commits_started; i++) {
        const char *other = commit_at(extraction, i)->path;
        if (strcmp(path, other) == 0 || !slice_equal(path_parent(path), path_parent(other)))
            return false;
    }
    return true;
}

static void extract_regular_file(struct extraction *extraction, struct tar_reader *reader,
                                 const struct member *member)
{
    if (!is_independent(extraction, member->path))
        finish_commits(extraction);
    else if (extraction->commits_started - extraction->commits_ended == COMMITS_MAX)
        finish_oldest_commit(extraction);
    struct commit *commit = commit_at(extraction, extraction->commits_started);
    struct job job;
    int error = job_begin(&job, extraction, member);
    if (error == 0)
        error = job_start_regular_file(&job, reader, &commit->reply);
    if (error == 0) {
        commit->path = base_string(slice_str(member->path));
        extraction->commits_started++;
    } else {
        record_job(&job, error);
    }
    job_free(&job);
}

/* ---- members ---- */

static void note_deletion(void *arg, const char *path)
{
    struct extraction *extraction = arg;
    path_map_add(&extraction->deletions, path);
    placement_forget(extraction, path);
}

static void extract_other_file(struct extraction *extraction, const struct member *member)
{
    struct job job;
    int error = job_begin(&job, extraction, member);
    if (error == 0)
        error = member->kind == MEMBER_HARD_LINK ? job_make_hard_link(&job)
                : member_is_directory(member)    ? job_make_directory(&job, extraction->existing)
                                                 : job_make_special(&job);
    record_job(&job, error);
    job_free(&job);
}

void extract_member(struct extraction *extraction, struct tar_reader *reader,
                    const struct member *member)
{
    bool is_regular = member->kind == MEMBER_FILE && S_ISREG(member->attr.st_mode);
    if (!is_regular)
        finish_commits(extraction);
    if (member->kind == MEMBER_DELETION_LIST) {
        extraction->is_increment = true;
        tar_reader_deletions(reader, note_deletion, extraction);
        return;
    }
    if (member->kind == MEMBER_LOST_LIST) {
        tar_reader_report_lost(reader, "");
        return;
    }
    if (member->kind == MEMBER_BUCKET) {
        bucket_restore_member(extraction->versions, reader, member);
        return;
    }
    if (extraction->keeps_top && *member->path == '\0' && member_is_directory(member))
        return;
    struct narrowed_member room = {0};
    member = extract_access_limit(extraction, member, &room);
    if (member == NULL)
        extraction->failures++;
    else if (is_regular)
        extract_regular_file(extraction, reader, member);
    else
        extract_other_file(extraction, member);
    narrowed_member_free(&room);
}

void extract_enclosing_directory(struct extraction *extraction, const struct member *member)
{
    struct job job;
    struct narrowed_member room = {0};
    finish_commits(extraction);
    int error = job_begin(&job, extraction, extract_access_limit(extraction, member, &room));
    if (error == 0)
        error = job_make_directory(&job, VFS_EXCLUSIVE);
    if (error != -EEXIST)
        record_job(&job, error);
    job_free(&job);
    narrowed_member_free(&room);
}

/* ---- the end of an archive ---- */

/* Sets the attributes of the directory `handle`. Returns 0 or -errno, with the cause in `call`. */
static int set_directory(struct store_io *io, struct slice handle,
                         const struct vfs_attributes *attributes, struct reply *call)
{
    vfs_stat_handle(io->vfs, handle, reply_store, call);
    if (store_io_wait(io, call) < 0)
        return call->error;
    struct vfs_node *node = vfs_node_ref(call->node);
    reply_clear(call);
    vfs_set(io->vfs, (struct vfs_path){.at = node}, attributes, reply_store, call);
    int error = store_io_wait(io, call);
    vfs_node_unref(node);
    return error;
}

static void finish_directory(struct extraction *extraction, const char *path, struct slice record,
                             bool all_done)
{
    struct directory_times late;
    struct reply call = {0};
    struct slice rest = sorter_value_take(record, &late, sizeof late);
    struct vfs_xattr acl = {ACL_ACCESS, slice_of(rest.data, late.acl_size)};
    struct slice handle = slice_of(rest.data + late.acl_size, rest.size - late.acl_size);
    struct vfs_attributes attributes = {
        .set = late.set,
        .attr = {.st_mode = late.mode, .st_atim = late.atime, .st_mtim = late.mtime}};
    if (late.stays_narrow && all_done) {
        attributes.set |= VFS_SET_MODE | VFS_SET_XATTRS_BELOW;
        attributes.xattr_prefix = ACL_ACCESS;
        attributes.xattrs = &acl;
        attributes.xattr_count = late.has_acl;
    } else if (late.stays_narrow) {
        report_path(path, "gets its wider permissions only when all of the archive is restored");
    }
    if (store_io_failed(extraction->io))
        return;
    int error = set_directory(extraction->io, handle, &attributes, &call);
    bool deleted = error == -ENOENT || error == -ESTALE;
    if (error < 0 && !deleted) {
        fprintf(stderr, "toystore: %s: cannot set its attributes: %s\n", quote_name(path),
                quote_text(call.why));
        extraction->failures++;
    }
    reply_clear(&call);
}

static void finish_directories(struct extraction *extraction, bool all_done)
{
    struct path_sorter directories;
    path_map_sort(&extraction->directories, PATHS_PARENTS_FIRST, &directories);
    path_map_free(&extraction->directories);
    while (path_sorter_next(&directories))
        finish_directory(extraction, directories.path, directories.value, all_done);
    path_sorter_clear(&directories);
}

static void finish_deletions(struct extraction *extraction, bool complete)
{
    struct path_map *deletions = &extraction->deletions;
    bool applies = complete && extraction->failures == 0;
    if (applies)
        extraction->failures += deletions_apply(extraction->io, deletions, extraction->top);
    uint64_t count = complete && extraction->failures == 0 ? 0 : path_map_count(deletions);
    extraction->has_leftovers |= count > 0;
    if (!applies && count > 0)
        fprintf(stderr,
                "toystore: %" PRIu64 " paths that the archive lists as deleted were kept, because "
                "not all of it was restored\n",
                count);
    if (extraction->settings && !store_io_failed(extraction->io)) {
        struct path_sorter paths;
        path_map_sort(deletions, PATHS_PARENTS_LAST, &paths);
        while (path_sorter_next(&paths))
            settings_restore_deleted(extraction->settings, paths.path);
        path_sorter_clear(&paths);
    }
    path_map_free(deletions);
}

bool extraction_has_failed(struct extraction *extraction, const char *path)
{
    finish_commits(extraction);
    return path_map_has(&extraction->failed, path) || spill_has_failed();
}

void extraction_finish(struct extraction *extraction, bool complete)
{
    finish_commits(extraction);
    progress_update(&extraction->progress);
    progress_end(&extraction->progress);
    job_forget_parent(extraction);
    if (extraction->versions)
        bucket_restore_end_archive(extraction->versions, complete && !spill_has_failed());
    finish_deletions(extraction, complete);
    bool all_done = complete && extraction->failures == 0 && !extraction->has_leftovers;
    bucket_access_finish(extraction, all_done);
    finish_directories(extraction, all_done);
    path_map_free(&extraction->failed);
    path_map_free(&extraction->implied);
    path_map_free(&extraction->outward);
}
