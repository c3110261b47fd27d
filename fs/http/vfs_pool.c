/* A pool of vfs instances, one for each request in progress; see vfs_pool.h. */
#include "http/vfs_pool.h"

#include "embed/embedded_store_backend.h"

enum { QUORUM_TIMEOUT_MS = 5000 };

void vfs_pool_init(struct vfs_pool *pool, struct toystore **node, struct vfs_config config)
{
    *pool = (struct vfs_pool){.node = node, .config = config};
    fs_memory_init(&pool->memory);
    pool->config.face = backend_node(node);
    pool->config.face.memory = &pool->memory;
    pool->config.quotas = VFS_QUOTAS_ENFORCE;
    pool->config.timeout_ms = QUORUM_TIMEOUT_MS;
}

struct vfs *vfs_pool_take(struct vfs_pool *pool)
{
    return pool->idle_count > 0 ? pool->idle[--pool->idle_count] : vfs_new(&pool->config);
}

void vfs_pool_give(struct vfs_pool *pool, struct vfs *vfs)
{
    if (*pool->node == NULL)
        vfs_abandon(vfs);
    else if (pool->idle_count < VFS_POOL_IDLE_MAX)
        pool->idle[pool->idle_count++] = vfs;
    else
        vfs_free(vfs, NULL, NULL);
}

void vfs_pool_abandon(struct vfs_pool *pool)
{
    while (pool->idle_count > 0)
        vfs_abandon(pool->idle[--pool->idle_count]);
}
