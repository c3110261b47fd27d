/* merkle_tree_state: the in-memory Merkle trees of the partitions, and the state of their rebuild.
 */
#ifndef TOYSTORE_CORE_REPLICA_MERKLE_TREE_STATE_H
#define TOYSTORE_CORE_REPLICA_MERKLE_TREE_STATE_H

#include "core/replica/index_counter_rebuild.h"

struct tree {
    uint64_t count;
    struct hash128 root, buckets[TREE_BUCKETS];
};

/* The state of a partition's Merkle tree. The higher it is, the sooner the tree is rebuilt. */
enum tree_state {
    TREE_CURRENT,
    TREE_UNVERIFIED, /* the tree is in use, and is rebuilt only to verify it */
    /* In this state and the next two, the tree has only the changes since the start. */
    TREE_UNKNOWN,
    TREE_FOREIGN, /* unknown, but probably empty: the partition belongs to other nodes */
    TREE_AWAITED  /* unknown, and a request was refused because it needs the tree */
};

struct tree_slot {
    enum tree_state state;
    struct tree *tree;    /* the partition's Merkle tree; NULL if the partition is empty */
    struct tree *rebuilt; /* new tree of the rows that a rebuild has scanned so far, or NULL */
};

struct trees {
    uint32_t partitions;
    /* 2 * `partitions` slots; the second half is for erasure-coded chunks. */
    struct tree_slot *slots;
    struct map marked; /* set of the tokens of keys whose local copy is corrupt */
    struct pool servings;

    /* The running rebuild has yet to finish the partitions [rebuilding, rebuild_end). */
    uint32_t rebuilding, rebuild_end;
    uint32_t unknown_count;
    /* Key count of a known tree in each half of `slots`, as an estimate for unknown trees. */
    uint64_t typical_count[2];
    struct hash128 salt; /* makes the root hash of an unknown tree differ from all others */
};

/* Replaces a key's digest `before` with `after` in a Merkle tree; either may be NULL. Allocates
 * *tree if it is NULL. */
void tree_apply(const struct trees *trees, struct tree **tree, const struct hash128 *token,
                const struct hash128 *before, const struct hash128 *after);
void tree_follow_mark(struct core *core, const struct hash128 *token, const struct hash128 *before,
                      const struct hash128 *after);
/* Makes `tree`, which may be NULL, the current tree of the partition. */
void tree_install(struct trees *trees, uint32_t partition, struct tree *tree);
void tree_rebuild_follow(struct core *core, struct slice key, const struct hash128 *token,
                         const struct hash128 *before, const struct hash128 *after);

#endif
