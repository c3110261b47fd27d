/* vfs_commit(): checks that the path of a written file (vfs_write.c) still leads to it,
 * applies the attributes, and then publishes the file, or links an unnamed one into place. */
#include "fs/core/chunks/reclaim.h"
#include "fs/core/inodes/trash_check.h"
#include "vfs/vfs_priv.h"

struct commit_call {
    /* State for linking the file into place; its attributes are unused. */
    struct vfs_place_call place;
    struct vfs_file *file;
    struct vfs_attributes attributes;
};

static struct commit_call *commit_of(struct vfs_call *call)
{
    return container_of(call, struct commit_call, place.call);
}

static void commit_end(struct vfs_call *call, int error)
{
    struct vfs_file *file = commit_of(call)->file;
    struct content *content = vfs_content(file);
    if (error == 0)
        vfs_describe(call, file->node);
    /* A rename changes the file record once more in the background. */
    if (error == 0 && commit_of(call)->place.temporary && content->base.reference)
        call->result.version = (struct toystore_op){0};
    if (error == -EEXIST && !content->base.born && !content_small(content))
        reclaim_file(call->vfs->fs, &content->file); /* its record was put before the name */
    call->restart = NULL;
    vfs_finish(call, error);
}

static void commit_on_synced(void *arg, const struct fs_answer *answer)
{
    commit_end(arg, answer->error < 0 ? -ETIMEDOUT : 0); /* visible, but perhaps not on disk */
}

static void commit_sync(struct vfs_call *call, int error)
{
    if (error == 0 && call->vfs->config.durable)
        fs_fsync(call->vfs->fs, commit_of(call)->file->handle, commit_on_synced, call);
    else
        commit_end(call, error);
}

static void commit_on_applied(struct vfs_call *call, int error);

static void commit_on_published(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    struct commit_call *commit = commit_of(call);
    struct vfs_file *file = commit->file;
    const struct content *content = vfs_content(file);
    int error = answer->error;
    /* A mount would let the writer of a removed file go on. An upload that nobody can read must not
     * be acknowledged. */
    bool lost_race =
        error == 0 ? content_is_unlinked(content) : error == -EEXIST || error == -ESTALE;
    if (lost_race)
        error = vfs_is_conditional(&file->condition) ? -ECANCELED : -EAGAIN;
    /* A file that another client created at the same time keeps that client's FILEID. */
    call->result.created = error == 0 && op_equal(&file->id, &content->file) &&
                           call->vfs->marks.sloppy_puts == call->marks.sloppy_puts;
    if (call->result.created && file->is_blind && commit->attributes.set == 0) {
        commit->attributes = vfs_attributes_default(call, file->dir, S_IFREG | 0666);
        vfs_attributes_apply(call, file->node, file, &commit->attributes, commit_on_applied);
        return;
    }
    commit_sync(call, error);
}

static void commit_on_placed(struct vfs_call *call, int outcome)
{
    if (outcome == VFS_AGAIN)
        vfs_finish(call, outcome);
    else
        commit_sync(call, outcome);
}

static void commit_place(struct vfs_call *call)
{
    vfs_place(&commit_of(call)->place, vfs_link_entry, commit_on_placed);
}

static void commit_look_again(struct vfs_call *call)
{
    vfs_walk(call, 0, commit_place);
}

static void commit_on_trash_checked(void *arg, int error)
{
    (void)error;
    commit_place(arg);
}

/* Links an unnamed file into place. A name that is taken unexpectedly restarts the call. Only a
 * small file takes that chance, because a large one would have put its record in vain. The lookup
 * of a free name checks that its directory is not in the trash, so that check remains. */
static void commit_link(struct vfs_call *call)
{
    const struct vfs_file *file = commit_of(call)->file;
    enum old_state old_state = file->old_state;
    if (old_state == OLD_UNREAD ||
        (old_state == OLD_LIKELY_NONE && !content_small(vfs_content(file))))
        commit_look_again(call);
    else if (old_state == OLD_READ ||
             !trash_check_wait(vfs_inode(call->dir), commit_on_trash_checked, call))
        commit_place(call);
}

static void commit_on_applied(struct vfs_call *call, int error)
{
    struct vfs_file *file = commit_of(call)->file;
    if (error == 0)
        vfs_store_origin(file);
    if (error < 0) {
        commit_end(call, error);
    } else if (!vfs_is_unnamed(file)) {
        fs_flush(call->vfs->fs, file->handle, commit_on_published, call);
    } else {
        commit_of(call)->place.existing = file->existing;
        call->restart = commit_look_again;
        call->name = vfs_text(call, slice_str(file->name));
        call->path.text = call->name;
        call->path.flags = 0;
        vfs_node_set(&call->path.at, vfs_node_ref(file->dir));
        vfs_node_set(&call->dir, vfs_node_ref(file->dir));
        vfs_node_set(&call->node, vfs_node_ref(file->old));
        commit_link(call);
    }
}

static void commit_apply(struct vfs_call *call)
{
    struct commit_call *commit = commit_of(call);
    struct vfs_file *file = commit->file;
    vfs_node_set(&commit->place.made, vfs_node_ref(file->node));
    vfs_directory_changes(file->dir);
    vfs_attributes_apply(call, file->node, file, &commit->attributes, commit_on_applied);
}

/* Continues a commit after its path was resolved again, or fails it with -EAGAIN if the parent
 * directory was replaced. A directory that is merely gone is recreated by the file layer once the
 * name is stored. A replaced one would be recreated under a different name, where the user does not
 * look. */
static void commit_on_resolved(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    struct slice prefix = vfs_node_prefix(commit_of(call)->file->dir);
    bool moved = result->error == 0 && !slice_equal(key_parent_of(result->bytes), prefix);
    if (moved || result->error == -ENOTDIR)
        commit_end(call, -EAGAIN);
    else if (result->error < 0 && result->error != -ENOENT)
        commit_end(call, result->error);
    else
        commit_apply(call);
}

/* Fails the commit if the path no longer leads to the file that is being overwritten. The new
 * contents would otherwise follow a file that was renamed to keep the old ones. */
static void commit_on_found_again(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    const struct vfs_file *file = commit_of(call)->file;
    bool has_moved = result->error == 0
                         ? result->attr.st_ino != fs_inode_number(call->vfs->fs, file->node->id)
                         : result->error == -ENOENT || result->error == -ENOTDIR;
    if (has_moved)
        commit_end(call, vfs_is_conditional(&file->condition) ? -ECANCELED : -EAGAIN);
    else if (result->error < 0)
        commit_end(call, result->error);
    else
        commit_apply(call);
}

static void commit_start(struct vfs_call *call)
{
    struct vfs_file *file = commit_of(call)->file;
    if (file->error < 0)
        commit_end(call, file->error);
    else if (file->dir != file->at && !op_none(&file->id))
        vfs_resolve(call->vfs, call->path, commit_on_resolved, call);
    else
        commit_apply(call);
}

static void commit_start_after_pause(struct vfs_call *call)
{
    const struct vfs_file *file = commit_of(call)->file;
    if (file->error == 0 && file->existing == VFS_OVERWRITE && file->old && !vfs_is_unnamed(file))
        vfs_stat(call->vfs, call->path, commit_on_found_again, call);
    else
        commit_start(call);
}

static int commit_finish(struct vfs_call *call, int error)
{
    vfs_close(commit_of(call)->file);
    return error;
}

static struct vfs_call *commit_new(struct vfs_file *file, const struct vfs_attributes *attributes,
                                   vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {commit_finish, vfs_place_release};
    struct commit_call *commit = base_alloc(sizeof *commit);
    struct vfs_call *call = &commit->place.call;
    vfs_file_call_init(call, &kind, file, done, arg);
    commit->file = file;
    commit->attributes = vfs_attributes_copy(call, attributes);
    return call;
}

void vfs_commit(struct vfs_file *file, const struct vfs_attributes *attributes, vfs_done_fn *done,
                void *arg)
{
    vfs_call_start(commit_new(file, attributes, done, arg), commit_start_after_pause);
}

void vfs_commit_at_once(struct vfs_file *file, vfs_done_fn *done, void *arg)
{
    vfs_call_start(commit_new(file, NULL, done, arg), commit_start);
}
