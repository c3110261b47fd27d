/* The states of vfs_install() that store the file: RECORD, PUT, CONFIRM and WITHDRAW
 * (vfs_file_install_states.h). They also keep the file's enum record_claim. */
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/store/pending_file_cleanups.h"
#include "vfs/vfs_file_install_states.h"

#include "rules/hidden_bucket_dirs.h"

/* Returns true if the file being installed already has other names, as an edited file does. A
 * staged file's record lists just the name that it was last published with. */
static bool has_other_names(const struct install *install)
{
    return vfs_content(install->file)->base.name_count > 0;
}

static void install_succeed(struct install *install)
{
    struct vfs_call *call = &install->base.call;
    const struct published *base = &vfs_content(install->file)->base;
    if (install->base.placement.charge != VFS_CHARGE_NOTHING)
        quotas_count(install->fs, vfs_node_prefix(call->dir), 1, vfs_stored(install->file));
    parent_changed(install->fs, call->key, fs_wall_ns(install->fs));
    vfs_confirmed_changed(&install->base, call->dir);
    call->result.created = target_is_absent(&install->target);
    call->result.version = base->born ? base->record_op : install->put;
    install_end_try(install, 0);
}

/* ---- CONFIRM and WITHDRAW ---- */

static void install_on_withdrawn(void *arg, const struct toystore_result *result)
{
    struct install *install = arg;
    if (result->status == TOYSTORE_OK) {
        install->file->claim = has_other_names(install)                ? RECORD_NAME_UNUSED
                               : vfs_content(install->file)->base.born ? RECORD_OURS
                                                                       : RECORD_NONE;
        install_enter(install, INSTALL_LEAVE);
    } else if (result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_NOT_FOUND) {
        /* Another client has removed or replaced the file, and then the directory. The installation
         * has had its effect, and must not have it twice. */
        install_succeed(install);
    } else {
        install_end_try(install, error_of(result));
    }
}

void install_withdraw(struct install *install)
{
    struct match match;
    match_of(&match, &install->put, NULL);
    struct toystore_request request = put_over(install->base.call.key, TOYSTORE_TOMBSTONE, &match);
    fs_submit(install->fs, &request, install_on_withdrawn, install);
}

static void install_on_confirmed(struct vfs_call *call, int error, struct vfs_node *dead)
{
    struct install *install = install_of(call);
    install->is_confirmed = error == 0;
    install->dead = dead;
    if (error < 0)
        install_end_try(install, error);
    else if (dead)
        install_enter(install, INSTALL_WITHDRAW);
    else
        install_succeed(install);
}

static void release_target(struct install *install)
{
    const struct vfs_call *call = &install->base.call;
    const struct seen *target = &install->target;
    if (target->links <= 1 && install->base.placement.charge == VFS_CHARGE_REPLACES)
        quotas_count(install->fs, vfs_node_prefix(call->dir), -1, vfs_stored_by(target));
    else if (install->base.placement.charge == VFS_CHARGE_REPLACES)
        quotas_count_unsure(install->fs, vfs_node_prefix(call->dir), NULL, -1,
                            vfs_stored_by(target));
    if (seen_lost(target))
        links_delete_lost_record(install->fs, &target->file);
    else if (target->kind == TOYSTORE_REFERENCE)
        links_settle(install->fs, &target->file, call->key, NULL, NULL);
}

static void install_on_link_confirmed(void *arg, int error, const struct links_record *record)
{
    struct install *install = arg;
    struct vfs_call *call = &install->base.call;
    (void)record;
    if (error < 0) {
        install_end_try(install, -ETIMEDOUT);
    } else if (target_is_absent(&install->target)) {
        vfs_confirm(call, call->dir, install_on_confirmed);
    } else {
        release_target(install);
        install_succeed(install);
    }
}

void install_confirm(struct install *install)
{
    const struct published *base = &vfs_content(install->file)->base;
    struct seen file = install_own_file(install);
    if (has_other_names(install))
        links_confirm(install->fs, &file, install->base.call.key, install_on_link_confirmed,
                      install);
    else if (base->born && links_name_is_late(install->fs, &base->record_op, install->record_ns))
        links_confirm_late(install->fs, &base->file, &base->record_op, install->base.call.key,
                           install_on_link_confirmed, install);
    else
        install_on_link_confirmed(install, 0, NULL);
}

/* ---- PUT ---- */

static void install_on_put(void *arg, const struct toystore_result *result)
{
    struct install *install = arg;
    struct vfs_file *file = install->file;
    bool lost_race = result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_TOO_LATE ||
                     result->status == TOYSTORE_RETIRED;
    /* After any other failure the entry may still appear, and must then find its record. */
    bool is_refused = lost_race || result->status == TOYSTORE_NO_SPACE;
    if (result->status == TOYSTORE_OK)
        leftovers_end_name(install->fs, &vfs_content(file)->file, slice_of(NULL, 0), true);
    else if (file->claim == RECORD_OURS && is_refused)
        leftovers_note_put(install->fs, &vfs_content(file)->file, slice_of(NULL, 0), NULL);
    if (file->claim == RECORD_OURS && !is_refused)
        file->claim = RECORD_MAY_BE_NAMED;
    else if (file->claim != RECORD_OURS && is_refused && has_other_names(install))
        file->claim = RECORD_NAME_UNUSED; /* it stays so, since the next try may have another key */
    install->put = result->op;
    if (result->status == TOYSTORE_OK)
        install_enter(install, INSTALL_CONFIRM);
    else
        install_end_try(install, lost_race ? VFS_AGAIN : error_of(result));
}

static void install_put_entry(void *arg, int error, const struct links_record *record)
{
    struct install *install = arg;
    const struct seen *target = &install->target;
    const struct content *content = vfs_content(install->file);
    (void)record;
    if (error < 0) {
        install_end_try(install, error);
        return;
    }
    struct match match;
    match_of(&match, &target->op, target->equal);
    enum toystore_kind kind = content->base.born ? TOYSTORE_REFERENCE : TOYSTORE_FILE;
    struct toystore_request request =
        put_over(install->base.call.key, kind, target_is_absent(target) ? NULL : &match);
    request.attributes = content->view.attributes;
    request.attributes.file = content->file;
    request.attributes.flags = FLAG_INSTALLED;
    if (install->base.placement.twin != 0) {
        request.attributes.flags |= FLAG_VERSIONED;
        request.attributes.rdev = install->base.placement.twin;
    }
    request.attributes.atime_ns = request.attributes.ctime_ns;
    uint8_t bytes[INLINE_SIZE_MAX];
    if (kind == TOYSTORE_FILE) {
        assert(request.attributes.size <= sizeof bytes);
        extent_map_copy_bytes(&content->view.extents, 0, bytes, request.attributes.size);
        request.value = (struct toystore_bytes){bytes, request.attributes.size};
    }
    /* As after a rename, a mount that is creating this name must not write into our file. */
    struct blob *extra = moves_replacing(target, &content->file, (struct came){.replaces = true});
    request.extra = bytes_of(blob_slice(extra));
    leftovers_note_put(install->fs, &content->file, install->base.call.key, &target->op);
    fs_submit(install->fs, &request, install_on_put, install);
    blob_unref(&extra);
}

void install_put(struct install *install)
{
    const struct seen *target = &install->target;
    if (target->kind == TOYSTORE_REFERENCE && !seen_lost(target))
        links_mark_in_doubt(install->fs, target, install->base.call.key, install_put_entry,
                            install);
    else
        install_put_entry(install, 0, NULL);
}

/* ---- RECORD ---- */

static void install_on_listed(void *arg, int error, const struct links_record *record)
{
    (void)record;
    if (error < 0)
        install_end_try(arg, error == -ENOENT ? -EAGAIN : error);
    else
        install_enter(arg, INSTALL_PUT);
}

static void install_on_synced(void *arg, int error)
{
    struct install *install = arg;
    struct seen file = install_own_file(install);
    install->is_synced = error == 0;
    if (error == 0 && has_other_names(install))
        links_add(install->fs, &file, install->base.call.key, slice_of(NULL, 0), install_on_listed,
                  install);
    else
        install_on_listed(install, error, NULL);
}

static void install_on_published(void *arg, int error)
{
    struct install *install = arg;
    struct content *content = vfs_content(install->file);
    if (error < 0 || content_is_unlinked(content)) { /* the changes are gone */
        install->file->error = error == 0 || error == -ESTALE ? -EAGAIN : error;
        install_end_try(install, install->file->error);
        return;
    }
    content_hold(content, (struct toystore_op){0}); /* what follows can be replayed */
    struct file_key key;
    file_record_key(&key, &content->file);
    firm_stands(install->fs, file_key_slice(&key), content->base.record_op);
    struct firm *batch = firm_new(install->fs);
    firm_whole(batch, &content->file, content->base.record_op, &content->base.image.extents);
    firm_sync(batch, install_on_synced, install);
}

void install_record(struct install *install)
{
    struct content *content = vfs_content(install->file);
    install->record_ns = fs_now_ns(install->fs);
    if (!content->base.born) {
        content_name_record(content, install->base.call.key);
        install->file->claim = RECORD_OURS;
        leftovers_note_name(install->fs, &content->file, slice_of(NULL, 0));
    } else if (!has_other_names(install)) {
        content_rename(content, install->base.call.key);
    }
    content_change(content, (struct change){.type = CHANGE_SET});
    content_publish(content, install_on_published, install);
}
