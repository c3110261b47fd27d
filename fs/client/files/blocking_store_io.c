/* Blocking access to the path API; see blocking_store_io.h. */
#include "client/files/blocking_store_io.h"

#include "client/client.h"
#include "client/overlay/mirror_overlay.h"
#include "fs/core/store/fs_priv.h"

#include <stdio.h>
#include <stdlib.h>

const unsigned directory_time_lag_ms = TOUCH_DELAY_MS + 100;

enum { TIMEOUTS_MAX = 3, SLOW_MS = 1000 };

bool store_io_run_with(struct store_io *io, const bool *done, const struct remote_source *source)
{
    if (!*done && !store_io_is_stuck(io) && !remote_run_with(io->remote, done, source))
        io->state = STORE_IO_DISCONNECTED;
    return *done;
}

bool store_io_run(struct store_io *io, const bool *done)
{
    return store_io_run_with(io, done, &(struct remote_source){.fd = -1});
}

void store_io_open(struct store_io *io, struct remote *remote)
{
    struct vfs_config config = {.face = remote_face(remote), .snapshot = remote_is_past(remote)};
    *io = (struct store_io){.remote = remote, .vfs = vfs_new(&config)};
}

void store_io_open_durable(struct store_io *io, struct remote *remote, enum vfs_quotas quotas)
{
    struct vfs_config config = {.face = remote_face(remote),
                                .snapshot = remote_is_past(remote),
                                .quotas = quotas,
                                .durable = true,
                                .strict = 1};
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
    if (!store_io_is_stuck(io))
        vfs_free(io->vfs, remote_set_flag, &freed);
    return store_io_run(io, &freed) && io->state != STORE_IO_DISCONNECTED;
}

/* A corrupt file fails at once, but replicas that do not answer cost seconds for each file, so
 * TIMEOUTS_MAX slow failures without progress indicate an outage. */
void store_io_note_reply(struct store_io *io, const struct reply *reply, uint64_t began_ms)
{
    bool slow = store_io_now_ms(io) - began_ms > SLOW_MS;
    io->timeouts += slow && (reply->error == -EIO || reply->error == -ETIMEDOUT);
    if (reply->status == TOYSTORE_EXPIRED && !store_io_failed(io))
        io->state = STORE_IO_EXPIRED;
    if (io->timeouts >= TIMEOUTS_MAX)
        store_io_give_up(io);
}

int store_io_wait(struct store_io *io, struct reply *reply)
{
    uint64_t began_ms = store_io_now_ms(io);
    if (!store_io_run(io, &reply->done)) {
        reply->why = base_string(slice_str(remote_error(io->remote)));
        return reply->error = -EPIPE;
    }
    store_io_note_reply(io, reply, began_ms);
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
    face.after(face.arg, ms, remote_set_flag, &over);
    store_io_run(io, &over);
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
