/* Copies one entry of a tree; see clone_priv.h. A task inspects its source, and then:
 *
 *   a directory      is made; when its entries are done, it gets its attributes
 *   a further name   is linked to the first copy of its file
 *   a regular file   is created, written or copied extent by extent, noted, and committed
 *   any other kind   is made, after its target has been read if it is a symbolic link */
#include "tree/clone_priv.h"

#include "base/sorter.h"
#include "tree/journal.h"
#include "tree/paths.h"
#include "vfs/vfs_cleanup.h"
#include "vfs/vfs_extents.h"
#include "vfs/vfs_fingerprint.h"
#include "vfs/vfs_install.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Few large files are copied at once: each has up to 64 requests, or unshared data, in flight. */
enum { LARGE_FILE_SIZE = 1 << 20, LARGE_FILES_MAX = 4 };

static const struct vfs_result interrupted = {.error = -EINTR, .why = "interrupted"};

struct vfs_attributes clone_attributes(const struct reply *inspected)
{
    return (struct vfs_attributes){.set = VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID | VFS_SET_ATIME |
                                          VFS_SET_MTIME | VFS_SET_XATTRS,
                                   .attr = inspected->attr,
                                   .xattrs = inspected->xattrs,
                                   .xattr_count = inspected->count};
}

static const char *name_of(const struct task *task)
{
    const char *slash = strrchr(task->path, '/');
    return slash != NULL ? slash + 1 : task->path;
}

static struct vfs_path source_of(const struct task *task)
{
    return task->source != NULL   ? (struct vfs_path){.at = task->source}
           : task->parent != NULL ? (struct vfs_path){task->parent->source, name_of(task), 0}
                                  : task->clone->options.from;
}

static struct vfs_path target_of(const struct task *task)
{
    return task->parent != NULL ? (struct vfs_path){task->parent->target, name_of(task), 0}
                                : task->clone->options.to;
}

/* ---- the end of a task ---- */

static void release_large_file(struct task *task)
{
    struct clone *clone = task->clone;
    if (!task->is_large)
        return;
    task->is_large = false;
    clone->large_files--;
    waitq_wake(&clone->large_waiters, 0);
}

static void fail_with(struct task *task, const struct reply *failure)
{
    vfs_close(task->file);
    task->file = NULL;
    release_large_file(task);
    task_end(task, failure);
}

/* If `result` is an error or has skipped an extended attribute, fails the task and returns true. */
static bool has_failed(struct task *task, const struct vfs_result *result)
{
    struct reply failure = {0};
    char why[400];
    if (result->error == 0 && result->xattr_skipped == NULL)
        return false;
    if (result->error == 0)
        snprintf(why, sizeof why, "cannot set its extended attribute %.255s: %s",
                 result->xattr_skipped, strerror(-result->xattr_error));
    reply_store(&failure, result->error < 0
                              ? result
                              : &(struct vfs_result){.error = result->xattr_error, .why = why});
    fail_with(task, &failure);
    reply_clear(&failure);
    return true;
}

static void task_on_done(void *arg, const struct vfs_result *result)
{
    if (!has_failed(arg, result))
        task_end(arg, NULL);
}

/* If the temporary file of the hard link table has failed, fails the task and returns true. */
static bool links_have_failed(struct task *task)
{
    const struct scratch *scratch = task->clone->options.links->scratch;
    char why[300];
    if (scratch->error == 0)
        return false;
    scratch_explain(scratch, why, sizeof why);
    return has_failed(task, &(struct vfs_result){.error = -ENOSPC, .why = why});
}

static bool has_several_names(const struct task *task)
{
    return !S_ISDIR(task->kind) && task->inspected.attr.st_nlink > 1;
}

static struct slice link_key(const struct task *task)
{
    return BYTES_OF(task->inspected.attr.st_ino);
}

/* Ends the task. For a file with hard links, first saves the copy's FILEID and path in `links`. */
static void task_on_created(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    const struct clone_options *options = &task->clone->options;
    if (result->error == 0 && has_several_names(task)) {
        struct toystore_op file = vfs_node_identity(result->node).file;
        char *path = path_join(options->to.text, task->path);
        struct buf value = {0};
        buf_append(&value, &file, sizeof file);
        buf_append(&value, path, strlen(path));
        scratch_map_put(options->links, link_key(task), buf_slice(&value));
        buf_free(&value);
        free(path);
    }
    task_on_done(task, result);
}

/* ---- the journal: all tasks that wait for it share one put ---- */

static void journal_store(struct clone *clone);

static void journal_on_stored(void *arg, int error, const char *why, struct slice value)
{
    struct clone *clone = arg;
    struct waitq stored = {0};
    (void)value;
    reply_clear(&clone->journal_failure);
    if (error < 0)
        reply_store(&clone->journal_failure, &(struct vfs_result){.error = error, .why = why});
    waitq_move(&stored, &clone->journal_waiters);
    if (!waitq_empty(&clone->next_journal_waiters))
        journal_store(clone);
    waitq_wake(&stored, error);
}

static void journal_store(struct clone *clone)
{
    struct buf notes = {0};
    waitq_move(&clone->journal_waiters, &clone->next_journal_waiters);
    for (size_t i = 0; i < CLONE_SLOTS; i++)
        if (clone->noted[i].sequence != 0)
            cleanup_note_encode(&(struct cleanup_note){.file = clone->noted[i]}, &notes);
    journal_write(vfs_face(clone->target), clone->options.journal_id, buf_slice(&notes),
                  journal_on_stored, clone);
    buf_free(&notes);
}

/* Adds the task's FILEID to the clone's journal, if it has one, and calls `next`. A file record is
 * stored before its name, so a crash may leave an orphan. */
static void note_file(struct task *task, waitq_fn *next)
{
    struct clone *clone = task->clone;
    if (clone->options.journal_id == 0) {
        next(task, 0);
        return;
    }
    clone->noted[task->slot] = task->file_id;
    waitq_add(&clone->next_journal_waiters, next, task);
    if (waitq_empty(&clone->journal_waiters))
        journal_store(clone);
}

/* ---- regular files ---- */

static void file_commit(void *arg, int error)
{
    struct task *task = arg;
    if (error < 0) {
        fail_with(task, &task->clone->journal_failure);
        return;
    }
    struct vfs_attributes attributes = clone_attributes(&task->inspected);
    struct vfs_file *file = task->file;
    attributes.set |= VFS_SET_SIZE;
    task->file = NULL;
    vfs_set_origin(file, vfs_origin(task->inspected.file));
    vfs_commit(file, &attributes, task_on_created, task);
}

static void file_end_data(struct task *task)
{
    const struct reply *source = &task->inspected;
    task->clone->options.totals->bytes += (uint64_t)source->attr.st_size - task->offset;
    release_large_file(task);
    task->file_id = *vfs_file_id(task->file);
    if (source->attr.st_size > VFS_SMALL_MAX || source->count > 0)
        note_file(task, file_commit);
    else
        file_commit(task, 0);
}

static void file_on_written(void *arg, const struct vfs_result *result)
{
    if (!has_failed(arg, result))
        file_end_data(arg);
}

static void file_find_data(struct task *task);

static void file_on_copied(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    struct clone *clone = task->clone;
    if (has_failed(task, result))
        return;
    task->offset += result->size;
    clone->options.totals->bytes += result->size;
    if (!clone->options.on_progress(clone->options.arg))
        clone->is_ended_early = true;
    if (clone->is_ended_early)
        has_failed(task, &interrupted);
    else if (task->offset < (uint64_t)task->inspected.attr.st_size)
        file_find_data(task);
    else
        file_end_data(task);
}

/* Copies from the offset that SEEK_DATA has found. One copy would skip at most 1 GiB of holes. */
static void file_on_data_found(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    if (result->error == -ENXIO) {
        file_end_data(task);
    } else if (!has_failed(task, result)) {
        task->clone->options.totals->bytes += result->size - task->offset;
        task->offset = result->size;
        vfs_copy(task->file, task->offset, task->inspected.file, task->offset,
                 (uint64_t)task->inspected.attr.st_size - task->offset, file_on_copied, task);
    }
}

static void file_find_data(struct task *task)
{
    vfs_seek(task->inspected.file, task->offset, SEEK_DATA, file_on_data_found, task);
}

static void file_on_opened(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    size_t size = (size_t)task->inspected.attr.st_size;
    if (has_failed(task, result))
        return;
    task->file = result->file;
    if (size <= VFS_SMALL_MAX)
        vfs_write(task->file, 0, slice_of(task->inspected.text, size), file_on_written, task);
    else
        file_find_data(task);
}

static void file_open(void *arg, int error)
{
    struct task *task = arg;
    struct clone *clone = task->clone;
    (void)error;
    if (task->inspected.attr.st_size > LARGE_FILE_SIZE && clone->large_files == LARGE_FILES_MAX) {
        waitq_add(&clone->large_waiters, file_open, task);
        return;
    }
    task->is_large = task->inspected.attr.st_size > LARGE_FILE_SIZE;
    clone->large_files += task->is_large;
    vfs_create(clone->target, target_of(task), VFS_EXCLUSIVE, NULL, file_on_opened, task);
}

/* ---- the other kinds ---- */

static void directory_on_made(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    task->target = result->error == 0 ? vfs_node_ref(result->node) : NULL;
    task_on_done(task, result);
}

static void make_special(struct task *task, const char *link_target)
{
    struct vfs_attributes attributes = clone_attributes(&task->inspected);
    vfs_make(task->clone->target, target_of(task), &attributes, link_target, VFS_EXCLUSIVE,
             task_on_created, task);
}

static void symlink_on_read(void *arg, const struct vfs_result *result)
{
    if (!has_failed(arg, result))
        make_special(arg, (const char *)result->bytes.data);
}

static void link_make(void *arg, int error)
{
    struct task *task = arg;
    struct clone *clone = task->clone;
    if (error < 0)
        fail_with(task, &clone->journal_failure);
    else
        vfs_link(clone->target, (struct vfs_path){clone->options.to.at, task->link_path, 0},
                 target_of(task), VFS_EXCLUSIVE, task_on_done, task);
}

static void entry_create(struct task *task)
{
    const struct clone *clone = task->clone;
    if (S_ISDIR(task->kind))
        vfs_make(clone->target, target_of(task),
                 &(struct vfs_attributes){.attr.st_mode = S_IFDIR | 0700}, NULL, VFS_EXCLUSIVE,
                 directory_on_made, task);
    else if (S_ISREG(task->kind))
        file_open(task, 0);
    else if (S_ISLNK(task->kind))
        vfs_readlink(clone->options.source, (struct vfs_path){.at = task->inspected.node},
                     symlink_on_read, task);
    else
        make_special(task, NULL);
}

void task_take_turn(struct task *task)
{
    struct clone *clone = task->clone;
    struct slice first;
    if (clone->is_ended_early) {
        has_failed(task, &interrupted);
    } else if (scratch_map_get(clone->options.links, link_key(task), &first)) {
        task->link_path =
            base_string(sorter_value_take(first, &task->file_id, sizeof task->file_id));
        note_file(task, link_make);
    } else if (!links_have_failed(task)) {
        entry_create(task);
    }
}

/* The names of one file are made one at a time, because each changes its record. They form a chain,
 * in which each task continues the next, so waiting costs no request. */
static void link_await_turn(struct task *task)
{
    for (size_t i = 0; i < CLONE_SLOTS; i++) {
        struct task *other = task->clone->slots[i];
        if (other != NULL && other != task && other->next_name == NULL &&
            has_several_names(other) && slice_equal(link_key(other), link_key(task))) {
            other->next_name = task;
            return;
        }
    }
    task_take_turn(task);
}

static void task_on_inspected(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    if (has_failed(task, result))
        return;
    reply_store(&task->inspected, result);
    if (S_ISDIR(result->attr.st_mode) != S_ISDIR(task->kind)) {
        has_failed(task, &(struct vfs_result){.error = -ESTALE,
                                              .why = "it was replaced while it was being copied"});
        return;
    }
    task->kind = result->attr.st_mode & S_IFMT;
    if (has_several_names(task))
        link_await_turn(task);
    else
        entry_create(task);
}

void task_run(struct task *task)
{
    struct clone *clone = task->clone;
    if (task->state == TASK_COMPLETE) {
        struct vfs_attributes attributes = clone_attributes(&task->inspected);
        vfs_set(clone->target, (struct vfs_path){.at = task->target}, &attributes, task_on_done,
                task);
    } else {
        vfs_inspect_open(clone->options.source, source_of(task), task_on_inspected, task);
    }
}
