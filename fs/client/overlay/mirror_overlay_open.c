/* Finds the redirects of an overlay, and holds their snapshots; see mirror_overlay.h. */
#include "client/client.h"
#include "client/overlay/mirror_overlay_priv.h"

#include "fs/core/store/snapshot_requests.h"

#include <stdio.h>
#include <stdlib.h>

/* A receiver can confirm its next cut between the listing of the cuts and their holds. */
enum { ATTEMPTS_MAX = 5 };

/* ---- holds ---- */

static void hold_on_result(void *arg, const struct toystore_result *result)
{
    *(enum toystore_status *)arg = result->status;
}

static enum toystore_status ask_for_hold(struct redirect *redirect, enum snapshot_action action)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    struct buf value = {0};
    /* With a name, the hold outlasts the snapshot's own name
     * (protocol/snapshot-expiry.md#holds). */
    struct toystore_request request = snapshot_request_of(
        &(struct snapshot_request){
            .action = action, .name = slice_str("cut"), .time_us = redirect->cut.time_us},
        &value);
    remote_call(redirect->io.remote, &request, hold_on_result, &status);
    buf_free(&value);
    return status;
}

/* Returns false if a cut has been released. After any other failure, the snapshot is read without
 * a hold, and reads fail if it ends. */
static bool hold_cuts(const struct overlay *overlay)
{
    bool kept = overlay->receivers.outage.status != TOYSTORE_EXPIRED;
    for (struct redirect *redirect = overlay->redirects; redirect && kept;
         redirect = redirect->next) {
        if (redirect->kind != REDIRECT_CUT)
            continue;
        enum toystore_status status = ask_for_hold(redirect, SNAPSHOT_HOLD);
        redirect->is_held = status == TOYSTORE_OK;
        kept = status != TOYSTORE_EXPIRED;
    }
    return kept;
}

/* ---- redirects ---- */

static void redirect_free(const struct overlay *overlay, struct redirect *redirect)
{
    reply_clear(&redirect->directory);
    if (overlay->receivers.io->state == STORE_IO_DISCONNECTED)
        redirect->io.state = STORE_IO_DISCONNECTED;
    if (redirect->kind == REDIRECT_CUT && store_io_close(&redirect->io) && redirect->is_held)
        ask_for_hold(redirect, SNAPSHOT_UNHOLD);
    free(redirect->path);
    free(redirect);
}

/* Adds the redirect to the overlay, or frees it if it has no path or another redirect has that
 * path. */
static void redirect_add(struct overlay *overlay, struct redirect *redirect)
{
    struct redirect **link = &overlay->redirects;
    if (redirect->path == NULL ||
        overlay_find_redirect(overlay, slice_str(redirect->path)) != NULL) {
        redirect_free(overlay, redirect);
        return;
    }
    while (*link != NULL && strcmp((*link)->path, redirect->path) < 0)
        link = &(*link)->next;
    redirect->next = *link;
    *link = redirect;
}

/* Adds the directory at `path` of the overlay's own store_io, if it exists. */
static void add_own(struct overlay *overlay, enum redirect_kind kind, const char *path)
{
    struct receivers *receivers = &overlay->receivers;
    struct redirect *redirect = base_alloc(sizeof *redirect);
    redirect->kind = kind;
    if (receivers_stat(receivers, receivers->io, (struct vfs_path){.text = path},
                       &redirect->directory))
        redirect->path = base_string(slice_str(path));
    redirect_add(overlay, redirect);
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
    struct redirect *redirect = base_alloc(sizeof *redirect);
    *redirect = (struct redirect){.kind = REDIRECT_CUT, .cut = cut};
    store_io_open_at(&redirect->io, receivers->io->remote, cut.time_us);
    char *path = receivers_find_in_cut(receivers, &redirect->io, cut.receiver);
    if (path != NULL && receivers_stat(receivers, &redirect->io, (struct vfs_path){.text = path},
                                       &redirect->directory)) {
        struct vfs_identity identity = vfs_node_identity(redirect->directory.node);
        redirect->path = receivers_find_again(receivers, path, &identity.file, overlay->top);
    }
    if (redirect->path != NULL)
        forget_application(receivers, cut.receiver);
    free(path);
    redirect_add(overlay, redirect);
}

/* Adds the directories above a redirect that the cut of an enclosing receiver lacks. */
static void add_ancestors(struct overlay *overlay, const struct redirect *redirect)
{
    for (const char *slash = strchr(redirect->path, '/'); slash; slash = strchr(slash + 1, '/')) {
        struct reply reply = {0};
        char *above = base_string(slice_of(redirect->path, (size_t)(slash - redirect->path)));
        overlay_stat(overlay, above, &reply);
        if (reply.error == -ENOENT || (reply.error == 0 && !S_ISDIR(reply.attr.st_mode)))
            add_own(overlay, REDIRECT_ANCESTOR, above);
        reply_clear(&reply);
        free(above);
    }
}

static void add_redirects(struct overlay *overlay, const struct received_cuts *cuts)
{
    for (size_t i = 0; i < cuts->count; i++) {
        struct received_cut cut = cuts->items[i];
        const char *path =
            map_get(&overlay->receivers.paths, slice_of(&cut.receiver, sizeof cut.receiver));
        if (cut.time_us != 0)
            add_cut(overlay, cut);
        else if (path != NULL)
            add_own(overlay, REDIRECT_LIVE, path);
    }
    for (const struct redirect *redirect = overlay->redirects; redirect; redirect = redirect->next)
        add_ancestors(overlay, redirect);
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
        add_redirects(overlay, &cuts);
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
    add_redirects(overlay_new(io, top), cuts);
}

void overlay_close(struct store_io *io)
{
    struct overlay *overlay = io->overlay;
    if (overlay == NULL)
        return;
    while (overlay->redirects != NULL) {
        struct redirect *redirect = overlay->redirects;
        overlay->redirects = redirect->next;
        redirect_free(overlay, redirect);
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
    for (const struct redirect *redirect = io->overlay->redirects; redirect;
         redirect = redirect->next)
        if (redirect->kind == REDIRECT_CUT)
            ret->items[ret->count++] = redirect->cut;
}

void overlay_announce(const struct store_io *io)
{
    for (const struct redirect *redirect = io->overlay->redirects; redirect;
         redirect = redirect->next) {
        char time[SNAPSHOT_TEXT_SIZE];
        if (redirect->kind != REDIRECT_CUT)
            continue;
        history_time_text(HISTORY_MINUTE_US, redirect->cut.time_us, time);
        client_say("%s: receives a mirror, and is read from the cut that was confirmed at "
                   "%s UTC",
                   *redirect->path ? quote_name(redirect->path) : "/", time);
    }
}
