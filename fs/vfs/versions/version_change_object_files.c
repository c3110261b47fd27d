/* The states of versions_change() that work on the visible file and on data files
 * (version_change.h).
 *
 * A version counts against quotas once, although it has a data file and perhaps a visible copy. So
 * the first of the two is charged, and the removal of the data file gives the space back. */
#include "vfs/versions/version_change.h"

#include "fs/core/quotas/quotas.h"
#include "rules/hidden_bucket_dirs.h"

static void close_given_file(struct versioning *op)
{
    vfs_close(*op->change.file);
    *op->change.file = NULL;
}

/* ---- clones ---- */

void clone_close(struct clone *clone)
{
    vfs_close(clone->source);
    vfs_close(clone->file);
    clone->source = clone->file = NULL;
}

static void clone_on_copied(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    struct clone *clone = &op->clone;
    uint64_t size = (uint64_t)clone->attributes.attr.st_size;
    clone->copied += result->size;
    if (result->error == 0 && clone->copied < size) {
        vfs_copy(clone->file, clone->copied, clone->source, clone->copied, size - clone->copied,
                 clone_on_copied, op);
        return;
    }
    vfs_close(clone->source);
    clone->source = NULL;
    clone->done(&op->key, result->error == -ESTALE ? VFS_AGAIN : key_state_note(&op->key, result));
}

static void clone_take_attributes(struct versioning *op, const struct vfs_result *source)
{
    struct vfs_call *call = &op->key.call;
    struct vfs_xattr *xattrs = arena_alloc(&call->arena, (source->count + 1) * sizeof *xattrs);
    size_t count = source->count;
    for (size_t i = 0; i < count; i++)
        xattrs[i] = source->xattrs[i];
    if (op->state == VERSIONING_CLONE && op->plan.work == WORK_ADOPT && op->change.on_adoption) {
        xattrs[count] = op->change.on_adoption(source);
        count += xattrs[count].name != NULL;
    }
    op->clone.attributes = vfs_attributes_copy(
        call, &(struct vfs_attributes){VFS_SET_EXACTLY, source->attr, xattrs, count, NULL});
}

static void clone_on_opened(void *arg, const struct vfs_result *found)
{
    struct versioning *op = arg;
    struct clone *clone = &op->clone;
    if (found->error < 0 || found->file == NULL) {
        bool is_gone = found->error == 0 || found->error == -ENOENT || found->error == -ENOTDIR;
        clone->done(&op->key, is_gone ? VFS_AGAIN : key_state_note(&op->key, found));
        return;
    }
    clone->source = found->file;
    struct toystore_op stamped =
        key_state_stamped(&op->key, blob_slice(vfs_content(found->file)->view.xattrs));
    if (op_none(&clone->of_stamp) ? !op_equal(&clone->of_version, &found->version)
                                  : !op_equal(&clone->of_stamp, &stamped)) {
        clone_close(clone);
        clone->done(&op->key, VFS_AGAIN);
        return;
    }
    clone_take_attributes(op, found);
    clone->file = vfs_stage(op->key.call.vfs);
    vfs_set_destination(clone->file, op->key.call.path);
    clone_on_copied(op, &(struct vfs_result){0});
}

/* Stages a clone of the file at `path`. Reports VFS_AGAIN if that is not the wanted file. */
static void clone_start(struct versioning *op, struct vfs_path path, struct clone wanted)
{
    clone_close(&op->clone);
    op->clone = wanted;
    vfs_inspect_open(op->key.call.vfs, path, clone_on_opened, op);
}

/* ---- PLACE and CLONE ---- */

static void place_on_found(void *arg, const struct vfs_result *found)
{
    struct versioning *op = arg;
    struct object_version *version = &op->plan.entry.version;
    if (found->error < 0) {
        versioning_end_try(op, key_state_note(&op->key, found));
        return;
    }
    if (found->bytes.size == 0)
        vfs_node_set(&op->key.data, vfs_node_ref(found->node));
    version->place = vfs_text(&op->key.call, found->bytes);
    for (size_t i = 0; i < op->key.list.count; i++) {
        struct list_entry *entry = &op->key.list.entries[i];
        if (entry->state == ENTRY_ADDED && !entry->version.is_marker)
            entry->version.place = version->place;
    }
    versioning_enter(op, op->plan.work == WORK_ADOPT ? VERSIONING_CLONE : VERSIONING_INTEND);
}

static void place_on_admitted(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    struct vfs_path path = op->key.call.path;
    if (result->error < 0)
        versioning_end_try(op, key_state_note(&op->key, result));
    else
        vfs_annex_for(path.at, path.text, ANNEX_VERSIONS, place_on_found, op);
}

/* Finds the directory for a new data file. Before an upload stores the file that it replaces as a
 * version, checks the upload's quota, so that a refused upload stores nothing. */
void versioning_place(struct versioning *op)
{
    if (op->plan.work == WORK_ADOPT && !op->plan.is_last && op->input.has_file)
        vfs_check_quota_beside(op->key.call.vfs, op->key.call.path, vfs_stored(*op->change.file),
                               place_on_admitted, op);
    else
        place_on_admitted(op, &(struct vfs_result){0});
}

/* Records and returns whether a restore has failed because the key's path is a directory, or leads
 * through a file. */
static bool blocks_restore(struct versioning *op, int error)
{
    bool blocks = op->plan.work == WORK_RESTORE && (error == -EISDIR || error == -ENOTDIR);
    op->input.is_path_blocked = op->input.is_path_blocked || blocks;
    return blocks;
}

static void clone_on_staged(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    const struct toystore_op *wanted = &op->clone.of_stamp;
    bool is_missing = error == VFS_AGAIN && op->plan.work == WORK_RESTORE && op->clone.file == NULL;
    if (is_missing && op_equal(wanted, &op->missing)) /* the list has named it twice now */
        error = key_state_note_data(key, &(struct vfs_result){.error = -ENOENT});
    if (is_missing)
        op->missing = *wanted;
    if (error == 0)
        versioning_enter(op, VERSIONING_INTEND);
    else
        versioning_end_try(op, blocks_restore(op, error) ? VFS_AGAIN : error);
}

static void clone_data(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error < 0)
        versioning_end_try(op, error);
    else
        clone_start(
            op, key_state_data_path(key, &op->plan.entry),
            (struct clone){.of_stamp = op->plan.entry.version.identity, .done = clone_on_staged});
}

void versioning_clone(struct versioning *op)
{
    if (op->plan.work == WORK_RESTORE)
        key_state_find_data(&op->key, clone_data);
    else
        clone_start(op, op->key.call.path,
                    (struct clone){.of_version = op->key.file.version, .done = clone_on_staged});
}

/* ---- SWAP ---- */

struct vfs_placement versioning_placement(struct versioning *op, struct vfs_attributes attributes,
                                          const struct object_version *version)
{
    return (struct vfs_placement){.mark = VERSIONS_IMPLICIT,
                                  .exclusive = true,
                                  .attributes = versioning_stamp(op, attributes, version),
                                  .charge = VFS_CHARGE_NOTHING,
                                  .twin =
                                      version_twin(op->name, op_from_public(version->identity))};
}

/* Returns the prefix of the directory, at or above `dir`, whose annex has the version's data file.
 */
static struct slice data_owner(const struct versioning *op, const struct vfs_node *dir,
                               const struct object_version *version)
{
    for (; dir->parent != NULL && dir != op->key.call.path.at; dir = dir->parent) {
        struct buf key = {0};
        annex_key(&key, slice_of(NULL, 0), vfs_node_prefix(dir), ANNEX_VERSIONS);
        struct slice name = key_last_of(buf_slice(&key));
        bool is_owner =
            memmem(version->place, strlen(version->place), name.data, name.size) != NULL;
        buf_free(&key);
        if (is_owner)
            break;
    }
    return vfs_node_prefix(dir);
}

/* Updates quota usage after the visible file was replaced or removed. A quota that is newer than a
 * version does not cover its data file, but only its visible copy. */
static void count_old_file(struct versioning *op)
{
    const struct vfs_node *node = op->key.file_node;
    enum plan_work work = op->plan.work;
    if (op->key.file.kind != VISIBLE_FILE)
        return;
    const struct list_entry *copied = version_list_find(&op->key.list, &op->key.file.identity);
    struct slice directory = vfs_node_prefix(node->parent);
    uint64_t bytes = inode_stored(vfs_inode(node));
    int count = work == WORK_REMOVE ? copied != NULL : -(work == WORK_RESTORE && copied == NULL);
    quotas_count(op->fs, directory, count, bytes);
    if (copied != NULL && (work != WORK_INSTALL || op->plan.keeps_current))
        quotas_moved_file(op->fs, directory, data_owner(op, node->parent, &copied->version), bytes,
                          1);
    if (work == WORK_RESTORE)
        quotas_moved_file(op->fs, data_owner(op, node->parent, &op->plan.entry.version), directory,
                          op->plan.entry.version.size, 1);
}

static void note_swapped(struct versioning *op)
{
    op->progress = INTENT_SWAPPED;
    op->has_swapped = op->has_swapped || op->plan.is_last;
}

static void swap_on_done(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    enum plan_work work = op->plan.work;
    bool lost_race = result->error == -ECANCELED || result->error == -EEXIST ||
                     (result->error == -ENOTDIR && work == WORK_REMOVE);
    clone_close(&op->clone);
    if (!lost_race && (work == WORK_INSTALL || work == WORK_IMPORT))
        close_given_file(op);
    if (result->error == 0 && (work == WORK_IMPORT || work == WORK_ADOPT))
        op->stored = op->plan.entry;
    else if (result->error == 0)
        count_old_file(op);
    if (result->error == 0 && work == WORK_ADOPT) {
        versioning_enter(op, VERSIONING_STAMP);
        return;
    }
    if (result->error == 0)
        note_swapped(op);
    if (result->error == 0 || lost_race || blocks_restore(op, result->error))
        versioning_enter(op, VERSIONING_READ);
    else
        versioning_doubt(op, key_state_note(&op->key, result));
}

static void swap_data(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    bool is_given = op->plan.work == WORK_IMPORT;
    if (error < 0) {
        versioning_doubt(op, error);
        return;
    }
    struct vfs_placement placement =
        versioning_placement(op, is_given ? op->change.placement.attributes : op->clone.attributes,
                             &op->plan.entry.version);
    placement.charge = is_given ? VFS_CHARGE_ADDS : VFS_CHARGE_NOTHING;
    vfs_install(is_given ? *op->change.file : op->clone.file,
                key_state_data_path(key, &op->plan.entry), &placement, swap_on_done, op);
}

void versioning_swap(struct versioning *op)
{
    struct vfs_call *call = &op->key.call;
    const struct toystore_op *old = &op->key.file.version;
    bool is_given = op->plan.work == WORK_INSTALL;
    if (op->plan.work == WORK_IMPORT || op->plan.work == WORK_ADOPT) {
        key_state_find_data(&op->key, swap_data);
    } else if (op->plan.work == WORK_REMOVE) {
        vfs_remove(call->vfs, call->path, VFS_UNLINK, &(struct vfs_condition){.if_version = *old},
                   swap_on_done, op);
    } else {
        struct vfs_placement placement = versioning_placement(
            op, is_given ? op->change.placement.attributes : op->clone.attributes,
            &op->plan.entry.version);
        placement.exclusive = op_none(old);
        placement.if_version = *old;
        if (is_given)
            placement.charge = op->plan.keeps_current ? VFS_CHARGE_ADDS : VFS_CHARGE_REPLACES;
        vfs_install(is_given ? *op->change.file : op->clone.file, call->path, &placement,
                    swap_on_done, op);
    }
}

/* ---- STAMP: if a mount has changed the file since CLONE, that is a later version ---- */

/* Ignores a failure of key_state_twin(): the file then merely counts twice against quotas. */
static void stamp_on_twinned(struct key_state *key, int error)
{
    (void)error;
    versioning_enter(versioning_of(key), VERSIONING_READ);
}

static void stamp_on_set(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error < 0 && error != -ECANCELED) {
        versioning_doubt(op, error);
        return;
    }
    note_swapped(op);
    if (error == 0)
        key_state_twin(key, &op->adopted, stamp_on_twinned);
    else
        versioning_enter(op, VERSIONING_READ);
}

void versioning_stamp_file(struct versioning *op)
{
    op->adopted = op->plan.entry.version.identity;
    op->adopted_file = vfs_inode(op->key.file_node)->seen.file;
    key_state_stamp(&op->key, &op->plan.entry.version, stamp_on_set);
}

/* ---- STORE ---- */

static const struct list_entry *shown_entry(const struct versioning *op)
{
    return version_list_find(&op->key.list, &op->key.list.intent.shown);
}

static void store_on_installed(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    clone_close(&op->clone);
    if (result->error < 0 && result->error != -EEXIST) {
        versioning_doubt(op, key_state_note(&op->key, result));
        return;
    }
    op->stored = *shown_entry(op);
    op->stored.version.place = vfs_text(&op->key.call, slice_str(op->stored.version.place));
    versioning_enter(op, VERSIONING_RESOLVE);
}

static void store_install(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error != 0) {
        versioning_doubt(op, error);
        return;
    }
    const struct list_entry *entry = shown_entry(op);
    struct vfs_placement placement =
        versioning_placement(op, op->clone.attributes, &entry->version);
    vfs_install(op->clone.file, key_state_data_path(key, entry), &placement, store_on_installed,
                op);
}

static void store_clone(struct key_state *key, int error)
{
    if (error < 0)
        versioning_doubt(versioning_of(key), error);
    else
        clone_start(versioning_of(key), key->call.path,
                    (struct clone){.of_stamp = key->list.intent.shown, .done = store_install});
}

void versioning_store(struct versioning *op)
{
    key_state_find_data(&op->key, store_clone);
}

/* ---- SHARE: the data file keeps its own attributes, and does not return if it was deleted ---- */

static void share_on_installed(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    /* Writing the list unchanged proves that the new label has the current lock. */
    if (result->error == 0)
        versioning_enter(op, VERSIONING_COMMIT);
    else
        versioning_end_try(op, result->error == -ECANCELED ? VFS_AGAIN
                                                           : key_state_note(&op->key, result));
}

static void share_install(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error != 0)
        versioning_end_try(op, error);
    else
        vfs_install(op->clone.file, key_state_data_path(key, &op->plan.entry), &op->shared,
                    share_on_installed, op);
}

static void share_on_data(void *arg, const struct vfs_result *found)
{
    struct versioning *op = arg;
    const struct object_version *version = &op->plan.entry.version;
    if (found->error < 0) {
        versioning_end_try(op, found->error == -ENOENT ? 0 : key_state_note(&op->key, found));
        return;
    }
    clone_take_attributes(op, found);
    op->shared = versioning_placement(op, op->clone.attributes, version);
    op->shared.exclusive = false;
    op->shared.if_version = found->version;
    clone_start(op, op->key.call.path,
                (struct clone){.of_stamp = version->identity, .done = share_install});
}

static void share_inspect(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error < 0)
        versioning_end_try(op, error);
    else
        vfs_inspect(key->call.vfs, key_state_data_path(key, &op->plan.entry), share_on_data, op);
}

void versioning_share(struct versioning *op)
{
    key_state_find_data(&op->key, share_inspect);
}

/* ---- TAG: first the data file, from which a restore copies tags, then the visible file ---- */

static void tag_on_set(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    op->key.call.result.created = true;
    if (result->error == -ENOENT || result->error == -ESTALE)
        versioning_end_try(op, VFS_AGAIN);
    else if (result->error == 0 && result->xattr_error < 0)
        versioning_end_try(op, -E2BIG);
    else
        versioning_end_try(op, key_state_note(&op->key, result));
}

static void tag_file(void *arg, const struct vfs_result *result)
{
    struct versioning *op = arg;
    const struct object_version *version = &op->plan.subject;
    bool is_visible = !version->is_stored || op_equal(&version->identity, &op->key.file.identity);
    if (result->error == 0 && result->xattr_error == 0 && is_visible && !op->change.leaves_file)
        vfs_set(op->key.call.vfs, (struct vfs_path){.at = op->key.file_node},
                &op->change.placement.attributes, tag_on_set, op);
    else
        tag_on_set(op, result);
}

static void tag_data(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error < 0)
        versioning_end_try(op, error);
    else
        vfs_set(key->call.vfs, key_state_data_path(key, &op->plan.entry),
                &op->change.placement.attributes, tag_file, op);
}

void versioning_tag(struct versioning *op)
{
    if (op->plan.subject.is_stored)
        key_state_find_data(&op->key, tag_data);
    else
        tag_file(op, &(struct vfs_result){0});
}
