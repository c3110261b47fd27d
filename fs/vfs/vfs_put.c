/* vfs_put(): create, write and commit in one call, repeated if another client removes the file in
 * between. */
#include "base/bulk_buffer.h"
#include "vfs/vfs_priv.h"

struct put_call {
    struct vfs_call call;
    enum vfs_existing existing;
    struct vfs_condition condition;
    struct blob *kept;
    struct slice contents; /* the bytes to write; they point into `kept` */
    struct vfs_file *file; /* the open file, between its creation and its commit */
};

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
    struct put_call *put = arg;
    if (result->error == -EAGAIN)
        vfs_finish(&put->call, vfs_again_or(&put->call, -EAGAIN));
    else
        put_end(&put->call, result);
}

/* Commits the file once its contents are written. The commit reports a failed write. */
static void put_on_written(void *arg, const struct vfs_result *result)
{
    struct put_call *put = arg;
    (void)result;
    vfs_commit_at_once(put->file, put_on_committed, put);
}

static void put_on_created(void *arg, const struct vfs_result *result)
{
    struct put_call *put = arg;
    put->file = result->file;
    if (result->file)
        vfs_write(put->file, 0, put->contents, put_on_written, put);
    else /* an error, or the contents have replaced a corrupt record */
        put_end(&put->call, result);
}

static void put_start(struct vfs_call *call)
{
    struct put_call *put = container_of(call, struct put_call, call);
    bool repairs = put->existing == VFS_OVERWRITE && !vfs_is_conditional(&put->condition);
    vfs_create_or_repair(call->vfs, call->path, put->existing, &put->condition,
                         repairs ? &put->contents : NULL, put_on_created, put);
}

static int put_finish(struct vfs_call *call, int error)
{
    return vfs_condition_error(&container_of(call, struct put_call, call)->condition, error);
}

static void put_release(struct vfs_call *call)
{
    blob_unref(&container_of(call, struct put_call, call)->kept);
}

void vfs_put(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
             const struct vfs_condition *condition, struct slice contents, vfs_done_fn *done,
             void *arg)
{
    static const struct vfs_call_kind kind = {put_finish, put_release};
    assert(contents.size <= VFS_PUT_MAX);
    struct put_call *put = base_alloc(sizeof *put);
    vfs_call_init(&put->call, &kind, vfs, path, done, arg);
    put->existing = existing;
    put->kept = bulk_share(contents);
    put->contents = blob_slice(put->kept);
    if (condition)
        put->condition = *condition;
    vfs_call_start_restartable(&put->call, put_start, true);
}
