/* Renames, and in-place updates of files with durable checkpoints; see vfs_rename_and_update.h. */
#include "vfs/vfs_rename_and_update.h"

#include "fs/core/content/file_id.h"
#include "fs/core/inodes/snapshot_exclusion.h"
#include "vfs/vfs_priv.h"

static void finish_with_answer(void *arg, const struct fs_answer *answer)
{
    vfs_finish(arg, answer->error);
}

/* ---- vfs_rename() ---- */

struct rename_call {
    struct vfs_call call;
    struct vfs_node *to_dir; /* reference to the directory of the new name */
    const char *to_name;
    unsigned flags; /* FS_RENAME_ flags for fs_rename() */
    bool is_at_trash;
    struct toystore_op file; /* FILEID that the source must have; zero for any */
};

static struct rename_call *rename_of(struct vfs_call *call)
{
    return container_of(call, struct rename_call, call);
}

static void rename_now(struct vfs_call *call)
{
    const struct rename_call *move = rename_of(call);
    vfs_directory_changes(call->dir);
    vfs_directory_changes(move->to_dir);
    if (move->is_at_trash && vfs_kind(call->node) == S_IFDIR)
        fs_rename_at_trash(call->vfs->fs, call->dir->id, call->name,
                           &vfs_inode(call->node)->seen.file, move->to_dir->id, move->to_name,
                           finish_with_answer, call);
    else
        fs_rename(call->vfs->fs, call->dir->id, call->name, move->to_dir->id, move->to_name,
                  move->flags, finish_with_answer, call);
}

static void rename_on_target_read(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error == 0)
        fs_forget(call->vfs->fs, answer->node, 1);
    if (answer->error == 0 || answer->error == -ENOENT)
        rename_now(call);
    else
        vfs_finish(call, answer->error);
}

/* Looks up the new name of a directory first, as the kernel does. The file layer would otherwise
 * expect the directory that it last returned for that name, even if that has been removed. */
static void rename_on_walked(struct vfs_call *call)
{
    const struct rename_call *move = rename_of(call);
    bool staged = move->is_at_trash ||
                  transient_setting(vfs_inode(move->to_dir)) == SNAPSHOTS_STAGING ||
                  (call->dir && transient_setting(vfs_inode(call->dir)) == SNAPSHOTS_STAGING);
    bool directory = vfs_kind(call->node) == S_IFDIR;
    if (call->dir == NULL || (directory && !staged && call->dir->id != move->to_dir->id))
        vfs_finish(call, -EINVAL);
    else if (!op_none(&move->file) && !op_equal(&move->file, &vfs_inode(call->node)->seen.file))
        vfs_finish(call, -ECANCELED);
    else if (directory)
        fs_lookup(call->vfs->fs, move->to_dir->id, move->to_name, vfs_caller, rename_on_target_read,
                  call);
    else
        rename_now(call);
}

static void rename_release(struct vfs_call *call)
{
    vfs_node_unref(rename_of(call)->to_dir);
}

static void rename_with(struct vfs *vfs, struct vfs_path from, struct vfs_path to,
                        struct rename_call wanted, vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.release = rename_release};
    struct rename_call *move = base_copy(&wanted, sizeof wanted);
    vfs_call_init(&move->call, &kind, vfs, from, done, arg);
    move->to_dir = vfs_node_ref(to.at ? to.at : &vfs->root);
    move->to_name = vfs_text(&move->call, slice_str(to.text));
    vfs_call_start_at_path(&move->call, rename_on_walked, true);
}

void vfs_rename(struct vfs *vfs, struct vfs_path from, struct vfs_path to, vfs_done_fn *done,
                void *arg)
{
    rename_with(vfs, from, to, (struct rename_call){0}, done, arg);
}

void vfs_rename_exclusive(struct vfs *vfs, struct vfs_path from, struct vfs_path to,
                          vfs_done_fn *done, void *arg)
{
    rename_with(vfs, from, to, (struct rename_call){.flags = FS_RENAME_NOREPLACE}, done, arg);
}

void vfs_rename_at_trash(struct vfs *vfs, struct vfs_path from, struct toystore_op file,
                         struct vfs_path to, vfs_done_fn *done, void *arg)
{
    rename_with(
        vfs, from, to,
        (struct rename_call){.flags = FS_RENAME_NOREPLACE, .is_at_trash = true, .file = file}, done,
        arg);
}

/* ---- resumable writes ---- */

static void update_on_opened(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error == 0) {
        struct vfs_file *file = call->result.file = vfs_file_new(call->node, answer->handle);
        vfs_hold_back(file);
        file->dir = vfs_node_ref(call->dir);
        file->allowance = vfs_quota_allowance(call, 0);
        vfs_describe(call, call->node);
    }
    vfs_finish(call, answer->error);
}

static void update_open(struct vfs_call *call)
{
    fs_open(call->vfs->fs, call->node->id, O_RDWR | FS_OPEN_WHOLE, vfs_caller, update_on_opened,
            call);
}

static void update_on_walked(struct vfs_call *call)
{
    if (call->dir != NULL && vfs_kind(call->node) == S_IFREG)
        vfs_prepare_directory(call, update_open);
    else
        vfs_finish(call, -EINVAL);
}

void vfs_update(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start_at_path(vfs_call_new(vfs, path, done, arg), update_on_walked, true);
}

struct checkpoint_call {
    struct vfs_call call;
    struct vfs_file *file;
};

static void checkpoint_start(struct vfs_call *call)
{
    const struct vfs_file *file = container_of(call, struct checkpoint_call, call)->file;
    if (file->error < 0)
        vfs_finish(call, file->error);
    else
        fs_fsync(call->vfs->fs, file->handle, finish_with_answer, call);
}

void vfs_checkpoint(struct vfs_file *file, vfs_done_fn *done, void *arg)
{
    struct checkpoint_call *checkpoint = base_alloc(sizeof *checkpoint);
    vfs_file_call_init(&checkpoint->call, NULL, file, done, arg);
    checkpoint->file = file;
    vfs_call_start(&checkpoint->call, checkpoint_start);
}

void vfs_belongs_in(struct vfs_file *file, const struct vfs_node *directory)
{
    outbox_set_directory(vfs_content(file)->outbox, vfs_node_prefix(directory));
    if (transient_applies(vfs_inode(directory)))
        content_make_transient(vfs_content(file));
}
