/* Excludes other receivers from a directory, on whichever machine they run.
 *
 * The holder rewrites a record in the cluster every 2 s, and changes nothing once its last renewal
 * began more than 10 s ago. Another receiver takes the record over after it has seen no renewal for
 * 15 s, or at once if the holder ran on the same machine and has ended. Only intervals are
 * measured, so wrong clocks do no harm. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_RECEIVER_LOCK_H
#define TOYSTORE_FS_MIRROR_RECEIVE_RECEIVER_LOCK_H

#include "mirror/run_context.h"

enum receiver_lock_manner {
    RECEIVER_LOCK_YIELDS, /* exit if another receiver holds the lock and is active */
    /* Take the lock from another receiver, and wait until that has stopped. */
    RECEIVER_LOCK_PREEMPTS
};

struct receiver_lock *receiver_lock_acquire(const struct run *run,
                                            enum receiver_lock_manner manner);
/* Returns when the lock is known to be held. Call it before each change. Accepts NULL. */
void receiver_lock_require(struct receiver_lock *lock);
/* Gives the lock up, and frees it. */
void receiver_lock_release(struct receiver_lock *lock);

#endif
