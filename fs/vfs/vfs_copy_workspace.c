/* Builds a tree in the trash, and publishes it; see vfs_copy_workspace.h.
 *
 * Only this vfs knows the destination. If it were stored, a reaper would credit the destination's
 * quotas with files that they have never counted. */
#include "vfs/vfs_copy_workspace.h"

#include "fs/core/quotas/quotas.h"
#include "vfs/vfs_priv.h"
#include "vfs/vfs_snapshot_exclusion.h"
#include "vfs/vfs_rename_and_update.h"
#include "vfs/vfs_trash.h"

/* ---- vfs_workspace_open(): call->path is the destination and the name ---- */

static void open_on_ready(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    if (result->error == 0) {
        struct slice destination = vfs_node_prefix(call->path.at);
        vfs_inode(call->node)->destination = blob_copy(destination);
        quotas_hold(call->vfs->fs, destination);
        vfs_describe(call, call->node);
    }
    vfs_finish_like(call, result);
}

static void open_on_made(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    call->node = result->error == 0 ? vfs_node_ref(result->node) : NULL;
    if (result->error == 0 && vfs_snapshots_are_off(call->path.at))
        vfs_set_snapshots(call->vfs, (struct vfs_path){.at = call->node}, false, open_on_ready,
                          call);
    else
        open_on_ready(call, result);
}

static void open_on_trash_made(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    if (result->error < 0)
        vfs_finish_like(call, result);
    else
        vfs_make(call->vfs, (struct vfs_path){.at = result->node, .text = call->path.text},
                 &(struct vfs_attributes){.attr.st_mode = S_IFDIR | 0700}, NULL, VFS_EXCLUSIVE,
                 open_on_made, call);
}

static void open_on_prepared(struct vfs_call *call)
{
    vfs_make_trash(call->vfs, open_on_trash_made, call);
}

static void open_start(struct vfs_call *call)
{
    call->dir = vfs_node_ref(call->path.at);
    vfs_prepare_directory(call, open_on_prepared);
}

void vfs_workspace_open(struct vfs *vfs, struct vfs_node *destination, const char *name,
                        vfs_done_fn *done, void *arg)
{
    struct vfs_path path = {.at = destination ? destination : &vfs->root, .text = name};
    vfs_call_start(vfs_call_new(vfs, path, done, arg), open_start);
}

void vfs_workspace_close(struct vfs_node *workspace)
{
    quotas_end_hold(workspace->vfs->fs);
    blob_unref(&vfs_inode(workspace)->destination);
}

/* ---- vfs_workspace_publish(): call->dir is the destination ---- */

struct publication_call {
    struct vfs_call call;
    struct quota_report size;
};

bool vfs_workspace_is_refusal(int error)
{
    return error == -EEXIST || error == -EDQUOT || error == -ENOENT || error == -EXDEV;
}

static int publish_finish(struct vfs_call *call, int error)
{
    if (vfs_workspace_is_refusal(error))
        quotas_count_tree(call->vfs->fs, vfs_node_prefix(call->dir), -1,
                          &container_of(call, struct publication_call, call)->size);
    return error;
}

static void publish_on_reported(struct vfs_call *call)
{
    int error = quotas_check_excess(call->vfs->fs, vfs_node_prefix(call->dir));
    if (error < 0)
        vfs_finish(call, error);
    else
        vfs_rename_at_trash(call->vfs, call->path, (struct toystore_op){0},
                            (struct vfs_path){.at = call->dir, .text = call->name}, vfs_finish_like,
                            call);
}

/* Reports the size first and checks afterwards, so that concurrent copies see each other. */
static void publish_start(struct vfs_call *call)
{
    struct fs *fs = call->vfs->fs;
    struct quota_report *size = &container_of(call, struct publication_call, call)->size;
    *size = quotas_end_hold(fs);
    quotas_count_tree(fs, vfs_node_prefix(call->dir), 1, size);
    quotas_expire(fs);
    vfs_prepare_directory(call, publish_on_reported);
}

void vfs_workspace_publish(struct vfs_path from, struct vfs_path to, vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.finish = publish_finish};
    struct publication_call *publication = base_alloc(sizeof *publication);
    struct vfs_call *call = &publication->call;
    vfs_call_init(call, &kind, from.at->vfs, from, done, arg);
    call->dir = vfs_node_ref(to.at ? to.at : &call->vfs->root);
    call->name = vfs_text(call, slice_str(to.text));
    vfs_call_start(call, publish_start);
}
