/* Clones a directory tree: turns each step of the source's walk into a task, and runs it once its
 * parent directory exists in the target; see clone.h. */
#include "tree/clone_priv.h"

#include "tree/trash_job.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

/* The walk stays this far ahead, so that the next directories are created beside the files. */
enum { UNFINISHED_MAX = 512 };

static void clone_run(void *arg);

static void report(struct clone *clone, const char *path, mode_t kind, const struct reply *failure)
{
    if (!clone->is_ended_early &&
        !clone->options.on_failure(clone->options.arg, path, kind, failure))
        clone->is_ended_early = true;
}

/* A clone that has ended early no longer knows what it leaves out, but it still creates names. */
static void report_entry(const struct clone *clone, const struct clone_entry *entry)
{
    if (clone->options.merging != NULL &&
        (!clone->is_ended_early || entry->outcome != CLONE_LEFT_OUT))
        clone->options.merging->on_entry(clone->options.arg, entry);
}

/* ---- tasks ---- */

/* Queues a task to run. Directories go to the front, because other tasks wait for them. */
static void make_ready(struct task *task)
{
    if (S_ISDIR(task->kind))
        list_push_front(&task->clone->ready, &task->link);
    else
        list_push_back(&task->clone->ready, &task->link);
}

static struct task *task_new(struct clone *clone, const struct walk_step *step)
{
    struct task *task = base_alloc(sizeof *task + strlen(step->path) + 1);
    *task = (struct task){.clone = clone,
                          .parent = step->parent_data,
                          .kind = step->entry->attr.st_mode & S_IFMT,
                          .holds = step->event == WALK_ENTER ? 2 : 1,
                          .listed = step->entry->attr,
                          .source = vfs_node_ref(step->entry->node)};
    memcpy(task->path, step->path, strlen(step->path) + 1);
    list_init(&task->waiting);
    clone->unfinished++;
    if (task->parent != NULL)
        task->parent->holds++;
    if (task->parent != NULL && task->parent->state == TASK_NEW)
        list_push_back(&task->parent->waiting, &task->link);
    else
        make_ready(task);
    return task;
}

/* Drops a reference to the task. After the last, a new directory is queued to get its attributes,
 * and any other task is freed. */
static void task_release(struct task *task)
{
    while (task != NULL && --task->holds == 0) {
        struct task *parent = task->parent;
        if (task->state == TASK_OPEN && task->outcome != CLONE_KEPT) {
            task->state = TASK_COMPLETE;
            task->holds = 1;
            make_ready(task);
            return;
        }
        reply_clear(&task->inspected);
        vfs_node_unref(task->source);
        vfs_node_unref(task->target);
        free(task);
        task = parent;
    }
}

static void task_finish(struct task *task, bool has_succeeded)
{
    struct list *link;
    if (task->state == TASK_NEW) {
        task->clone->unfinished--;
        report_entry(task->clone, &(struct clone_entry){.outcome = task->outcome,
                                                        .path = task->path,
                                                        .kind = task->kind,
                                                        .directory = task_target(task).at,
                                                        .node = task->target,
                                                        .is_substitute = task->is_substitute});
    }
    if (task->state == TASK_NEW && S_ISDIR(task->kind))
        task->state = has_succeeded && task->target != NULL ? TASK_OPEN : TASK_FAILED;
    while ((link = list_pop_front(&task->waiting)) != NULL)
        make_ready(container_of(link, struct task, link));
    task_release(task);
}

static void leave_slot(struct task *task)
{
    struct clone *clone = task->clone;
    vfs_close(task->inspected.file);
    task->inspected.file = NULL;
    vfs_node_unref(task->first_copy);
    task->first_copy = NULL;
    clone->slots[task->slot] = NULL;
    clone->running--;
}

void task_end(struct task *task, const struct reply *failure)
{
    struct clone *clone = task->clone;
    struct task *next_name = task->next_name;
    if (failure != NULL) {
        report(clone, task->path, task->kind, failure);
    } else if (task->state == TASK_NEW && !task->was_there) {
        clone->options.totals->names++;
        if (clone->options.on_copied != NULL)
            clone->options.on_copied(clone->options.arg, task->inspected.attr.st_ino);
    }
    if (next_name != NULL && failure == NULL)
        next_name->first_copy = vfs_node_ref(task->first_copy);
    leave_slot(task);
    task_finish(task, failure == NULL);
    clone_run(clone); /* does not end the clone while `next_name` has a slot */
    if (next_name != NULL)
        task_take_turn(next_name);
}

static void task_start(struct task *task)
{
    struct clone *clone = task->clone;
    if (clone->is_ended_early || (task->parent != NULL && task->parent->state == TASK_FAILED)) {
        task_finish(task, false);
        return;
    }
    for (task->slot = 0; clone->slots[task->slot] != NULL;)
        task->slot++;
    clone->slots[task->slot] = task;
    clone->running++;
    task_run(task);
}

/* ---- the walk ---- */

/* Any user can create such a name, but not a directory that is private to root. */
static bool is_older_copy(const struct vfs_entry *entry)
{
    return entry->attr.st_uid == 0 && (entry->attr.st_mode & 0777) == 0700 &&
           strncmp(entry->name, COPY_PREFIX, strlen(COPY_PREFIX)) == 0 &&
           trash_name_parse(entry->name + strlen(COPY_PREFIX)) != 0;
}

bool clone_leaves_out(const struct walk_step *step)
{
    return step->event == WALK_ENTER && step->depth > 0 &&
           (is_older_copy(step->entry) || vfs_is_staging(step->entry->node));
}

static void enter_directory(struct clone *clone, const struct walk_step *step)
{
    const struct clone_options *options = &clone->options;
    struct task *task = *step->data = task_new(clone, step);
    task->may_be_transient = vfs_may_have_transient_files(task->source);
    if (task->may_be_transient && (task->parent == NULL || !task->parent->may_be_transient) &&
        options->on_transient != NULL && !options->on_transient(options->arg, step->path))
        clone->is_ended_early = true;
}

static void take_step(struct clone *clone, const struct walk_step *step)
{
    const struct task *parent = step->parent_data;
    bool merges = clone->options.merging != NULL;
    mode_t kind = step->event != WALK_END ? step->entry->attr.st_mode & S_IFMT : 0;
    /* An unreadable file is no loss if the target has its name; its task finds that out. */
    bool is_file = step->event == WALK_FILE ||
                   (step->event == WALK_UNREADABLE && merges && parent != NULL && !S_ISDIR(kind));
    if (step->failure != NULL && !is_file) {
        report(clone, step->path, kind, step->failure);
        report_entry(clone, &(struct clone_entry){
                                .outcome = CLONE_UNLISTED, .path = step->path, .kind = kind});
    }
    if (step->event == WALK_END)
        clone->walk = CLONE_HAS_WALKED;
    else if (step->event == WALK_LEAVE)
        task_release(*step->data);
    else if (clone_leaves_out(step) ||
             (is_file && !merges && parent != NULL && parent->state == TASK_FAILED))
        walker_skip(clone->walker);
    else if (step->event == WALK_ENTER)
        enter_directory(clone, step);
    else if (is_file)
        task_new(clone, step);
}

/* Handles the next step of the source's walk. Returns false if the walk must wait or has ended. */
static bool walk_on(struct clone *clone)
{
    if (clone->walk == CLONE_HAS_WALKED || clone->unfinished >= UNFINISHED_MAX)
        return false;
    if (clone->is_ended_early)
        walker_stop(clone->walker);
    const struct walk_step *step = walker_next(clone->walker);
    if (step != NULL)
        take_step(clone, step);
    return step != NULL;
}

static void clone_end(struct clone *clone)
{
    assert(clone->unfinished == 0 && list_empty(&clone->ready));
    walker_free(clone->walker);
    vfs_node_unref(clone->options.from.at);
    vfs_node_unref(clone->options.to.at);
    reply_clear(&clone->journal_failure);
    clone->options.done(clone->options.arg, !clone->is_ended_early);
    free(clone);
}

static void clone_run(void *arg)
{
    struct clone *clone = arg;
    if (!clone->options.on_progress(clone->options.arg))
        clone->is_ended_early = true;
    for (;;) {
        if (walk_on(clone))
            continue;
        if (clone->running == CLONE_SLOTS || list_empty(&clone->ready))
            break;
        task_start(container_of(list_pop_front(&clone->ready), struct task, link));
    }
    if (clone->walk == CLONE_HAS_WALKED && clone->running == 0)
        clone_end(clone);
}

void clone_start(const struct clone_options *options)
{
    struct clone *clone = base_alloc(sizeof *clone);
    *clone = (struct clone){.options = *options, .target = vfs_of(options->to.at)};
    list_init(&clone->ready);
    vfs_node_ref(options->from.at);
    vfs_node_ref(options->to.at);
    clone->walker = walker_new(
        options->source, options->from,
        &(struct walk_options){.detail = VFS_LIST_NAMES, .wake = clone_run, .arg = clone});
}
