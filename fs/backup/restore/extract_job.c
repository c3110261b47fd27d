/* Creates one member of an archive in the store; see extract_job.h. */
#include "backup/restore/extract_job.h"

#include "base/name_quoting.h"
#include "backup/restore/bucket_acl_and_policy.h"
#include "backup/restore/bucket_restore.h"
#include "backup/restore/incremental_deletion_lists.h"
#include "backup/restore/implied_directories.h"
#include "backup/restore/directory_rename_check.h"

#include "client/spill_file.h"
#include "fs/core/store/acl.h"
#include "vfs/vfs_content_fingerprint.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct reply *next_call(struct job *job)
{
    reply_clear(&job->call);
    return &job->call;
}

static int wait_for_call(struct job *job)
{
    return store_io_wait(job->io, &job->call);
}

static int refuse(struct job *job, const char *why)
{
    job->why = why;
    return -ECANCELED;
}

/* ---- where ---- */

static void open_directory_clear(struct open_directory *directory)
{
    vfs_node_unref(directory->node);
    free(directory->path);
    free(directory->real_path);
    *directory = (struct open_directory){0};
}

/* Returns the open directory for `node`, which has just been found at `path`. */
static struct open_directory open_directory_of(const struct extraction *extraction,
                                               struct slice path, struct vfs_node *node)
{
    return (struct open_directory){.path = base_string(path),
                                   .real_path = placement_real_path(extraction, node),
                                   .node = vfs_node_ref(node)};
}

static bool is_direct(const struct open_directory *directory)
{
    return strcmp(directory->path, directory->real_path) == 0;
}

void job_forget_parents(struct extraction *extraction)
{
    while (extraction->parent_count > 0)
        open_directory_clear(&extraction->parents[--extraction->parent_count]);
}

void job_forget_target_parent(struct extraction *extraction)
{
    open_directory_clear(&extraction->target_parent);
}

/* Returns the innermost open directory, or NULL. */
static struct open_directory *last_parent(struct extraction *extraction)
{
    return extraction->parent_count > 0 ? &extraction->parents[extraction->parent_count - 1] : NULL;
}

/* Takes over `directory`, which is below all open directories, as the innermost one. */
static void push_parent(struct extraction *extraction, struct open_directory directory)
{
    if (extraction->parent_count == OPEN_DIRECTORIES_MAX || !is_direct(&directory))
        job_forget_parents(extraction);
    extraction->parents[extraction->parent_count++] = directory;
}

static const struct open_directory *find_parent(const struct extraction *extraction,
                                                struct slice path)
{
    for (size_t i = extraction->parent_count; i-- > 0;)
        if (slice_equal(path, slice_str(extraction->parents[i].path)) &&
            is_direct(&extraction->parents[i]))
            return &extraction->parents[i];
    return NULL;
}

bool job_has_open_parent(const struct extraction *extraction, const char *path)
{
    return path_parent(path).size == 0 || find_parent(extraction, path_parent(path)) != NULL;
}

/* Closes the directories that are not above `path`, because a member there may replace them. Also
 * closes one behind a symbolic link, which the previous member may have replaced. */
static void leave_parents(struct extraction *extraction, const char *path)
{
    for (struct open_directory *last; (last = last_parent(extraction)) != NULL;) {
        if (path_is_within(path, last->path) && strcmp(path, last->path) != 0 && is_direct(last))
            break;
        open_directory_clear(last);
        extraction->parent_count--;
    }
}

const char *job_obstacle_above(struct extraction *extraction, const char *path)
{
    for (size_t size = 0; path[size] != '\0'; size++) {
        struct slice above = slice_of(path, size);
        mode_t failed;
        if (size > 0 && path[size] != '/')
            continue;
        if (path_map_read(&extraction->failed, above, &failed, sizeof failed) && S_ISDIR(failed))
            return "not restored, because its directory was not";
        if (path_map_get(&extraction->outward, above, NULL))
            return "not restored: it is below a symbolic link that is absolute or contains \"..\"";
    }
    return spill_has_failed() ? "not restored, because the temporary file has failed" : NULL;
}

static int stat_directory(struct job *job, const char *path, unsigned flags)
{
    vfs_stat(job->io->vfs, (struct vfs_path){job->extraction->top, path, flags}, reply_store,
             next_call(job));
    return wait_for_call(job);
}

/* Opens the directory at `parent`, which is created if it is missing. */
static int open_parent(struct job *job, struct slice parent)
{
    struct extraction *extraction = job->extraction;
    char *path = base_string(parent);
    int error = implied_make(extraction, path, false, &job->call);
    if (error == 0)
        error = stat_directory(job, path, VFS_FOLLOW);
    if (error == -ENOENT && (error = implied_make(extraction, path, true, &job->call)) == 0)
        error = stat_directory(job, path, VFS_FOLLOW);
    free(path);
    if (error < 0)
        return error;
    push_parent(extraction, open_directory_of(extraction, parent, job->call.node));
    if (S_ISDIR(job->call.attr.st_mode))
        placement_note(extraction, job->call.node);
    return 0;
}

/* Sets job->path, relative to the member's parent, and job->real_path. */
static int locate(struct job *job)
{
    struct extraction *extraction = job->extraction;
    const char *path = job->member->path;
    leave_parents(extraction, path);
    int error = job_has_open_parent(extraction, path) ? 0 : open_parent(job, path_parent(path));
    if (error < 0)
        return error;
    const struct open_directory *parent = last_parent(extraction);
    job->path = (struct vfs_path){.at = parent ? parent->node : extraction->top,
                                  .text = path_last_name(path),
                                  .flags = parent && parent->is_new ? VFS_LIKELY_FREE : 0};
    job->real_path = path_join(parent ? parent->real_path : "", job->path.text);
    return 0;
}

/* ---- attributes ---- */

static bool is_acl(const char *name)
{
    return strcmp(name, ACL_ACCESS) == 0 || strcmp(name, ACL_DEFAULT) == 0;
}

static bool is_linux_xattr(const char *name)
{
    return is_acl(name) || strncmp(name, "user.", 5) == 0 || strncmp(name, "trusted.", 8) == 0 ||
           strncmp(name, "security.", 9) == 0;
}

void job_add_xattr(struct job *job, struct vfs_xattr xattr)
{
    size_t count = job->attributes.xattr_count++;
    job->xattrs = base_realloc(job->xattrs, (count + 1) * sizeof *job->xattrs);
    job->xattrs[count] = xattr;
    job->attributes.xattrs = job->xattrs;
}

void job_drop_xattr(struct job *job, const char *name)
{
    size_t count = 0;
    for (size_t i = 0; i < job->attributes.xattr_count; i++)
        if (strcmp(job->xattrs[i].name, name) != 0)
            job->xattrs[count++] = job->xattrs[i];
    job->attributes.xattr_count = count;
}

static void prepare_attributes(struct job *job)
{
    const struct member *member = job->member;
    job->attributes = (struct vfs_attributes){.set = VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID |
                                                     VFS_SET_XATTRS | member_times(member),
                                              .attr = member->attr};
    for (size_t i = 0; i < member->xattr_count; i++) {
        const char *name = member->xattrs[i].name;
        if (is_linux_xattr(name))
            job_add_xattr(job, member->xattrs[i]);
        else /* such as com.apple.provenance; GNU tar also only warns */
            fprintf(stderr, "toystore: %s: extended attribute %s skipped: not supported on Linux\n",
                    quote_name(member->path), quote_name(name));
    }
}

int job_begin(struct job *job, struct extraction *extraction, const struct member *member)
{
    *job = (struct job){.extraction = extraction, .io = extraction->io, .member = member};
    const char *obstacle = job_obstacle_above(extraction, member->path);
    if (obstacle)
        return refuse(job, obstacle);
    if (*member->path == '\0' && !member_is_directory(member))
        return refuse(job, "not restored: the target directory cannot be replaced by a file");
    prepare_attributes(job);
    return locate(job);
}

void job_free(struct job *job)
{
    reply_clear(&job->call);
    free(job->xattrs);
    free(job->real_path);
}

/* ---- the kinds of members ---- */

int job_make_way(struct job *job)
{
    struct extraction *extraction = job->extraction;
    if (!path_map_has(&extraction->deletions, job->member->path))
        return 0;
    bucket_restore_make_way(extraction->versions, job->member->path);
    return deletions_empty_directory(job->io, &extraction->deletions, job->path, job->member->path,
                                     next_call(job));
}

static int write_from_archive(struct job *job, struct vfs_file *file, struct tar_reader *reader)
{
    struct slice data;
    uint64_t offset = 0;
    int error = 0;
    while (error == 0 && tar_reader_data(reader, &offset, &data)) {
        vfs_write(file, offset, data, reply_store, next_call(job));
        error = wait_for_call(job);
    }
    if (error == 0 && tar_reader_is_broken(reader))
        error = refuse(job, "not restored: the archive does not have all of it");
    return error;
}

/* Copies job->member->file into `file`. Seeks over holes, as a request covers at most 1 GiB. */
static int write_from_file(struct job *job, struct vfs_file *file)
{
    struct vfs_file *from = job->member->file;
    uint64_t size = (uint64_t)job->member->attr.st_size;
    int error = 0;
    for (uint64_t at = 0; error == 0 && at < size; at += job->call.size) {
        vfs_seek(from, at, SEEK_DATA, reply_store, next_call(job));
        error = wait_for_call(job);
        if (error < 0)
            return error == -ENXIO ? 0 : error;
        at = job->call.size;
        vfs_copy(file, at, from, at, size - at, reply_store, next_call(job));
        error = wait_for_call(job);
    }
    return error;
}

int job_start_regular_file(struct job *job, struct tar_reader *reader, vfs_done_fn *done, void *arg)
{
    vfs_create(job->io->vfs, job->path, job->extraction->existing, NULL, reply_store,
               next_call(job));
    int error = wait_for_call(job);
    if (error < 0)
        return error;
    struct vfs_file *file = job->call.file;
    error = job->member->file ? write_from_file(job, file) : write_from_archive(job, file, reader);
    if (error == 0)
        error = job_make_way(job);
    if (error < 0) {
        if (!store_io_is_stuck(job->io))
            vfs_close(file);
        return error;
    }
    job->attributes.set |= VFS_SET_SIZE;
    vfs_set_origin(file, job->member->file ? vfs_origin(job->member->file) : job->member->origin);
    vfs_commit(file, &job->attributes, done, arg);
    return 0;
}

int job_find_target_parent(struct job *job, unsigned flags)
{
    struct extraction *extraction = job->extraction;
    struct open_directory *found = &extraction->target_parent;
    struct slice parent = path_parent(job->member->target);
    if (found->node != NULL && is_direct(found) && slice_equal(parent, slice_str(found->path)))
        return 0;
    job_forget_target_parent(extraction);
    const struct open_directory *known = find_parent(extraction, parent);
    if (known != NULL) {
        *found = (struct open_directory){.path = base_string(parent),
                                         .real_path = base_string(slice_str(known->real_path)),
                                         .node = vfs_node_ref(known->node)};
        return 0;
    }
    char *path = base_string(parent);
    int error = stat_directory(job, path, flags);
    free(path);
    if (error == 0 && !S_ISDIR(job->call.attr.st_mode))
        error = -ENOTDIR;
    if (error == 0)
        *found = open_directory_of(extraction, parent, job->call.node);
    return error;
}

int job_make_special(struct job *job)
{
    int error = job_make_way(job);
    if (error < 0)
        return error;
    vfs_make(job->io->vfs, job->path, &job->attributes, job->member->target,
             job->extraction->existing, reply_store, next_call(job));
    return wait_for_call(job);
}

const struct vfs_xattr *member_xattr(const struct member *member, const char *name)
{
    return xattrs_find(member->xattrs, member->xattr_count, name);
}

/* Reduces job->attributes, so that they give nobody more access than `old` ones do. */
static void keep_narrow(struct job *job, const struct stat *old, const struct vfs_xattr *old_acl)
{
    struct stat *attr = &job->attributes.attr;
    const struct vfs_xattr *acl = member_xattr(job->member, ACL_ACCESS);
    bool same_users = attr->st_uid == old->st_uid && attr->st_gid == old->st_gid &&
                      (acl && old_acl ? slice_equal(acl->value, old_acl->value) : acl == old_acl);
    mode_t withheld = (S_IRWXG | S_IRWXO) & (same_users ? ~old->st_mode : ~(mode_t)0);
    job->stays_narrow = (attr->st_mode & withheld) != 0 || !same_users;
    if (!job->stays_narrow)
        return;
    attr->st_mode &= ~(acl ? (mode_t)(S_IRWXG | S_IRWXO) : withheld);
    job_drop_xattr(job, ACL_ACCESS);
}

/* Applies the member's attributes to the existing directory job->call.node. Another tar program may
 * have left out extended attributes, so the directory keeps those that such an archive does not
 * mention. Its old ACLs are removed, because they would contradict the restored mode. */
static int update_directory(struct job *job)
{
    struct reply old = {0};
    struct vfs_node *node = vfs_node_ref(job->call.node);
    struct vfs_path self = {.at = node};
    struct stat old_attr = job->call.attr;
    int error = 0;
    if (!job->member->xattrs_are_complete || job->extraction->is_increment ||
        bucket_access_applies(job)) {
        vfs_xattrs(job->io->vfs, self, reply_store, next_call(job));
        if ((error = wait_for_call(job)) == 0) {
            old = job->call;
            job->call = (struct reply){0};
        }
    }
    if (job->extraction->is_increment)
        keep_narrow(job, &old_attr, xattrs_find(old.xattrs, old.count, ACL_ACCESS));
    for (size_t i = 0; !job->member->xattrs_are_complete && i < old.count; i++)
        if (!is_acl(old.xattrs[i].name) && strcmp(old.xattrs[i].name, IMPLIED_MARK) != 0 &&
            !member_xattr(job->member, old.xattrs[i].name))
            job_add_xattr(job, old.xattrs[i]);
    if (error == 0 && bucket_access_applies(job))
        bucket_access_prepare(job, &old);
    if (error == 0) {
        vfs_set(job->io->vfs, self, &job->attributes, reply_store, next_call(job));
        error = wait_for_call(job);
    }
    reply_clear(&old);
    vfs_node_unref(node);
    return error;
}

static int create_directory(struct job *job, enum vfs_existing existing)
{
    vfs_make(job->io->vfs, job->path, &job->attributes, NULL, existing, reply_store,
             next_call(job));
    int error = wait_for_call(job);
    if (error == 0 && bucket_access_applies(job))
        bucket_access_prepare(job, NULL);
    return error;
}

/* Sets *ret_is_new unless the directory existed. */
static int replace_with_directory(struct job *job, bool *ret_is_new)
{
    vfs_stat(job->io->vfs, job->path, reply_store, next_call(job));
    int error = wait_for_call(job);
    *ret_is_new = error < 0 || !S_ISDIR(job->call.attr.st_mode);
    if (!*ret_is_new)
        return update_directory(job);
    return error == 0 || error == -ENOENT ? create_directory(job, VFS_REPLACE) : error;
}

int job_make_directory(struct job *job, enum vfs_existing existing)
{
    const char *path = job->member->path;
    bool is_new = true;
    int error = -EEXIST;
    if (existing == VFS_EXCLUSIVE || (job->path.flags & VFS_LIKELY_FREE))
        error = create_directory(job, VFS_EXCLUSIVE);
    if (error == -EEXIST && existing == VFS_REPLACE)
        error = replace_with_directory(job, &is_new);
    if (error == 0 && *path != '\0' && strcmp(path, job->real_path) == 0)
        push_parent(job->extraction,
                    (struct open_directory){.path = base_string(slice_str(path)),
                                            .real_path = base_string(slice_str(path)),
                                            .node = vfs_node_ref(job->call.node),
                                            .is_new = is_new});
    return error;
}
