/* Blocking access to the path API (vfs/vfs.h) over the command line's connection.
 *
 * Start a call with reply_store and a zeroed `struct reply` as its callback, then wait for that
 * reply. Several calls may be in progress. This module also decides when a command that handles
 * thousands of files should give up instead of timing out on each of them. */
#ifndef TOYSTORE_FS_CLIENT_FILES_BLOCKING_STORE_IO_H
#define TOYSTORE_FS_CLIENT_FILES_BLOCKING_STORE_IO_H

#include "client/client.h"
#include "tree/paths.h"
#include "client/connection/remote.h"
#include "fs/core/store/snapshot_view_backend.h"
#include "vfs/call_result_copy.h"

/* The longest delay between a mount's change of a directory entry and its update of that
 * directory's times, while the cluster is healthy. */
extern const unsigned directory_time_lag_ms;

enum store_io_state {
    STORE_IO_WORKING,
    STORE_IO_NO_QUORUM,   /* several files in a row have timed out */
    STORE_IO_EXPIRED,     /* the snapshot that is being read is no longer kept */
    STORE_IO_DISCONNECTED /* the connection to the node is lost; see store_io_is_stuck() */
};

struct store_io {
    struct remote *remote;
    struct vfs *vfs;
    /* Backend that reads a snapshot; only after store_io_open_at(). */
    struct backend_snapshot snapshot;
    /* Shows mirror targets as of their last complete snapshot (client/overlay/mirror_overlay.h);
     * may be NULL. */
    struct overlay *overlay;
    enum store_io_state state;
    unsigned timeouts; /* calls that have timed out since the last store_io_note_progress() */
};

/* Initializes `io` for blocking calls over `remote`. The calls use the snapshot that the remote is
 * set to now, or else the current files. */
void store_io_open(struct store_io *io, struct remote *remote);
/* Like store_io_open(), with strict quorums, and with changes that are durable when their calls
 * succeed. */
void store_io_open_durable(struct store_io *io, struct remote *remote, enum vfs_quotas quotas);
/* Initializes `io` to read the snapshot at `at_us`, while `remote` itself stays on the current
 * data. `io` must not be moved. */
void store_io_open_at(struct store_io *io, struct remote *remote, uint64_t at_us);
/* Closes `io`: waits for its background work, and frees its vfs and its overlay. No call may be in
 * progress. Returns false if the connection is lost. */
bool store_io_close(struct store_io *io);

/* Blocks until the call that fills `reply` has completed. Returns 0, the call's error, or -EPIPE if
 * the connection is lost. */
int store_io_wait(struct store_io *io, struct reply *reply);
/* Runs the connection's event loop until *done is set: the first half of store_io_wait(). Returns
 * false if the connection is lost. */
bool store_io_run(struct store_io *io, const bool *done);
/* Takes a reply that was awaited since `began_ms` as evidence for or against an outage: the second
 * half of store_io_wait(). */
void store_io_note_reply(struct store_io *io, const struct reply *reply, uint64_t began_ms);
/* Like store_io_run(), but also polls the file descriptor of `source`, as remote_run_with()
 * does. */
bool store_io_run_with(struct store_io *io, const bool *done, const struct remote_source *source);

/* Resets the count of timeouts. Call this when a whole file has been handled, which shows that
 * earlier timeouts were not an outage. */
void store_io_note_progress(struct store_io *io);
/* Marks the store as failed for lack of a quorum, unless it has already failed, so that the command
 * stops. */
void store_io_give_up(struct store_io *io);
/* Sleeps for `ms` milliseconds, while still serving the connection and the timers. */
void store_io_sleep(struct store_io *io, unsigned ms);
uint64_t store_io_now_ms(const struct store_io *io);

static inline bool store_io_failed(const struct store_io *io)
{
    return io->state != STORE_IO_WORKING;
}
/* Returns true if the connection is lost and the calls in progress will never complete, so that
 * nothing they use may be freed. */
static inline bool store_io_is_stuck(const struct store_io *io)
{
    return io->state == STORE_IO_DISCONNECTED && !remote_unwinds(io->remote);
}
/* Prints why the store has failed, and returns the exit status for a command that only reads. */
int store_io_explain(const struct store_io *io, const char *command);

#endif
