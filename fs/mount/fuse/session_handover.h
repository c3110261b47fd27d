/* session_handover: moves a FUSE session to another process. The old worker *drains* the session:
 * it finishes all requests except those for locks, which it *parks*, as raw requests that the next
 * worker dispatches. Call these on the node's thread. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_SESSION_HANDOVER_H
#define TOYSTORE_FS_MOUNT_FUSE_SESSION_HANDOVER_H

#include "mount/fuse/session.h"
#include "mount/handover/saved_mount_state.h"

/* ---- the old worker, after session_config.asked ---- */

enum drain_result {
    DRAIN_WAITS,      /* the drain waits for the work that `ret_text` names */
    DRAIN_WANTS_PARK, /* the drain is complete except for session_park_locks() */
    DRAIN_AT_REST,
    DRAIN_FAILS /* the drain has failed, for the reason in `ret_text` */
};

/* Advances the drain of FUSE requests before a handover; call it about once a millisecond. On
 * DRAIN_WAITS or DRAIN_FAILS, *ret_text is the reason, which is borrowed. */
enum drain_result session_drain_step(struct session *session, const char **ret_text);
/* Starts moving the held file locks to the cluster session `placeholder`, under which they outlive
 * this process. Call it right after session_drain_step() has returned DRAIN_WANTS_PARK. Returns
 * false if no lock is held. */
bool session_park_locks(struct session *session, struct toystore_op placeholder);
/* Saves `state` and the FUSE session for the mount's next process, in a sealed memfd. Returns its
 * descriptor or a negative errno. Call it right after session_drain_step() has returned
 * DRAIN_AT_REST. After a success the process must exit. */
int session_write_state(struct session *session, struct handover_state *state);
int session_device_fd(const struct session *session);
/* Cancels the mount's move to a new process: resumes serving FUSE requests, and answers the ioctl
 * that asked for the move with `reason`. */
void session_refuse_handover(struct session *session, const char *reason);

/* ---- the new worker, whose session_config.resumed is set ---- */

/* Loads the FUSE session that the mount's old process saved, without affecting the kernel or the
 * store. Returns false if it is malformed; then exit without freeing the session. */
bool session_read_state(struct session *session);
/* Takes ownership of the FUSE descriptor `device`, and starts moving the file locks of the mount's
 * previous process to this one's cluster session. `namespace` is the mount namespace of the mount
 * point. */
void session_take_device(struct session *session, int device, int namespace);
bool session_is_adopting_locks(const struct session *session);
/* Dispatches the lock requests that the mount's old process set aside, and answers the ioctl that
 * asked for a new process. Call it after session_serve(). The saved state is not used
 * afterwards. */
void session_finish_handover(struct session *session, bool has_failed, const char *message);

#endif
