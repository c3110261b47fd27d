/* remote_change_replay: the kernel generates inotify and fanotify events only for local system
 * calls. So a thread repeats each remote change as a local call. Its lookups get the state before
 * the change, and the change itself is acknowledged without being executed
 * (mount/notify/replay_fuse_handlers.c). */
#ifndef TOYSTORE_FS_MOUNT_NOTIFY_REMOTE_CHANGE_REPLAY_H
#define TOYSTORE_FS_MOUNT_NOTIFY_REMOTE_CHANGE_REPLAY_H

#include "fs/core/changes/change_feed.h"

struct replay;

struct replay_config {
    const char *mountpoint;
    unsigned device; /* the mount's minor device number, by which a moved mount point is found */
    int namespace;   /* the mount point's namespace; see mount/mount_namespace.h */
    bool is_part;    /* true if the mount shows only a subdirectory (--root) */
};

int replay_new(const struct replay_config *config, struct replay **ret_replay);
/* Hands the remote change `step` to the replay thread, which repeats it as local system calls so
 * that the kernel sends inotify events. The thread takes ownership of the step's contents. Only one
 * step runs at a time. No FUSE request may wait for the step: its calls need locks that programs
 * hold while their own requests are served. */
void replay_start(struct replay *replay, struct feed_step *step);
/* Returns an eventfd(2) that is signalled when a remote change has been replayed, or the node id of
 * the mount point's directory (replay_top()) has become known. */
int replay_done_fd(const struct replay *replay);
/* Returns the FUSE node id of the directory at the mount point; 0 if it is not known yet. */
uint64_t replay_top(const struct replay *replay);
/* Returns the errno of the last replayed change; 0 if it succeeded. */
int replay_error(const struct replay *replay);
/* Frees `replay`. Close the FUSE device first, so that the replay thread's calls fail. */
void replay_free(struct replay *replay);

/* ---- for mount/notify/replay_fuse_handlers.c, while a call is being replayed ---- */

/* Returns true if `thread` is the replay thread. */
bool replay_is_thread(const struct replay *replay, int64_t thread);

/* The thread looks up replay_secret() in a directory to verify that the directory is in this mount;
 * the handler confirms with replay_confirm_directory(). In the root, the secret with this suffix
 * names the hidden directory. */
#define REPLAY_HIDDEN_SUFFIX "-hidden"
/* In the hidden directory, the name that a file leaves begins with this character. */
#define REPLAY_HIDDEN_FROM '-'
const char *replay_secret(const struct replay *replay);
void replay_confirm_directory(struct replay *replay, uint64_t directory);

/* Returns the remote change being replayed, during which the replay thread's lookups get the state
 * before that change; NULL if they must get the current state. */
const struct feed_step *replay_step(const struct replay *replay);
/* Returns the FUSE node id of the replayed change's source directory; 0 if none. */
uint64_t replay_from(const struct replay *replay);
/* Returns the FUSE node id of the replayed change's target directory; 0 if none. */
uint64_t replay_to(const struct replay *replay);
/* Records that a FUSE handler has reported success for the replayed change, so that replay_step()
 * returns NULL. */
void replay_done(struct replay *replay);

#endif
