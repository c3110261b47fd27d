/* vfs_install(): gives a complete file its name by a compare-and-swap of the directory entry.
 *
 *   step     does                                                        then
 *   walk     resolves the path, and creates missing directories          read
 *   read     reads the entry; if there is one, confirms its directory    decide
 *   decide   checks conditions and quotas, and sets the attributes       put (inline), record
 *   record   publishes the file record, and syncs all that it names      put
 *   put      puts the entry over the version that was read               done (replaced), confirm
 *   confirm  confirms the directory of a new entry                       done, withdraw
 *   withdraw deletes the entry from a directory that was removed         walk
 *
 * A conflict at the put also leads back to the walk. Two invariants hold. An entry refers only to
 * durable data, so a power cut leaves the old file or the new one. And success is reported only if
 * the directory was confirmed (vfs_directories.c) while it had an entry with this name. */
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/links.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/quotas/quotas.h"
#include "vfs/vfs_priv.h"

struct installation {
    struct seen target;     /* what has the name; kind TOMBSTONE: nothing */
    struct toystore_op put; /* the version of our entry */
    bool listed_in_vain;    /* the file record may list a name that was not put */
    vfs_done_fn *done;
    void *arg;
};

static struct seen *target_of(const struct vfs_call *call)
{
    return &((struct installation *)call->state)->target;
}

static bool is_absent(const struct seen *target)
{
    return target->kind == TOYSTORE_TOMBSTONE;
}

/* Returns a struct seen with only the id of the file being installed. The functions of
 * chunks/links.h then read the file's record themselves. */
static struct seen own_file(const struct vfs_call *call)
{
    return (struct seen){.file = vfs_content(call->file)->file};
}

/* Returns true if the file being installed already has other names, as an edited file does. A
 * staged file's record lists just the name that it was last published with. */
static bool has_other_names(const struct vfs_call *call)
{
    return vfs_content(call->file)->base.name_count > 0;
}

/* ---- the end ---- */

static void install_succeed(struct vfs_call *call)
{
    struct fs *fs = call->vfs->fs;
    quotas_count(fs, vfs_node_prefix(call->dir), 1, vfs_stored(call->file));
    parent_changed(fs, call->key, fs_wall_ns(fs));
    vfs_confirmed_changed(call, call->dir);
    call->result.created = is_absent(target_of(call));
    vfs_finish(call, 0);
}

static void install_on_finished(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    struct installation *installation = call->state;
    if (installation->listed_in_vain && !call->file->owns_record)
        reclaim_file(call->vfs->fs, &vfs_content(call->file)->file); /* drops only that name */
    seen_free(&installation->target);
    installation->done(installation->arg, result);
}

/* ---- confirm and withdraw ---- */

static void install_on_withdrawn(void *arg, const struct toystore_result *result)
{
    struct vfs_call *call = arg;
    struct installation *installation = call->state;
    if (result->status == TOYSTORE_OK) {
        installation->listed_in_vain = has_other_names(call);
        call->file->owns_record = vfs_content(call->file)->base.born && !has_other_names(call);
        vfs_leave_dead(call, call->dir);
    } else if (result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_NOT_FOUND) {
        /* Another client has removed or replaced the file, and then the directory. The installation
         * has had its effect, and must not have it twice. */
        install_succeed(call);
    } else {
        vfs_finish(call, error_of(result));
    }
}

static void install_on_confirmed(struct vfs_call *call)
{
    const struct installation *installation = call->state;
    if (call->dead == NULL) {
        install_succeed(call);
        return;
    }
    struct match match;
    match_of(&match, &installation->put, NULL);
    struct toystore_request request = put_over(call->key, TOYSTORE_TOMBSTONE, &match);
    fs_submit(call->vfs->fs, &request, install_on_withdrawn, call);
}

/* ---- put ---- */

static void release_target(struct vfs_call *call)
{
    struct fs *fs = call->vfs->fs;
    const struct seen *target = target_of(call);
    if (target->links <= 1)
        quotas_count(fs, vfs_node_prefix(call->dir), -1, vfs_stored_by(target));
    if (seen_lost(target))
        links_delete_lost_record(fs, &target->file);
    else if (target->kind == TOYSTORE_REFERENCE)
        links_settle(fs, &target->file, call->key, NULL, NULL);
}

static void install_on_link_confirmed(void *arg, int error, const struct links_record *record)
{
    struct vfs_call *call = arg;
    (void)record;
    if (error < 0) {
        vfs_finish(call, -ETIMEDOUT);
    } else if (is_absent(target_of(call))) {
        vfs_confirm(call, call->dir, install_on_confirmed);
    } else {
        release_target(call);
        install_succeed(call);
    }
}

static void install_on_put(void *arg, const struct toystore_result *result)
{
    struct vfs_call *call = arg;
    struct installation *installation = call->state;
    bool lost_race = result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_TOO_LATE ||
                     result->status == TOYSTORE_RETIRED;
    /* After any other failure the entry may still appear, and must then find its record. */
    if (lost_race || result->status == TOYSTORE_NO_SPACE)
        installation->listed_in_vain = has_other_names(call);
    else
        call->file->owns_record = false;
    installation->put = result->op;
    struct seen file = own_file(call);
    if (lost_race)
        vfs_race_lost(call);
    else if (result->status != TOYSTORE_OK)
        vfs_finish(call, error_of(result));
    else if (has_other_names(call))
        links_confirm(call->vfs->fs, &file, call->key, install_on_link_confirmed, call);
    else
        install_on_link_confirmed(call, 0, NULL);
}

static void install_put(void *arg, int error, const struct links_record *record)
{
    struct vfs_call *call = arg;
    const struct seen *target = target_of(call);
    const struct content *content = vfs_content(call->file);
    (void)record;
    if (error < 0) {
        vfs_finish(call, error);
        return;
    }
    struct match match;
    match_of(&match, &target->op, target->equal);
    enum toystore_kind kind = content->base.born ? TOYSTORE_REFERENCE : TOYSTORE_FILE;
    struct toystore_request request = put_over(call->key, kind, is_absent(target) ? NULL : &match);
    request.attributes = content->view.attributes;
    request.attributes.file = content->file;
    request.attributes.flags = FLAG_INSTALLED;
    request.attributes.atime_ns = request.attributes.ctime_ns;
    uint8_t bytes[INLINE_SIZE_MAX];
    if (kind == TOYSTORE_FILE) {
        extent_map_copy_bytes(&content->view.extents, 0, bytes, request.attributes.size);
        request.value = (struct toystore_bytes){bytes, request.attributes.size};
    }
    /* As after a rename, a mount that is creating this name must not write into our file. */
    struct blob *moves = moves_without(blob_slice(target->extra), &content->file);
    struct blob *extra = moves_with_came(blob_slice(moves), (struct came){.replaces = true});
    request.extra = bytes_of(blob_slice(extra));
    fs_submit(call->vfs->fs, &request, install_on_put, call);
    blob_unref(&extra);
    blob_unref(&moves);
}

static void install_doubt_target(void *arg, int error, const struct links_record *record)
{
    struct vfs_call *call = arg;
    const struct seen *target = target_of(call);
    (void)record;
    if (error < 0)
        vfs_finish(call, error == -ENOENT ? -EAGAIN : error);
    else if (target->kind == TOYSTORE_REFERENCE && !seen_lost(target))
        links_mark_in_doubt(call->vfs->fs, target, call->key, install_put, call);
    else
        install_put(call, 0, NULL);
}

/* ---- record ---- */

static void install_on_synced(void *arg, int error)
{
    struct vfs_call *call = arg;
    struct seen file = own_file(call);
    if (error == 0 && has_other_names(call))
        links_add(call->vfs->fs, &file, call->key, slice_of(NULL, 0), install_doubt_target, call);
    else
        install_doubt_target(call, error, NULL);
}

static void install_on_published(void *arg, int error)
{
    struct vfs_call *call = arg;
    struct content *content = vfs_content(call->file);
    if (error < 0 || content_is_unlinked(content)) { /* the changes are gone */
        call->file->error = error == 0 || error == -ESTALE ? -EAGAIN : error;
        vfs_finish(call, call->file->error);
        return;
    }
    content_hold(content, (struct toystore_op){0}); /* what follows can be replayed */
    struct file_key key;
    file_record_key(&key, &content->file);
    firm_stands(call->vfs->fs, file_key_slice(&key), content->base.record_op);
    struct firm *firm = firm_new(call->vfs->fs);
    firm_whole(firm, &content->file, content->base.record_op, &content->base.image.extents);
    firm_sync(firm, install_on_synced, call);
}

static void install_record(struct vfs_call *call)
{
    struct content *content = vfs_content(call->file);
    if (!content->base.born) {
        content_name_record(content, call->key);
        call->file->owns_record = true;
    } else if (!has_other_names(call)) {
        content_rename(content, call->key);
    }
    content_change(content, (struct change){.type = CHANGE_SET});
    content_publish(content, install_on_published, call);
}

/* ---- decide ---- */

static int check_target(const struct vfs_call *call)
{
    const struct seen *target = target_of(call);
    const struct toystore_op *wanted = &call->condition.if_version;
    const struct toystore_op *version =
        op_none(&target->record_op) ? &target->op : &target->record_op;
    if (!op_none(wanted) && (is_absent(target) || !op_equal(wanted, version)))
        return -ECANCELED;
    if (!is_absent(target) && call->existing == VFS_EXCLUSIVE)
        return -EEXIST;
    return target->sibling ? -EISDIR : 0;
}

static void install_on_found_installed(void *arg, int error, const struct links_record *record)
{
    (void)record;
    vfs_finish(arg, error == -ENOENT ? -EAGAIN : error);
}

static void install_on_cleared(void *arg, const struct fs_answer *answer)
{
    int error = answer->error;
    if (error == 0 || error == -ENOENT || error == -ESTALE || error == -ENOTDIR)
        vfs_race_lost(arg);
    else
        vfs_finish(arg, error == -ENOTEMPTY || error == -ECANCELED ? -EISDIR : error);
}

static void install_decide(struct vfs_call *call)
{
    const struct seen *target = target_of(call);
    const struct content *content = vfs_content(call->file);
    if (call->dead) {
        vfs_leave_dead(call, call->dir);
        return;
    }
    if (target->kind == TOYSTORE_DIRECTORY) {
        fs_rmdir_marked(call->vfs->fs, call->dir->id, call->name, call->mark, install_on_cleared,
                        call);
        return;
    }
    if (!is_absent(target) && op_equal(&target->file, &content->file)) {
        struct seen file = own_file(call); /* an earlier call got this far, but was interrupted */
        links_confirm(call->vfs->fs, &file, call->key, install_on_found_installed, call);
        return;
    }
    vfs_inherit_snapshots(call);
    if (vfs_flag_transient_files(call))
        return;
    int error = check_target(call);
    if (error == 0)
        error = vfs_quota_admits(call, target, vfs_stored(call->file));
    if (error == 0)
        error = vfs_take_attributes(call, target);
    if (error < 0)
        vfs_finish(call, error);
    else if (content_small(content) && extent_map_in_memory(&content->view.extents))
        install_doubt_target(call, 0, NULL);
    else
        install_record(call);
}

/* ---- walk and read ---- */

static int take_target(struct vfs_call *call, int error, const struct seen *seen)
{
    if (error < 0 && error != -ENOENT)
        return error;
    seen_take(target_of(call), seen);
    if (error == -ENOENT)
        target_of(call)->kind = TOYSTORE_TOMBSTONE;
    return 0;
}

static void install_on_read(void *arg, int error, const struct seen *seen)
{
    struct vfs_call *call = arg;
    error = take_target(call, error, seen);
    call->dead = NULL;
    if (error < 0)
        vfs_finish(call, error);
    else if (is_absent(target_of(call)))
        install_decide(call);
    else
        vfs_confirm(call, call->dir, install_decide);
}

static void install_read(struct vfs_call *call)
{
    int error = vfs_find_key(call);
    if (error < 0)
        vfs_finish(call, error);
    else
        dentry_stat(call->vfs->fs, call->key, 0, install_on_read, call);
}

static void install_on_walked(struct vfs_call *call)
{
    if (call->dir == NULL)
        vfs_finish(call, -EISDIR);
    else if (vfs_walk_at_last(call))
        vfs_prepare_directory(call, install_read);
    else if (vfs_is_conditional(&call->condition))
        vfs_finish(call, -ECANCELED);
    else
        vfs_make_marked(call);
}

static void install_walk(struct vfs_call *call)
{
    vfs_node_set(&call->made, NULL);
    if (call->file->error < 0)
        vfs_finish(call, call->file->error);
    else
        vfs_walk(call, VFS_WALK_PARENT | VFS_WALK_PARTIAL, install_on_walked);
}

void vfs_install(struct vfs_file *file, struct vfs_path path, const struct vfs_placement *placement,
                 vfs_done_fn *done, void *arg)
{
    struct vfs_call *call =
        vfs_placement_call(file->vfs, path, placement, install_on_finished, NULL);
    struct installation *installation = arena_alloc(&call->arena, sizeof *installation);
    *installation = (struct installation){.done = done, .arg = arg};
    call->state = installation;
    call->arg = call;
    call->file = file;
    call->marks = file->marks; /* chunks fail in the background, and are reported later */
    vfs_call_start_restartable(call, install_walk, true);
}
