/* A direct-mapped cache of directory nodes; see directory_node_cache.h. */
#include "client/scan/directory_node_cache.h"

void node_cache_put(struct node_cache *cache, uint32_t entry, struct vfs_node *node)
{
    vfs_node_unref(cache->slots[entry % NODE_CACHE_SIZE].node);
    cache->slots[entry % NODE_CACHE_SIZE].entry = entry;
    cache->slots[entry % NODE_CACHE_SIZE].node = node;
}

struct vfs_node *node_cache_get(struct node_cache *cache, struct node_source source, uint32_t entry)
{
    struct buf missing = {0}; /* a stack of entries */
    for (; entry != TREE_TOP && cache->slots[entry % NODE_CACHE_SIZE].entry != entry;
         entry = source.parent_of(source.arg, entry))
        buf_append(&missing, &entry, sizeof entry);
    struct vfs_node *node =
        entry == TREE_TOP ? source.top : cache->slots[entry % NODE_CACHE_SIZE].node;
    while (missing.size > 0) {
        missing.size -= sizeof entry;
        memcpy(&entry, buf_slice(&missing).data + missing.size, sizeof entry);
        node = source.look_up(source.arg, node, entry);
        node_cache_put(cache, entry, node);
    }
    buf_free(&missing);
    struct vfs_node **result = &cache->results[cache->result_count++ % NODE_CACHE_RESULTS];
    vfs_node_ref(node);
    vfs_node_unref(*result);
    return *result = node;
}

void node_cache_clear(struct node_cache *cache)
{
    for (size_t i = 0; i < NODE_CACHE_SIZE; i++)
        vfs_node_unref(cache->slots[i].node);
    for (size_t i = 0; i < NODE_CACHE_RESULTS; i++)
        vfs_node_unref(cache->results[i]);
    *cache = (struct node_cache){0};
}
