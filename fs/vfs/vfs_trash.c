/* Moves trees into the trash, and changes their entries; see vfs_trash.h. */
#include "vfs/vfs_trash.h"

#include "fs/core/entries/bucket_removal_check.h"
#include "fs/core/entries/rmdir_empty_check.h"
#include "fs/core/entries/stale_dir_name.h"
#include "fs/core/entries/trash.h"
#include "vfs/vfs_file_install_priv.h"
#include "vfs/vfs_rename_and_update.h"

void vfs_find_trash(struct vfs *vfs, vfs_done_fn *done, void *arg)
{
    vfs_hidden(vfs, TRASH_NAME, VFS_MISSING_FAILS, done, arg);
}

/* ---- vfs_check_removable() ---- */

static const char has_versions[] =
    "this S3 bucket has object versions, which may be locked; delete them through S3 first, "
    "under a name that S3 serves";

static void check_on_checked(void *arg, int error)
{
    struct vfs_call *call = arg;
    vfs_describe(call, call->node);
    if (error == -ENOTEMPTY)
        call->result.why = has_versions;
    vfs_finish(call, error == -ENOTEMPTY ? -EPERM : error);
}

struct removal_check {
    struct vfs_call call;
    const struct vfs_node *next; /* next node to check: the entry, then each of its ancestors */
};

/* An older mount does not flag the directories that it renames, so all are checked. */
static void check_next_name(void *arg, int error)
{
    struct vfs_call *call = arg;
    struct removal_check *check = container_of(call, struct removal_check, call);
    struct fs *fs = call->vfs->fs;
    if (error < 0) {
        vfs_finish(call, error);
        return;
    }
    while (check->next != NULL) {
        const struct inode *inode = vfs_inode(check->next);
        check->next = check->next->parent;
        if (inode != fs->root && inode->seen.kind == TOYSTORE_DIRECTORY) {
            stale_name_check(fs, inode_key(inode), &inode->seen.file, check_next_name, call);
            return;
        }
    }
    const struct inode *inode = vfs_inode(call->node);
    bucket_guard_check(fs, inode_key(inode), &inode->seen, check_on_checked, call);
}

static void check_on_walked(struct vfs_call *call)
{
    container_of(call, struct removal_check, call)->next = call->node;
    check_next_name(call, 0);
}

void vfs_check_removable(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    struct removal_check *check = base_alloc(sizeof *check);
    vfs_call_init(&check->call, NULL, vfs, path, done, arg);
    vfs_call_start_at_path(&check->call, check_on_walked, false);
}

/* ---- vfs_make_trash() ---- */

static void make_on_confirmed(struct vfs_call *call, int error, struct vfs_node *dead)
{
    vfs_describe(call, call->node);
    vfs_finish(call, error == 0 && dead != NULL ? -EIO : error);
}

/* Makes the trash durable: otherwise a power cut could leave a tree in it without a path. */
static void make_on_found(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    if (result->error < 0) {
        vfs_finish_like(call, result);
        return;
    }
    call->node = vfs_node_ref(result->node);
    vfs_confirm(call, call->node, make_on_confirmed);
}

static void make_start(struct vfs_call *call)
{
    vfs_hidden(call->vfs, TRASH_NAME, VFS_MISSING_IS_MADE, make_on_found, call);
}

void vfs_make_trash(struct vfs *vfs, vfs_done_fn *done, void *arg)
{
    vfs_call_start(vfs_call_new(vfs, (struct vfs_path){0}, done, arg), make_start);
}

/* ---- vfs_move_to_trash() ---- */

struct trashing {
    struct vfs_call call;
    struct toystore_op file;
    const char *name;
};

static void trashing_on_renamed(void *arg, const struct vfs_result *result)
{
    struct vfs_result explained = *result;
    if (result->error == -EPERM && result->status == TOYSTORE_OK)
        explained.why = has_versions;
    vfs_finish_like(arg, &explained);
}

static void trashing_on_made(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    const struct trashing *trashing = container_of(call, struct trashing, call);
    if (result->error < 0)
        vfs_finish_like(call, result);
    else
        vfs_rename_at_trash(call->vfs, (struct vfs_path){.at = call->dir, .text = call->name},
                            trashing->file,
                            (struct vfs_path){.at = result->node, .text = trashing->name},
                            trashing_on_renamed, call);
}

static void trashing_on_walked(struct vfs_call *call)
{
    if (call->dir == NULL)
        vfs_finish(call, -EBUSY);
    else
        vfs_make_trash(call->vfs, trashing_on_made, call);
}

static void trashing_start(struct vfs_call *call)
{
    vfs_walk(call, VFS_WALK_EXISTS, trashing_on_walked);
}

void vfs_move_to_trash(struct vfs *vfs, struct vfs_path path, struct toystore_op file,
                       const char *name, vfs_done_fn *done, void *arg)
{
    struct trashing *trashing = base_alloc(sizeof *trashing);
    vfs_call_init(&trashing->call, NULL, vfs, path, done, arg);
    trashing->file = file;
    trashing->name = vfs_text(&trashing->call, slice_str(name));
    vfs_call_start(&trashing->call, trashing_start);
}

/* ---- entries in the trash, which are addressed without a lookup ---- */

struct entry_call {
    struct vfs_call call;
    /* FILEID of the directory to flag, or version of the entry to discard. */
    struct toystore_op expected;
    bool is_flagged; /* true to set the directory's trash flag, false to clear it */
    vfs_step_fn *next;
};

static const struct toystore_op *expected_of(struct vfs_call *call)
{
    return &container_of(call, struct entry_call, call)->expected;
}

static void entry_start(struct vfs_call *call)
{
    int error = vfs_find_key(call);
    if (error < 0)
        vfs_finish(call, error);
    else
        container_of(call, struct entry_call, call)->next(call);
}

static void entry_call_start(struct vfs_node *parent, const char *name, struct entry_call wanted,
                             vfs_done_fn *done, void *arg)
{
    struct entry_call *entry = base_copy(&wanted, sizeof wanted);
    vfs_call_init(&entry->call, NULL, parent->vfs, (struct vfs_path){.at = parent}, done, arg);
    entry->call.dir = vfs_node_ref(parent);
    entry->call.name = vfs_text(&entry->call, slice_str(name));
    vfs_call_start_restartable(&entry->call, entry_start, true);
}

static void flag_on_put(void *arg, const struct toystore_result *result)
{
    struct vfs_call *call = arg;
    vfs_finish(call,
               result->status == TOYSTORE_CONFLICT ? vfs_again_or(call, -EBUSY) : error_of(result));
}

/* Flags the directory by compare-and-swap. A rename begins with one too, so only one succeeds. */
static void flag_on_read(void *arg, int error, const struct seen *seen)
{
    struct vfs_call *call = arg;
    if (error == 0 &&
        (seen->kind != TOYSTORE_DIRECTORY || !op_equal(&seen->file, expected_of(call))))
        error = -ENOENT;
    bool is_flagged = container_of(call, struct entry_call, call)->is_flagged;
    if (error < 0 || (!is_flagged && !seen_is_in_trash(seen)))
        vfs_finish(call, error);
    else
        dir_flag_in_trash(call->vfs->fs, call->key, seen, is_flagged, flag_on_put, call);
}

static void flag_read(struct vfs_call *call)
{
    dentry_stat(call->vfs->fs, call->key, 0, flag_on_read, call);
}

void vfs_flag_in_trash(struct vfs_node *parent, const char *name, const struct vfs_node *directory,
                       vfs_done_fn *done, void *arg)
{
    entry_call_start(parent, name,
                     (struct entry_call){.expected = vfs_inode(directory)->seen.file,
                                         .is_flagged = true,
                                         .next = flag_read},
                     done, arg);
}

void vfs_unflag_in_trash(struct vfs_node *parent, const char *name,
                         const struct vfs_node *directory, vfs_done_fn *done, void *arg)
{
    entry_call_start(
        parent, name,
        (struct entry_call){.expected = vfs_inode(directory)->seen.file, .next = flag_read}, done,
        arg);
}

static void discard_on_put(void *arg, const struct toystore_result *result)
{
    vfs_finish(arg, result->status == TOYSTORE_CONFLICT ? -ECANCELED : error_of(result));
}

static void discard_put(struct vfs_call *call)
{
    fs_delete(call->vfs->fs, call->key, expected_of(call), discard_on_put, call);
}

void vfs_discard(struct vfs_node *parent, const char *name, struct toystore_op version,
                 vfs_done_fn *done, void *arg)
{
    entry_call_start(parent, name, (struct entry_call){.expected = version, .next = discard_put},
                     done, arg);
}
