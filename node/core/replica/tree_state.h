/* tree_state: the hash trees in memory, as tree.c, tree_rebuild.c and tree_summary.c share them. */
#ifndef TOYSTORE_CORE_TREE_STATE_H
#define TOYSTORE_CORE_TREE_STATE_H

#include "core/replica/recount.h"

struct tree {
    uint64_t count;
    struct hash128 root, buckets[TREE_BUCKETS];
};

/* The state of a partition's Merkle tree. The higher it is, the sooner the tree is rebuilt. */
enum tree_state {
    TREE_CURRENT,
    TREE_UNVERIFIED, /* it is in use, and is rebuilt only to compare the two */
    TREE_UNKNOWN,    /* this state and the later ones: it has only the changes since the start */
    TREE_FOREIGN,    /* of a partition of other nodes, and therefore probably empty */
    TREE_AWAITED     /* a request has been refused for want of it */
};

struct tree_slot {
    enum tree_state state;
    struct tree *tree;    /* NULL: nothing in this partition */
    struct tree *rebuilt; /* the rows that the rebuild has passed, or NULL */
};

struct trees {
    uint32_t partitions;
    struct tree_slot *slots; /* twice as many: the later half is for coded chunks */
    struct map marked;       /* tokens of keys that were found damaged */
    struct pool servings;

    uint32_t rebuilding, rebuild_end; /* the partitions that are left of the recount's range */
    uint32_t unknown_count;
    uint64_t typical_count[2]; /* of a known tree in each half */
    struct hash128 salt;       /* makes unknown roots differ from all others */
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
