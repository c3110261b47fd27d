/* vfs_put(): create, write and commit in one call, repeated if another client removes the file in
 * between. */
#include "vfs/vfs_priv.h"

static void put_end(struct vfs_call *call, const struct vfs_result *result)
{
    call->result = *result;
    call->result.node = vfs_node_ref(result->node);
    call->result.why = result->error < 0 ? vfs_text(call, slice_str(result->why)) : NULL;
    call->restart = NULL;
    vfs_finish(call, result->error);
}

static void put_on_committed(void *arg, const struct vfs_result *result)
{
    if (result->error == -EAGAIN)
        vfs_retry(arg, result->error);
    else
        put_end(arg, result);
}

/* Commits the file once its contents are written. The commit reports a failed write. */
static void put_on_written(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    (void)result;
    vfs_commit(call->file, NULL, put_on_committed, call);
}

static void put_on_created(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    call->file = result->file;
    if (result->file)
        vfs_write(call->file, 0, call->data, put_on_written, call);
    else /* an error, or put_corrupt() has done all */
        put_end(call, result);
}

static void put_corrupt(struct vfs_call *create)
{
    vfs_replace_corrupt(create, TOYSTORE_SET_VALUE, create->data);
}

static void put_start(struct vfs_call *call)
{
    struct vfs_call *create = vfs_create_call(call->vfs, call->path, call->existing,
                                              &call->condition, put_on_created, call);
    if (call->existing == VFS_OVERWRITE && !vfs_is_conditional(&call->condition)) {
        create->on_corrupt = put_corrupt;
        create->data = call->data;
    }
    vfs_create_start(create);
}

void vfs_put(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
             const struct vfs_condition *condition, struct slice contents, vfs_done_fn *done,
             void *arg)
{
    assert(contents.size <= VFS_PUT_MAX);
    struct vfs_call *call = vfs_call_new(vfs, path, done, arg);
    call->existing = existing;
    call->data = arena_copy(&call->arena, contents);
    if (condition)
        call->condition = *condition;
    vfs_call_start_restartable(call, put_start, true);
}
