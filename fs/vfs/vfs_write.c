/* Writing a regular file: vfs_create(), vfs_write(), vfs_commit().
 *
 * VFS_OVERWRITE opens the name with O_CREAT | O_TRUNC, as `cp` does, but holds the content back
 * until the commit. Everything else writes an unnamed file (O_TMPFILE) that the commit links into
 * place. Either way one publication shows all of the file, whatever its size, and a file that is
 * closed without a commit leaves only chunks that the file layer deletes. */
#include "fs/core/chunks/reclaim.h"
#include "fs/core/quotas/quotas.h"
#include "vfs/vfs_priv.h"

#include "rules/listing.h"

static bool is_unnamed(const struct vfs_file *file)
{
    return vfs_content(file)->key.size == 0;
}

void vfs_close(struct vfs_file *file)
{
    if (file == NULL)
        return;
    struct content *content = vfs_content(file);
    if (file->name && content_dirty(content)) {
        uint64_t before = content->view.extents.bytes;
        content_drop_all(content);
        quotas_count_resize(content, before);
    }
    if (file->name && !content->base.born && !content_is_unlinked(content)) {
        if (!is_unnamed(file)) {
            quotas_count(file->vfs->fs, vfs_node_prefix(file->dir), -1, 0);
            inode_remove_name(vfs_inode(file->node), content->key);
        }
        content_unlink(content);
    }
    if (file->name)
        content_require_xattr(content, NULL);
    if (file->owns_record)
        reclaim_file(file->vfs->fs, &content->file);
    vfs_file_free(file);
}

/* ---- create ---- */

/* Returns the largest size that quotas allow for a file in call->dir that replaces `had` stored
 * bytes, or UINT64_MAX without a quota. A mount refuses the write after the one that fills a quota.
 * A whole file can be refused as soon as it is known not to fit. As on a mount, it may become as
 * large as the file that it overwrites. */
uint64_t vfs_quota_allowance(const struct vfs_call *call, uint64_t had)
{
    uint64_t limit, left;
    if (!quotas_space(call->vfs->fs, vfs_node_prefix(call->dir), QUOTA_BYTES, &limit, &left))
        return UINT64_MAX;
    return stored_blocks(had) + left + limit / 100;
}

static void create_on_opened(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error == -ENOENT) { /* the directory was removed just now */
        vfs_retry(call, answer->error);
        return;
    }
    if (answer->error < 0) {
        vfs_finish(call, answer->error);
        return;
    }
    struct handle *handle = handle_get(call->vfs->fs, answer->handle);
    struct content *content = handle->content;
    vfs_node_set(&call->made,
                 handle->made ? vfs_node_new(call->dir, answer->node) : vfs_node_ref(call->node));
    struct vfs_file *file = vfs_file_new(call->made, answer->handle);
    file->at = vfs_node_ref(call->path.at);
    file->text = base_string(slice_str(call->path.text));
    file->flags = call->path.flags & VFS_FOLLOW;
    file->dir = vfs_node_ref(call->dir);
    file->name = base_string(slice_str(call->name));
    file->old = vfs_node_ref(call->node);
    file->id = handle->made ? content->file : (struct toystore_op){0};
    file->existing = call->existing;
    file->condition = call->condition;
    file->allowance = call->allowance;
    file->marks = call->marks;
    file->is_blind = call->is_blind;

    handle->written = true; /* no bytes make an empty file */
    struct toystore_op only_over =
        handle->made ? (struct toystore_op){0} : call->condition.if_version;
    content_hold(content, only_over);
    bool expected = op_none(&only_over) || op_equal(&only_over, content_op(content));
    if (expected)
        call->result.file = file;
    else
        vfs_close(file); /* it has changed between the lookup and the open */
    vfs_finish(call, expected ? 0 : -ECANCELED);
}

static void create_open(struct vfs_call *call)
{
    struct fs *fs = call->vfs->fs;
    bool overwrites = call->existing == VFS_OVERWRITE;
    call->allowance =
        vfs_quota_allowance(call, call->node ? inode_stored(vfs_inode(call->node)) : 0);
    if (overwrites && call->node == NULL)
        fs_create(fs, call->dir->id, call->name, call->is_blind ? 0600 : 0666, O_WRONLY | O_TRUNC,
                  vfs_caller, create_on_opened, call);
    else if (overwrites && vfs_kind(call->node) == S_IFREG)
        fs_open(fs, call->node->id, O_WRONLY | O_TRUNC | FS_OPEN_WHOLE, vfs_caller,
                create_on_opened, call);
    else if (quotas_check(fs, vfs_node_prefix(call->dir)) < 0)
        vfs_finish(call, -EDQUOT);
    else
        fs_tmpfile(fs, call->dir->id, 0666, O_WRONLY, vfs_caller, create_on_opened, call);
}

static void create_on_walked(struct vfs_call *call)
{
    bool directory = call->node && vfs_kind(call->node) == S_IFDIR;
    if (call->dir == NULL || (directory && call->existing == VFS_OVERWRITE))
        vfs_finish(call, -EISDIR);
    else if (call->node && call->existing == VFS_EXCLUSIVE)
        vfs_finish(call, -EEXIST);
    else if (!vfs_condition_holds(call))
        vfs_finish(call, -ECANCELED);
    else
        vfs_prepare_directory(call, create_open);
}

/* Starts vfs_create() by resolving the path. An unconditional overwrite continues even if the name
 * cannot be read: the put of a new file is conditional on finding nothing, and becomes a sibling if
 * it goes to fallback nodes. The unread file may be private, so the new one is too, until a quorum
 * has confirmed that there was none. */
static void create_start(struct vfs_call *call)
{
    bool blind = call->existing == VFS_OVERWRITE && !vfs_is_conditional(&call->condition);
    quotas_expire(call->vfs->fs);
    vfs_walk(call, blind ? VFS_WALK_BLIND : 0, create_on_walked);
}

struct vfs_call *vfs_create_call(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
                                 const struct vfs_condition *condition, vfs_done_fn *done,
                                 void *arg)
{
    struct vfs_call *call = vfs_call_new(vfs, path, done, arg);
    call->existing = existing;
    if (condition && vfs_is_conditional(condition)) {
        assert(existing == VFS_OVERWRITE);
        call->condition = *condition;
        call->path.flags &= ~(unsigned)VFS_MAKE_PARENTS;
    }
    return call;
}

void vfs_create_start(struct vfs_call *call)
{
    vfs_call_start_restartable(call, create_start, true);
}

void vfs_create(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
                const struct vfs_condition *condition, vfs_done_fn *done, void *arg)
{
    vfs_create_start(vfs_create_call(vfs, path, existing, condition, done, arg));
}

/* ---- write ---- */

struct vfs_call *vfs_file_call_new(struct vfs_file *file, vfs_done_fn *done, void *arg)
{
    assert(file->name != NULL);
    struct vfs_call *call =
        vfs_call_new(file->vfs, (struct vfs_path){file->at, file->text, file->flags}, done, arg);
    call->file = file;
    call->writes = true;
    call->marks = file->marks; /* chunks fail in the background, and are reported later */
    return call;
}

void vfs_set_destination(struct vfs_file *file, struct vfs_path path)
{
    assert(file->text == NULL && path.flags == 0);
    file->at = vfs_node_ref(path.at);
    file->text = base_string(slice_str(path.text));
    file->destination = DESTINATION_UNRESOLVED;
}

/* The directory stays referenced, because its class is found through its ancestors' inodes. */
static void destination_on_walked(struct vfs_call *call)
{
    struct vfs_file *file = call->file;
    file->destination = DESTINATION_KNOWN;
    if (call->dir) {
        vfs_node_set(&file->dir, vfs_node_ref(call->dir));
        outbox_set_directory(vfs_content(file)->outbox, vfs_node_prefix(call->dir));
    }
    vfs_inherit_snapshots(call);
    call->resolved(call);
}

void vfs_resolve_destination(struct vfs_call *call, uint64_t size, vfs_step_fn *next)
{
    const struct vfs_file *file = call->file;
    call->resolved = next;
    if (file->destination == DESTINATION_UNRESOLVED && file->written + size > INLINE_SIZE_MAX &&
        fs_allows(call->vfs->fs, PROTOCOL_FRAMES))
        vfs_walk(call, VFS_WALK_PARTIAL | VFS_WALK_PARENT, destination_on_walked);
    else
        next(call);
}

static void write_on_written(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    call->file->error = answer->error;
    vfs_finish(call, answer->error);
}

static void write_now(struct vfs_call *call)
{
    struct vfs_file *file = call->file;
    file->written += call->data.size;
    vfs_file_reaches(file, file->written);
    if (file->error == 0 && file->written > file->allowance)
        file->error = -EDQUOT;
    if (file->error < 0 || call->data.size == 0)
        vfs_finish(call, file->error);
    else
        fs_write(call->vfs->fs, file->handle, call->offset, call->data, 0, vfs_caller,
                 write_on_written, call);
}

static void write_start(struct vfs_call *call)
{
    vfs_resolve_destination(call, call->data.size, write_now);
}

void vfs_write(struct vfs_file *file, uint64_t offset, struct slice data, vfs_done_fn *done,
               void *arg)
{
    struct vfs_call *call = vfs_file_call_new(file, done, arg);
    call->offset = offset;
    call->data = data; /* fs_write() copies it, unless the destination is resolved first */
    if (file->destination == DESTINATION_UNRESOLVED)
        call->data.data = (const uint8_t *)vfs_text(call, data);
    vfs_call_start(call, write_start);
}

/* ---- commit: check the directory, apply attributes, then publish or link ---- */

static void commit_end(struct vfs_call *call, int error)
{
    struct vfs_file *file = call->file;
    struct content *content = vfs_content(file);
    if (error == 0)
        vfs_describe(call, file->node);
    /* A rename changes the file record once more in the background. */
    if (error == 0 && call->temporary && content->base.reference)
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
        fs_fsync(call->vfs->fs, call->file->handle, commit_on_synced, call);
    else
        commit_end(call, error);
}

static void commit_on_applied(struct vfs_call *call);

static void commit_on_published(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    struct vfs_file *file = call->file;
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
    if (call->result.created && file->is_blind && call->attributes.set == 0) {
        vfs_attributes_default(call, file->dir, S_IFREG | 0666);
        vfs_attributes_apply(call, commit_on_applied);
        return;
    }
    commit_sync(call, error);
}

static void commit_on_placed(struct vfs_call *call)
{
    commit_sync(call, call->result.error);
}

static void commit_place(struct vfs_call *call)
{
    vfs_place(call, vfs_link_entry, commit_on_placed);
}

static void commit_look_again(struct vfs_call *call)
{
    vfs_walk(call, 0, commit_place);
}

static void commit_on_applied(struct vfs_call *call)
{
    struct vfs_file *file = call->file;
    if (call->result.error < 0) {
        commit_end(call, call->result.error);
    } else if (!is_unnamed(file)) {
        fs_flush(call->vfs->fs, file->handle, commit_on_published, call);
    } else {
        call->attributes = (struct vfs_attributes){0};
        call->existing = file->existing;
        call->restart = commit_look_again;
        call->name = vfs_text(call, slice_str(file->name));
        call->path.text = call->name;
        call->path.flags = 0;
        vfs_node_set(&call->path.at, vfs_node_ref(file->dir));
        vfs_node_set(&call->dir, vfs_node_ref(file->dir));
        vfs_node_set(&call->node, vfs_node_ref(file->old));
        commit_place(call);
    }
}

static void commit_apply(struct vfs_call *call)
{
    vfs_node_set(&call->made, vfs_node_ref(call->file->node));
    vfs_directory_changes(call->file->dir);
    vfs_attributes_apply(call, commit_on_applied);
}

/* Continues a commit after its path was resolved again, or fails it with -EAGAIN if the parent
 * directory was replaced. A directory that is merely gone is recreated by the file layer once the
 * name is stored. A replaced one would be recreated under a different name, where the user does not
 * look. */
static void commit_on_resolved(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    struct slice prefix = vfs_node_prefix(call->file->dir);
    bool moved = result->error == 0 && !slice_equal(key_parent_of(result->bytes), prefix);
    if (moved || result->error == -ENOTDIR)
        commit_end(call, -EAGAIN);
    else if (result->error < 0 && result->error != -ENOENT)
        commit_end(call, result->error);
    else
        commit_apply(call);
}

static void commit_start(struct vfs_call *call)
{
    struct vfs_file *file = call->file;
    if (file->error < 0)
        commit_end(call, file->error);
    else if (file->dir != file->at && !op_none(&file->id))
        vfs_resolve(call->vfs, call->path, commit_on_resolved, call);
    else
        commit_apply(call);
}

void vfs_commit(struct vfs_file *file, const struct vfs_attributes *attributes, vfs_done_fn *done,
                void *arg)
{
    struct vfs_call *call = vfs_file_call_new(file, done, arg);
    vfs_attributes_copy(call, attributes);
    call->closes_file = true;
    vfs_call_start(call, commit_start);
}
