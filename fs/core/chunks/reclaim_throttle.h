/* reclaim_throttle: delays the calls that make garbage while its deletion has fallen behind.
 *
 * A delayed call continues once twice as many pieces have left the backlog as were added since the
 * previous call, so the backlog shrinks while calls go on. No call waits for more than 1 s.
 *
 * A second throttle counts the cleanups of removed names in place of pieces (chunks/burial.c). */
#ifndef TOYSTORE_FS_CHUNKS_RECLAIM_THROTTLE_H
#define TOYSTORE_FS_CHUNKS_RECLAIM_THROTTLE_H

#include "fs/core/store/fs_priv.h"

struct reclaim_throttle {
    struct fs *fs;
    /* total chunks and pages that were queued for deletion, and that have left the queue */
    uint64_t added, removed;
    /* total of queued chunks and pages (`added`) when the last call passed the throttle or began to
     * wait */
    uint64_t charged;
    struct list calls; /* the delayed calls, oldest first */
    uint64_t timer;
};

void reclaim_throttle_init(struct reclaim_throttle *throttle, struct fs *fs);
/* Delays a call that creates garbage, for up to 1 s. Calls `resume` once, from the event loop. */
void reclaim_throttle_wait(struct reclaim_throttle *throttle, void (*resume)(void *arg), void *arg);
/* Records that a call has queued chunks for deletion without being throttled, so that those chunks
 * do not lengthen the next call's delay. */
void reclaim_throttle_pass(struct reclaim_throttle *throttle);
/* Resumes the delayed calls for which enough garbage has been deleted, or all calls if `all`. */
void reclaim_throttle_release(struct reclaim_throttle *throttle, bool all);
/* Drops the calls that reclaim_throttle_wait() has delayed, without running their callbacks. */
void reclaim_throttle_discard(struct reclaim_throttle *throttle);

#endif
