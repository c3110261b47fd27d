/* changes_during_mount_handover: keeps a change feed complete across a handover, during which no
 * process is notified.
 *
 * A listing cannot show what was removed. So the old worker lists the watched directories when it
 * has stopped, and passes these *baselines*, corrected by the changes that it has not reported yet.
 * The new worker subscribes, lists them again, and queues each difference as a change. */
#ifndef TOYSTORE_FS_CORE_CHANGES_CHANGES_DURING_MOUNT_HANDOVER_H
#define TOYSTORE_FS_CORE_CHANGES_CHANGES_DURING_MOUNT_HANDOVER_H

#include "fs/core/changes/change_feed.h"
#include "fs/core/store/mount_handover_encoding.h"

/* Pauses the feed before the mount passes to a new process, and starts listing the watched
 * directories. The caller must not advance the feed any more. The listings are complete once the
 * file system is idle, unless change_feed_gap_error() reports an error. A second call lists them
 * again. */
void change_feed_pause(struct change_feed *feed);
/* Returns the negative errno of a failed listing that change_feed_pause() has started, or 0. */
int change_feed_gap_error(const struct change_feed *feed);
void change_feed_resume(struct change_feed *feed);

/* Serializes the watches and directory listings of a paused feed, or restores them into a new one;
 * the caller then installs the watches in *watches, and frees that array. Returns the pause's
 * wall-clock time. */
int64_t change_feed_state(struct state_io *io, struct change_feed *feed,
                          struct feed_watch **watches, size_t *watch_count);

#endif
