/* Access to the files of a scanned tree; see scanned_tree.h. */
#include "mirror/scanned_tree.h"

#include "mirror/cuts.h"
#include "rules/lost_chunk.h"

#include <stdlib.h>

void scanned_tree_open_snapshot(struct scanned_tree *scanned, const struct run *run,
                                uint64_t time_us, enum scanned_tree_damage damage)
{
    *scanned = (struct scanned_tree){.run = run, .damage = damage, .path = run->directory};
    store_io_open_at(&scanned->io, run->client->remote, time_us);
    tree_init(&scanned->tree);
}

void scanned_tree_open_live(struct scanned_tree *scanned, const struct run *run,
                            enum vfs_quotas quotas)
{
    struct remote *remote = run->client->remote;
    struct vfs_config config = {
        .face = remote_face(remote), .quotas = quotas, .durable = true, .strict = 1};
    *scanned = (struct scanned_tree){
        .run = run, .io = {.remote = remote, .vfs = vfs_new(&config)}, .path = run->directory};
    tree_init(&scanned->tree);
}

void scanned_tree_overlay(struct scanned_tree *scanned, const struct received_cuts *cuts)
{
    if (cuts == NULL)
        overlay_open(&scanned->io, scanned->path, 0);
    else
        overlay_open_with(&scanned->io, scanned->path, cuts);
    const struct reply *outage = overlay_outage(&scanned->io);
    if (outage != NULL)
        run_stop(EXIT_NO_QUORUM, scanned->path, "cannot look for receivers' directories: %s",
                 outage->why);
}

void scanned_tree_close(struct scanned_tree *scanned)
{
    if (scanned->run == NULL)
        return;
    for (uint32_t i = scanned->tree.count; i-- > 0;)
        vfs_node_unref(scanned->tree.entries[i].node);
    tree_free(&scanned->tree);
    map_free(&scanned->corrupt);
    if (!store_io_close(&scanned->io))
        run_stop_disconnected(scanned->run);
    scanned->run = NULL;
}

struct vfs_path scanned_tree_path(const struct scanned_tree *scanned, uint32_t entry)
{
    const struct tree_entry *found = &scanned->tree.entries[entry];
    return found->node ? (struct vfs_path){.at = found->node}
                       : scanned_tree_child(scanned, found->parent, found->name);
}

/* ---- errors ---- */

static int wait_for(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                    uint32_t entry)
{
    int error = store_io_wait(&scanned->io, reply);
    if (scanned->io.state == STORE_IO_DISCONNECTED)
        run_stop_disconnected(scanned->run);
    if (error < 0 && reply->status == TOYSTORE_EXPIRED)
        run_stop(EXIT_NO, scanned->path,
                 "a snapshot expired or was released while it was being read");
    if (error < 0 && reply_is_outage(reply))
        run_stop(EXIT_NO_QUORUM, tree_path(tree, entry, scanned->path), "%s", reply->why);
    return error;
}

int scanned_tree_try(struct scanned_tree *scanned, struct reply *reply)
{
    return wait_for(scanned, reply, &scanned->tree, TREE_TOP);
}

static const char *advise_on_unreadable(const struct reply *reply)
{
    if (reply->error == -EBUSY)
        return "";
    if (strstr(reply->why, DOWN_CHUNK_MESSAGE) != NULL)
        return "; start that node, and run the mirror again";
    return "; the mirror cannot advance until you reconnect any absent disk, restore or delete "
           "this, or acknowledge its loss (toystore losses)";
}

void scanned_tree_wait(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                       uint32_t entry)
{
    int error = wait_for(scanned, reply, tree, entry);
    if (error == 0 && reply->xattr_error == 0)
        return;
    char *path =
        tree_path(tree, entry, tree == &scanned->tree ? scanned->path : scanned->run->directory);
    if (scanned->on_failure)
        scanned->on_failure(scanned);
    if (error == 0)
        run_stop(EXIT_NO, path, "cannot set the extended attribute %s: %s", quote_name(reply->text),
                 strerror(-reply->xattr_error));
    if (scanned->damage == DAMAGE_RELEASES) {
        cuts_release(scanned->run, CUT_SENDING);
        run_stop(EXIT_NO, path, "%s%s", reply->why, advise_on_unreadable(reply));
    }
    bool full = error == -ENOSPC || error == -EDQUOT;
    run_stop(EXIT_NO, path, "%s%s", reply->why,
             full ? "; the receiver needs space for the old and the new files together" : "");
}

void scanned_tree_finish(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                         uint32_t entry)
{
    scanned_tree_wait(scanned, reply, tree, entry);
    reply_clear(reply);
}

static void take_top(struct scanned_tree *scanned, struct reply *reply)
{
    struct tree_entry *top = &scanned->tree.entries[TREE_TOP];
    scanned_tree_wait(scanned, reply, &scanned->tree, TREE_TOP);
    top->attr = tree_attributes_of(&reply->attr);
    top->identity = vfs_node_identity(reply->node);
    top->node = vfs_node_ref(reply->node);
}

bool scanned_tree_find(struct scanned_tree *scanned, const char *path)
{
    struct reply reply = {0};
    scanned->path = path;
    if (scanned->io.overlay != NULL)
        overlay_stat_top(&scanned->io, &reply);
    else
        vfs_stat(scanned->io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    bool exists = scanned_tree_try(scanned, &reply) != -ENOENT;
    if (exists)
        take_top(scanned, &reply);
    if (!tree_is_directory(&scanned->tree, TREE_TOP))
        run_stop(EXIT_NO, path, "only a directory can be mirrored, and this is none");
    reply_clear(&reply);
    return exists;
}

int scanned_tree_find_any(struct scanned_tree *scanned, const char *path, unsigned flags)
{
    struct reply reply = {0};
    scanned->path = path;
    vfs_stat(scanned->io.vfs, (struct vfs_path){.text = path, .flags = flags}, reply_store, &reply);
    int error = scanned_tree_try(scanned, &reply);
    if (error != -ENOENT && error != -ENOTDIR && error != -EXDEV && error != -ELOOP)
        take_top(scanned, &reply);
    reply_clear(&reply);
    return error;
}
