/* mountpoint_lock: lets only one command at a time mount at a mount point.
 *
 * The lock is in a file that only its user can open, so no other user can hold it. Commands of
 * different users therefore do not exclude each other, and the caller must check the mount point
 * again just before it mounts. */
#ifndef TOYSTORE_FS_MOUNT_MOUNTPOINT_LOCK_H
#define TOYSTORE_FS_MOUNT_MOUNTPOINT_LOCK_H

#include "base/base.h"

/* Takes the lock of the mount point whose mount_point_id() is `id`. Waits up to `wait_s` for it,
 * and says so on standard error. A child of fork(2) shares the lock. Returns 0 and a descriptor,
 * which is -1 if this user has no directory for locks, or -ETIMEDOUT. */
int point_lock_take(uint64_t id, unsigned wait_s, int *ret_lock);
/* Releases the lock for all processes that share it, and sets *lock to -1. */
void point_lock_release(int *lock);

#endif
