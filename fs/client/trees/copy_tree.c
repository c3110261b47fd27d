/* Copies a tree; see copy_tree.h. The first failure ends the copy. */
#include "client/trees/copy_tree.h"

#include "client/walks/missed_file_check.h"
#include "client/connection/cluster_version.h"
#include "client/interrupt.h"
#include "client/files/lookup.h"
#include "client/settings/snapshot_omissions.h"
#include "client/progress.h"
#include "client/settings/snapshots.h"
#include "client/spill_file.h"
#include "client/files/blocking_store_io.h"
#include "client/trees/mirror_overlap.h"
#include "client/wait_messages.h"
#include "tree/copy.h"

#include <stdlib.h>

struct copier {
    struct store_client *client;
    struct tree_copy *copy;
    uint64_t at_us; /* time of the snapshot to copy from; 0: the current files */
    bool may_lack_files;
    struct store_io source, target;
    struct stat checked;    /* the source's attributes, read before the snapshot was taken */
    struct reply directory; /* lookup of the target's parent directory */
    struct progress progress;
    struct census census; /* list of the source's files, to detect those that a live copy misses */
    bool has_census;
    struct copying *cloned; /* the finished copy, while it waits for the check for missed files */
    bool is_woken;          /* true once the copy has cloned all files, or has ended */
    int status;
};

static int exit_of(const struct reply *failure)
{
    return reply_is_outage(failure) && failure->status != TOYSTORE_EXPIRED ? EXIT_NO_QUORUM
                                                                           : EXIT_NO;
}

static bool copy_on_failure(void *arg, const char *path, mode_t kind, const struct reply *failure)
{
    struct copier *copier = arg;
    (void)kind;
    if (failure->error == -ENOENT && copier->at_us == 0 && *path != '\0')
        return true; /* it was removed since it was listed, or the census finds it */
    char *whole = path_join(copier->copy->source, path);
    progress_end(&copier->progress);
    if (failure->error == -ENOENT && copier->at_us != 0) /* a snapshot loses no name */
        report_path(copier->copy->target, COPY_REMOVED);
    else
        client_say("cannot copy %s: %s", quote_name(*whole ? whole : "/"), failure->why);
    free(whole);
    copier->status = exit_of(failure);
    return false;
}

static bool copy_on_transient(void *arg, const char *path)
{
    struct copier *copier = arg;
    if (!copier->may_lack_files)
        return true;
    char *whole = path_join(copier->copy->source, path);
    progress_end(&copier->progress);
    omissions_print(whole);
    free(whole);
    copier->status = EXIT_NO;
    return false;
}

static bool copy_on_progress(void *arg)
{
    struct copier *copier = arg;
    copier->progress.files = copier->copy->totals.names;
    copier->progress.done_bytes = copier->copy->totals.bytes;
    if (copier->status == EXIT_DONE)
        progress_update(&copier->progress);
    return !interrupt_is_pending();
}

static void copy_on_copied(void *arg, uint64_t inode)
{
    struct copier *copier = arg;
    if (copier->has_census)
        census_note_copied(&copier->census, inode);
}

static void copy_on_cloned(void *arg, struct copying *copy)
{
    struct copier *copier = arg;
    copier->cloned = copy;
    copier->is_woken = true;
}

static void copy_on_done(void *arg, enum copy_outcome outcome, const struct reply *failure)
{
    struct copier *copier = arg;
    const char *target = copier->copy->target;
    progress_end(&copier->progress);
    copier->is_woken = true;
    if (failure != NULL)
        report_path(target, failure->why);
    if (outcome == COPY_UNDECIDED) {
        report_path(target, "it may have been created, and is then complete");
        copier->status = EXIT_INDETERMINATE;
    } else if (failure != NULL) {
        copier->status = failure->error == -EIO ? EXIT_NO_QUORUM : exit_of(failure);
    } else if (outcome == COPY_FAILED) {
        report_path(target, "nothing was created");
        copier->status = copier->status == EXIT_DONE ? EXIT_NO : copier->status;
    }
}

static int run_copy(struct copier *copier, struct vfs_path from)
{
    struct scratch_map links = {.scratch = spill_space()};
    interrupt_defer();
    waiting_for("the copy %s", quote_name(copier->copy->target));
    copy_start(&(struct copy_options){.clone = {.source = copier->source.vfs,
                                                .from = from,
                                                .links = &links,
                                                .totals = &copier->copy->totals,
                                                .on_failure = copy_on_failure,
                                                .on_copied = copy_on_copied,
                                                .on_transient = copy_on_transient,
                                                .on_progress = copy_on_progress,
                                                .arg = copier},
                                      .target = copier->target.vfs,
                                      .directory = copier->directory.node,
                                      .path = copier->copy->target,
                                      .on_cloned = copy_on_cloned,
                                      .done = copy_on_done});
    bool is_connected = store_io_run(&copier->target, &copier->is_woken);
    if (is_connected && copier->cloned != NULL) {
        progress_end(&copier->progress);
        bool is_whole = !copier->has_census || census_report_missed(&copier->census) == 0;
        copier->is_woken = false;
        copy_continue(copier->cloned, is_whole && !interrupt_is_pending());
        is_connected = store_io_run(&copier->target, &copier->is_woken);
    }
    waiting_end();
    scratch_map_free(&links);
    if (!is_connected) {
        progress_end(&copier->progress);
        client_finish(copier->client, false);
        report_path(copier->copy->target, "if it exists, it is complete");
        return EXIT_INDETERMINATE;
    }
    return copier->status;
}

/* ---- before the copy ---- */

/* Checks that the source exists, and is a directory only with -r. Returns an exit status. */
static int check_source(struct copier *copier)
{
    struct store_client *client = copier->client;
    const struct tree_copy *copy = copier->copy;
    struct lookup found;
    int status = EXIT_DONE;
    if (!lookup_run(client, LOOKUP_ENTRY, copy->source, &found)) {
        status = lookup_fail(client, copy->source, &found);
    } else if (S_ISDIR(found.attr.st_mode) && !copy->is_recursive) {
        client_complain(copy->source, "this is a directory; copy it with cp -r");
        status = EXIT_NO;
    }
    copier->checked = found.attr;
    lookup_free(&found);
    return status;
}

/* Fails early if `target` exists, before the snapshot is taken. */
static int check_target(struct store_client *client, const char *target)
{
    struct lookup found;
    int status = EXIT_DONE;
    if (lookup_run(client, LOOKUP_ENTRY, target, &found)) {
        client_complain(target, COPY_TARGET_EXISTS);
        status = EXIT_NO;
    } else if (!lookup_is_absent(&found)) {
        status = lookup_fail(client, target, &found);
    }
    lookup_free(&found);
    return status;
}

/* The copy goes into the directory that this finds, even if that is renamed later. */
static int find_directory(struct copier *copier)
{
    const char *target = copier->copy->target;
    char *above = base_string(path_parent(target));
    vfs_stat(copier->target.vfs, (struct vfs_path){.text = above, .flags = VFS_FOLLOW}, reply_store,
             &copier->directory);
    free(above);
    int error = store_io_wait(&copier->target, &copier->directory);
    if (error < 0)
        report_path(target,
                    error == -ENOENT ? "its directory does not exist" : copier->directory.why);
    return error == 0 ? EXIT_DONE : error == -EIO ? EXIT_NO_QUORUM : exit_of(&copier->directory);
}

static int take_snapshot(struct copier *copier)
{
    struct store_client *client = copier->client;
    char why[600];
    if (snapshot_take_and_switch(client, why, sizeof why)) {
        copier->at_us = remote_at_us(client->remote);
        remote_be_at(client->remote, 0);
        return EXIT_DONE;
    }
    if (why[0] != '\0' && client->exit_status != EXIT_DONE)
        return client->exit_status;
    if (why[0] != '\0')
        return client_complain("cannot take a snapshot of the source", why);
    client_say(
        "snapshots are off, so files that change during the copy are copied as they are then");
    return EXIT_DONE;
}

/* Copies the directory that was checked, and not one that has taken its name since. A file may be
 * replaced by another, since that is how programs update it. */
static int copy_checked_source(struct copier *copier)
{
    struct remote *remote = copier->client->remote;
    struct vfs_path from = {.text = copier->copy->source, .flags = VFS_FOLLOW_PARENTS};
    struct reply found = {0};
    int status = EXIT_NO;
    if (copier->at_us != 0)
        store_io_open_at(&copier->source, remote, copier->at_us);
    else
        store_io_open(&copier->source, remote);
    copier->may_lack_files = copier->at_us != 0 && !snapshot_is_complete(remote, copier->at_us);
    vfs_stat(copier->source.vfs, from, reply_store, &found);
    int error = store_io_wait(&copier->source, &found);
    bool is_directory = error == 0 && S_ISDIR(found.attr.st_mode);
    if (error < 0 && error != -ENOENT) {
        client_say("cannot copy %s: %s", quote_name(*from.text ? from.text : "/"), found.why);
        status = exit_of(&found);
    } else if (error < 0 || ((is_directory || S_ISDIR(copier->checked.st_mode)) &&
                             found.attr.st_ino != copier->checked.st_ino)) {
        report_path(from.text,
                    "it was renamed or replaced while the command waited; nothing was created");
    } else {
        status = is_directory ? mirror_require_settled(&copier->source, found.node) : EXIT_DONE;
    }
    if (status == EXIT_DONE) {
        copier->has_census = is_directory && copier->at_us == 0;
        if (copier->has_census)
            census_take(&copier->census, &copier->source, found.node);
        status = run_copy(copier, is_directory ? (struct vfs_path){.at = found.node} : from);
    }
    census_free(&copier->census);
    reply_clear(&found);
    if (copier->target.state != STORE_IO_DISCONNECTED)
        store_io_close(&copier->source);
    return status;
}

int copy_tree(struct store_client *client, struct tree_copy *copy)
{
    struct copier copier = {.client = client,
                            .copy = copy,
                            .at_us = remote_at_us(client->remote),
                            .progress = {.verb = "copied", .unit = PROGRESS_NAMES}};
    remote_be_strict(client->remote);
    int status = check_source(&copier);
    remote_be_at(client->remote, 0);
    if (status == EXIT_DONE && !cluster_must_allow(client, PROTOCOL_FRAMES, "cp"))
        status = client->exit_status;
    if (status == EXIT_DONE)
        status = check_target(client, copy->target);
    if (status != EXIT_DONE)
        return status;
    store_io_open_durable(&copier.target, client->remote, VFS_QUOTAS_ENFORCE);
    status = find_directory(&copier);
    if (status == EXIT_DONE)
        status = copies_withdraw_abandoned(client, copy->target);
    if (status == EXIT_DONE && copier.at_us == 0)
        status = take_snapshot(&copier);
    if (status == EXIT_DONE)
        status = copy_checked_source(&copier);
    reply_clear(&copier.directory);
    store_io_close(&copier.target);
    return status;
}
