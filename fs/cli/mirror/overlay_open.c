/* Finds the grafts of an overlay, and holds their snapshots; see overlay.h. */
#include "cli/cli.h"
#include "cli/mirror/overlay_priv.h"

#include "fs/core/store/snapshot.h"

#include <stdio.h>
#include <stdlib.h>

/* A receiver can confirm its next cut between the listing of the cuts and their holds. */
enum { ATTEMPTS_MAX = 5 };

/* ---- holds ---- */

static void hold_on_result(void *arg, const struct toystore_result *result)
{
    *(enum toystore_status *)arg = result->status;
}

static enum toystore_status ask_for_hold(struct graft *graft, enum snapshot_action action)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    struct buf value = {0};
    /* With a name, the hold outlasts the snapshot's own name (PROTOCOL 12). */
    struct toystore_request request = snapshot_request_of(
        &(struct snapshot_request){
            .action = action, .name = slice_str("cut"), .time_us = graft->cut.time_us},
        &value);
    remote_call(graft->io.remote, &request, hold_on_result, &status);
    buf_free(&value);
    return status;
}

/* Returns false if a cut has been released. After any other failure, the snapshot is read without
 * a hold, and reads fail if it ends. */
static bool hold_cuts(const struct overlay *overlay)
{
    bool kept = overlay->receivers.outage.status != TOYSTORE_EXPIRED;
    for (struct graft *graft = overlay->grafts; graft && kept; graft = graft->next) {
        if (graft->kind != GRAFT_CUT)
            continue;
        enum toystore_status status = ask_for_hold(graft, SNAPSHOT_HOLD);
        graft->is_held = status == TOYSTORE_OK;
        kept = status != TOYSTORE_EXPIRED;
    }
    return kept;
}

/* ---- grafts ---- */

static void graft_free(const struct overlay *overlay, struct graft *graft)
{
    reply_clear(&graft->directory);
    if (overlay->receivers.io->state == STORE_IO_DISCONNECTED)
        graft->io.state = STORE_IO_DISCONNECTED;
    if (graft->kind == GRAFT_CUT && store_io_close(&graft->io) && graft->is_held)
        ask_for_hold(graft, SNAPSHOT_UNHOLD);
    free(graft->path);
    free(graft);
}

/* Adds the graft to the overlay, or frees it if it has no path or another graft has that path. */
static void graft_add(struct overlay *overlay, struct graft *graft)
{
    struct graft **link = &overlay->grafts;
    if (graft->path == NULL || overlay_find_graft(overlay, slice_str(graft->path)) != NULL) {
        graft_free(overlay, graft);
        return;
    }
    while (*link != NULL && strcmp((*link)->path, graft->path) < 0)
        link = &(*link)->next;
    graft->next = *link;
    *link = graft;
}

/* Adds the directory at `path` of the overlay's own store_io, if it exists. */
static void add_own(struct overlay *overlay, enum graft_kind kind, const char *path)
{
    struct receivers *receivers = &overlay->receivers;
    struct graft *graft = base_alloc(sizeof *graft);
    graft->kind = kind;
    if (receivers_stat(receivers, receivers->io, (struct vfs_path){.text = path},
                       &graft->directory))
        graft->path = base_string(slice_str(path));
    graft_add(overlay, graft);
}

static void forget_application(struct receivers *receivers, uint32_t receiver)
{
    for (size_t i = receivers->application_count; i-- > 0;)
        if (receivers->applications[i].receiver == receiver)
            receivers->applications[i] = receivers->applications[--receivers->application_count];
}

static void add_cut(struct overlay *overlay, struct received_cut cut)
{
    struct receivers *receivers = &overlay->receivers;
    struct graft *graft = base_alloc(sizeof *graft);
    *graft = (struct graft){.kind = GRAFT_CUT, .cut = cut};
    store_io_open_at(&graft->io, receivers->io->remote, cut.time_us);
    char *path = receivers_find_in_cut(receivers, &graft->io, cut.receiver);
    if (path != NULL &&
        receivers_stat(receivers, &graft->io, (struct vfs_path){.text = path}, &graft->directory)) {
        struct vfs_identity identity = vfs_node_identity(graft->directory.node);
        graft->path = receivers_find_again(receivers, path, &identity.file, overlay->top);
    }
    if (graft->path != NULL)
        forget_application(receivers, cut.receiver);
    free(path);
    graft_add(overlay, graft);
}

/* Adds the directories above a graft that the cut of an enclosing receiver lacks. */
static void add_passages(struct overlay *overlay, const struct graft *graft)
{
    for (const char *slash = strchr(graft->path, '/'); slash; slash = strchr(slash + 1, '/')) {
        struct reply reply = {0};
        char *above = base_string(slice_of(graft->path, (size_t)(slash - graft->path)));
        overlay_stat(overlay, above, &reply);
        if (reply.error == -ENOENT || (reply.error == 0 && !S_ISDIR(reply.attr.st_mode)))
            add_own(overlay, GRAFT_PASSAGE, above);
        reply_clear(&reply);
        free(above);
    }
}

static void add_grafts(struct overlay *overlay, const struct received_cuts *cuts)
{
    for (size_t i = 0; i < cuts->count; i++) {
        struct received_cut cut = cuts->items[i];
        const char *path =
            map_get(&overlay->receivers.paths, slice_of(&cut.receiver, sizeof cut.receiver));
        if (cut.time_us != 0)
            add_cut(overlay, cut);
        else if (path != NULL)
            add_own(overlay, GRAFT_UNCUT, path);
    }
    for (const struct graft *graft = overlay->grafts; graft; graft = graft->next)
        add_passages(overlay, graft);
}

/* ---- the overlay ---- */

static struct overlay *overlay_new(struct store_io *io, const char *top)
{
    io->overlay = base_alloc(sizeof *io->overlay);
    io->overlay->top = base_string(slice_str(top));
    receivers_read(io, &io->overlay->receivers);
    return io->overlay;
}

void overlay_open(struct store_io *io, const char *top, uint64_t at_us)
{
    for (unsigned attempt = 1;; attempt++) {
        struct overlay *overlay = overlay_new(io, top);
        struct received_cuts cuts = {0};
        if (overlay->receivers.notes != NOTES_NONE)
            receivers_list_cuts(&overlay->receivers, at_us, &cuts);
        add_grafts(overlay, &cuts);
        if (hold_cuts(overlay) || attempt == ATTEMPTS_MAX || store_io_failed(io))
            return;
        overlay_close(io);
    }
}

void overlay_open_top(struct store_io *io, const char *top, uint64_t at_us, struct reply *reply)
{
    vfs_stat(io->vfs, (struct vfs_path){.text = top}, reply_store, reply);
    int error = store_io_wait(io, reply);
    if (error < 0 && error != -ENOENT && error != -ENOTDIR) /* a cut may still have the path */
        return;
    reply_clear(reply);
    overlay_open(io, top, at_us);
    overlay_stat_top(io, reply);
}

void overlay_open_with(struct store_io *io, const char *top, const struct received_cuts *cuts)
{
    add_grafts(overlay_new(io, top), cuts);
}

void overlay_close(struct store_io *io)
{
    struct overlay *overlay = io->overlay;
    if (overlay == NULL)
        return;
    while (overlay->grafts != NULL) {
        struct graft *graft = overlay->grafts;
        overlay->grafts = graft->next;
        graft_free(overlay, graft);
    }
    receivers_free(&overlay->receivers);
    free(overlay->top);
    free(overlay);
    io->overlay = NULL;
}

const struct reply *overlay_outage(const struct store_io *io)
{
    return io->overlay && io->overlay->receivers.outage.error != 0 ? &io->overlay->receivers.outage
                                                                   : NULL;
}

void overlay_list_cuts(const struct store_io *io, struct received_cuts *ret)
{
    ret->count = 0;
    for (const struct graft *graft = io->overlay->grafts; graft; graft = graft->next)
        if (graft->kind == GRAFT_CUT)
            ret->items[ret->count++] = graft->cut;
}

void overlay_announce(const struct store_io *io)
{
    for (const struct graft *graft = io->overlay->grafts; graft; graft = graft->next) {
        char time[SNAPSHOT_TEXT_SIZE];
        if (graft->kind != GRAFT_CUT)
            continue;
        history_time_text(HISTORY_MINUTE_US, graft->cut.time_us, time);
        cli_say("%s: receives a mirror, and is read from the cut that was confirmed at "
                "%s UTC",
                *graft->path ? quote_name(graft->path) : "/", time);
    }
}
