/* Creates the members of an archive in the store; see extract.h.
 *
 * Commits of regular files and hard links overlap, because each one waits for round trips and disk
 * syncs. They go on during later members, also in other directories. A member first waits for all
 * commits if its path has to be looked up, or if it is at or above the name or the link target of
 * one. That comparison uses real paths, because a symbolic link gives a file several. A link whose
 * target is being committed starts after that commit. So the result is that of the archive's order.
 *
 * Links start in groups, whose requests then travel together and share disk syncs. */
#include "backup/restore/extract.h"

#include "base/name_quoting.h"
#include "backup/restore/bucket_acl_and_policy.h"
#include "backup/restore/bucket_restore.h"
#include "backup/restore/incremental_deletion_lists.h"
#include "backup/restore/source_parent_permissions.h"
#include "backup/restore/extract_job.h"
#include "backup/restore/directory_rename_check.h"

#include "client/spill_file.h"
#include "fs/core/store/acl.h"
#include "vfs/vfs_handle.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* What a directory gets at the end of the archive. Its ACL and its handle follow. */
struct directory_times {
    struct timespec atime, mtime;
    unsigned set; /* which times to set, as VFS_SET_ bits */
    mode_t mode;
    uint32_t acl_size;
    bool stays_narrow; /* true if the directory's `mode` and ACL are still to be set too */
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

/* Records that the member at `path` was restored: forgets any failure, pending deletion or outward
 * link of the file that had this name before. Reports a skipped extended attribute as a failure. */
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
}

static void forget_directory(struct extraction *extraction, const char *path)
{
    path_map_remove(&extraction->directories, path);
    placement_forget(extraction, path);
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
        forget_directory(extraction, member->path);
    if (member->kind == MEMBER_FILE && member->target && leads_outward(member->target))
        path_map_add(&extraction->outward, member->path);
}

/* ---- commits in progress ---- */

static struct commit *commit_at(struct extraction *extraction, uint64_t number)
{
    return &extraction->commits[number % COMMITS_MAX];
}

/* Like store_io_wait(), but judges a failure by the time of the whole call: during an outage,
 * overlapping calls fail together, and only the first wait would be slow. */
static int wait_for_commit(struct store_io *io, struct commit *commit)
{
    if (!store_io_run(io, &commit->reply.done))
        return store_io_wait(io, &commit->reply);
    store_io_note_reply(io, &commit->reply,
                        store_io_now_ms(io) - (commit->ended_ms - commit->began_ms));
    return commit->reply.error;
}

static void finish_oldest_commit(struct extraction *extraction)
{
    struct commit *commit = commit_at(extraction, extraction->commits_ended++);
    if (commit->waits > 0)
        waitq_wake(&extraction->queued_links, 0);
    if (wait_for_commit(extraction->io, commit) < 0) {
        record_failure(extraction, commit->path, S_IFREG, commit->reply.why);
    } else {
        record_success(extraction, commit->path, &commit->reply);
        if (commit->replaces_directory)
            forget_directory(extraction, commit->path);
        extraction->progress.files++;
    }
    extraction->large_commits -= commit->is_large;
    waitq_discard(&commit->links); /* not empty only if the connection is lost */
    reply_clear(&commit->reply);
    vfs_node_unref(commit->parent);
    vfs_node_unref(commit->target_parent);
    free(commit->real_target);
    free(commit->real_path);
    free(commit->path);
}

static void finish_commits(struct extraction *extraction)
{
    while (extraction->commits_ended < extraction->commits_started)
        finish_oldest_commit(extraction);
    job_forget_target_parent(extraction); /* the next member may change its path */
}

/* Returns true if a commit in progress creates or links to a name at or below `real_path`. */
static bool has_commits_within(struct extraction *extraction, const char *real_path)
{
    for (uint64_t i = extraction->commits_ended; i < extraction->commits_started; i++) {
        const struct commit *other = commit_at(extraction, i);
        if (path_is_within(other->real_path, real_path) ||
            (other->real_target != NULL && path_is_within(other->real_target, real_path)))
            return true;
    }
    return false;
}

/* Like job_begin(), and waits for the commits that must precede the member. */
static int begin_in_order(struct job *job, struct extraction *extraction,
                          const struct member *member)
{
    if (!job_has_open_parent(extraction, member->path) ||
        path_map_has(&extraction->deletions, member->path)) /* see job_make_way() */
        finish_commits(extraction);
    int error = job_begin(job, extraction, member);
    if (error < 0 || has_commits_within(extraction, job->real_path))
        finish_commits(extraction);
    const char *target_parent = extraction->target_parent.real_path;
    if (error == 0 && target_parent != NULL && path_is_within(target_parent, job->real_path))
        job_forget_target_parent(extraction);
    return error;
}

/* Waits for room for another commit, and returns its zeroed slot. */
static struct commit *prepare_commit(struct extraction *extraction)
{
    while (extraction->commits_started - extraction->commits_ended == COMMITS_MAX ||
           extraction->large_commits == LARGE_COMMITS_MAX)
        finish_oldest_commit(extraction);
    struct commit *commit = commit_at(extraction, extraction->commits_started);
    *commit = (struct commit){.extraction = extraction};
    return commit;
}

static void add_commit(struct commit *commit, const struct job *job)
{
    commit->path = base_string(slice_str(job->member->path));
    commit->real_path = base_string(slice_str(job->real_path));
    /* Asked now, in the archive's order, which costs no temporary space; see scratch_path_map.h. */
    commit->replaces_directory = path_map_has(&commit->extraction->directories, commit->path) ||
                                 path_map_has(&commit->extraction->placed, commit->path);
    commit->extraction->commits_started++;
}

static void note_running(struct commit *commit)
{
    commit->began_ms = store_io_now_ms(commit->extraction->io);
    commit->extraction->running_commits++;
}

static void commit_on_done(void *arg, const struct vfs_result *result)
{
    struct commit *commit = arg;
    commit->ended_ms = store_io_now_ms(commit->extraction->io);
    commit->extraction->running_commits--;
    commit->extraction->has_event = true;
    reply_store(&commit->reply, result);
    waitq_wake(&commit->links, result->error);
}

static void extract_regular_file(struct extraction *extraction, struct tar_reader *reader,
                                 const struct member *member)
{
    struct commit *commit = prepare_commit(extraction);
    struct job job;
    int error = begin_in_order(&job, extraction, member);
    if (error == 0)
        error = job_start_regular_file(&job, reader, commit_on_done, commit);
    if (error == 0) {
        add_commit(commit, &job);
        note_running(commit);
        commit->is_large = member->attr.st_size > VFS_SMALL_MAX;
        extraction->large_commits += commit->is_large;
    } else {
        record_job(&job, error);
    }
    job_free(&job);
}

struct input {
    struct extraction *extraction;
    bool is_readable;
};

static void input_on_readable(void *arg)
{
    struct input *input = arg;
    input->is_readable = input->extraction->has_event = true;
}

void extraction_await_input(void *arg, int fd)
{
    struct extraction *extraction = arg;
    struct input input = {.extraction = extraction};
    const struct remote_source source = {fd, input_on_readable, &input};
    while (!input.is_readable && extraction->running_commits > 0 &&
           !store_io_failed(extraction->io)) {
        extraction->has_event = false;
        store_io_run_with(extraction->io, &extraction->has_event, &source);
    }
}

/* ---- hard links ---- */

static const char target_failed[] =
    "not restored, because it is a hard link to a file that was not";
static const char target_missing[] = "not restored: the target of this hard link is missing";

static void link_on_done(void *arg, const struct vfs_result *result)
{
    const struct vfs_result missing = {.error = -ENOENT, .why = target_missing};
    commit_on_done(arg, result->error == -ENOENT ? &missing : result);
}

static void link_on_waited(void *arg, int error)
{
    struct commit *link = arg;
    const struct extraction *extraction = link->extraction;
    if (error < 0)
        link->target_error = error;
    if (--link->waits > 0)
        return;
    note_running(link);
    if (link->target_error < 0)
        commit_on_done(link, &(struct vfs_result){.error = -ECANCELED, .why = target_failed});
    else
        vfs_link(extraction->io->vfs,
                 (struct vfs_path){link->target_parent, path_last_name(link->real_target), 0},
                 (struct vfs_path){link->parent, path_last_name(link->path), 0},
                 extraction->existing, link_on_done, link);
}

/* Returns the commit in progress that creates `real_path` or a name above it, or NULL. */
static struct commit *find_commit(struct extraction *extraction, const char *real_path)
{
    for (uint64_t i = extraction->commits_started; i-- > extraction->commits_ended;)
        if (path_is_within(real_path, commit_at(extraction, i)->real_path))
            return commit_at(extraction, i);
    return NULL;
}

/* Fills in `link`, and sets *ret_target to the commit of its target if that is in progress. */
static int locate_target(struct job *job, struct commit *link, struct commit **ret_target)
{
    struct extraction *extraction = job->extraction;
    const struct open_directory *parent = &extraction->target_parent;
    const char *target = job->member->target;
    int error = job_find_target_parent(job, 0);
    if (error == -ENOTDIR || error == -ENOENT ||
        (error == 0 && find_commit(extraction, parent->real_path) != NULL)) {
        finish_commits(extraction); /* they may change that path */
        error = job_find_target_parent(job, VFS_FOLLOW);
    }
    if (error == 0) {
        link->target_parent = vfs_node_ref(parent->node);
        link->real_target = path_join(parent->real_path, path_last_name(target));
        *ret_target = find_commit(extraction, link->real_target);
    }
    /* An older file of that name is not what the archive means. */
    if ((*ret_target == NULL && path_map_has(&extraction->failed, target)) ||
        job_obstacle_above(extraction, target) != NULL)
        job->why = target_failed;
    else if (error == -ENOENT || error == -ENOTDIR)
        job->why = target_missing;
    return job->why != NULL ? -ECANCELED : error;
}

static void extract_hard_link(struct extraction *extraction, const struct member *member)
{
    struct commit *link = prepare_commit(extraction), *target = NULL;
    struct job job;
    int error = begin_in_order(&job, extraction, member);
    if (error == 0)
        error = locate_target(&job, link, &target);
    if (error == 0)
        error = job_make_way(&job);
    if (error < 0) {
        vfs_node_unref(link->target_parent);
        free(link->real_target);
        record_job(&job, error);
        job_free(&job);
        return;
    }
    add_commit(link, &job);
    link->parent = vfs_node_ref(job.path.at);
    link->waits = 1;
    waitq_add(&extraction->queued_links, link_on_waited, link);
    if (target != NULL && target->reply.done) {
        link->target_error = target->reply.error;
    } else if (target != NULL) {
        link->waits++;
        waitq_add(&target->links, link_on_waited, link);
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
    int error = begin_in_order(&job, extraction, member);
    if (error == 0)
        error = member_is_directory(member) ? job_make_directory(&job, extraction->existing)
                                            : job_make_special(&job);
    record_job(&job, error);
    job_free(&job);
}

void extract_member(struct extraction *extraction, struct tar_reader *reader,
                    const struct member *member)
{
    bool is_regular = member->kind == MEMBER_FILE && S_ISREG(member->attr.st_mode);
    /* With barriers, extract_access_limit() reads the target of a link. */
    if (member->kind == MEMBER_HARD_LINK ? extraction->barriers_within.count > 0
                                         : member->kind != MEMBER_FILE)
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
    else if (member->kind == MEMBER_HARD_LINK)
        extract_hard_link(extraction, member);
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

/* The last change of one directory. */
struct last_change {
    struct vfs *vfs;
    char *path; /* the directory's path; NULL if the slot is free */
    struct vfs_attributes attributes;
    struct vfs_xattr acl; /* the access ACL to set; owns its value */
    struct reply reply;
};

static void last_change_on_found(void *arg, const struct vfs_result *result)
{
    struct last_change *change = arg;
    if (result->error < 0)
        reply_store(&change->reply, result);
    else
        vfs_set(change->vfs, (struct vfs_path){.at = result->node}, &change->attributes,
                reply_store, &change->reply);
}

static void last_change_start(struct extraction *extraction, struct last_change *change,
                              const char *path, struct slice record, bool all_done)
{
    struct directory_times late;
    struct slice rest = sorter_value_take(record, &late, sizeof late);
    struct slice handle = slice_of(rest.data + late.acl_size, rest.size - late.acl_size);
    if (late.stays_narrow && !all_done)
        report_path(path, "gets its wider permissions only when all of the archive is restored");
    if (store_io_failed(extraction->io))
        return;
    *change = (struct last_change){
        .vfs = extraction->io->vfs,
        .path = base_string(slice_str(path)),
        .attributes = {.set = late.set,
                       .attr = {.st_mode = late.mode,
                                .st_atim = late.atime,
                                .st_mtim = late.mtime}},
        .acl = {ACL_ACCESS, slice_of(base_copy(rest.data, late.acl_size), late.acl_size)}};
    if (late.stays_narrow && all_done) {
        change->attributes.set |= VFS_SET_MODE | VFS_SET_XATTRS_BELOW;
        change->attributes.xattr_prefix = ACL_ACCESS;
        change->attributes.xattrs = &change->acl;
        change->attributes.xattr_count = late.has_acl;
    }
    vfs_stat_handle(change->vfs, handle, last_change_on_found, change);
}

static void last_change_finish(struct extraction *extraction, struct last_change *change)
{
    if (change->path == NULL)
        return;
    int error = store_io_wait(extraction->io, &change->reply);
    bool deleted = error == -ENOENT || error == -ESTALE;
    if (error < 0 && !deleted) {
        fprintf(stderr, "toystore: %s: cannot set its attributes: %s\n", quote_name(change->path),
                quote_text(change->reply.why));
        extraction->failures++;
    }
    reply_clear(&change->reply);
    free_const(change->acl.value.data);
    free(change->path);
    change->path = NULL;
}

static void finish_directories(struct extraction *extraction, bool all_done)
{
    enum { CHANGES_MAX = 64 };
    struct last_change changes[CHANGES_MAX] = {0};
    struct path_sorter directories;
    size_t count = 0;
    path_map_sort(&extraction->directories, PATHS_PARENTS_FIRST, &directories);
    path_map_free(&extraction->directories);
    while (path_sorter_next(&directories)) {
        struct last_change *change = &changes[count++ % CHANGES_MAX];
        last_change_finish(extraction, change);
        last_change_start(extraction, change, directories.path, directories.value, all_done);
    }
    for (size_t i = 0; i < CHANGES_MAX; i++)
        last_change_finish(extraction, &changes[(count + i) % CHANGES_MAX]);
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
    job_forget_parents(extraction);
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
