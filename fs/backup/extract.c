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

#include "fs/core/store/acl.h"

#include <stdio.h>
#include <stdlib.h>

struct directory_times {
    struct vfs_node *node;
    struct vfs_attributes times;
    bool stays_narrow; /* it also lacks the mode in times.attr, and `acl` */
    struct blob *acl;
};

/* ---- outcomes ---- */

static void forget_times(struct extraction *extraction, const char *path)
{
    struct directory_times *late = map_remove(&extraction->directories, slice_str(path));
    if (late) {
        vfs_node_unref(late->node);
        blob_unref(&late->acl);
    }
    free(late);
}

static void record_failure(struct extraction *extraction, const char *path, mode_t kind,
                           const char *why)
{
    free(map_remove(&extraction->failed, slice_str(path)));
    map_put(&extraction->failed, slice_str(path), base_copy(&kind, sizeof kind));
    extraction->failures++;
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
    free(map_remove(&extraction->failed, slice_str(path)));
    map_remove(&extraction->deletions, slice_str(path));
    map_remove(&extraction->outward, slice_str(path));
    forget_times(extraction, path);
}

static bool leads_outward(const char *target)
{
    char *clean = path_clean(target);
    bool outward = clean == NULL || *target == '/';
    free(clean);
    return outward;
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
    if (member_is_directory(member)) {
        const struct vfs_xattr *acl = job->stays_narrow ? member_xattr(member, ACL_ACCESS) : NULL;
        struct directory_times late = {.node = vfs_node_ref(job->call.node),
                                       .times = {.set = member_times(member), .attr = member->attr},
                                       .stays_narrow = job->stays_narrow,
                                       .acl = acl ? blob_copy(acl->value) : NULL};
        if (extraction->settings && member->has_settings && *member->path)
            settings_restore_directory(extraction->settings, member->path, late.node,
                                       &member->settings);
        map_put(&extraction->directories, slice_str(member->path), base_copy(&late, sizeof late));
    } else if (member->kind == MEMBER_FILE && member->target && leads_outward(member->target)) {
        map_put(&extraction->outward, slice_str(member->path), extraction);
    }
}

/* ---- commits in progress ---- */

static struct commit *commit_at(struct extraction *extraction, uint64_t number)
{
    return &extraction->commits[number % COMMITS_MAX];
}

static void finish_oldest_commit(struct extraction *extraction)
{
    struct commit *commit = commit_at(extraction, extraction->commits_ended++);
    if (store_io_wait(extraction->io, &commit->reply) < 0)
        record_failure(extraction, commit->path, S_IFREG, commit->reply.why);
    else
        record_success(extraction, commit->path, &commit->reply);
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
    map_put(&extraction->deletions, slice_str(path), extraction);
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

static void finish_directories(struct extraction *extraction, bool all_done)
{
    struct store_io *io = extraction->io;
    char **paths = paths_sorted(&extraction->directories);
    for (char **path = paths; *path; path++) {
        struct directory_times *late = map_get(&extraction->directories, slice_str(*path));
        struct reply reply = {0};
        struct vfs_xattr acl = {ACL_ACCESS, blob_slice(late->acl)};
        if (late->stays_narrow && all_done) {
            late->times.set |= VFS_SET_MODE | VFS_SET_XATTRS_BELOW;
            late->times.xattr_prefix = ACL_ACCESS;
            late->times.xattrs = &acl;
            late->times.xattr_count = late->acl != NULL;
        } else if (late->stays_narrow) {
            report_path(*path,
                        "gets its wider permissions only when all of the archive is restored");
        }
        if (!store_io_failed(io)) {
            vfs_set(io->vfs, (struct vfs_path){.at = late->node}, &late->times, reply_store,
                    &reply);
            int error = store_io_wait(io, &reply);
            bool deleted = error == -ENOENT || error == -ESTALE;
            if (error < 0 && !deleted) {
                fprintf(stderr, "toystore: %s: cannot set its attributes: %s\n", quote_name(*path),
                        quote_text(reply.why));
                extraction->failures++;
            }
        }
        reply_clear(&reply);
        forget_times(extraction, *path);
    }
    paths_free(paths);
}

bool extraction_has_failed(struct extraction *extraction, const char *path)
{
    finish_commits(extraction);
    return map_get(&extraction->failed, slice_str(path)) != NULL;
}

void extraction_finish(struct extraction *extraction, bool complete)
{
    finish_commits(extraction);
    job_forget_parent(extraction);
    if (extraction->versions)
        bucket_restore_end_archive(extraction->versions, complete);
    if (complete && extraction->failures == 0)
        extraction->failures +=
            deletions_apply(extraction->io, &extraction->deletions, extraction->top);
    else if (extraction->deletions.count > 0)
        fprintf(stderr,
                "toystore: %zu paths that the archive lists as deleted were kept, because not all "
                "of it was restored\n",
                extraction->deletions.count);
    if (extraction->settings && !store_io_failed(extraction->io)) {
        MAP_EACH(entry, &extraction->deletions)
        {
            char *path = base_string(map_key(entry));
            settings_restore_deleted(extraction->settings, path);
            free(path);
        }
    }
    bool all_done = complete && extraction->failures == 0;
    extraction->has_leftovers |= !all_done && extraction->deletions.count > 0;
    bucket_access_finish(extraction, all_done && !extraction->has_leftovers);
    finish_directories(extraction, all_done && !extraction->has_leftovers);
    map_free_with_values(&extraction->failed);
    map_free_with_values(&extraction->implied);
    map_free(&extraction->directories);
    map_free(&extraction->deletions);
    map_free(&extraction->outward);
    extraction->directories = extraction->deletions = extraction->outward = (struct map){0};
}
