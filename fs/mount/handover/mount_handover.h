/* mount_handover: replaces the *worker*, the process that serves a mount, without unmounting it.
 * fs/README.md has the steps. old_process.c is the old worker's part, and new_process.c the new
 * one's. If the new executable fails, the old one is started in its place, as the *fallback*.
 *
 * Invariants, which the assertions cite by number:
 *
 *   H1  At most one process reads the FUSE device. The old worker stops polling before it passes
 *       the device on, and the supervisor reaps each worker before it starts the next.
 *   H2  Locks are parked, and the state is written, only while the mount is *quiescent*: each
 *       request that was read is answered or parked, and all changes are published.
 *   H3  Writing the state is the commit point. After an earlier failure the old worker goes on
 *       serving. After the commit it serves no request, so the state stays current.
 *   H4  A new worker gets the device only after it has restored the state. Until then it writes no
 *       lock record and deletes no chunk, so the fallback can start from the same state.
 *   H5  Held locks are handed over only if every running storage node is known to keep them for
 *       long enough to start a worker.
 *   H6  One handover runs at a time. Its ioctl is answered once, by the worker that serves next.
 *
 * The state tables in old_process.c and mount/fuse/session_handover.c enforce the order of the
 * steps. The state file, the channel's messages and the kernel's requests are input: check them,
 * and never assert on them, because an abort disconnects the mount.
 *
 * Call these on the main thread. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_MOUNT_HANDOVER_H
#define TOYSTORE_FS_MOUNT_HANDOVER_MOUNT_HANDOVER_H

#include "mount/command_line.h"
#include "mount/handover/control_socket.h"
#include "mount/handover/saved_mount_state.h"
#include "s3/graceful_shutdown.h"

#include <signal.h>

struct mount_losses;
struct session;

struct handover {
    enum handover_role role;
    /* Socket to the supervisor, the parent that starts each process that serves the mount; -1: this
     * process will become the supervisor. */
    int channel;
    char **argv;    /* an unparsed copy of the command line, with space for one more argument */
    int executable; /* a descriptor of the running executable; -1: unknown */
    const char *obstacle; /* why this mount can never move to a new process; NULL if it can */
    /* The state passed between the mount's processes; only state.launch is kept while serving. */
    struct handover_state state;
    /* The memory-mapped state file of the previous process; empty once this one serves. */
    struct slice mapped;
    /* Path of a file with the saved text of --config (launch.config); "": none. */
    char config_copy[32];
};

/* The parts of a running mount. */
struct handover_parts {
    const struct mount_options *options;
    struct toystore *node;
    struct session *session;
    struct mount_losses *losses;
    struct orderly_stop *servers;
    /* Descriptor of the file that the remount service watches (supervision_begin()); -1: none. */
    int marker;
    int namespace; /* the mount point's mount namespace; see mount/mount_namespace.h */
};

/* ---- new_process.c ---- */

/* Finds out whether this process was started to take over a running mount, and in which role; call
 * it before parsing arguments. If so, loads the mount's state, or fails with a message in
 * `error`. */
int handover_init(struct handover *handover, int *argc, char **argv, char *error,
                  size_t error_size);
void handover_free(struct handover *handover);
/* Returns true if this process is to take over a mount, and has not done so yet. */
static inline bool handover_is_pending(const struct handover *handover)
{
    return handover->mapped.size > 0;
}
/* Records a new mount's executable, directories and --config text, for the processes that later
 * take the mount over. Sets handover->obstacle to the reason if none ever can. */
void handover_note_launch(struct handover *handover, const struct mount_options *options,
                          const char *mountpoint);
/* Reports the failure to the process that has started this one, and exits without any cleanup. */
[[noreturn]] void handover_reject(const struct handover *handover, const char *reason);

/* Sets the data directory and the seeds in `options` to those of the mount's previous process. */
void handover_adjust_options(const struct handover *handover, struct mount_options *options);
/* Runs ROLE_CHECK: tests the secrets, certificates, addresses and data directory that a worker
 * would need, reports the result to the old worker, and exits. */
[[noreturn]] void handover_check(const struct handover *handover,
                                 const struct mount_options *options);
/* Applies the oom_score_adj that an administrator gave the mount's previous process; see
 * oom_score.h. Call it before any fork. */
void handover_adopt_oom_score(const struct handover *handover);
/* Prepares the node for taking over a mount; call it before the node starts. A node that stores no
 * data gets the previous process's member id. Until this process serves, the node offers only the
 * old protocol version, and reports every file as open, so that no chunks are freed. */
void handover_prepare_node(const struct handover *handover, struct toystore *node);
/* Takes over a mount: restores its saved state, gets the FUSE device from the supervisor, and
 * starts serving. Sets parts->marker and parts->namespace. Exits on failure. */
void handover_take_over(struct handover *handover, struct handover_parts *parts);

/* ---- old_process.c ---- */

/* Hands the mount over to a new process: checks the old and the new executable, drains HTTP, S3 and
 * FUSE requests, and sends the mount's state to the supervisor process. Any of `signals` cancels.
 * Returns false if this process keeps serving; otherwise stop its storage node, if any, and call
 * handover_exit(). */
bool handover_leave(struct handover *handover, const struct handover_parts *parts,
                    const sigset_t *signals);
/* Exits after a handover; the mount's first process execs the supervisor instead. A client stays a
 * cluster member, so it still blocks garbage collection and protocol upgrades. */
[[noreturn]] void handover_exit(const struct handover *handover);

#endif
