/* Directories without automatic snapshots; see vfs_snapshot_exclusion.h. */
#include "vfs/vfs_snapshot_exclusion.h"

#include "fs/core/content/file_id.h"
#include "fs/core/inodes/snapshot_exclusion.h"
#include "vfs/vfs_priv.h"

#include "rules/key.h"
#include "rules/snapshot_retention.h"

#include <sys/xattr.h>

struct vfs *vfs_of(const struct vfs_node *node)
{
    return node->vfs;
}

void vfs_entry_key(const struct vfs_node *directory, const char *name, struct buf *out)
{
    key_join(out, inode_prefix(vfs_inode(directory)), slice_str(name));
}

bool vfs_is_staging(const struct vfs_node *directory)
{
    return transient_setting(vfs_inode(directory)) == SNAPSHOTS_STAGING;
}

bool vfs_snapshots_are_off(const struct vfs_node *directory)
{
    return transient_setting(vfs_inode(directory)) == SNAPSHOTS_OFF;
}

bool vfs_may_have_transient_files(const struct vfs_node *directory)
{
    return transient_setting(vfs_inode(directory)) != SNAPSHOTS_ALWAYS_ON;
}

/* ---- vfs_set_snapshots() ---- */

static void set_on_stored(void *arg, int error)
{
    vfs_finish(arg, error);
}

static void set_store(struct vfs_call *call, enum directory_snapshots setting)
{
    if (vfs_kind(call->node) != S_IFDIR) {
        vfs_finish(call, -ENOTDIR);
    } else if (!fs_allows(call->vfs->fs, PROTOCOL_SEALS)) {
        vfs_finish(call, -EOPNOTSUPP);
    } else {
        struct change change = transient_change(setting);
        inode_change(vfs_inode(call->node), &change, 1, false, 0, set_on_stored, call);
    }
}

static void turn_on_on_walked(struct vfs_call *call)
{
    set_store(call, SNAPSHOTS_ON_AGAIN);
}

static void turn_off_on_walked(struct vfs_call *call)
{
    set_store(call, SNAPSHOTS_OFF);
}

void vfs_set_snapshots(struct vfs *vfs, struct vfs_path path, bool on, vfs_done_fn *done, void *arg)
{
    vfs_call_start_at_path(vfs_call_new(vfs, path, done, arg),
                           on ? turn_on_on_walked : turn_off_on_walked, true);
}

static void staging_on_walked(struct vfs_call *call)
{
    set_store(call, SNAPSHOTS_STAGING);
}

void vfs_set_staging(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start_at_path(vfs_call_new(vfs, path, done, arg), staging_on_walked, true);
}

/* ---- staged files ---- */

void vfs_inherit_snapshots(struct vfs_file *file, const struct vfs_node *dir)
{
    if (dir != NULL && transient_applies(vfs_inode(dir)))
        content_make_transient(vfs_content(file));
}

/* An upload may have become transient days ago, under a setting that has changed since. Backups
 * find out from the directories that a snapshot omits files. An empty file is an upload that
 * begins. */
bool vfs_needs_transient_flag(const struct vfs_file *file, const struct vfs_node *dir)
{
    const struct content *content = vfs_content(file);
    return file_is_transient(content->file.sequence) && content->view.attributes.size > 0 &&
           !vfs_may_have_transient_files(dir);
}

void vfs_flag_transient_files(struct vfs_node *dir, void (*done)(void *arg, int error), void *arg)
{
    struct change change = transient_change(SNAPSHOTS_ON_AGAIN);
    change.flags = XATTR_CREATE; /* must not undo a setting that is newer than the cached one */
    inode_change(vfs_inode(dir), &change, 1, false, 0, done, arg);
}

struct follow_call {
    struct vfs_call call;
    struct vfs_file *file;
};

static void follow_on_walked(struct vfs_call *call)
{
    vfs_inherit_snapshots(container_of(call, struct follow_call, call)->file, call->dir);
    vfs_finish(call, 0);
}

static void follow_start(struct vfs_call *call)
{
    vfs_walk(call, VFS_WALK_PARTIAL | VFS_WALK_PARENT, follow_on_walked);
}

void vfs_follow_snapshots_of(struct vfs_file *file, struct vfs_path path, vfs_done_fn *done,
                             void *arg)
{
    struct follow_call *follow = base_alloc(sizeof *follow);
    vfs_call_init(&follow->call, NULL, file->vfs, path, done, arg);
    follow->file = file;
    vfs_call_start_restartable(&follow->call, follow_start, false);
}
