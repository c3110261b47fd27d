/* tree: hash trees in memory (Dynamo 4.7). A partition's tokens are cut into TREE_BUCKETS
 * equal ranges, so that a bucket is one range of TOYSTORE_TOKENS. Digests are combined by XOR: a
 * change is taken out and put in without reading anything else, and the order does not matter. */
#include "core/replica/tree.h"

#include "core/replica/token_range.h"
#include "core/replica/tree_priv.h"
#include "core/replica/merkle_tree_state.h"
#include "rules/chunk.h"

#include <stdlib.h>

struct trees *trees_new(void)
{
    struct trees *trees = base_alloc(sizeof *trees);
    pool_init(&trees->servings, tree_serving_size, RPC_INBOUND_MAX);
    return trees;
}

struct pool *tree_servings(struct core *core)
{
    return &core->trees->servings;
}

void trees_free(struct trees *trees)
{
    if (trees == NULL)
        return;
    for (uint32_t i = 0; i < 2 * trees->partitions; i++) {
        free(trees->slots[i].tree);
        free(trees->slots[i].rebuilt);
    }
    free(trees->slots);
    map_free(&trees->marked);
    for (size_t i = 0; i < trees->servings.capacity; i++)
        tree_serving_clear(trees->servings.objects[i]);
    pool_free(&trees->servings);
    free(trees);
}

void trees_size(struct core *core, uint32_t partitions)
{
    struct trees *trees = core->trees;
    if (trees->partitions == partitions)
        return;
    assert(trees->partitions == 0); /* Q is the cluster's, for ever */
    trees->partitions = partitions;
    trees->slots = base_alloc((size_t)2 * partitions * sizeof *trees->slots);
}

/* ---- digests ---- */

struct hash128 tree_digest(struct slice key, struct slice record)
{
    /* the key's own hash first: equal records under two keys must not cancel each other out */
    struct hash128 parts[2] = {hash128(key), chunk_hash(record)};
    return hash128(slice_of(parts, sizeof parts));
}

void token_encode(struct buf *out, const struct hash128 *digest, struct slice key)
{
    buf_reserve(out, sizeof digest->bytes + key.size);
    buf_append(out, digest->bytes, sizeof digest->bytes);
    buf_append(out, key.data, key.size);
}

bool token_decode(struct slice value, struct hash128 *ret_digest, struct slice *ret_key)
{
    size_t head = sizeof ret_digest->bytes;
    if (value.size < head)
        return false;
    memcpy(ret_digest->bytes, value.data, head);
    *ret_key = slice_of(value.data + head, value.size - head);
    return true;
}

struct hash128 token_damaged(const struct core *core, const struct hash128 *token)
{
    uint8_t bytes[sizeof token->bytes + sizeof core->id];
    memcpy(bytes, token->bytes, sizeof token->bytes);
    memcpy(bytes + sizeof token->bytes, &core->id, sizeof core->id);
    return hash128(slice_of(bytes, sizeof bytes));
}

bool tree_any_marked(const struct core *core)
{
    return core->trees->marked.count > 0;
}

size_t tree_marked_count(const struct core *core)
{
    return core->trees->marked.count;
}

size_t tree_marks(const struct core *core, struct hash128 *ret, size_t max)
{
    size_t count = 0;
    MAP_EACH(entry, &core->trees->marked)
    {
        if (count < max)
            memcpy(ret[count++].bytes, map_key(entry).data, sizeof ret->bytes);
    }
    return count;
}

bool tree_marked(const struct core *core, const struct hash128 *token)
{
    return tree_any_marked(core) &&
           map_get(&core->trees->marked, slice_of(token->bytes, sizeof token->bytes)) != NULL;
}

void tree_follow_mark(struct core *core, const struct hash128 *token, const struct hash128 *before,
                      const struct hash128 *after)
{
    struct hash128 mark = token_damaged(core, token);
    struct slice name = slice_of(token->bytes, sizeof token->bytes);
    if (after != NULL && memcmp(after, &mark, sizeof mark) == 0)
        map_put(&core->trees->marked, name, core);
    else if (before != NULL && memcmp(before, &mark, sizeof mark) == 0)
        map_remove(&core->trees->marked, name);
}

/* ---- the trees ---- */

void tree_apply(const struct trees *trees, struct tree **tree, const struct hash128 *token,
                const struct hash128 *before, const struct hash128 *after)
{
    /* TREE_BUCKETS buckets a partition: the ring cut that much finer. */
    uint32_t bucket = partition_of(token, trees->partitions * TREE_BUCKETS) % TREE_BUCKETS;
    const struct hash128 *changes[2] = {before, after};
    if (*tree == NULL)
        *tree = base_alloc(sizeof **tree);
    for (size_t i = 0; i < 2; i++) {
        if (changes[i] == NULL)
            continue;
        hash128_xor(&(*tree)->buckets[bucket], changes[i]);
        hash128_xor(&(*tree)->root, changes[i]);
    }
    (*tree)->count += (after != NULL);
    (*tree)->count -= (before != NULL);
}

void tree_update(struct core *core, struct slice key, const struct hash128 *token,
                 const struct hash128 *before, const struct hash128 *after)
{
    struct trees *trees = core->trees;
    tree_follow_mark(core, token, before, after);
    tree_apply(trees, &trees->slots[partition_of(token, trees->partitions)].tree, token, before,
               after);
    if (recount_is_running(core, RECOUNT_TREES))
        tree_rebuild_follow(core, key, token, before, after);
}

void tree_install(struct trees *trees, uint32_t partition, struct tree *tree)
{
    struct tree_slot *slot = &trees->slots[partition];
    if (slot->state != TREE_FOREIGN && tree != NULL)
        trees->typical_count[partition >= trees->partitions] = tree->count;
    trees->unknown_count -= slot->state >= TREE_UNKNOWN;
    free(slot->tree);
    slot->tree = tree;
    slot->state = TREE_CURRENT;
}

static const struct tree_slot *slot_of(const struct core *core, uint32_t partition)
{
    static const struct tree_slot empty;
    const struct trees *trees = core->trees;
    return partition < 2 * trees->partitions ? &trees->slots[partition] : &empty;
}

bool tree_is_known(const struct core *core, uint32_t partition)
{
    return slot_of(core, partition)->state < TREE_UNKNOWN;
}

uint32_t trees_unknown_count(const struct core *core)
{
    return core->trees->unknown_count;
}

struct hash128 tree_root(const struct core *core, uint32_t partition)
{
    const struct tree *tree = slot_of(core, partition)->tree;
    struct hash128 root = tree ? tree->root : (struct hash128){0};
    if (!tree_is_known(core, partition))
        hash128_xor(&root, &core->trees->salt);
    return root;
}

struct hash128 tree_bucket(const struct core *core, uint32_t partition, uint32_t bucket)
{
    const struct tree *tree = slot_of(core, partition)->tree;
    assert(tree_is_known(core, partition));
    return tree ? tree->buckets[bucket] : (struct hash128){0};
}

uint64_t tree_key_count(const struct core *core, uint32_t partition)
{
    const struct trees *trees = core->trees;
    const struct tree_slot *slot = slot_of(core, partition);
    if (slot->state < TREE_UNKNOWN)
        return slot->tree ? slot->tree->count : 0;
    if (slot->state == TREE_FOREIGN)
        return 1;
    return max_u64(trees->typical_count[partition >= trees->partitions], 1);
}

bool tree_is_deep(const struct core *core, uint32_t partition)
{
    return core->config.all_trees_deep ||
           tree_key_count(core, partition) > (uint64_t)TREE_BUCKETS * RANGE_LIST_KEYS;
}
