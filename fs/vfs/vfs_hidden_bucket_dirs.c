/* Finding, making and removing annexes; see vfs_hidden_bucket_dirs.h. A bucket's annex is an entry
 * of the hidden root (vfs_implicit_dirs.c). Its vfs_node has the owner as its parent, so that an
 * installation confirms the owner, and quotas find the owner's ancestors. */
#include "vfs/vfs_hidden_bucket_dirs.h"

#include "fs/core/entries/dentry_read.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/store/xattr_list.h"
#include "vfs/vfs_priv.h"

struct annex_call {
    struct vfs_call call;
    enum annex_kind kind;
    enum vfs_missing missing;
    /* Directory that owns the annex: path.at or an ancestor of call.dir; borrowed. */
    struct vfs_node *owner;
    struct vfs_node *annex; /* reference to the last annex directory that was found */
    bool was_put;           /* true if this call has tried to create the annex of `owner` */
    bool stays;             /* true to keep the annex directory itself, as vfs_annex_prune() does */
    vfs_step_fn *found;
    struct buf place; /* path from the bucket's annex, which vfs_annex_for() returns */
};

static struct annex_call *annex_of(struct vfs_call *call)
{
    return container_of(call, struct annex_call, call);
}

/* ---- one annex ---- */

static void annex_read(struct annex_call *annex);

static void annex_on_put(void *arg, const struct toystore_result *result)
{
    struct annex_call *annex = arg;
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_CONFLICT)
        annex_read(annex);
    else
        vfs_finish(&annex->call, error_of(result));
}

static void annex_put(struct annex_call *annex)
{
    struct fs *fs = annex->call.vfs->fs;
    struct slice owner = vfs_node_prefix(annex->owner);
    struct blob *xattrs = NULL;
    if (annex->kind != ANNEX_LISTS)
        xattr_set(slice_of(NULL, 0), slice_str(XATTR_ANNEX_OWNER), owner, 0, &xattrs);
    struct blob *extra = xattr_to_extra(blob_slice(xattrs));
    struct toystore_request request = put_over(annex->call.key, TOYSTORE_DIRECTORY, NULL);
    int64_t now_ns = fs_wall_ns(fs);
    request.attributes =
        (struct toystore_attributes){.mode = S_IFDIR | 0700,
                                     .atime_ns = now_ns,
                                     .mtime_ns = now_ns,
                                     .ctime_ns = now_ns,
                                     .file = op_to_public(annex_id(owner, annex->kind))};
    request.extra = bytes_of(blob_slice(extra));
    annex->was_put = true;
    fs_submit(fs, &request, annex_on_put, annex);
    blob_unref(&extra);
    blob_unref(&xattrs);
}

static void annex_on_read(void *arg, int error, const struct seen *seen)
{
    struct annex_call *annex = arg;
    struct vfs_call *call = &annex->call;
    if (error == 0) {
        struct inode *inode = inode_for(call->vfs->fs, 0, call->key, seen);
        inode_count_lookup(inode);
        vfs_node_set(&annex->annex, vfs_node_new(annex->owner, inode->id));
        inode_release(inode);
        annex->found(call);
    } else if (error != -ENOENT || annex->missing == VFS_MISSING_FAILS || annex->was_put) {
        vfs_finish(call, error);
    } else if (fs_allows(call->vfs->fs, PROTOCOL_BUCKET_SETTINGS)) {
        annex_put(annex);
    } else {
        vfs_finish(call, -EOPNOTSUPP);
    }
}

static void annex_read(struct annex_call *annex)
{
    dentry_stat(annex->call.vfs->fs, annex->call.key, 0, annex_on_read, annex);
}

/* Finds the annex of `owner`, inside the previously found annex or at the top, and runs `found`. */
static void annex_find(struct annex_call *annex, struct vfs_node *owner, vfs_step_fn *found)
{
    struct buf key = {0};
    annex_key(&key, annex->annex ? vfs_node_prefix(annex->annex) : slice_of(NULL, 0),
              vfs_node_prefix(owner), annex->kind);
    annex->call.key = arena_copy(&annex->call.arena, buf_slice(&key));
    buf_free(&key);
    if (annex->annex) {
        struct slice name = key_last_of(annex->call.key);
        buf_append(&annex->place, name.data, name.size);
        buf_append(&annex->place, "/", 1);
    }
    annex->owner = owner;
    annex->found = found;
    annex->was_put = false;
    annex_read(annex);
}

static void annex_release(struct vfs_call *call)
{
    vfs_node_unref(annex_of(call)->annex);
    buf_free(&annex_of(call)->place);
}

static struct annex_call *annex_new(struct vfs_path path, enum annex_kind kind,
                                    enum vfs_missing missing, vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind call_kind = {.release = annex_release};
    struct annex_call *annex = base_alloc(sizeof *annex);
    vfs_call_init(&annex->call, &call_kind, path.at->vfs, path, done, arg);
    annex->kind = kind;
    annex->missing = missing;
    return annex;
}

static void annex_reply(struct vfs_call *call)
{
    const struct annex_call *annex = annex_of(call);
    call->result.bytes = slice_of(vfs_text(call, buf_slice(&annex->place)), annex->place.size);
    vfs_describe(call, annex->annex);
    vfs_finish(call, 0);
}

static void annex_start(struct vfs_call *call)
{
    annex_find(annex_of(call), call->path.at, annex_reply);
}

void vfs_annex(struct vfs_node *bucket, enum annex_kind kind, enum vfs_missing missing,
               vfs_done_fn *done, void *arg)
{
    vfs_call_start(&annex_new((struct vfs_path){.at = bucket}, kind, missing, done, arg)->call,
                   annex_start);
}

/* ---- vfs_annex_for() ---- */

static void nested_next(struct vfs_call *call)
{
    struct annex_call *annex = annex_of(call);
    struct vfs_node *outermost = NULL;
    for (struct vfs_node *dir = call->dir; dir && dir != annex->owner; dir = dir->parent)
        if (quotas_is_set(call->vfs->fs, vfs_node_prefix(dir)))
            outermost = dir;
    if (outermost)
        annex_find(annex, outermost, nested_next);
    else
        annex_reply(call);
}

static void nested_on_walked(struct vfs_call *call, int error)
{
    if (error == 0 || error == -ENOTDIR) /* call.dir is as far as the walk got */
        annex_find(annex_of(call), call->path.at, nested_next);
    else
        vfs_finish(call, error);
}

static void nested_walk(void *arg, int error)
{
    (void)error; /* the previous list of quotas stays in force */
    vfs_walk_reporting(arg, VFS_WALK_PARENT | VFS_WALK_PARTIAL, nested_on_walked);
}

static void nested_start(struct vfs_call *call)
{
    quotas_expire(call->vfs->fs);
    if (!quotas_wait_for_list(call->vfs->fs, nested_walk, call))
        nested_walk(call, 0);
}

void vfs_annex_for(struct vfs_node *bucket, const char *key, enum annex_kind kind,
                   vfs_done_fn *done, void *arg)
{
    struct vfs_path path = {.at = bucket, .text = key};
    vfs_call_start(&annex_new(path, kind, VFS_MISSING_IS_MADE, done, arg)->call, nested_start);
}

/* ---- vfs_annex_remove(): follows first entries down, removes the leaf, and starts again ---- */

static void remove_descend(struct vfs_call *call);

static void remove_on_deleted(void *arg, const struct toystore_result *result)
{
    /* A conflict is with an update of the annex's times. */
    vfs_finish(arg, result->status == TOYSTORE_CONFLICT ? -ESTALE : error_of(result));
}

static void remove_on_inner_removed(void *arg, const struct fs_answer *answer)
{
    if (answer->error < 0)
        vfs_finish(arg, answer->error);
    else
        remove_descend(arg);
}

static void remove_on_listed(void *arg, const struct vfs_result *page)
{
    struct vfs_call *call = arg;
    const struct vfs_node *top = annex_of(call)->annex;
    if (page->error < 0) {
        vfs_finish(call, page->error);
    } else if (page->count > 0 && page->entries[0].node && S_ISDIR(page->entries[0].attr.st_mode)) {
        vfs_node_set(&call->node, vfs_node_ref(page->entries[0].node));
        vfs_list(call->vfs, (struct vfs_path){.at = call->node}, 0, VFS_LIST_STAT, remove_on_listed,
                 call);
    } else if (page->count > 0 || page->next != 0) {
        vfs_finish(call, -ENOTEMPTY);
    } else if (call->node == top && annex_of(call)->stays) {
        vfs_finish(call, 0);
    } else if (call->node == top) {
        fs_delete(call->vfs->fs, call->key, &vfs_inode(top)->seen.op, remove_on_deleted, call);
    } else {
        fs_rmdir(call->vfs->fs, call->node->parent->id,
                 vfs_text(call, key_last_of(inode_key(vfs_inode(call->node)))),
                 remove_on_inner_removed, call);
    }
}

static void remove_descend(struct vfs_call *call)
{
    vfs_node_set(&call->node, vfs_node_ref(annex_of(call)->annex));
    vfs_list(call->vfs, (struct vfs_path){.at = call->node}, 0, VFS_LIST_STAT, remove_on_listed,
             call);
}

static void remove_start(struct vfs_call *call)
{
    vfs_node_set(&annex_of(call)->annex, NULL);
    annex_find(annex_of(call), call->path.at, remove_descend);
}

static int remove_finish(struct vfs_call *call, int error)
{
    (void)call;
    return error == -ENOENT ? 0 : error;
}

static void remove_begin(struct annex_call *annex, bool stays)
{
    static const struct vfs_call_kind call_kind = {remove_finish, annex_release};
    annex->call.kind = &call_kind;
    annex->stays = stays;
    vfs_call_start_restartable(&annex->call, remove_start, true);
}

void vfs_annex_prune(struct vfs_node *bucket, enum annex_kind kind, vfs_done_fn *done, void *arg)
{
    remove_begin(annex_new((struct vfs_path){.at = bucket}, kind, VFS_MISSING_FAILS, done, arg),
                 true);
}

void vfs_annex_remove(struct vfs_node *bucket, enum annex_kind kind, vfs_done_fn *done, void *arg)
{
    remove_begin(annex_new((struct vfs_path){.at = bucket}, kind, VFS_MISSING_FAILS, done, arg),
                 false);
}
