/* The vfs nodes of some directories of a tree (tree/directory_tree_table.h), by the numbers of
 * their entries.
 *
 * A node takes memory, so a large tree cannot keep one for each directory. A directory that is not
 * cached is looked up again, one name at a time, from its nearest ancestor that is. */
#ifndef TOYSTORE_FS_CLIENT_SCAN_DIRECTORY_NODE_CACHE_H
#define TOYSTORE_FS_CLIENT_SCAN_DIRECTORY_NODE_CACHE_H

#include "tree/directory_tree_table.h"

enum { NODE_CACHE_SIZE = 1021, NODE_CACHE_RESULTS = 4 };

/* A direct-mapped cache from a directory's entry number to its vfs node. Starts zeroed. */
struct node_cache {
    struct {
        uint32_t entry;
        struct vfs_node *node;
    } slots[NODE_CACHE_SIZE];
    struct vfs_node *results[NODE_CACHE_RESULTS];
    size_t result_count;
};

/* The callbacks with which the cache looks up a directory that it lacks. */
struct node_source {
    struct vfs_node *top;
    uint32_t (*parent_of)(void *arg, uint32_t entry);
    /* Looks up the directory `entry` in `parent`, blocking, and returns a new reference. Does not
     * return after a failure. */
    struct vfs_node *(*look_up)(void *arg, struct vfs_node *parent, uint32_t entry);
    void *arg;
};

/* Returns the vfs_node of the directory with index `entry` in a scanned tree; a miss blocks on
 * lookups through `source`. Borrowed: only the last NODE_CACHE_RESULTS results stay valid. */
struct vfs_node *node_cache_get(struct node_cache *cache, struct node_source source,
                                uint32_t entry);
/* Caches `node` for the directory with index `entry` in a scanned tree. Takes the reference. */
void node_cache_put(struct node_cache *cache, uint32_t entry, struct vfs_node *node);
void node_cache_clear(struct node_cache *cache);

#endif
