/* vfs_install(): gives a complete file its name by a compare-and-swap of the directory entry.
 *
 * vfs_file_install_states.h lists the states. The usual path is WALK, READ, DECIDE, and then
 * RECORD, PUT and CONFIRM (vfs_file_install_put.c). An inline file needs no RECORD. An
 * installation that loses a race with another client starts again at WALK.
 *
 * Two invariants hold. An entry refers only to durable data, so a power cut leaves the old file or
 * the new one. And success is reported only if the directory was confirmed (vfs_implicit_dirs.c)
 * while it had an entry with this name. */
#include "fs/core/chunks/hard_links.h"
#include "fs/core/chunks/reclaim.h"
#include "vfs/vfs_file_install_states.h"

typedef void install_step_fn(struct install *install);
static install_step_fn install_walk, install_mkdir, install_read, install_decide, install_leave,
    install_pause, install_reply;

/* Returns true if the state obeys the two invariants above, and these rules. Closing the file does
 * not delete a record that an entry refers to. Only a removed directory is left. */
static bool install_invariant(const struct install *install)
{
    switch (install->state) {
    case INSTALL_PUT:
        return install->is_synced || !vfs_content(install->file)->base.born;
    case INSTALL_CONFIRM:
        return install->file->claim != RECORD_OURS;
    case INSTALL_WITHDRAW:
    case INSTALL_LEAVE:
        return install->dead != NULL;
    case INSTALL_END:
        return install->error < 0 || (install->error == 0 && install->is_confirmed);
    default:
        return true;
    }
}

FS_STATE_MACHINE(install, INSTALL_STATES, install_invariant, base.call.key)

void install_enter(struct install *install, unsigned state)
{
    install_move(install, state);
}

/* ---- the end of a try: PAUSE, LEAVE and END ---- */

void install_end_try(struct install *install, int outcome)
{
    struct vfs_call *call = &install->base.call;
    if (outcome == VFS_AGAIN) {
        install_move(install, INSTALL_PAUSE);
    } else if (vfs_is_stale(call, outcome) && vfs_take_try(call)) {
        install_move(install, INSTALL_WALK);
    } else {
        install->error = outcome;
        install_move(install, INSTALL_END);
    }
}

static void install_reply(struct install *install)
{
    struct vfs_condition condition = {.if_version = install->base.placement.if_version};
    vfs_finish(&install->base.call, vfs_condition_error(&condition, install->error));
}

static void install_release(struct vfs_call *call)
{
    struct install *install = install_of(call);
    vfs_install_call_release(call);
    if (install->file->claim == RECORD_NAME_UNUSED) {
        install->file->claim = RECORD_MAY_BE_NAMED;
        reclaim_file(install->fs, &vfs_content(install->file)->file); /* drops only that name */
    }
    seen_free(&install->target);
}

static void install_on_timer(void *arg)
{
    install_move(arg, INSTALL_WALK);
}

static void install_pause(struct install *install)
{
    if (!vfs_pause_after_race(&install->base, install_on_timer, install))
        install_end_try(install, -EAGAIN);
}

static void install_on_left(struct vfs_call *call, int outcome)
{
    install_end_try(install_of(call), outcome);
}

static void install_leave(struct install *install)
{
    vfs_leave_dead(&install->base, install->base.call.dir, install->dead, install_on_left);
}

/* ---- DECIDE ---- */

static int check_target(const struct install *install)
{
    const struct seen *target = &install->target;
    const struct toystore_op *wanted = &install->base.placement.if_version;
    const struct toystore_op *version =
        op_none(&target->record_op) ? &target->op : &target->record_op;
    if (!op_none(wanted) && (target_is_absent(target) || !op_equal(wanted, version)))
        return -ECANCELED;
    if (!target_is_absent(target) && install->base.placement.exclusive)
        return -EEXIST;
    return target->sibling ? -EISDIR : 0;
}

static void install_on_found_installed(void *arg, int error, const struct links_record *record)
{
    struct install *install = arg;
    (void)record;
    install->base.call.result.version = vfs_content(install->file)->base.record_op;
    install_end_try(install, error == -ENOENT ? -EAGAIN : error);
}

static void install_on_cleared(void *arg, const struct fs_answer *answer)
{
    int error = answer->error;
    if (error == 0 || error == -ENOENT || error == -ESTALE || error == -ENOTDIR)
        install_end_try(arg, VFS_AGAIN);
    else
        install_end_try(arg, error == -ENOTEMPTY || error == -ECANCELED ? -EISDIR : error);
}

static void install_on_flagged(void *arg, int error)
{
    bool again = error == 0 || error == -EEXIST || error == -ENOENT || error == -ESTALE;
    install_end_try(arg, again ? VFS_AGAIN : error);
}

static void install_decide(struct install *install)
{
    const struct vfs_call *call = &install->base.call;
    const struct seen *target = &install->target;
    const struct content *content = vfs_content(install->file);
    if (target->kind == TOYSTORE_DIRECTORY) {
        fs_rmdir_marked(install->fs, call->dir->id, call->name, install->base.placement.mark,
                        install_on_cleared, install);
        return;
    }
    if (!target_is_absent(target) && op_equal(&target->file, &content->file)) {
        struct seen file = install_own_file(install); /* an interrupted call got this far */
        links_confirm(install->fs, &file, call->key, install_on_found_installed, install);
        return;
    }
    vfs_inherit_snapshots(install->file, call->dir);
    if (vfs_needs_transient_flag(install->file, call->dir)) {
        vfs_flag_transient_files(call->dir, install_on_flagged, install);
        return;
    }
    int error = check_target(install);
    const struct seen absent = {.kind = TOYSTORE_TOMBSTONE};
    enum vfs_charge charge = install->base.placement.charge;
    if (error == 0 && charge != VFS_CHARGE_NOTHING)
        error = vfs_quota_admits(call, charge == VFS_CHARGE_ADDS ? &absent : target,
                                 vfs_stored(install->file));
    if (error == 0)
        error = vfs_take_attributes(&install->base, install->file, target);
    if (error < 0)
        install_end_try(install, error);
    else if (content_small(content) && extent_map_in_memory(&content->view.extents))
        install_move(install, INSTALL_PUT);
    else
        install_move(install, INSTALL_RECORD);
}

/* ---- READ ---- */

static void install_on_target_confirmed(struct vfs_call *call, int error, struct vfs_node *dead)
{
    struct install *install = install_of(call);
    install->is_confirmed = error == 0;
    install->dead = dead;
    if (error < 0)
        install_end_try(install, error);
    else
        install_move(install, dead ? INSTALL_LEAVE : INSTALL_DECIDE);
}

static void install_on_read(void *arg, int error, const struct seen *seen)
{
    struct install *install = arg;
    struct vfs_call *call = &install->base.call;
    if (error < 0 && error != -ENOENT) {
        install_end_try(install, error);
        return;
    }
    seen_take(&install->target, seen);
    if (error == -ENOENT)
        install->target.kind = TOYSTORE_TOMBSTONE;
    if (target_is_absent(&install->target))
        install_move(install, INSTALL_DECIDE);
    else
        vfs_confirm(call, call->dir, install_on_target_confirmed);
}

static void install_on_prepared(struct vfs_call *call)
{
    struct install *install = install_of(call);
    int error = vfs_find_key(call);
    bool is_new_name = install->base.placement.is_new_name;
    install->base.placement.is_new_name = false; /* from this try on, it may have an entry */
    if (error < 0)
        install_end_try(install, error);
    else if (is_new_name)
        install_on_read(install, -ENOENT, &(struct seen){0});
    else
        dentry_stat(install->fs, call->key, 0, install_on_read, install);
}

static void install_read(struct install *install)
{
    vfs_prepare_directory(&install->base.call, install_on_prepared);
}

/* ---- WALK and MKDIR ---- */

static void install_on_made(struct vfs_call *call, int outcome)
{
    if (outcome == 0)
        vfs_walk_resume(call);
    else
        install_end_try(install_of(call), outcome);
}

static void install_mkdir(struct install *install)
{
    vfs_make_marked(&install->base, install_on_made);
}

static void install_on_walked(struct vfs_call *call, int error)
{
    struct install *install = install_of(call);
    assert(error <= 0);
    if (error < 0 || call->dir == NULL)
        install_end_try(install, error < 0 ? error : -EISDIR);
    else if (vfs_walk_at_last(call))
        install_move(install, INSTALL_READ);
    else if (!op_none(&install->base.placement.if_version))
        install_end_try(install, -ECANCELED);
    else
        install_move(install, INSTALL_MKDIR);
}

static void install_walk(struct install *install)
{
    vfs_node_set(&install->base.changed, NULL);
    install->dead = NULL;
    install->is_synced = install->is_confirmed = false;
    if (install->file->vfs->config.snapshot)
        install_end_try(install, -EROFS);
    else if (install->file->error < 0)
        install_end_try(install, install->file->error);
    else
        vfs_walk_reporting(&install->base.call, VFS_WALK_PARENT | VFS_WALK_PARTIAL,
                           install_on_walked);
}

static void install_start(struct vfs_call *call)
{
    install_move(install_of(call), INSTALL_WALK);
}

void vfs_install(struct vfs_file *file, struct vfs_path path, const struct vfs_placement *placement,
                 vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.release = install_release};
    struct install *install = base_alloc(sizeof *install);
    struct vfs_call *call = &install->base.call;
    vfs_install_call_init(&install->base, &kind, file->vfs, path, placement, done, arg);
    install->fs = file->vfs->fs;
    install->file = file;
    call->writes = true;
    call->marks = file->marks; /* chunks fail in the background, and are reported later */
    vfs_call_start(call, install_start);
}
