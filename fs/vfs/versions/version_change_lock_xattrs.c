/* The states of versions_change() that keep the labels of a data file (list.h) in step with its
 * lock. Setting an extended attribute is not conditional, so no label is ever overwritten. A writer
 * notes the labels that exist, adds its own, writes the list, and then removes the noted ones. Its
 * write proves that their locks are outdated or will never be set. */
#include "vfs/versions/version_change.h"

#include "fs/core/store/xattr_list.h"

/* ---- LABEL ---- */

/* Continues with COMMIT, even if the data file is missing. The version was then deleted, which
 * COMMIT detects, or is lost. A lost version's lock must still change, or a legal hold would keep
 * it for ever. */
static void label_end(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    bool is_missing = result->error == -ENOENT ||
                      (result->error == -EIO &&
                       (result->status == TOYSTORE_IO || result->status == TOYSTORE_NOT_FOUND) &&
                       op->labelled == NULL);
    if (result->error == -ESTALE)
        versioning_end_try(op, VFS_AGAIN);
    else if (result->error < 0 && !is_missing)
        versioning_end_try(op, key_state_note(&op->key, result));
    else
        versioning_enter(op, VERSIONING_COMMIT);
}

static void label_on_set(void *arg, int error)
{
    label_end(arg, &(struct vfs_result){.error = error});
}

static void label_on_found(void *arg, const struct vfs_result *found)
{
    struct versioning *op = arg;
    if (found->error < 0) {
        label_end(op, found);
        return;
    }
    struct inode *inode = vfs_inode(found->node);
    struct op_id unique = op_from_public(op->fs->face.op_new(op->fs->face.arg));
    char name[sizeof XATTR_LABEL + OP_TEXT_SIZE] = XATTR_LABEL;
    struct buf value = {0};
    struct blob *after = NULL;
    op_text(name + strlen(XATTR_LABEL), &unique);
    version_label_encode(&op->plan.entry.version, &value);
    op->labelled = vfs_node_ref(found->node);
    op->old_labels = arena_copy(&op->key.call.arena, vfs_xattrs_of(&inode->seen));
    bool fits = xattr_set(op->old_labels, slice_str(name), buf_slice(&value), 0, &after) == 0;
    blob_unref(&after);
    if (fits)
        inode_change(inode,
                     &(struct change){.type = CHANGE_XATTR,
                                      .name = blob_copy(slice_str(name)),
                                      .value = blob_copy(buf_slice(&value))},
                     1, false, 0, label_on_set, op);
    else
        label_on_set(op, -E2BIG);
    buf_free(&value);
}

static void label_on_annex(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error < 0)
        label_end(op, &(struct vfs_result){.error = error,
                                           .status = key->call.result.status,
                                           .why = key->call.result.why});
    else
        vfs_stat(key->call.vfs, key_state_data_path(key, &op->plan.entry), label_on_found, op);
}

void versioning_label(struct versioning *op)
{
    vfs_node_set(&op->labelled, NULL);
    op->old_labels = slice_of(NULL, 0);
    key_state_find_data(&op->key, label_on_annex);
}

/* ---- UNLABEL: the change is done; a label that stays can only make a lock too strong ---- */

static void unlabel_on_removed(void *arg, int error)
{
    if (error == 0 || error == -ENODATA)
        versioning_unlabel(arg);
    else
        versioning_end_try(arg, 0);
}

void versioning_unlabel(struct versioning *op)
{
    struct slice name;
    struct slice value;
    if (xattr_next(&op->old_labels, XATTR_LABEL, &name, &value))
        inode_change(vfs_inode(op->labelled),
                     &(struct change){.type = CHANGE_XATTR, .name = blob_copy(name)}, 1, false, 0,
                     unlabel_on_removed, op);
    else
        versioning_end_try(op, 0);
}
