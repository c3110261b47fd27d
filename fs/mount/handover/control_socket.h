/* control_socket: how the processes of a handover start each other and exchange messages.
 *
 * A process learns its role from the environment variable HANDOVER_VARIABLE, "ROLE CHANNEL STATE",
 * where the last two are descriptors: of a SOCK_SEQPACKET socket, and of the state file. A message
 * is a letter and a text:
 *
 *     worker      H DEADLINE_NS FALLBACK_MS PATH   with the state file, the worker's executable,
 *                                                  and the descriptors that the mount keeps
 *     candidate   R                                it has restored the state
 *     candidate   F REASON                         it cannot
 *     supervisor  G REASON                         serve; with the kept descriptors. The reason is
 *                                                  empty, or says why the new executable has failed
 *
 * A supervisor lives as long as its mount, so every release must keep all of this as it is. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_CONTROL_SOCKET_H
#define TOYSTORE_FS_MOUNT_HANDOVER_CONTROL_SOCKET_H

#include "base/base.h"

#include <limits.h>
#include <sys/types.h>

#define HANDOVER_VARIABLE "TOYSTORE_HANDOVER"
/* The last argument of a process in ROLE_CHECK. A release without handovers refuses it, instead of
 * mounting. */
#define HANDOVER_CHECK_ARGUMENT "--handover-check"

enum handover_role {
    ROLE_FIRST, /* the process that a user started; it serves the mount until the first handover */
    ROLE_SUPERVISOR, /* the first process after its first handover: the parent of later workers */
    /* A trial run that only reports whether it accepts the options and the state's format. */
    ROLE_CHECK,
    ROLE_WORKER,
    ROLE_FALLBACK /* the old executable, restarted after the new one has failed */
};

/* Returns this process's role in a mount handover, and the descriptors of its control socket and
 * state file (or -1). Reads them from HANDOVER_VARIABLE, which it then unsets. */
enum handover_role channel_take_role(int *ret_channel, int *ret_state);

enum { CHANNEL_FDS_MAX = 16 };
struct channel_message {
    char text[PATH_MAX + 100];
    int fds[CHANNEL_FDS_MAX];
    size_t fd_count;
};

/* Sends the message's text and descriptors, which stay open, over the control socket `channel`.
 * Returns 0 or a negative errno. */
int channel_send(int channel, const struct channel_message *message);
/* Waits for a message. Returns 0, -EPIPE if the other end is closed, or another negative errno. */
int channel_receive(int channel, struct channel_message *ret);
void channel_message_close(struct channel_message *message);

/* An executable: the open file `fd`, or `path` if that is -1. */
struct program {
    const char *path;
    int fd;
    char **argv;
};

/* Execs `program` as the mount's supervisor, the parent of the processes that serve the mount from
 * now on. Returns only if that fails. */
void program_become_supervisor(const struct program *program, int channel);

/* A child process that may become the worker. It gets the FUSE device only with the message G, so
 * until then it can be killed without harm. It is killed when the calling thread ends. */
struct candidate {
    pid_t pid;
    int channel;
};

/* Starts `program` as a child that may take the mount over, in `role` and with the saved state in
 * the descriptor `state`. Waits until it reports ready or the monotonic clock reaches
 * `deadline_ns`. On failure, kills it and returns false with the cause in `reason`. */
bool candidate_start(struct candidate *ret, const struct program *program, enum handover_role role,
                     int state, uint64_t deadline_ns, char *reason, size_t reason_size);
/* Kills a child from candidate_start() and its process group, reaps it, closes its control socket,
 * and sets `pid` to 0. */
void candidate_kill(struct candidate *candidate);

#endif
