/* Removes a tree; see remove_tree.h.
 *
 * The snapshot may take minutes. The command therefore remembers the FILEID of the tree, checks its
 * guards again afterwards, and removes only that tree, and only if the snapshot has it too.
 * The changes after that snapshot are in a second one, which the trash job takes. */
#include "client/trees/remove_tree.h"

#include "client/connection/cluster_version.h"
#include "client/interrupt.h"
#include "client/progress.h"
#include "client/settings/snapshot_settings.h"
#include "client/settings/snapshots.h"
#include "client/trees/removal_guards.h"
#include "client/trees/undo_snapshot.h"
#include "client/wait_messages.h"
#include "core/state/chunk_body_types.h"
#include "fs/core/store/fs_priv.h"
#include "fs/core/store/json_report_decode.h"
#include "rules/directory_delegation.h"
#include "tree/trash_job.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_trash.h"

#include <stdio.h>
#include <stdlib.h>

#define REPLACED "it was renamed or replaced while the command waited; nothing was removed"

struct remover {
    struct store_client *client;
    struct tree_removal *removal;
    struct store_io io;
    struct reply parent, found;
    struct vfs_path entry;   /* the tree's name in the directory `parent` */
    char *path;              /* the tree's path, with symbolic links resolved */
    struct toystore_op file; /* the tree's FILEID at the first check */
    struct undo_snapshot undo;
    struct toystore_op undo_version; /* version of the tree's entry in the undo snapshot */
    char *short_node; /* name of a node that expires snapshots for lack of space, or NULL */
    uint64_t id;
    struct progress progress;
    struct reply freeing; /* outcome of freeing the tree's space */
    bool has_rescued;
};

/* Prints why a call has failed, and returns the exit status. */
static int fail(const struct remover *remover, const struct reply *reply)
{
    report_path(remover->removal->path, reply->why);
    return reply->error == -EPERM ? EXIT_NO : client_exit_of_errno(reply->error);
}

static int refuse_replaced(const struct remover *remover)
{
    report_path(remover->removal->path, REPLACED);
    return EXIT_NO;
}

static void warn_of_late_changes(const struct remover *remover, const char *why)
{
    if (remover->undo.time_us != 0)
        client_say("%s: the undo lacks any changes after the snapshot of %s: %s",
                   quote_name(remover->removal->path), remover->undo.text, quote_text(why));
}

/* ---- checks ---- */

/* Reads remover->entry. The first call decides which file is to be removed. */
static int check_entry(struct remover *remover)
{
    bool is_first = op_none(&remover->file);
    reply_clear(&remover->found);
    vfs_check_removable(remover->io.vfs, remover->entry, reply_store, &remover->found);
    int error = store_io_wait(&remover->io, &remover->found);
    if (error < 0)
        return error == -ENOENT && !is_first ? refuse_replaced(remover)
                                             : fail(remover, &remover->found);
    struct toystore_op file = vfs_node_identity(remover->found.node).file;
    if (is_first)
        remover->file = file;
    return op_equal(&file, &remover->file) ? EXIT_DONE : refuse_replaced(remover);
}

/* Finds the tree by its path, and applies all guards. */
static int check_tree(struct remover *remover)
{
    const char *path = remover->removal->path, *slash = strrchr(path, '/');
    char *parent = base_string(path_parent(path));
    reply_clear(&remover->parent);
    vfs_stat(remover->io.vfs, (struct vfs_path){.text = parent, .flags = VFS_FOLLOW}, reply_store,
             &remover->parent);
    free(parent);
    if (store_io_wait(&remover->io, &remover->parent) < 0)
        return fail(remover, &remover->parent);
    remover->entry =
        (struct vfs_path){.at = remover->parent.node, .text = slash ? slash + 1 : path};
    parent = vfs_node_path(remover->parent.node);
    char *real_path = path_join(parent, remover->entry.text);
    free(parent);
    bool has_moved = remover->path != NULL && strcmp(remover->path, real_path) != 0;
    if (remover->path == NULL)
        remover->path = real_path;
    else
        free(real_path);
    int status = has_moved ? refuse_replaced(remover) : check_entry(remover);
    if (status == EXIT_DONE)
        status = removal_check_mirrors(remover->client, &remover->io, remover->path, path);
    if (status == EXIT_DONE && S_ISDIR(remover->found.attr.st_mode))
        status = removal_check_buckets(&remover->io, remover->found.node, path);
    return status;
}

/* The tree may have been elsewhere at the time of the snapshot, and have come back since. A
 * snapshot that has expired already, as on a full disk, is a lasting obstacle. */
static int check_snapshot(struct remover *remover)
{
    struct store_io snapshot;
    struct reply found = {0};
    store_io_open_at(&snapshot, remover->client->remote, remover->undo.time_us);
    vfs_stat(snapshot.vfs, (struct vfs_path){.text = remover->path}, reply_store, &found);
    int error = store_io_wait(&snapshot, &found), status = EXIT_DONE;
    if (snapshot.state == STORE_IO_EXPIRED)
        remover->undo = (struct undo_snapshot){.why = "it has expired at once"};
    else if (error < 0 && error != -ENOENT && error != -ENOTDIR)
        status = fail(remover, &found);
    else if (error < 0 || !same_op(vfs_node_identity(found.node).file, remover->file))
        status = refuse_replaced(remover);
    remover->undo_version = found.version;
    reply_clear(&found);
    store_io_close(&snapshot);
    return status;
}

/* ---- freeing ---- */

static bool free_on_progress(void *arg, uint64_t removed)
{
    struct remover *remover = arg;
    remover->removal->freed = remover->progress.files = removed;
    progress_update(&remover->progress);
    return !interrupt_is_pending();
}

static bool free_in_place_on_progress(void *arg, uint64_t removed)
{
    return free_on_progress(arg, ((struct remover *)arg)->removal->freed + removed);
}

static void free_on_snapshot(void *arg, const char *why_missed)
{
    struct remover *remover = arg;
    remote_be_patient(remover->client->remote, 0);
    if (why_missed != NULL)
        warn_of_late_changes(remover, why_missed);
}

static void free_on_rescued(void *arg, const char *path)
{
    struct remover *remover = arg;
    progress_end(&remover->progress);
    client_say("%s: an S3 bucket in it has object versions, which may be locked, and is now %s",
               quote_name(remover->removal->path), quote_name(path));
    remover->has_rescued = true;
}

static void free_on_done(void *arg, int error, const char *why)
{
    reply_store(&((struct remover *)arg)->freeing,
                &(struct vfs_result){.error = error, .why = why});
}

/* Returns an exit status. `rest` says what becomes of the remainder after a failure. */
static int wait_until_freed(struct remover *remover, const char *rest)
{
    waiting_for("the space of %s to be freed", quote_name(remover->removal->path));
    int error = store_io_wait(&remover->io, &remover->freeing);
    waiting_end();
    progress_end(&remover->progress);
    if (error == 0)
        return remover->has_rescued ? EXIT_NO : EXIT_DONE;
    client_say("%s: not all of it is freed: %s; %s", quote_name(remover->removal->path),
               remover->freeing.why, rest);
    return EXIT_NO; /* even after an outage, whose status would say that nothing was changed */
}

static int free_in_trash(struct remover *remover)
{
    remote_be_patient(remover->client->remote, SNAPSHOT_TAKE_TIMEOUT_MS);
    trash_job_start(&(struct trash_job_options){
        .vfs = remover->io.vfs,
        .entry = {.id = remover->id,
                  .path = slice_of(remover->path,
                                   min_size(strlen(remover->path), TOYSTORE_KEY_SIZE_MAX))},
        .claim = CLAIM_ADD,
        .effort = remover->removal->waits ? TRASH_REAPS : TRASH_LEAVES_TO_NODES,
        .on_progress = free_on_progress,
        .on_snapshot = free_on_snapshot,
        .on_rescued = free_on_rescued,
        .done = free_on_done,
        .arg = remover});
    return wait_until_freed(remover, "the cluster goes on with it");
}

static int free_in_place(struct remover *remover)
{
    client_say("%s: the disks are too full to detach it, so its files are deleted one by one",
               quote_name(remover->removal->path));
    warn_of_late_changes(remover, "a disk is full");
    reap_start(&(struct reap_options){.vfs = remover->io.vfs,
                                      .id = remover->id,
                                      .in_place = remover->entry,
                                      .in_place_file = remover->file,
                                      .on_progress = free_in_place_on_progress,
                                      .done = free_on_done,
                                      .arg = remover});
    return wait_until_freed(remover, "repeat the command");
}

/* ---- the removal ---- */

/* Returns the name of a node that expires snapshots for lack of space, or NULL if none says so. The
 * caller frees it. */
static char *find_short_node(struct remote *remote)
{
    struct cluster_report *cluster = REMOTE_FETCH(cluster_report, remote, "cluster", "1000");
    char *name = NULL;
    for (size_t i = 0; cluster != NULL && i < cluster->members.count && name == NULL; i++) {
        const struct member_info *member = &cluster->members.items[i];
        struct status_report *status = cluster_decode_status(cluster, member->id);
        if (member->storing && !field_is(member->role, "witness") && status != NULL &&
            status->storage.full_percent.is_known &&
            (double)status->storage.full_percent.value >= 100 - 100 / (double)SPACE_SHORT_SHARE)
            name = base_string(slice_str(member->name));
        report_free(status);
    }
    report_free(cluster);
    return name;
}

#define UNDO_YIELDS "there is no undo once its space is needed, because a disk of %s is almost full"

static void warn_before_removal(const struct remover *remover)
{
    const char *shown = remover->removal->path;
    if (remover->undo.time_us == 0)
        client_say("removing %s without an undo, because no snapshot can be kept: %s",
                   quote_name(shown), remover->undo.why);
    else if (remover->short_node != NULL)
        client_say("removing %s; " UNDO_YIELDS, quote_name(shown), quote_name(remover->short_node));
    if (S_ISDIR(remover->found.attr.st_mode) && remover->undo.trash_id == 0)
        warn_of_late_changes(remover, "the upgrade of the cluster is not finished");
}

static void explain_undo(const struct remover *remover)
{
    const struct tree_removal *removal = remover->removal;
    if (removal->undo[0] != '\0' && remover->short_node != NULL)
        client_say("removed %s; " UNDO_YIELDS "; until then: toystore undelete --at %s %s",
                   quote_name(removal->path), quote_name(remover->short_node), removal->undo,
                   client_quote_key(remover->client, remover->path));
    else if (removal->undo[0] != '\0')
        client_say("removed %s; recent and later writes to its open files are not kept; "
                   "to undo this within a day: toystore undelete --at %s %s",
                   quote_name(removal->path), removal->undo,
                   client_quote_key(remover->client, remover->path));
    else if (removal->takes_snapshot)
        client_say("removed %s; there is no undo, because no snapshot could be kept: %s",
                   quote_name(removal->path), remover->undo.why);
    else
        client_say("removed %s; there is no undo, because of --no-snapshot",
                   quote_name(removal->path));
}

/* Unlinks the version that was checked last. A file that is being written is checked again. */
static int remove_file(struct remover *remover)
{
    enum { TRIES_MAX = 100 };
    struct reply reply = {0};
    int error = -ECANCELED, status = EXIT_DONE;
    for (unsigned i = 0; error == -ECANCELED && i < TRIES_MAX; i++) {
        reply_clear(&reply);
        if (i > 0 && (status = check_entry(remover)) != EXIT_DONE)
            return status;
        vfs_remove(remover->io.vfs, remover->entry, VFS_UNLINK,
                   &(struct vfs_condition){.if_version = remover->found.version}, reply_store,
                   &reply);
        error = store_io_wait(&remover->io, &reply);
    }
    status = error == 0 ? EXIT_DONE : fail(remover, &reply);
    if (error == 0 && !same_op(remover->found.version, remover->undo_version))
        warn_of_late_changes(remover, "a program has changed the file since");
    reply_clear(&reply);
    return error == -EPIPE ? EXIT_INDETERMINATE : status;
}

/* Returns an exit status, and sets *ret_is_in_trash if the tree is still to be freed. */
static int remove_directory(struct remover *remover, bool *ret_is_in_trash)
{
    struct reply reply = {0};
    char name[TRASH_NAME_SIZE];
    trash_name_format(remover->id, name);
    vfs_move_to_trash(remover->io.vfs, remover->entry, remover->file, name, reply_store, &reply);
    int error = store_io_wait(&remover->io, &reply);
    int status = error == 0                                ? EXIT_DONE
                 : error == -ENOSPC                        ? free_in_place(remover)
                 : error == -ECANCELED || error == -ENOENT ? refuse_replaced(remover)
                                                           : fail(remover, &reply);
    *ret_is_in_trash = error == 0;
    if (error == 0) /* until then, a mount may go by its cache, and let programs create files */
        store_io_sleep(&remover->io, FRESH_MS);
    reply_clear(&reply);
    return error == -EPIPE ? EXIT_INDETERMINATE : status;
}

/* Takes the snapshot, and then checks everything again. A change from the snapshot until the
 * removal costs a second snapshot, so the cluster report, which waits for silent nodes, comes
 * first. An older node would delete a tree without waiting for that second snapshot. */
static int prepare_undo(struct remover *remover)
{
    remover->short_node = find_short_node(remover->client->remote);
    bool has_second = S_ISDIR(remover->found.attr.st_mode) &&
                      cluster_allows(remover->client, PROTOCOL_TRASH_SNAPSHOTS);
    int status = undo_snapshot_take(remover->client, remover->path, has_second ? remover->id : 0,
                                    &remover->undo);
    if (status == EXIT_DONE && remover->undo.time_us != 0)
        status = check_snapshot(remover);
    if (status == EXIT_DONE)
        status = check_tree(remover);
    if (status == EXIT_DONE)
        warn_before_removal(remover);
    else
        undo_snapshot_release(remover->client, remover->path, &remover->undo);
    memcpy(remover->removal->undo, remover->undo.text, sizeof remover->undo.text);
    return status;
}

static int remove_checked_tree(struct remover *remover)
{
    struct tree_removal *removal = remover->removal;
    struct remote *remote = remover->client->remote;
    bool is_in_trash = false;
    struct logged_change logged =
        removal->undo[0] != '\0'
            ? change_describe("rm", "removed %s after the snapshot %s", remover->path,
                              removal->undo)
            : change_describe("rm", "removed %s without a snapshot", remover->path);
    interrupt_defer();
    change_log_begin(remote, &logged);
    int status = change_log_end(remote, &logged,
                                S_ISDIR(remover->found.attr.st_mode)
                                    ? remove_directory(remover, &is_in_trash)
                                    : remove_file(remover));
    removal->is_removed = status == EXIT_DONE;
    if (removal->is_removed)
        explain_undo(remover);
    return is_in_trash ? free_in_trash(remover) : status;
}

int remove_tree(struct store_client *client, struct tree_removal *removal)
{
    struct remover remover = {.client = client,
                              .removal = removal,
                              .progress = {.verb = "freed", .unit = PROGRESS_NAMES}};
    if (removal->path[0] == '\0') {
        client_complain("/", "the root cannot be removed; name a directory in it");
        return EXIT_NO;
    }
    if (!cluster_must_allow(client, PROTOCOL_TRASH, "rm -r"))
        return client->exit_status;
    remote_be_strict(client->remote);
    store_io_open_durable(&remover.io, client->remote, VFS_QUOTAS_COUNT);
    remover.id = trash_id_new(vfs_face(remover.io.vfs));
    int status = check_tree(&remover);
    if (status == EXIT_DONE && removal->takes_snapshot)
        status = prepare_undo(&remover);
    if (status == EXIT_DONE)
        status = remove_checked_tree(&remover);
    reply_clear(&remover.freeing);
    reply_clear(&remover.found);
    reply_clear(&remover.parent);
    free(remover.path);
    free(remover.short_node);
    store_io_close(&remover.io);
    return status;
}
