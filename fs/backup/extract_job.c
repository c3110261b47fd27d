/* Creates one member of an archive in the store; see extract_job.h. */
#include "backup/extract_job.h"

#include "base/quote.h"
#include "backup/bucket_access.h"
#include "backup/bucket_restore.h"
#include "backup/deletions.h"
#include "backup/implied.h"
#include "backup/placement.h"

#include "client/spill.h"
#include "fs/core/store/acl.h"
#include "vfs/vfs_fingerprint.h"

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

void job_forget_parent(struct extraction *extraction)
{
    vfs_node_unref(extraction->parent);
    free(extraction->parent_path);
    extraction->parent = NULL;
    extraction->parent_path = NULL;
}

void job_forget_target_parent(struct extraction *extraction)
{
    vfs_node_unref(extraction->target_parent);
    free(extraction->target_parent_path);
    extraction->target_parent = NULL;
    extraction->target_parent_path = NULL;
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

static int stat_parent(struct job *job)
{
    const struct extraction *extraction = job->extraction;
    vfs_stat(job->io->vfs, (struct vfs_path){extraction->top, extraction->parent_path, VFS_FOLLOW},
             reply_store, next_call(job));
    return wait_for_call(job);
}

/* Sets job->path, relative to the member's parent, which is created if it is missing. Members of
 * one directory mostly follow each other, so the parent's node is cached. */
static int locate(struct job *job)
{
    struct extraction *extraction = job->extraction;
    const char *path = job->member->path;
    struct slice parent = path_parent(path);
    if (parent.size == 0) { /* this member may replace a component of the kept path */
        job_forget_parent(extraction);
        job->path = (struct vfs_path){.at = extraction->top, .text = path};
        return 0;
    }
    if (!(extraction->parent && slice_equal(parent, slice_str(extraction->parent_path)))) {
        job_forget_parent(extraction);
        extraction->parent_path = base_string(parent);
        int error = implied_make(extraction, extraction->parent_path, false, &job->call);
        if (error == 0)
            error = stat_parent(job);
        if (error == -ENOENT &&
            (error = implied_make(extraction, extraction->parent_path, true, &job->call)) == 0)
            error = stat_parent(job);
        if (error < 0)
            return error;
        extraction->parent = vfs_node_ref(job->call.node);
        if (S_ISDIR(job->call.attr.st_mode))
            placement_note(extraction, extraction->parent);
    }
    job->path = (struct vfs_path){.at = extraction->parent, .text = path + parent.size + 1};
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

int job_find_target_parent(struct job *job, unsigned flags, struct vfs_node **ret)
{
    struct extraction *extraction = job->extraction;
    struct slice parent = path_parent(job->member->target);
    struct vfs_node *known = NULL;
    if (slice_equal(parent, path_parent(job->member->path)))
        known = job->path.at;
    else if (extraction->target_parent != NULL &&
             slice_equal(parent, slice_str(extraction->target_parent_path)))
        known = extraction->target_parent;
    if (known != NULL) {
        *ret = vfs_node_ref(known);
        return 0;
    }
    job_forget_target_parent(extraction);
    extraction->target_parent_path = base_string(parent);
    vfs_stat(job->io->vfs,
             (struct vfs_path){extraction->top, extraction->target_parent_path, flags}, reply_store,
             next_call(job));
    if (wait_for_call(job) < 0)
        return job->call.error;
    if (!S_ISDIR(job->call.attr.st_mode))
        return -ENOTDIR;
    if (flags == 0)
        extraction->target_parent = vfs_node_ref(job->call.node);
    *ret = vfs_node_ref(job->call.node);
    return 0;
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

int job_make_directory(struct job *job, enum vfs_existing existing)
{
    int error = -ENOENT;
    if (existing == VFS_REPLACE) {
        vfs_stat(job->io->vfs, job->path, reply_store, next_call(job));
        error = wait_for_call(job);
    }
    if (error == 0 && S_ISDIR(job->call.attr.st_mode)) {
        error = update_directory(job);
    } else if (error == 0 || error == -ENOENT) {
        vfs_make(job->io->vfs, job->path, &job->attributes, NULL, existing, reply_store,
                 next_call(job));
        error = wait_for_call(job);
        if (error == 0 && bucket_access_applies(job))
            bucket_access_prepare(job, NULL);
    }
    return error;
}
