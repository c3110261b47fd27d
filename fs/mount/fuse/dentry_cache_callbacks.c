/* dentry_cache_callbacks: see dentry_cache_callbacks.h. This file decides which entries the kernel
 * may cache. */
#include "mount/fuse/dentry_cache_callbacks.h"
#include "fs/core/inodes/inode.h"
#include "mount/fuse/dentry_cache.h"
#include "mount/notify/inotify_for_remote_changes.h"
#include "mount/procfs_access.h"

#include "io/lease_recall_callback.h"
#include "embed/node_thread.h"

#include <unistd.h>

/* Returns true if this mount can take back a cached entry. Without FUSE_EXPIRE_ONLY it could only
 * remove the entry, which unmounts what is mounted there. With -o export, the kernel reaches
 * entries without walking a path. /proc must show when a caller has resumed. */
static bool can_revoke(const struct dentry_hooks *hooks)
{
    return hooks->protocol->expire_only && !hooks->ops->exports && proc_matches_pids();
}

static bool find_lease(void *arg, uint64_t parent, uint64_t node, struct dentry_name *ret_name,
                       struct entry_lease *ret_lease)
{
    const struct dentry_hooks *hooks = arg;
    const struct ops *ops = hooks->ops;
    const struct inode *inode = inode_get(ops->fs, node);
    if (!can_revoke(hooks) || inode == NULL || inode->control != CONTROL_NONE)
        return false;
    struct slice key = inode_key(inode);
    *ret_name = dentry_name_of(parent, key_last_of(key));
    return dir_dentry_current_node(ops->fs, parent, key) == node &&
           lease_hook_find(ops->node->driver, key, ret_lease) &&
           op_equal(&ret_lease->version, &inode->seen.op) &&
           notify_allow_caching(ops->notify, DENTRY_TIMEOUT_MS);
}

/* Invalidates the kernel's attributes of a node, unless the file system has been unmounted. */
static void invalidate_attributes(void *arg, uint64_t node)
{
    const struct dentry_hooks *hooks = arg;
    if (fuse_session_fd(hooks->fuse) >= 0)
        fuse_lowlevel_notify_inval_inode(hooks->fuse, node, -1, 0);
}

/* Expires an entry. libfuse's function for this has a different signature in different versions, so
 * we write the message ourselves. */
static int expire_entry(void *arg, const struct dentry_name *entry)
{
    const struct dentry_hooks *hooks = arg;
    uint8_t message[PROTOCOL_EXPIRY_HEAD_SIZE + sizeof entry->name];
    size_t size = protocol_expire_entry(entry->parent, entry->name, message);
    return write(fuse_session_fd(hooks->fuse), message, size) < 0 ? -errno : 0;
}

static void offload(void *arg, void (*call)(void *job), void (*done)(void *job), void *job)
{
    const struct dentry_hooks *hooks = arg;
    invalidate_call(hooks->names, call, done, job);
}

void dentry_hooks_install(struct dentry_hooks *hooks)
{
    const struct dentry_cache_config config = {.face = hooks->ops->face,
                                               .find_lease = find_lease,
                                               .invalidate = invalidate_attributes,
                                               .expire = expire_entry,
                                               .offload = offload,
                                               .has_resumed = caller_has_resumed,
                                               .arg = hooks};
    hooks->ops->dentries = dentry_cache_new(&config);
}

bool dentry_hooks_find_lease(const struct dentry_hooks *hooks, struct slice key,
                             struct fs_lease *ret)
{
    struct entry_lease lease;
    if (!lease_hook_find(hooks->ops->node->driver, key, &lease))
        return false;
    *ret = (struct fs_lease){
        lease.version, lease.until_us * 1000, {lease.key_hash, lease.leased_hash}};
    return true;
}

static void hooks_on_lease_ended(void *arg, uint64_t hash)
{
    const struct ops *ops = arg;
    if (hash == LEASE_HOOK_ALL)
        dentry_cache_revoke_all(ops->dentries);
    else
        dentry_cache_revoke(ops->dentries, hash);
    attr_grants_revoke(ops->fs, hash == LEASE_HOOK_ALL ? FS_ALL_LEASES : hash);
}

void dentry_hooks_start(struct dentry_hooks *hooks)
{
    lease_hook_set(hooks->ops->node->driver, hooks_on_lease_ended, hooks->ops);
}
