/* vfs_pool: gives each request of a server a vfs of its own. An idle vfs is kept for the next
 * request, and keeps working meanwhile: it stores directory times in batches, reports quota usage,
 * and deletes replaced data once no open file keeps it. */
#ifndef TOYSTORE_FS_HTTP_VFS_POOL_H
#define TOYSTORE_FS_HTTP_VFS_POOL_H

#include "fs/core/store/memory_budget.h"
#include "vfs/vfs.h"

enum { VFS_POOL_IDLE_MAX = 32 };

struct vfs_pool {
    struct toystore **node;
    struct vfs_config config;
    struct fs_memory memory; /* the memory budget for file data, shared by all transfers */
    struct vfs *idle[VFS_POOL_IDLE_MAX];
    size_t idle_count;
};

/* Initializes an empty pool whose vfs instances use *node. *node must become NULL when the node is
 * freed. The pool fills in the store backend (`face`) and the timeout of `config`, and enforces
 * quotas. */
void vfs_pool_init(struct vfs_pool *pool, struct toystore **node, struct vfs_config config);
struct vfs *vfs_pool_take(struct vfs_pool *pool);
/* Returns `vfs` to the pool for reuse, or frees it if the pool is full or the node has been freed.
 * No call may be in progress on `vfs`, and no file open. */
void vfs_pool_give(struct vfs_pool *pool, struct vfs *vfs);
/* Frees the pool's idle vfs instances. Call it after the node has been freed. */
void vfs_pool_abandon(struct vfs_pool *pool);

#endif
