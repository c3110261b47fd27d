/* vfs_remove(), and the unconditional put that replaces or deletes a corrupt record. */
#include "fs/core/quotas/quotas.h"
#include "fs/core/store/s3_bucket_xattr.h"
#include "vfs/bucket_settings.h"
#include "vfs/vfs_priv.h"

#include "rules/request_flags.h"

bool vfs_condition_holds(const struct vfs_condition *condition, const struct vfs_node *node)
{
    if (node == NULL)
        return !vfs_is_conditional(condition);
    struct toystore_op version = vfs_version(node);
    return op_none(&condition->if_version) || op_equal(&condition->if_version, &version);
}

/* ---- a name whose only copy is corrupt: no version is known that a put could match ---- */

static void corrupt_on_replaced(void *arg, const struct toystore_result *result)
{
    struct vfs_call *call = arg;
    call->result.version = result->op;
    if (result->status == TOYSTORE_OK)
        parent_changed(call->vfs->fs, call->key, fs_wall_ns(call->vfs->fs));
    /* CONFLICT: the name has become readable, and has a file record. */
    vfs_finish(call, result->status == TOYSTORE_CONFLICT ? -ESTALE : error_of(result));
}

void vfs_replace_corrupt(struct vfs_call *call, enum toystore_change change, struct slice value)
{
    int error = vfs_find_key(call);
    if (error < 0) {
        vfs_finish(call, error);
        return;
    }
    vfs_directory_changes(call->dir);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(call->key),
                                       .change = change,
                                       .attributes.flags = PUT_INLINE_ONLY,
                                       .value = bytes_of(value)};
    fs_submit(call->vfs->fs, &request, corrupt_on_replaced, call);
}

/* ---- remove ---- */

struct removal {
    struct vfs_call call;
    enum vfs_removal kind;
    struct vfs_condition condition;
    unsigned versions; /* number of conflicting versions (siblings) removed so far */
    bool had_siblings;
    bool means_bucket; /* true if the caller deletes a bucket on purpose (vfs_remove_bucket()) */
};

static void remove_start(struct vfs_call *call);

static struct removal *removal_of(struct vfs_call *call)
{
    return container_of(call, struct removal, call);
}

/* Ends the call after a removal, or starts another removal if the name had siblings: removing the
 * visible version uncovers the next one. */
static void remove_on_removed(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    struct removal *removal = removal_of(call);
    if (answer->error == 0 && removal->had_siblings && ++removal->versions < SIBLINGS_MAX) {
        removal->condition = (struct vfs_condition){0};
        remove_start(call);
    } else if (answer->error == -ENOENT && removal->versions > 0) {
        vfs_finish(call, 0);
    } else {
        vfs_finish(call, answer->error);
    }
}

static void remove_entry(struct vfs_call *call)
{
    const struct removal *removal = removal_of(call);
    struct fs *fs = call->vfs->fs;
    if (removal->means_bucket && bucket_is_marked(call->node))
        fs_rmdir_marked(fs, call->dir->id, call->name, XATTR_BUCKET_MARK, remove_on_removed, call);
    else if (vfs_kind(call->node) == S_IFDIR)
        fs_rmdir(fs, call->dir->id, call->name, remove_on_removed, call);
    else if (op_none(&removal->condition.if_version))
        fs_unlink(fs, call->dir->id, call->name, remove_on_removed, call);
    else if (removal->kind == VFS_UNLINK_UNWRITTEN)
        fs_unlink_unwritten(fs, call->dir->id, call->name, &removal->condition.if_version,
                            remove_on_removed, call);
    else
        fs_unlink_version(fs, call->dir->id, call->name, &removal->condition.if_version,
                          remove_on_removed, call);
}

static void remove_on_walked(struct vfs_call *call)
{
    struct removal *removal = removal_of(call);
    if (call->lookup == NAME_CORRUPT) {
        vfs_replace_corrupt(call, TOYSTORE_DELETE, slice_of(NULL, 0));
    } else if (call->node == NULL) {
        remove_on_removed(call, &(struct fs_answer){.error = -ENOENT});
    } else if (call->dir == NULL || (vfs_kind(call->node) == S_IFDIR &&
                                     removal->kind != VFS_RMDIR && removal->kind != VFS_REMOVE)) {
        vfs_finish(call, -EISDIR);
    } else if (vfs_kind(call->node) != S_IFDIR && removal->kind == VFS_RMDIR) {
        vfs_finish(call, -ENOTDIR);
    } else if (!vfs_condition_holds(&removal->condition, call->node)) {
        vfs_finish(call, -ECANCELED);
    } else {
        const struct seen *seen = &vfs_inode(call->node)->seen;
        removal->had_siblings = seen->conflict && !seen->sibling;
        vfs_prepare_directory(call, remove_entry);
    }
}

static void remove_start(struct vfs_call *call)
{
    bool is_conditional = vfs_is_conditional(&removal_of(call)->condition);
    vfs_walk(call, is_conditional ? 0 : VFS_WALK_CORRUPT, remove_on_walked);
}

static int remove_finish(struct vfs_call *call, int error)
{
    return vfs_condition_error(&removal_of(call)->condition, error);
}

static struct removal *removal_new(struct vfs *vfs, struct vfs_path path, enum vfs_removal removal,
                                   vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.finish = remove_finish};
    struct removal *state = base_alloc(sizeof *state);
    path.flags &= ~(unsigned)VFS_MAKE_PARENTS;
    vfs_call_init(&state->call, &kind, vfs, path, done, arg);
    state->kind = removal;
    return state;
}

void vfs_remove(struct vfs *vfs, struct vfs_path path, enum vfs_removal removal,
                const struct vfs_condition *condition, vfs_done_fn *done, void *arg)
{
    struct removal *state = removal_new(vfs, path, removal, done, arg);
    if (condition)
        state->condition = *condition;
    vfs_call_start_restartable(&state->call, remove_start, true);
}

void vfs_remove_bucket(struct vfs *vfs, struct vfs_path path, enum vfs_removal removal,
                       vfs_done_fn *done, void *arg)
{
    struct removal *state = removal_new(vfs, path, removal, done, arg);
    state->means_bucket = true;
    vfs_call_start_restartable(&state->call, remove_start, true);
}
