/* Creates the directories of a clone, and gives them their attributes; see clone_priv.h. */
#include "tree/clone_priv.h"

#include "fs/core/store/acl.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

/* mkdir(2) cannot give a directory the set-user-ID bit, and Linux ignores it there. The mark is
 * stored by the put that creates the directory, and removed by the one that sets its final mode. */
enum { UNFINISHED_MARK = S_ISUID | S_ISVTX };

const struct vfs_attributes clone_unfinished_directory = {.attr.st_mode =
                                                              S_IFDIR | UNFINISHED_MARK | 0700};

bool clone_is_unfinished(const struct stat *attr)
{
    return S_ISDIR(attr->st_mode) && attr->st_uid == 0 &&
           (attr->st_mode & (UNFINISHED_MARK | S_IRWXG | S_IRWXO)) == UNFINISHED_MARK;
}

/* ---- the attributes ---- */

struct finishing {
    struct vfs_node *target;
    const struct reply *source;
    vfs_done_fn *done;
    void *arg;
    /* Name of an xattr that the first step skipped, with `xattr_error`; or NULL. */
    char *xattr_skipped;
    int xattr_error;
};

static void finishing_end(void *arg, const struct vfs_result *result)
{
    struct finishing *finishing = arg;
    struct vfs_result whole = *result;
    if (finishing->xattr_skipped != NULL) {
        whole.xattr_skipped = finishing->xattr_skipped;
        whole.xattr_error = finishing->xattr_error;
    }
    finishing->done(finishing->arg, &whole);
    free(finishing->xattr_skipped);
    free(finishing);
}

/* Sets the owner, the mode and the access ACL, which are one change. */
static void finishing_on_xattrs_set(void *arg, const struct vfs_result *result)
{
    struct finishing *finishing = arg;
    const struct reply *source = finishing->source;
    struct vfs_attributes access = clone_attributes(source);
    if (result->error < 0) {
        finishing_end(finishing, result);
        return;
    }
    if (result->xattr_skipped != NULL)
        finishing->xattr_skipped = base_string(slice_str(result->xattr_skipped));
    finishing->xattr_error = result->xattr_error;
    access.set |= VFS_SET_XATTRS_BELOW;
    access.xattr_prefix = ACL_ACCESS;
    access.xattr_count = 0;
    for (size_t i = 0; i < source->count; i++) {
        if (strcmp(source->xattrs[i].name, ACL_ACCESS) == 0) {
            access.xattrs = &source->xattrs[i];
            access.xattr_count = 1;
        }
    }
    vfs_set(vfs_of(finishing->target), (struct vfs_path){.at = finishing->target}, &access,
            finishing_end, finishing);
}

void clone_finish_directory(struct vfs_node *target, const struct reply *source, vfs_done_fn *done,
                            void *arg)
{
    struct vfs_attributes attributes = clone_attributes(source);
    struct vfs_path path = {.at = target};
    if (source->count == 0) {
        vfs_set(vfs_of(target), path, &attributes, done, arg);
        return;
    }
    /* vfs_set() would store the extended attributes and the times after the mode. */
    struct finishing finishing = {.target = target, .source = source, .done = done, .arg = arg};
    struct vfs_xattr *others = base_alloc(source->count * sizeof *others);
    attributes.set = VFS_SET_XATTRS | VFS_SET_ATIME | VFS_SET_MTIME;
    attributes.xattrs = others;
    attributes.xattr_count = 0;
    for (size_t i = 0; i < source->count; i++)
        if (strcmp(source->xattrs[i].name, ACL_ACCESS) != 0)
            others[attributes.xattr_count++] = source->xattrs[i];
    vfs_set(vfs_of(target), path, &attributes, finishing_on_xattrs_set,
            base_copy(&finishing, sizeof finishing));
    free(others);
}

/* ---- the tasks ---- */

static void stage_end(struct task *task)
{
    if (task->state == TASK_NEW)
        task_end(task, NULL);
    else
        clone_finish_directory(task->target, &task->inspected, task_on_done, task);
}

static void stage_begin(struct task *task)
{
    const struct clone_options *options = &task->clone->options;
    task->held = (struct clone_directory){
        .stage = task->state == TASK_NEW ? CLONE_BEFORE_ENTRIES : CLONE_BEFORE_ATTRIBUTES,
        .path = task->path,
        .source = &task->inspected,
        .target = task->target};
    if (options->merging == NULL || !options->merging->holds_directory(options->arg, &task->held))
        stage_end(task);
}

void clone_directory_continue(struct clone_directory *directory)
{
    struct task *task = container_of(directory, struct task, held);
    struct clone *clone = task->clone;
    if (!clone->options.on_progress(clone->options.arg))
        clone->is_ended_early = true;
    if (!task_is_interrupted(task))
        stage_end(task);
}

static void directory_on_made(void *arg, const struct vfs_result *result)
{
    struct task *task = arg;
    if (task_has_failed(task, result))
        return;
    task->outcome = CLONE_CREATED;
    task->target = vfs_node_ref(result->node);
    stage_begin(task);
}

void directory_task_open(struct task *task)
{
    static const struct vfs_attributes private = {.attr.st_mode = S_IFDIR | 0700};
    const struct clone *clone = task->clone;
    if (task->was_there)
        stage_begin(task);
    else
        vfs_make(clone->target, task_target(task),
                 clone->options.merging != NULL ? &clone_unfinished_directory : &private, NULL,
                 VFS_EXCLUSIVE, directory_on_made, task);
}

void directory_task_complete(struct task *task)
{
    stage_begin(task);
}
