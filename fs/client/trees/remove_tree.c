/* Removes a tree; see remove_tree.h. Every guard comes before the first change. */
#include "client/trees/remove_tree.h"

#include "client/interrupt.h"
#include "client/mirror_sources.h"
#include "client/overlay/receivers.h"
#include "client/progress.h"
#include "client/snapshot_settings.h"
#include "client/snapshots.h"
#include "client/waiting.h"
#include "core/state/body_types.h"
#include "fs/core/store/report_decode.h"
#include "tree/reap.h"
#include "tree/trash_job.h"
#include "vfs/vfs_install.h"
#include "vfs/vfs_trash.h"

#include <stdio.h>
#include <stdlib.h>

struct remover {
    struct store_client *client;
    struct tree_removal *removal;
    struct store_io io;
    struct reply parent, found;
    struct vfs_path entry; /* in `parent` */
    char *path;            /* without symbolic links */
    uint64_t id;
    struct progress progress;
    struct reply freeing; /* its outcome */
};

/* Prints why a call has failed, and returns the exit status. */
static int fail(const struct remover *remover, const struct reply *reply)
{
    report_path(remover->removal->path, reply->why);
    return reply->error == -EPERM ? EXIT_NO : client_exit_of_errno(reply->error);
}

/* ---- guards ---- */

static int find_tree(struct remover *remover)
{
    const char *path = remover->removal->path, *slash = strrchr(path, '/');
    char *parent = base_string(path_parent(path));
    vfs_stat(remover->io.vfs, (struct vfs_path){.text = parent, .flags = VFS_FOLLOW}, reply_store,
             &remover->parent);
    free(parent);
    if (store_io_wait(&remover->io, &remover->parent) < 0)
        return fail(remover, &remover->parent);
    remover->entry =
        (struct vfs_path){.at = remover->parent.node, .text = slash ? slash + 1 : path};
    vfs_check_removable(remover->io.vfs, remover->entry, reply_store, &remover->found);
    if (store_io_wait(&remover->io, &remover->found) < 0)
        return fail(remover, &remover->found);
    parent = vfs_node_path(remover->parent.node);
    remover->path = path_join(parent, remover->entry.text);
    free(parent);
    return EXIT_DONE;
}

/* Returns true if `path` or a directory above it has this hash. */
static bool is_at_or_below(const char *path, uint32_t hash)
{
    char *above = base_string(slice_str(path));
    bool is_found = mirror_name_of(above).path == hash;
    while (!is_found && *above != '\0') {
        above[path_parent(above).size] = '\0';
        is_found = mirror_name_of(above).path == hash;
    }
    free(above);
    return is_found;
}

/* Returns true if the directory of a mirror is at or below `path`. Earlier releases record no path,
 * so the tree is then searched. A failure becomes the outage of `receivers`. */
static bool contains_directory(struct receivers *receivers, const char *path, uint32_t hash)
{
    struct reply source = {0};
    const char *recorded = map_get(&receivers->paths, slice_of(&hash, sizeof hash));
    if (recorded == NULL && mirror_source_read(receivers->io, hash, &source) == 0 &&
        source.text[0] != '\0')
        recorded = source.text;
    char *found = recorded == NULL ? receivers_search(receivers, hash, path) : NULL;
    bool contains = recorded != NULL ? path_is_within(recorded, path) : found != NULL;
    free(found);
    reply_clear(&source);
    return contains;
}

/* A source may lose any directory below its own. A receiver must equal its source. */
static bool concerns_mirror(const char *path, const struct history_settings *settings,
                            struct receivers *receivers)
{
    for (size_t i = 0; i < settings->name_count; i++) {
        struct mirror_name name;
        if (!mirror_name_parse(settings->names[i].text, &name))
            continue;
        bool receives = name.state == CUT_RECEIVING || name.state == CUT_RECEIVED;
        if (is_at_or_below(path, name.path) ? receives || name.path == mirror_name_of(path).path
                                            : contains_directory(receivers, path, name.path))
            return true;
    }
    return false;
}

static bool has_mirrors(const struct history_settings *settings)
{
    struct mirror_name name;
    for (size_t i = 0; i < settings->name_count; i++)
        if (mirror_name_parse(settings->names[i].text, &name))
            return true;
    return false;
}

static int check_mirrors(struct remover *remover)
{
    struct receivers receivers = {0};
    struct stored_settings *stored = settings_fetch(remover->client);
    if (stored == NULL)
        return remover->client->exit_status;
    if (has_mirrors(&stored->settings))
        receivers_read(&remover->io, &receivers);
    int status = EXIT_DONE;
    if (concerns_mirror(remover->path, &stored->settings, &receivers)) {
        report_path(remover->removal->path,
                    "this would remove a mirror's directory, or change a receiver; end the mirror "
                    "first, as toystore-mirror(7) describes");
        status = EXIT_NO;
    } else if (receivers.outage.error < 0) {
        status = client_complain("cannot check for mirrors", receivers.outage.why);
    }
    receivers_free(&receivers);
    free(stored);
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
        return EXIT_DONE;
    client_say("%s: not all of it is freed: %s; %s", quote_name(remover->removal->path),
               remover->freeing.why, rest);
    return EXIT_NO; /* even after an outage, whose status would say that nothing was changed */
}

static int free_in_trash(struct remover *remover)
{
    trash_job_start(&(struct trash_job_options){
        .vfs = remover->io.vfs,
        .entry = {.id = remover->id,
                  .path = slice_of(remover->path,
                                   min_size(strlen(remover->path), TOYSTORE_KEY_SIZE_MAX))},
        .claim = CLAIM_ADD,
        .effort = remover->removal->waits ? TRASH_REAPS : TRASH_LEAVES_TO_NODES,
        .on_progress = free_on_progress,
        .done = free_on_done,
        .arg = remover});
    return wait_until_freed(remover, "the cluster goes on with it");
}

static int free_in_place(struct remover *remover)
{
    client_say("%s: the disks are too full to detach it, so its files are deleted one by one",
               quote_name(remover->removal->path));
    reap_start(&(struct reap_options){.vfs = remover->io.vfs,
                                      .id = remover->id,
                                      .in_place = remover->entry,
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

static void explain_undo(const struct remover *remover, const char *why)
{
    const struct tree_removal *removal = remover->removal;
    char *short_node = removal->undo[0] != '\0' ? find_short_node(remover->client->remote) : NULL;
    if (short_node != NULL)
        client_say("removed %s; there is no undo once its space is needed, because a disk of %s is "
                   "almost full; until then: toystore undelete --at %s %s",
                   quote_name(removal->path), quote_name(short_node), removal->undo,
                   quote_shell_operand(slice_str(remover->path)));
    else if (removal->undo[0] != '\0')
        client_say("removed %s; to undo this within a day: toystore undelete --at %s %s",
                   quote_name(removal->path), removal->undo,
                   quote_shell_operand(slice_str(remover->path)));
    else if (removal->takes_snapshot)
        client_say("removed %s; there is no undo, because no snapshot could be kept: %s",
                   quote_name(removal->path), why);
    else
        client_say("removed %s; there is no undo, because of --no-snapshot",
                   quote_name(removal->path));
    free(short_node);
}

/* Returns an exit status, and sets *ret_is_in_trash if the tree is still to be freed. */
static int remove_name(struct remover *remover, bool *ret_is_in_trash)
{
    struct reply reply = {0};
    char name[TRASH_NAME_SIZE];
    bool is_directory = S_ISDIR(remover->found.attr.st_mode);
    trash_name_format(remover->id, name);
    if (is_directory)
        vfs_move_to_trash(remover->io.vfs, remover->entry, name, reply_store, &reply);
    else
        vfs_remove(remover->io.vfs, remover->entry, VFS_UNLINK, NULL, reply_store, &reply);
    int error = store_io_wait(&remover->io, &reply);
    int status = error == 0                         ? EXIT_DONE
                 : error == -ENOSPC && is_directory ? free_in_place(remover)
                                                    : fail(remover, &reply);
    *ret_is_in_trash = error == 0 && is_directory;
    reply_clear(&reply);
    return error == -EPIPE ? EXIT_INDETERMINATE : status;
}

static int remove_found_tree(struct remover *remover)
{
    struct tree_removal *removal = remover->removal;
    struct remote *remote = remover->client->remote;
    char why[600] = "";
    bool is_in_trash = false;
    if (removal->takes_snapshot)
        snapshot_take_for_undo(remover->client, remover->path, removal->undo, why, sizeof why);
    struct logged_change logged =
        removal->undo[0] != '\0'
            ? change_describe("rm", "removed %s after the snapshot %s", remover->path,
                              removal->undo)
            : change_describe("rm", "removed %s without a snapshot", remover->path);
    interrupt_defer();
    change_log_begin(remote, &logged);
    int status = change_log_end(remote, &logged, remove_name(remover, &is_in_trash));
    removal->is_removed = status == EXIT_DONE;
    if (removal->is_removed)
        explain_undo(remover, why);
    return is_in_trash ? free_in_trash(remover) : status;
}

int remove_tree(struct store_client *client, struct tree_removal *removal)
{
    struct remover remover = {
        .client = client, .removal = removal, .progress = {.verb = "freed", .has_no_total = true}};
    if (removal->path[0] == '\0') {
        client_complain("/", "the root cannot be removed; name a directory in it");
        return EXIT_NO;
    }
    if (!cluster_must_allow(client, PROTOCOL_TRASH, "rm -r"))
        return client->exit_status;
    remote_be_strict(client->remote);
    store_io_open_durable(&remover.io, client->remote, VFS_QUOTAS_COUNT);
    remover.id = trash_id_new(vfs_face(remover.io.vfs));
    int status = find_tree(&remover);
    if (status == EXIT_DONE)
        status = check_mirrors(&remover);
    if (status == EXIT_DONE)
        status = remove_found_tree(&remover);
    reply_clear(&remover.freeing);
    reply_clear(&remover.found);
    reply_clear(&remover.parent);
    free(remover.path);
    store_io_close(&remover.io);
    return status;
}
