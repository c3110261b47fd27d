/* dentry_cache_callbacks: connects dentry_cache.h to the node's leases, the inode table and the
 * FUSE device.
 */
#ifndef TOYSTORE_FS_MOUNT_FUSE_DENTRY_CACHE_CALLBACKS_H
#define TOYSTORE_FS_MOUNT_FUSE_DENTRY_CACHE_CALLBACKS_H

#include "mount/fuse/invalidate.h"
#include "mount/fuse/ops.h"

/* The parts of a FUSE session that the dentry cache uses. The session fills this in, and keeps it
 * until the node and the cache have been freed. */
struct dentry_hooks {
    struct ops *ops;
    struct fuse_session *fuse;
    const struct protocol *protocol;
    /* The invalidation queue for dentries, whose jobs may wait for a directory's lock. */
    struct invalidate_queue *names;
};

/* Creates the mount's dentry cache, hooks->ops->dentries, which the owner frees with
 * dentry_cache_free(). Call it before the first FUSE request. */
void dentry_hooks_install(struct dentry_hooks *hooks);

/* From now on, revokes the kernel's cached dentries and attributes when the node's lease on them
 * ends. Call it on the node's thread, before the first request. */
void dentry_hooks_start(struct dentry_hooks *hooks);

/* Returns true, and fills *ret, if this cluster node has a cache lease that covers `key`. If the
 * lease ends early, attr_grants_revoke() invalidates the attributes that depend on it. */
bool dentry_hooks_find_lease(const struct dentry_hooks *hooks, struct slice key,
                             struct fs_lease *ret);

#endif
