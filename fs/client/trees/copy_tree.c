/* Copies a tree; see copy_tree.h. The first failure ends the copy. */
#include "client/trees/copy_tree.h"

#include "client/cluster_version.h"
#include "client/interrupt.h"
#include "client/lookup.h"
#include "client/omissions.h"
#include "client/progress.h"
#include "client/snapshots.h"
#include "client/spill.h"
#include "client/store_io.h"
#include "client/waiting.h"
#include "tree/copy.h"

#include <stdlib.h>

struct copier {
    struct store_client *client;
    struct tree_copy *copy;
    uint64_t at_us; /* 0: the source is the current files */
    bool may_lack_files;
    struct store_io source, target;
    struct progress progress;
    bool is_done;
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
        return true; /* it was removed since it was listed */
    char *whole = path_join(copier->copy->source, path);
    progress_end(&copier->progress);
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

static void copy_on_done(void *arg, enum copy_outcome outcome, const struct reply *failure)
{
    struct copier *copier = arg;
    const char *target = copier->copy->target;
    progress_end(&copier->progress);
    copier->is_done = true;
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

static int run_copy(struct copier *copier)
{
    struct remote *remote = copier->client->remote;
    struct scratch_map links = {.scratch = spill_space()};
    if (copier->at_us != 0)
        store_io_open_at(&copier->source, remote, copier->at_us);
    else
        store_io_open(&copier->source, remote);
    store_io_open_durable(&copier->target, remote, VFS_QUOTAS_ENFORCE);
    interrupt_defer();
    waiting_for("the copy %s", quote_name(copier->copy->target));
    copy_start(&(struct copy_options){
        .clone = {.source = copier->source.vfs,
                  .from = {.text = copier->copy->source, .flags = VFS_FOLLOW_PARENTS},
                  .links = &links,
                  .totals = &copier->copy->totals,
                  .on_failure = copy_on_failure,
                  .on_transient = copy_on_transient,
                  .on_progress = copy_on_progress,
                  .arg = copier},
        .target = copier->target.vfs,
        .path = copier->copy->target,
        .done = copy_on_done});
    bool is_connected = store_io_run(&copier->target, &copier->is_done);
    waiting_end();
    scratch_map_free(&links);
    if (!is_connected) {
        progress_end(&copier->progress);
        client_finish(copier->client, false);
        report_path(copier->copy->target, "if it exists, it is complete");
        return EXIT_INDETERMINATE;
    }
    if (store_io_close(&copier->target))
        store_io_close(&copier->source);
    return copier->status;
}

/* ---- before the copy ---- */

/* Checks that the source exists, and is a directory only with -r. Returns an exit status. */
static int check_source(struct store_client *client, const struct tree_copy *copy)
{
    struct lookup found;
    int status = EXIT_DONE;
    if (!lookup_run(client, LOOKUP_ENTRY, copy->source, &found)) {
        status = lookup_fail(client, copy->source, &found);
    } else if (S_ISDIR(found.attr.st_mode) && !copy->is_recursive) {
        client_complain(copy->source, "this is a directory; copy it with cp -r");
        status = EXIT_NO;
    }
    lookup_free(&found);
    return status;
}

/* Fails early if `target` exists, since taking the snapshot for the copy may need a minute. */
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

/* Refuses a target inside the source: without a snapshot, the walk would enter its own copy. */
static int check_target_is_outside(struct store_client *client, const struct tree_copy *copy)
{
    struct store_io io;
    struct reply source = {0}, parent = {0};
    char *above = base_string(path_parent(copy->target));
    store_io_open(&io, client->remote);
    vfs_stat(io.vfs, (struct vfs_path){.text = copy->source, .flags = VFS_FOLLOW_PARENTS},
             reply_store, &source);
    vfs_stat(io.vfs, (struct vfs_path){.text = above, .flags = VFS_FOLLOW}, reply_store, &parent);
    store_io_wait(&io, &source);
    store_io_wait(&io, &parent);
    const struct reply *failed = source.error < 0 ? &source : parent.error < 0 ? &parent : NULL;
    int status = failed != NULL ? client_exit_of_errno(failed->error) : EXIT_DONE;
    if (failed != NULL) {
        report_path(failed == &source ? copy->source : above, failed->why);
    } else if (vfs_node_is_within(parent.node, source.node)) {
        report_path(copy->target, "a directory can be copied into itself only from a snapshot; "
                                  "see toystore config history");
        status = EXIT_NO;
    }
    reply_clear(&source);
    reply_clear(&parent);
    store_io_close(&io);
    free(above);
    return status;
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
    return check_target_is_outside(client, copier->copy);
}

int copy_tree(struct store_client *client, struct tree_copy *copy)
{
    struct copier copier = {.client = client,
                            .copy = copy,
                            .at_us = remote_at_us(client->remote),
                            .progress = {.verb = "copied", .has_no_total = true}};
    remote_be_strict(client->remote);
    int status = check_source(client, copy);
    remote_be_at(client->remote, 0);
    if (status == EXIT_DONE && !cluster_must_allow(client, PROTOCOL_FRAMES, "cp"))
        status = client->exit_status;
    if (status == EXIT_DONE)
        status = check_target(client, copy->target);
    if (status == EXIT_DONE)
        status = copies_withdraw_abandoned(client, copy->target);
    if (status == EXIT_DONE && copier.at_us == 0)
        status = take_snapshot(&copier);
    if (status != EXIT_DONE)
        return status;
    copier.may_lack_files =
        copier.at_us != 0 && !snapshot_is_complete(client->remote, copier.at_us);
    return run_copy(&copier);
}
