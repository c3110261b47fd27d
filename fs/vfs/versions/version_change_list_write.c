/* The parts of versions_change() that replace a version list, and that delete the data files of
 * ENTRY_TRASH. A list is an ordinary file, which is installed over the version that was read, and
 * removed when empty. */
#include "vfs/versions/version_change.h"

#include "fs/core/store/xattr_list.h"

#define LIST_DIRECTORY_MARK "toystore.implicit"

enum { SWEEPS_MAX = 8 };

/* Adds the label to a visible file too, although only data files need one. If the extended
 * attributes have no space for the label, the change then fails before the visible file is
 * replaced. */
struct vfs_attributes versioning_stamp(struct versioning *op, struct vfs_attributes attributes,
                                       const struct object_version *version)
{
    struct vfs_call *call = &op->key.call;
    struct vfs_xattr *xattrs =
        arena_alloc(&call->arena, (attributes.xattr_count + 2) * sizeof *xattrs);
    struct buf stamp = {0};
    struct buf label = {0};
    version_stamp_encode(
        &(struct version_stamp){version->id, version->identity, bucket_id(call->path.at), op->name},
        &stamp);
    version_label_encode(version, &label);
    for (size_t i = 0; i < attributes.xattr_count; i++)
        xattrs[i] = attributes.xattrs[i];
    xattrs[attributes.xattr_count++] =
        (struct vfs_xattr){XATTR_VERSION, arena_copy(&call->arena, buf_slice(&stamp))};
    xattrs[attributes.xattr_count++] =
        (struct vfs_xattr){XATTR_LABEL "first", arena_copy(&call->arena, buf_slice(&label))};
    buf_free(&stamp);
    buf_free(&label);
    attributes.xattrs = xattrs;
    if ((attributes.set & (VFS_SET_XATTRS | VFS_SET_XATTRS_BELOW)) == 0) {
        attributes.set |= VFS_SET_XATTRS_BELOW;
        attributes.xattr_prefix = XATTR_VERSION;
    }
    return attributes;
}

/* ---- writing ---- */

static struct vfs_path list_path(const struct versioning *op)
{
    return (struct vfs_path){.at = op->key.lists, .text = op->key.list_path};
}

static void write_end(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    bool lost_race = result->error == -ECANCELED || result->error == -EEXIST;
    if (result->error == 0 && op->list_file != NULL)
        op->key.list_version = result->version;
    vfs_close(op->list_file);
    op->list_file = NULL;
    op->written(&op->key, lost_race ? VFS_AGAIN : key_state_note(&op->key, result));
}

static void write_on_pruned(void *arg, const struct vfs_result *result)
{
    (void)result; /* the list is gone; repair and DeleteBucket remove an empty directory */
    write_end(arg, &(struct vfs_result){0});
}

static void write_on_removed(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    if (result->error == 0 && strchr(op->key.list_path, '/'))
        vfs_prune(op->key.call.vfs, list_path(op), LIST_DIRECTORY_MARK, 0, write_on_pruned, op);
    else
        write_end(op, result);
}

static uint64_t tally_of(const struct versioning *op)
{
    const struct version_list *list = &op->key.list;
    struct version_tally tally = {0};
    for (size_t i = 0; i < list->count; i++) {
        const struct list_entry *entry = &list->entries[i];
        if (entry->version.is_marker)
            continue;
        tally.needed += entry->state == ENTRY_STORED || entry->state == ENTRY_REMOVED;
        tally.allowed++;
    }
    return version_tally_pack(op->name, tally);
}

static void write_next(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    struct slice bytes = buf_slice(&op->key.bytes);
    size_t at = op->at;
    if (result->error < 0) {
        write_end(op, result);
        return;
    }
    if (at < bytes.size) {
        op->at += min_size(bytes.size - at, VFS_PIECE_SIZE);
        vfs_write(op->list_file, at, slice_of(bytes.data + at, op->at - at), write_next, op);
        return;
    }
    struct vfs_placement placement = {.mark = LIST_DIRECTORY_MARK,
                                      .exclusive = op_none(&op->key.list_version),
                                      .if_version = op->key.list_version,
                                      .charge = VFS_CHARGE_NOTHING,
                                      .twin = tally_of(op)};
    if (bytes.size > VFS_SMALL_MAX) /* it has a file record, which a crash can leave behind */
        placement.attributes =
            versioning_stamp(op, placement.attributes, &(struct object_version){0});
    vfs_install(op->list_file, list_path(op), &placement, write_end, op);
}

static void write_on_annex(void *arg, const struct vfs_result *found)
{
    struct versioning *op = arg;
    struct key_state *key = &op->key;
    vfs_node_set(&key->lists, vfs_node_ref(found->node));
    bool is_empty = key->list.count == 0 && key->list.intent.kind == INTENT_NONE;
    if (found->error < 0 || (is_empty && op_none(&key->list_version))) {
        write_end(op, found);
    } else if (!is_empty) {
        op->at = key->bytes.size = 0;
        version_list_encode(&key->list, &key->bytes);
        op->list_file = vfs_stage(key->call.vfs);
        write_next(op, found);
    } else {
        vfs_remove(key->call.vfs, list_path(op), VFS_UNLINK,
                   &(struct vfs_condition){.if_version = key->list_version}, write_on_removed, op);
    }
}

void versioning_write_list(struct versioning *op, key_step_fn *done)
{
    op->written = done;
    if (op->key.lists)
        write_on_annex(op, &(struct vfs_result){.node = op->key.lists});
    else
        vfs_annex(op->key.call.path.at, ANNEX_LISTS, VFS_MISSING_IS_MADE, write_on_annex, op);
}

/* ---- SWEEP: the change has its result, which a failure here does not alter ---- */

static void sweep_on_read(struct key_state *key, int error);

static void sweep_end(struct key_state *key, int outcome)
{
    struct versioning *op = versioning_of(key);
    if (outcome == VFS_AGAIN && ++op->races < SWEEPS_MAX) {
        key_state_read_list(key, sweep_on_read);
        return;
    }
    if (op->change.action == VERSIONS_TIDY && op->error == 0) {
        op->error = outcome == VFS_AGAIN ? -EAGAIN : outcome;
        op->failure = key->call.result;
        key->call.result.created = true;
    }
    versioning_enter(op, VERSIONING_END);
}

static void sweep_next(void *arg, const struct vfs_result *removed)
{
    struct versioning *op = arg;
    struct key_state *key = &op->key;
    struct version_list *list = &key->list;
    if (removed->error < 0 && removed->error != -ENOENT) {
        sweep_end(key, key_state_note(key, removed));
        return;
    }
    while (op->at < list->count && list->entries[op->at].state != ENTRY_TRASH)
        op->at++;
    if (op->at < list->count) {
        vfs_remove(key->call.vfs, key_state_data_path(key, &list->entries[op->at++]), VFS_UNLINK,
                   NULL, sweep_next, op);
        return;
    }
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++)
        if (list->entries[i].state != ENTRY_TRASH)
            list->entries[kept++] = list->entries[i];
    /* The writer of an intent sweeps when it has resolved it. */
    bool is_due = kept < list->count && list->intent.kind == INTENT_NONE;
    list->count = kept;
    if (is_due)
        versioning_write_list(op, sweep_end);
    else
        sweep_end(key, 0);
}

static void sweep_on_annex(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    struct list_entry *stored = &op->stored;
    /* Another writer has swept this entry before its data file was installed. */
    if (!op_none(&stored->version.identity) &&
        version_list_find(&key->list, &stored->version.identity) == NULL) {
        stored->state = ENTRY_TRASH;
        key->list.entries[key->list.count++] = *stored;
    }
    imports_trash_unlisted(op);
    op->at = 0;
    if (error < 0)
        sweep_end(key, error);
    else
        sweep_next(op, &(struct vfs_result){0});
}

static void sweep_on_read(struct key_state *key, int error)
{
    if (error < 0)
        sweep_end(key, error);
    else
        key_state_find_data(key, sweep_on_annex);
}

void versioning_sweep(struct versioning *op)
{
    op->races = 0;
    key_state_read_list(&op->key, sweep_on_read);
}
