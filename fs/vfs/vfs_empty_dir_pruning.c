/* Decides whether a directory is expendable; see vfs_empty_dir_pruning.h. The attributes are judged
 * in the version that the rmdir replaces, so a concurrent chmod either keeps the directory or
 * fails. */
#include "vfs/vfs_empty_dir_pruning.h"

#include "fs/core/classes/storage_classes.h"
#include "fs/core/inodes/snapshot_exclusion.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/conditional_rmdir.h"
#include "fs/core/store/xattr_list.h"
#include "vfs/versions/list.h"
#include "vfs/vfs_file_install_priv.h"

#include "base/hash.h"
#include "rules/key.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- attributes ---- */

static bool is_of_object(struct slice name)
{
    return key_has_prefix(name, "user.s3.") || key_has_prefix(name, XATTR_VERSION) ||
           key_has_prefix(name, XATTR_LABEL);
}

/* Hashes a directory's owner, mode and extended attributes, without those of its S3 object. The
 * hash is stored in marks; after a change of this function, their directories are merely kept. */
static uint64_t digest_of(const struct toystore_attributes *attributes, struct slice xattrs)
{
    struct slice name, value;
    uint64_t digest =
        hash64_seeded(slice_str("owner"), (uint64_t)attributes->uid << 32 | attributes->gid);
    digest = hash64_seeded(slice_str("mode"), digest ^ attributes->mode);
    while (xattr_next(&xattrs, "", &name, &value))
        if (!is_of_object(name) && !transient_is_default(name, value))
            digest = hash64_seeded(value, hash64_seeded(name, digest));
    return digest;
}

static void mark_of(const struct vfs_node *parent, const struct seen *directory,
                    char ret[VFS_MARK_SIZE])
{
    struct blob *xattrs = NULL;
    struct toystore_attributes inherited = vfs_inherit(parent, S_IFDIR, &xattrs);
    uint64_t digest = digest_of(&directory->attributes, vfs_xattrs_of(directory));
    if (digest == digest_of(&inherited, blob_slice(xattrs)))
        snprintf(ret, VFS_MARK_SIZE, VFS_MARK_PLAIN);
    else
        snprintf(ret, VFS_MARK_SIZE, "%016" PRIx64, digest);
    blob_unref(&xattrs);
}

void vfs_mark_of_deleted(const struct vfs_node *directory, char ret[VFS_MARK_SIZE])
{
    mark_of(directory->parent, &vfs_inode(directory)->seen, ret);
}

bool vfs_is_expendable(const struct vfs_node *node, const struct seen *seen, const char *mark)
{
    struct fs *fs = node->vfs->fs;
    struct slice prefix = vfs_node_prefix(node), stored;
    char wanted[VFS_MARK_SIZE];
    if (!op_equal(&seen->file, &vfs_inode(node)->seen.file) || quotas_is_set(fs, prefix) ||
        classes_is_set(fs, prefix))
        return false;
    mark_of(node->parent, seen, wanted);
    return strcmp(wanted, VFS_MARK_PLAIN) == 0 ||
           (mark && xattr_get(vfs_xattrs_of(seen), slice_str(mark), &stored) == 0 &&
            slice_equal(stored, slice_str(wanted)));
}

/* ---- the lists of quotas and storage classes ---- */

struct list_reading {
    struct vfs_call *call;
    unsigned pending;
    int error;
    vfs_report_fn *done;
};

static void lists_on_read(void *arg, int error)
{
    struct list_reading *reading = arg;
    struct vfs_call *call = reading->call;
    reading->error = reading->error < 0 ? reading->error : error;
    if (--reading->pending > 0)
        return;
    reading->done(call, reading->error < 0 ? reading->error : quotas_list_error(call->vfs->fs));
}

void vfs_read_directory_lists(struct vfs_call *call, vfs_report_fn *done)
{
    struct fs *fs = call->vfs->fs;
    struct list_reading *reading = arena_alloc(&call->arena, sizeof *reading);
    *reading = (struct list_reading){.call = call, .pending = 2, .done = done};
    classes_read(fs, lists_on_read, reading);
    quotas_expire(fs);
    if (!quotas_wait_for_list(fs, lists_on_read, reading))
        lists_on_read(reading, 0);
}

/* ---- vfs_rmdir_expendable() ---- */

struct rmdir_call {
    struct vfs_call call;
    struct toystore_op if_version;
};

static bool rmdir_accepts(void *arg, const struct seen *seen)
{
    const struct vfs_call *call = arg;
    return vfs_is_expendable(call->node, seen, NULL);
}

static void rmdir_on_removed(void *arg, const struct fs_answer *answer)
{
    vfs_finish(arg, answer->error);
}

static void rmdir_remove(struct vfs_call *call)
{
    fs_rmdir_if(call->vfs->fs, call->dir->id, call->name, rmdir_accepts, rmdir_on_removed, call);
}

static void rmdir_on_walked(struct vfs_call *call)
{
    struct vfs_condition condition = {.if_version =
                                          container_of(call, struct rmdir_call, call)->if_version};
    if (call->dir == NULL || !vfs_condition_holds(&condition, call->node))
        vfs_finish(call, -ECANCELED);
    else
        vfs_prepare_directory(call, rmdir_remove);
}

static void rmdir_on_lists(struct vfs_call *call, int error)
{
    if (error == 0) {
        vfs_walk(call, VFS_WALK_EXISTS, rmdir_on_walked);
        return;
    }
    call->context = "the list of quotas or of storage classes";
    vfs_finish(call, error);
}

static void rmdir_start(struct vfs_call *call)
{
    vfs_read_directory_lists(call, rmdir_on_lists);
}

void vfs_rmdir_expendable(struct vfs *vfs, struct vfs_path path, struct toystore_op if_version,
                          vfs_done_fn *done, void *arg)
{
    struct rmdir_call *state = base_alloc(sizeof *state);
    vfs_call_init(&state->call, NULL, vfs, path, done, arg);
    state->if_version = if_version;
    vfs_call_start_restartable(&state->call, rmdir_start, true);
}
