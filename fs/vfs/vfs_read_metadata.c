/* Calls that read metadata: resolve, stat, readlink and extended attributes. */
#include "vfs/vfs_priv.h"

static void set_bytes(struct vfs_call *call, struct slice bytes)
{
    call->result.bytes = slice_of(vfs_text(call, bytes), bytes.size);
}

/* ---- resolve ---- */

static void resolve_on_walked(struct vfs_call *call)
{
    int error = call->dir ? vfs_find_key(call) : 0;
    if (error == 0)
        set_bytes(call, call->dir ? call->key : inode_key(vfs_inode(call->node)));
    vfs_finish(call, error);
}

static void resolve_start(struct vfs_call *call)
{
    vfs_walk(call, (call->path.flags & VFS_FOLLOW_LAST) ? 0 : VFS_WALK_PARENT, resolve_on_walked);
}

void vfs_resolve(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start_restartable(vfs_call_new(vfs, path, done, arg), resolve_start, false);
}

/* ---- stat ---- */

static void stat_on_attributes(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error == 0)
        vfs_describe(call, call->node);
    vfs_finish(call, answer->error);
}

static void stat_on_walked(struct vfs_call *call)
{
    if (call->dir) { /* it was looked up just now */
        stat_on_attributes(call, &(struct fs_answer){0});
        return;
    }
    inode_expire(vfs_inode(call->node));
    fs_getattr(call->vfs->fs, call->node->id, 0, stat_on_attributes, call);
}

void vfs_stat(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start_at_path(vfs_call_new(vfs, path, done, arg), stat_on_walked, false);
}

/* ---- readlink ---- */

static void readlink_on_target(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error == 0) {
        set_bytes(call, slice_str(answer->text));
        vfs_describe(call, call->node);
    }
    vfs_finish(call, answer->error);
}

static void readlink_on_walked(struct vfs_call *call)
{
    if (vfs_kind(call->node) == S_IFLNK)
        fs_readlink(call->vfs->fs, call->node->id, readlink_on_target, call);
    else
        vfs_finish(call, -EINVAL);
}

void vfs_readlink(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start_at_path(vfs_call_new(vfs, path, done, arg), readlink_on_walked, false);
}

/* ---- extended attributes ---- */

struct xattrs_call {
    struct vfs_call call;
    struct slice names; /* names of the extended attributes whose values are yet to be read */
    struct vfs_xattr *xattrs;
};

static struct xattrs_call *xattrs_of(struct vfs_call *call)
{
    return container_of(call, struct xattrs_call, call);
}

static void xattrs_next(void *arg);

static void xattrs_on_value(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    struct xattrs_call *query = xattrs_of(call);
    const char *name = vfs_names_pop(&query->names);
    if (answer->error == 0)
        query->xattrs[call->result.count++] =
            (struct vfs_xattr){name, arena_copy(&call->arena, answer->bytes)};
    if (answer->error == 0 || answer->error == -ENODATA) /* removed since it was listed */
        vfs_trampoline(call, xattrs_next, call);
    else
        vfs_finish(call, answer->error);
}

static void xattrs_next(void *arg)
{
    struct vfs_call *call = arg;
    const struct xattrs_call *query = xattrs_of(call);
    if (query->names.size > 0) {
        fs_getxattr(call->vfs->fs, call->node->id, (const char *)query->names.data, xattrs_on_value,
                    call);
        return;
    }
    call->result.xattrs = query->xattrs;
    vfs_describe(call, call->node);
    vfs_finish(call, 0);
}

static void xattrs_on_names(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error < 0) {
        vfs_finish(call, answer->error);
        return;
    }
    struct xattrs_call *query = xattrs_of(call);
    size_t count = 0;
    query->names = arena_copy(&call->arena, answer->bytes);
    for (size_t i = 0; i < query->names.size; i++)
        count += query->names.data[i] == '\0';
    query->xattrs = arena_alloc(&call->arena, (count + 1) * sizeof(struct vfs_xattr));
    call->result.count = 0;
    xattrs_next(call);
}

static void xattrs_on_walked(struct vfs_call *call)
{
    /* A file that is stored in its name's record has none: the first one gives it a file record. */
    if (vfs_inode(call->node)->seen.kind == TOYSTORE_FILE && vfs_inode(call->node)->content == NULL)
        xattrs_on_names(call, &(struct fs_answer){0});
    else
        fs_listxattr(call->vfs->fs, call->node->id, xattrs_on_names, call);
}

void vfs_xattrs(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    struct xattrs_call *query = base_alloc(sizeof *query);
    vfs_call_init(&query->call, NULL, vfs, path, done, arg);
    vfs_call_start_at_path(&query->call, xattrs_on_walked, false);
}
