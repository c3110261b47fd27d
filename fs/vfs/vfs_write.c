/* Writing a regular file: vfs_create() and vfs_write(), before vfs_commit()
 * (vfs_commit_written_file.c).
 *
 * VFS_OVERWRITE opens the name with O_CREAT | O_TRUNC, as `cp` does, but holds the content back
 * until the commit. Everything else writes an unnamed file (O_TMPFILE) that the commit links into
 * place. Either way one publication shows all of the file, whatever its size, and a file that is
 * closed without a commit leaves only chunks that the file layer deletes. */
#include "base/bulk_buffer.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/quotas/quotas.h"
#include "vfs/vfs_priv.h"

#include "rules/listing.h"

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
        if (!vfs_is_unnamed(file)) {
            quotas_count(file->vfs->fs, vfs_node_prefix(file->dir), -1, 0);
            inode_remove_name(vfs_inode(file->node), content->key);
        }
        content_unlink(content);
    }
    if (file->name)
        content_require_xattr(content, NULL);
    if (file->claim == RECORD_OURS)
        reclaim_file(file->vfs->fs, &content->file);
    vfs_file_free(file);
}

/* ---- create ---- */

struct create_call {
    struct vfs_call call;
    enum vfs_existing existing;
    struct vfs_condition condition;
    /* Contents that replace a corrupt entry (vfs_create_or_repair()), or NULL. */
    const struct slice *over_corrupt;
    enum old_state old_state;
    uint64_t allowance;
    struct vfs_node *opened; /* reference to the file that was opened or created */
};

static struct create_call *create_of(struct vfs_call *call)
{
    return container_of(call, struct create_call, call);
}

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
    struct create_call *create = create_of(call);
    if (answer->error == -ENOENT) { /* the directory was removed just now */
        vfs_finish(call, vfs_again_or(call, answer->error));
        return;
    }
    if (answer->error < 0) {
        vfs_finish(call, answer->error);
        return;
    }
    struct handle *handle = handle_get(call->vfs->fs, answer->handle);
    struct content *content = handle->content;
    vfs_node_set(&create->opened,
                 handle->made ? vfs_node_new(call->dir, answer->node) : vfs_node_ref(call->node));
    struct vfs_file *file = vfs_file_new(create->opened, answer->handle);
    file->at = vfs_node_ref(call->path.at);
    file->text = base_string(slice_str(call->path.text));
    file->flags = call->path.flags & VFS_FOLLOW;
    file->dir = vfs_node_ref(call->dir);
    file->name = base_string(slice_str(call->name));
    file->old = vfs_node_ref(call->node);
    file->old_state = create->old_state;
    file->id = handle->made ? content->file : (struct toystore_op){0};
    file->existing = create->existing;
    file->condition = create->condition;
    file->allowance = create->allowance;
    file->marks = call->marks;
    file->is_blind = call->lookup == NAME_UNANSWERED;

    handle->written = true; /* no bytes make an empty file */
    struct toystore_op only_over =
        handle->made ? (struct toystore_op){0} : create->condition.if_version;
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
    struct create_call *create = create_of(call);
    struct fs *fs = call->vfs->fs;
    bool overwrites = create->existing == VFS_OVERWRITE;
    create->allowance =
        vfs_quota_allowance(call, call->node ? inode_stored(vfs_inode(call->node)) : 0);
    if (overwrites && call->node == NULL)
        fs_create(fs, call->dir->id, call->name, call->lookup == NAME_UNANSWERED ? 0600 : 0666,
                  O_WRONLY | O_TRUNC, vfs_caller, create_on_opened, call);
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
    struct create_call *create = create_of(call);
    bool directory = call->node && vfs_kind(call->node) == S_IFDIR;
    if (call->lookup == NAME_CORRUPT)
        vfs_replace_corrupt(call, TOYSTORE_SET_VALUE, *create->over_corrupt);
    else if (call->dir == NULL || (directory && create->existing == VFS_OVERWRITE))
        vfs_finish(call, -EISDIR);
    else if (call->node && create->existing == VFS_EXCLUSIVE)
        vfs_finish(call, -EEXIST);
    else if (!vfs_condition_holds(&create->condition, call->node))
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
    struct create_call *create = create_of(call);
    bool blind = create->existing == VFS_OVERWRITE && !vfs_is_conditional(&create->condition);
    quotas_expire(call->vfs->fs);
    vfs_walk(call,
             (blind ? VFS_WALK_BLIND : 0U) | (create->over_corrupt ? VFS_WALK_CORRUPT : 0U) |
                 (create->old_state != OLD_READ ? VFS_WALK_PARENT : 0U),
             create_on_walked);
}

static int create_finish(struct vfs_call *call, int error)
{
    return vfs_condition_error(&create_of(call)->condition, error);
}

static void create_release(struct vfs_call *call)
{
    vfs_node_unref(create_of(call)->opened);
}

void vfs_create_or_repair(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
                          const struct vfs_condition *condition, const struct slice *over_corrupt,
                          vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {create_finish, create_release};
    struct create_call *create = base_alloc(sizeof *create);
    vfs_call_init(&create->call, &kind, vfs, path, done, arg);
    create->existing = existing;
    create->over_corrupt = over_corrupt;
    /* Before its commit, a replacement needs the old file only for vfs_quota_allowance(). */
    if (existing == VFS_REPLACE && vfs->config.quotas == VFS_QUOTAS_COUNT && over_corrupt == NULL)
        create->old_state = (path.flags & VFS_LIKELY_FREE) ? OLD_LIKELY_NONE : OLD_UNREAD;
    if (condition && vfs_is_conditional(condition)) {
        assert(existing == VFS_OVERWRITE && over_corrupt == NULL);
        create->condition = *condition;
        create->call.path.flags &= ~(unsigned)VFS_MAKE_PARENTS;
    }
    vfs_call_start_restartable(&create->call, create_start, true);
}

void vfs_create(struct vfs *vfs, struct vfs_path path, enum vfs_existing existing,
                const struct vfs_condition *condition, vfs_done_fn *done, void *arg)
{
    vfs_create_or_repair(vfs, path, existing, condition, NULL, done, arg);
}

/* ---- write ---- */

void vfs_file_call_init(struct vfs_call *call, const struct vfs_call_kind *kind,
                        struct vfs_file *file, vfs_done_fn *done, void *arg)
{
    assert(file->name != NULL);
    vfs_call_init(call, kind, file->vfs, (struct vfs_path){file->at, file->text, file->flags}, done,
                  arg);
    call->writes = true;
    call->marks = file->marks; /* chunks fail in the background, and are reported later */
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
    const struct vfs_write_call *write = container_of(call, struct vfs_write_call, call);
    struct vfs_file *file = write->file;
    file->destination = DESTINATION_KNOWN;
    if (call->dir) {
        vfs_node_set(&file->dir, vfs_node_ref(call->dir));
        outbox_set_directory(vfs_content(file)->outbox, vfs_node_prefix(call->dir));
    }
    vfs_inherit_snapshots(file, call->dir);
    write->resolved(call);
}

void vfs_resolve_destination(struct vfs_write_call *write, uint64_t size, vfs_step_fn *next)
{
    struct vfs_call *call = &write->call;
    const struct vfs_file *file = write->file;
    write->resolved = next;
    if (file->destination == DESTINATION_UNRESOLVED && file->written + size > INLINE_SIZE_MAX &&
        fs_allows(call->vfs->fs, PROTOCOL_FRAMES))
        vfs_walk(call, VFS_WALK_PARTIAL | VFS_WALK_PARENT, destination_on_walked);
    else
        next(call);
}

struct write_call {
    struct vfs_write_call base;
    struct slice data;
    struct blob *kept; /* keeps `data` alive if the write cannot begin at once; else NULL */
};

static void write_release(struct vfs_call *call)
{
    blob_unref(&container_of(call, struct write_call, base.call)->kept);
}

static void write_on_written(void *arg, const struct fs_answer *answer)
{
    struct write_call *write = arg;
    write->base.file->error = answer->error;
    vfs_finish(&write->base.call, answer->error);
}

static void write_now(struct vfs_call *call)
{
    struct write_call *write = container_of(call, struct write_call, base.call);
    struct vfs_file *file = write->base.file;
    file->written += write->data.size;
    vfs_file_reaches(file, file->written);
    if (file->error == 0 && file->written > file->allowance)
        file->error = -EDQUOT;
    if (file->error < 0 || write->data.size == 0)
        vfs_finish(call, file->error);
    else
        fs_write(call->vfs->fs, file->handle, write->base.offset, write->data, 0, vfs_caller,
                 write_on_written, write);
}

static void write_start(struct vfs_call *call)
{
    struct write_call *write = container_of(call, struct write_call, base.call);
    vfs_resolve_destination(&write->base, write->data.size, write_now);
}

void vfs_write(struct vfs_file *file, uint64_t offset, struct slice data, vfs_done_fn *done,
               void *arg)
{
    static const struct vfs_call_kind kind = {.release = write_release};
    struct write_call *write = base_alloc(sizeof *write);
    struct vfs_call *call = &write->base.call;
    vfs_file_call_init(call, &kind, file, done, arg);
    write->base.file = file;
    write->base.offset = offset;
    if (file->destination == DESTINATION_UNRESOLVED)
        write->kept = bulk_share(data);
    write->data = write->kept ? blob_slice(write->kept) : data;
    vfs_call_start(call, write_start);
}
