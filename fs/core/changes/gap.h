/* gap: keeps a change feed complete across a handover, during which no process is notified.
 *
 * A listing cannot show what was removed. So the old worker lists the watched directories when it
 * has stopped, and passes these *baselines*, corrected by the changes that it has not reported yet.
 * The new worker subscribes, lists them again, and queues each difference as a change. */
#ifndef TOYSTORE_FS_CHANGES_GAP_H
#define TOYSTORE_FS_CHANGES_GAP_H

#include "fs/core/changes/change_feed.h"
#include "fs/core/store/state_io.h"

/* Stops reading changed entries, and starts listing the baselines. The caller must take no further
 * step. The baselines are complete once the file system is idle, unless change_feed_gap_error()
 * says otherwise. Calling it again starts new ones. */
void change_feed_pause(struct change_feed *feed);
int change_feed_gap_error(const struct change_feed *feed); /* 0 or a negative errno */
void change_feed_resume(struct change_feed *feed);

/* Writes the watches and the baselines of a paused feed. Or reads them into a new feed, whose
 * caller then sets these watches, and frees the array. Returns the wall-clock time of the pause. */
int64_t change_feed_state(struct state_io *io, struct change_feed *feed,
                          struct feed_watch **watches, size_t *watch_count);

#endif
