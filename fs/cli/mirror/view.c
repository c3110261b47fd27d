/* Views of the mirrored directory; see view.h. */
#include "cli/mirror/view.h"

#include "cli/mirror/cuts.h"

#include <stdlib.h>

void view_open_snapshot(struct tree_view *view, const struct run *run, uint64_t time_us,
                        enum view_damage damage)
{
    *view = (struct tree_view){.run = run, .damage = damage, .path = run->directory};
    store_io_open_at(&view->io, run->cli->remote, time_us);
    tree_init(&view->tree);
}

void view_open_live(struct tree_view *view, const struct run *run, enum vfs_quotas quotas)
{
    struct remote *remote = run->cli->remote;
    struct vfs_config config = {
        .face = remote_face(remote), .quotas = quotas, .durable = true, .strict = 1};
    *view = (struct tree_view){
        .run = run, .io = {.remote = remote, .vfs = vfs_new(&config)}, .path = run->directory};
    tree_init(&view->tree);
}

void view_overlay(struct tree_view *view, const struct received_cuts *cuts)
{
    if (cuts == NULL)
        overlay_open(&view->io, view->path, 0);
    else
        overlay_open_with(&view->io, view->path, cuts);
    const struct reply *outage = overlay_outage(&view->io);
    if (outage != NULL)
        run_stop(EXIT_NO_QUORUM, view->path, "cannot look for receivers' directories: %s",
                 outage->why);
}

void view_close(struct tree_view *view)
{
    if (view->run == NULL)
        return;
    for (uint32_t i = view->tree.count; i-- > 0;)
        vfs_node_unref(view->tree.entries[i].node);
    tree_free(&view->tree);
    map_free(&view->corrupt);
    if (!store_io_close(&view->io))
        run_stop_disconnected(view->run);
    view->run = NULL;
}

struct vfs_path view_path(const struct tree_view *view, uint32_t entry)
{
    const struct tree_entry *found = &view->tree.entries[entry];
    return found->node ? (struct vfs_path){.at = found->node}
                       : view_child(view, found->parent, found->name);
}

/* ---- errors ---- */

static int wait_for(struct tree_view *view, struct reply *reply, const struct tree *tree,
                    uint32_t entry)
{
    int error = store_io_wait(&view->io, reply);
    if (view->io.state == STORE_IO_DISCONNECTED)
        run_stop_disconnected(view->run);
    if (error < 0 && reply->status == TOYSTORE_EXPIRED)
        run_stop(EXIT_NO, view->path, "a snapshot of the mirror was released during the run");
    if (error < 0 && reply_is_outage(reply))
        run_stop(EXIT_NO_QUORUM, tree_path(tree, entry, view->path), "%s", reply->why);
    return error;
}

int view_try(struct tree_view *view, struct reply *reply)
{
    return wait_for(view, reply, &view->tree, TREE_TOP);
}

void view_wait(struct tree_view *view, struct reply *reply, const struct tree *tree, uint32_t entry)
{
    int error = wait_for(view, reply, tree, entry);
    if (error == 0 && reply->xattr_error == 0)
        return;
    char *path = tree_path(tree, entry, tree == &view->tree ? view->path : view->run->directory);
    if (view->on_failure)
        view->on_failure(view);
    if (error == 0)
        run_stop(EXIT_NO, path, "cannot set the extended attribute %s: %s", reply->text,
                 strerror(-reply->xattr_error));
    if (view->damage == DAMAGE_RELEASES) {
        cuts_release(view->run, CUT_SENDING);
        run_stop(EXIT_NO, path, "%s%s", reply->why,
                 error == -EBUSY ? ""
                                 : "; the mirror cannot advance until you restore or delete this");
    }
    bool full = error == -ENOSPC || error == -EDQUOT;
    run_stop(EXIT_NO, path, "%s%s", reply->why,
             full ? "; the receiver needs space for the old and the new files together" : "");
}

void view_finish(struct tree_view *view, struct reply *reply, const struct tree *tree,
                 uint32_t entry)
{
    view_wait(view, reply, tree, entry);
    reply_clear(reply);
}

bool view_find(struct tree_view *view, const char *path)
{
    struct reply reply = {0};
    struct tree_entry *top = &view->tree.entries[TREE_TOP];
    view->path = path;
    if (view->io.overlay != NULL)
        overlay_stat_top(&view->io, &reply);
    else
        vfs_stat(view->io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    bool exists = view_try(view, &reply) != -ENOENT;
    if (exists) {
        view_wait(view, &reply, &view->tree, TREE_TOP);
        if (!S_ISDIR(reply.attr.st_mode))
            run_stop(EXIT_NO, path, "only a directory can be mirrored, and this is none");
        top->attr = tree_attributes_of(&reply.attr);
        top->identity = vfs_node_identity(reply.node);
        top->node = vfs_node_ref(reply.node);
    }
    reply_clear(&reply);
    return exists;
}
