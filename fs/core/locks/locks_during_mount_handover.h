/* The locks of a mount during a handover.
 *
 * The old worker's session ends with its process, and the new worker's is not known yet. So the old
 * worker *parks* its locks: it rewrites its entries in each lock record under a random placeholder
 * session. No member has that session, so the nodes retire it only after another mount has asked
 * about it for 60 probe intervals (protocol/sessions.md#retirement-on-request). The next worker
 * takes the placeholder's entries for its own, and rewrites them under its session. */
#ifndef TOYSTORE_FS_CORE_LOCKS_LOCKS_DURING_MOUNT_HANDOVER_H
#define TOYSTORE_FS_CORE_LOCKS_LOCKS_DURING_MOUNT_HANDOVER_H

#include "fs/core/locks/locks.h"
#include "fs/core/store/mount_handover_encoding.h"

/* Starts rewriting this mount's entries in all lock records for `mode`. LOCKS_PARKED moves the
 * locks to the session `placeholder`, which outlives this process, and requires the mode
 * LOCKS_LISTED and locks_are_settled(). */
void locks_set_mode(struct fs *fs, enum locks_mode mode, struct toystore_op placeholder);
/* Returns true if all lock records match the last locks_set_mode(), and no request is pending. */
bool locks_are_settled(const struct fs *fs);
/* Returns true if a lock record is being read or written. */
bool locks_are_busy(const struct fs *fs);
bool locks_are_held(const struct fs *fs);
/* Returns the number of watch requests in flight, which end only when their lock record changes. */
size_t locks_watch_count(const struct fs *fs);

/* Saves or restores an inode's locks for a handover to a new process, after content_state().
 * Restored locks stay under the handover's temporary session until locks_set_mode() with
 * LOCKS_SERVING. */
void locks_state(struct state_io *io, struct inode *inode);

#endif
