/* dentry_cache: lets the kernel cache the entries of busy directories under this node's leases, so
 * that a path walk through them sends no LOOKUP. A system call that starts after a directory has
 * changed never uses its old entry; dentry_cache.c explains how.
 *
 * Everything runs on the node's thread, except config.expire. Times are in nanoseconds of
 * config.now_ns. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_DENTRY_CACHE_H
#define TOYSTORE_FS_MOUNT_FUSE_DENTRY_CACHE_H

#include "mount/calling_process.h"
#include "fs/core/store/store_interface.h"

#include "base/waitq.h"
#include "core/lease/external_cache_leases.h"

enum {
    /* The timeout of a cached entry. Attributes are requested again every 20 ms anyway, so a longer
     * one would save nothing, and this bounds the wait for an expiry that is blocked. */
    DENTRY_TIMEOUT_MS = 100,
    /* Lookups within DENTRY_TIMEOUT_MS that make a directory worth caching. */
    DENTRY_BUSY_LOOKUPS = 16
};

/* A kernel dentry: a name in the directory with the node id `parent`. */
struct dentry_name {
    uint64_t parent;
    char name[TOYSTORE_COMPONENT_SIZE_MAX + 1];
};

/* Builds a dentry_name from the directory's node id `parent` and `name`. A name that is too long to
 * exist is truncated. */
struct dentry_name dentry_name_of(uint64_t parent, struct slice name);

struct dentry_cache_config {
    struct store_face face; /* the store backend, used for its clock and timers */
    /* Returns true, with the entry's name and its lease, if the directory `node` in `parent` may be
     * cached now. The lease must cover the version that the kernel is about to get. */
    bool (*find_lease)(void *arg, uint64_t parent, uint64_t node, struct dentry_name *ret_name,
                       struct entry_lease *ret_lease);
    /* Invalidates the kernel's attributes of a node, without blocking. */
    void (*invalidate)(void *arg, uint64_t node);
    /* Expires an entry in the kernel, and returns 0 or -errno. May block on the parent's lock. */
    int (*expire)(void *arg, const struct dentry_name *entry);
    /* Runs `call` on another thread, and later `done` on this one. May skip `call`. */
    void (*offload)(void *arg, void (*call)(void *job), void (*done)(void *job), void *job);
    /* Returns true if the thread that made a FUSE request has run since the reply, like
     * caller_has_resumed(). */
    bool (*has_resumed)(struct caller_progress *caller);
    void *arg;
};

struct dentry_cache;
struct dentry_cache *dentry_cache_new(const struct dentry_cache_config *config);
/* Frees the cache, and calls its waiters with -EIO. No offloaded call may be running. */
void dentry_cache_free(struct dentry_cache *cache);

/* Counts a LOOKUP by `thread` that has found the directory `node` in `parent`, and returns the
 * entry timeout for the reply in seconds; 0: the kernel must not cache the entry. */
double dentry_cache_grant(struct dentry_cache *cache, uint64_t parent, uint64_t node,
                          uint32_t thread);

/* Notes a request from `thread`, which shows that it has processed its earlier replies. */
void dentry_cache_note_request(struct dentry_cache *cache, uint32_t thread);

/* Notes that the kernel is about to move the entry `from` to `to` for `thread`, and to keep its
 * timeout. With `exchange`, the entry `to` also moves to `from`. Call it before the reply. */
void dentry_cache_note_rename(struct dentry_cache *cache, const struct dentry_name *from,
                              const struct dentry_name *to, bool exchange, uint32_t thread);

/* Revokes the kernel's cached dentries that depend on a lease that has ended. `hash` is the hash of
 * the entry's key or of the leased key (struct entry_lease). Does not block. */
void dentry_cache_revoke(struct dentry_cache *cache, uint64_t hash);
/* Revokes all dentries that the kernel was allowed to cache. */
void dentry_cache_revoke_all(struct dentry_cache *cache);

/* Returns true if every dentry that the kernel was allowed to cache has expired. */
bool dentry_cache_is_empty(const struct dentry_cache *cache);

/* Returns true if the kernel may have an outdated entry in the directory `node`. The kernel must
 * then not cache the directory's attributes, and its GETATTR must wait. */
bool dentry_cache_blocks(const struct dentry_cache *cache, uint64_t node);

/* Starts expiring the outdated entries in `node`. Calls `done`, never before returning, when that
 * may have finished; the caller checks dentry_cache_blocks() again. */
void dentry_cache_wait(struct dentry_cache *cache, uint64_t node, waitq_fn *done, void *arg);

#endif
