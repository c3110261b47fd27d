/* Copies one entry of a tree; see clone_priv.h. A task inspects its source, and then:
 *
 *   a directory      is made; when its entries are done, it gets its attributes
 *   a further name   is linked to the first copy of its file
 *   a regular file   is created, written or copied extent by extent, noted, and committed
 *   any other kind   is made, after its target has been read if it is a symbolic link
 *
 * In a merging clone, a task looks its name up in the target first if its directory was there
 * before, and otherwise only after the creation has met that name. */
#include "tree/clone_priv.h"

#include "base/external_sorter.h"
#include "tree/cleanup_journal.h"
#include "vfs/vfs_resumable_deletion.h"
#include "vfs/vfs_extents.h"
#include "vfs/vfs_content_fingerprint.h"
#include "vfs/vfs_handle.h"
#include "vfs/vfs_file_install.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Few large files are copied at once: each has up to 64 requests, or unshared data, in flight. */
enum { LARGE_FILE_SIZE = 1 << 20, LARGE_FILES_MAX = 4 };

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

struct vfs_path task_target(const struct task *task)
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

/* Discards the file that the task was writing, if any. */
static void discard_file(struct task *task)
{
    vfs_close(task->file);
    task->file = NULL;
    release_large_file(task);
    if (task->outcome == CLONE_LEFT_OUT)
        task->clone->options.totals->bytes -= task->offset;
    task->offset = 0;
}

static void fail_with(struct task *task, const struct reply *failure)
{
    discard_file(task);
    task_end(task, failure);
}

static vfs_done_fn task_on_conflict_read;

bool task_has_failed(struct task *task, const struct vfs_result *result)
{
    struct reply failure = {0};
    char why[400];
    if (result->error == 0 && result->xattr_skipped == NULL)
        return false;
    if (result->error == -EEXIST && task->clone->options.merging != NULL && !task->was_there) {
        task->was_there = true;
        discard_file(task);
        vfs_stat(task->clone->target, task_target(task), task_on_conflict_read, task);
        return true;
    }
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

bool task_is_interrupted(struct task *task)
{
    return task->clone->is_ended_early &&
           task_has_failed(task, &(struct vfs_result){.error = -EINTR, .why = "interrupted"});
}

void task_on_done(void *arg, const struct vfs_result *result)
{
    if (!task_has_failed(arg, result))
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
    return task_has_failed(task, &(struct vfs_result){.error = -ENOSPC, .why = why});
}

static bool has_several_names(const struct task *task)
{
    return !S_ISDIR(task->kind) && task->inspected.attr.st_nlink > 1;
}

void clone_links_add(struct scratch_map *links, const struct stat *source,
                     const struct vfs_node *target)
{
    struct buf handle = {0};
    vfs_handle_of(target, &handle);
    scratch_map_put(links, BYTES_OF(source->st_ino), buf_slice(&handle));
    buf_free(&handle);
}

bool clone_links_have(struct scratch_map *links, const struct stat *source)
{
    return scratch_map_get(links, BYTES_OF(source->st_ino), NULL);
}

/* Ends the task. The first copy of a file with hard links is saved in `links`. */
static void task_on_created(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    if (result->error == 0)
        task->outcome = task->is_unlinked ? CLONE_UNLINKED : CLONE_CREATED;
    if (result->error == 0 && has_several_names(task) && task->first_copy == NULL)
        clone_links_add(task->clone->options.links, &task->inspected.attr, result->node);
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
    task->offset = (uint64_t)source->attr.st_size;
    release_large_file(task);
    task->file_id = *vfs_file_id(task->file);
    if (source->attr.st_size > VFS_SMALL_MAX || source->count > 0)
        note_file(task, file_commit);
    else
        file_commit(task, 0);
}

static void file_on_written(void *arg, const struct vfs_result *result)
{
    if (!task_has_failed(arg, result))
        file_end_data(arg);
}

static void file_find_data(struct task *task);

static void file_on_copied(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    struct clone *clone = task->clone;
    if (task_has_failed(task, result))
        return;
    task->offset += result->size;
    clone->options.totals->bytes += result->size;
    if (!clone->options.on_progress(clone->options.arg))
        clone->is_ended_early = true;
    if (task_is_interrupted(task))
        return;
    if (task->offset < (uint64_t)task->inspected.attr.st_size)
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
    } else if (!task_has_failed(task, result)) {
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
    if (task_has_failed(task, result))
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
    vfs_create(clone->target, task_target(task), VFS_EXCLUSIVE, NULL, file_on_opened, task);
}

/* ---- the other kinds ---- */

static void make_special(struct task *task, const char *link_target)
{
    struct vfs_attributes attributes = clone_attributes(&task->inspected);
    vfs_make(task->clone->target, task_target(task), &attributes, link_target, VFS_EXCLUSIVE,
             task_on_created, task);
}

static void symlink_on_read(void *arg, const struct vfs_result *result)
{
    if (!task_has_failed(arg, result))
        make_special(arg, (const char *)result->bytes.data);
}

static void entry_create(struct task *task)
{
    if (S_ISDIR(task->kind))
        directory_task_open(task);
    else if (S_ISREG(task->kind))
        file_open(task, 0);
    else if (S_ISLNK(task->kind))
        vfs_readlink(task->clone->options.source, (struct vfs_path){.at = task->inspected.node},
                     symlink_on_read, task);
    else
        make_special(task, NULL);
}

/* ---- hard links ---- */

/* No link leads into or out of a directory that has snapshots off, although the source's link may
 * be older than that setting. */
static void link_on_made(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    task->is_unlinked = result->error == -EXDEV && task->clone->options.merging != NULL;
    if (task->is_unlinked)
        entry_create(task);
    else
        task_on_created(task, result);
}

static void link_make(void *arg, int error)
{
    struct task *task = arg;
    struct clone *clone = task->clone;
    if (error < 0)
        fail_with(task, &clone->journal_failure);
    else
        vfs_link(clone->target, (struct vfs_path){.at = task->first_copy}, task_target(task),
                 VFS_EXCLUSIVE, link_on_made, task);
}

static void link_begin(struct task *task)
{
    task->file_id = vfs_node_identity(task->first_copy).file;
    note_file(task, link_make);
}

static void link_on_first_copy_found(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    if (result->error == -ENOENT) { /* a program has deleted it since */
        entry_create(task);
    } else if (!task_has_failed(task, result)) {
        task->first_copy = vfs_node_ref(result->node);
        link_begin(task);
    }
}

void task_take_turn(struct task *task)
{
    struct clone *clone = task->clone;
    struct slice handle;
    if (task_is_interrupted(task))
        return;
    if (task->first_copy != NULL) /* from the task before it in the chain */
        link_begin(task);
    else if (scratch_map_get(clone->options.links, BYTES_OF(task->inspected.attr.st_ino), &handle))
        vfs_stat_handle(clone->target, handle, link_on_first_copy_found, task);
    else if (!links_have_failed(task))
        entry_create(task);
}

/* The names of one file are made one at a time, because each changes its record. They form a chain,
 * in which each task continues the next, so waiting costs no request. */
static void link_await_turn(struct task *task)
{
    for (size_t i = 0; i < CLONE_SLOTS; i++) {
        struct task *other = task->clone->slots[i];
        if (other != NULL && other != task && other->next_name == NULL &&
            has_several_names(other) &&
            other->inspected.attr.st_ino == task->inspected.attr.st_ino) {
            other->next_name = task;
            return;
        }
    }
    task_take_turn(task);
}

/* ---- the start of a task ---- */

static void task_on_inspected(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    if (task_has_failed(task, result))
        return;
    reply_store(&task->inspected, result);
    if (S_ISDIR(result->attr.st_mode) != S_ISDIR(task->kind)) {
        task_has_failed(task,
                        &(struct vfs_result){.error = -ESTALE,
                                             .why = "it was replaced while it was being copied"});
        return;
    }
    task->kind = result->attr.st_mode & S_IFMT;
    if (has_several_names(task))
        link_await_turn(task);
    else
        entry_create(task);
}

static void task_inspect(struct task *task)
{
    vfs_inspect_open(task->clone->options.source, source_of(task), task_on_inspected, task);
}

/* Gives an existing link or special file the attributes that it lacks. Its times are set together
 * with its mode, and before its extended attributes. */
static void special_on_inspected(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    struct reply source = {0};
    if (task_has_failed(task, result))
        return;
    if (result->count == 0 && result->attr.st_mtim.tv_sec == task->found_mtime.tv_sec &&
        result->attr.st_mtim.tv_nsec == task->found_mtime.tv_nsec) {
        task_end(task, NULL);
        return;
    }
    reply_store(&source, result);
    struct vfs_attributes attributes = clone_attributes(&source);
    vfs_set(task->clone->target, (struct vfs_path){.at = task->first_copy}, &attributes,
            task_on_done, task);
    reply_clear(&source);
}

/* Continues a task of a merging clone whose name exists in the target, as `found`. */
static void task_meet_existing(struct task *task, const struct vfs_result *found)
{
    bool is_same_kind = (found->attr.st_mode & S_IFMT) == task->kind;
    task->was_there = true;
    task->outcome = is_same_kind ? CLONE_KEPT : CLONE_OTHER_KIND;
    if (is_same_kind && S_ISDIR(task->kind)) {
        const struct stat *was = &task->listed, *is = &found->attr;
        task->target = vfs_node_ref(found->node);
        task->is_substitute =
            is->st_ino != was->st_ino &&
            (is->st_mode != was->st_mode || is->st_uid != was->st_uid || is->st_gid != was->st_gid);
    }
    if (task->target != NULL && clone_is_unfinished(&found->attr)) {
        task->outcome = CLONE_CREATED;
        reply_clear(&task->inspected);
        task_inspect(task);
    } else if (is_same_kind && !S_ISDIR(task->kind) && !S_ISREG(task->kind) &&
               task->first_copy == NULL && task->parent != NULL && task->parent->was_there &&
               task->parent->outcome == CLONE_CREATED) {
        /* Unlike a regular file, a link or special file gets its name before its attributes, so the
         * clone that left this directory unfinished may have ended in between. */
        task->first_copy = vfs_node_ref(found->node);
        task->found_mtime = found->attr.st_mtim;
        vfs_inspect(task->clone->options.source, source_of(task), special_on_inspected, task);
    } else {
        task_end(task, NULL);
    }
}

static void task_on_conflict_read(void *arg, const struct vfs_result *result)
{
    static const struct vfs_result vanished = {
        .error = -EAGAIN, .why = "a program created and deleted this name meanwhile"};
    if (!task_has_failed(arg, result->error == -ENOENT ? &vanished : result))
        task_meet_existing(arg, result);
}

static void task_on_target_read(void *arg, const struct vfs_result *result)
{
    if (result->error == -ENOENT)
        task_inspect(arg);
    else if (!task_has_failed(arg, result))
        task_meet_existing(arg, result);
}

void task_run(struct task *task)
{
    struct clone *clone = task->clone;
    if (task->state == TASK_COMPLETE)
        directory_task_complete(task);
    else if (clone->options.merging != NULL && (task->parent == NULL || task->parent->was_there))
        vfs_stat(clone->target, task_target(task), task_on_target_read, task);
    else
        task_inspect(task);
}
