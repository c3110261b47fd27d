/* Blocking access to the path API; see store_io.h. */
#include "client/store_io.h"

#include "cli/cli.h"
#include "client/overlay/overlay.h"

#include <stdio.h>
#include <stdlib.h>

enum { TIMEOUTS_MAX = 3, SLOW_MS = 1000 };

static void set_flag(void *arg)
{
    *(bool *)arg = true;
}

static bool run_until(struct store_io *io, const bool *done)
{
    if (!*done && io->state != STORE_IO_DISCONNECTED && !remote_run(io->remote, done))
        io->state = STORE_IO_DISCONNECTED;
    return *done;
}

void store_io_open(struct store_io *io, struct remote *remote)
{
    struct vfs_config config = {.face = remote_face(remote), .snapshot = remote_is_past(remote)};
    *io = (struct store_io){.remote = remote, .vfs = vfs_new(&config)};
}

void store_io_open_at(struct store_io *io, struct remote *remote, uint64_t at_us)
{
    *io = (struct store_io){.remote = remote, .snapshot = {remote_face(remote), at_us}};
    io->vfs =
        vfs_new(&(struct vfs_config){.face = backend_snapshot(&io->snapshot), .snapshot = true});
}

bool store_io_close(struct store_io *io)
{
    bool freed = false;
    overlay_close(io);
    if (io->state != STORE_IO_DISCONNECTED)
        vfs_free(io->vfs, set_flag, &freed);
    return run_until(io, &freed);
}

/* ---- replies ---- */

static void copy_xattrs(struct reply *reply, const struct vfs_result *result)
{
    reply->xattrs = base_alloc((result->count + 1) * sizeof *reply->xattrs);
    for (size_t i = 0; i < result->count; i++) {
        struct slice value = result->xattrs[i].value;
        reply->xattrs[i].name = base_string(slice_str(result->xattrs[i].name));
        reply->xattrs[i].value = slice_of(base_copy(value.data, value.size), value.size);
    }
}

static void copy_entries(struct reply *reply, const struct vfs_result *result)
{
    reply->entries = base_copy(result->entries, result->count * sizeof *result->entries);
    for (size_t i = 0; i < result->count; i++) {
        struct vfs_entry *entry = &reply->entries[i];
        entry->name = base_string(slice_str(entry->name));
        entry->node =
            entry->node && S_ISDIR(entry->attr.st_mode) ? vfs_node_ref(entry->node) : NULL;
    }
}

void reply_store(void *arg, const struct vfs_result *result)
{
    struct reply *reply = arg;
    *reply = (struct reply){.done = true, .error = result->error, .status = result->status};
    if (result->error < 0) {
        reply->why = base_string(slice_str(result->why));
        return;
    }
    reply->node = result->node ? vfs_node_ref(result->node) : NULL;
    reply->attr = result->attr;
    reply->version = result->version;
    reply->file = result->file;
    reply->xattr_error = result->xattr_skipped ? result->xattr_error : 0;
    if (result->xattr_skipped)
        reply->text = base_string(slice_str(result->xattr_skipped));
    else if (result->bytes.data)
        reply->text = base_string(result->bytes);
    reply->size = result->size;
    reply->next = result->next;
    reply->count = result->count;
    if (result->xattrs)
        copy_xattrs(reply, result);
    else if (result->entries)
        copy_entries(reply, result);
}

void reply_clear(struct reply *reply)
{
    for (size_t i = 0; reply->entries && i < reply->count; i++) {
        free_const(reply->entries[i].name);
        vfs_node_unref(reply->entries[i].node);
    }
    free(reply->entries);
    xattrs_free(reply->xattrs, reply->count);
    vfs_node_unref(reply->node);
    free(reply->text);
    free(reply->why);
    *reply = (struct reply){0};
}

bool reply_is_outage(const struct reply *reply)
{
    return reply->error == -ETIMEDOUT ||
           (reply->status != TOYSTORE_OK && reply->status != TOYSTORE_IO &&
            reply->status != TOYSTORE_NO_SPACE);
}

/* Blocks until `reply` is complete, and returns its error. Marks the store as failed after
 * TIMEOUTS_MAX slow failures without progress. A corrupt file fails at once, but replicas that do
 * not answer cost seconds for each file, so a few slow failures indicate an outage. */
int store_io_wait(struct store_io *io, struct reply *reply)
{
    uint64_t began_ms = store_io_now_ms(io);
    if (!run_until(io, &reply->done)) {
        reply->why = base_string(slice_str(remote_error(io->remote)));
        return reply->error = -EPIPE;
    }
    bool slow = store_io_now_ms(io) - began_ms > SLOW_MS;
    io->timeouts += slow && (reply->error == -EIO || reply->error == -ETIMEDOUT);
    if (reply->status == TOYSTORE_EXPIRED && !store_io_failed(io))
        io->state = STORE_IO_EXPIRED;
    if (io->timeouts >= TIMEOUTS_MAX)
        store_io_give_up(io);
    return reply->error;
}

void store_io_give_up(struct store_io *io)
{
    if (!store_io_failed(io))
        io->state = STORE_IO_NO_QUORUM;
}

void store_io_note_progress(struct store_io *io)
{
    io->timeouts = 0;
}

void store_io_sleep(struct store_io *io, unsigned ms)
{
    struct store_face face = remote_face(io->remote);
    bool over = false;
    face.after(face.arg, ms, set_flag, &over);
    run_until(io, &over);
}

uint64_t store_io_now_ms(const struct store_io *io)
{
    struct store_face face = remote_face(io->remote);
    return face.now_ns(face.arg) / 1000000;
}

int store_io_explain(const struct store_io *io, const char *command)
{
    if (io->state == STORE_IO_EXPIRED) {
        report_path(command, "the snapshot expired or was released while it was being read");
        return EXIT_NO;
    }
    report_path(command, io->state == STORE_IO_DISCONNECTED
                             ? remote_error(io->remote)
                             : "too few replicas answer; see toystore status");
    return EXIT_NO_QUORUM;
}
