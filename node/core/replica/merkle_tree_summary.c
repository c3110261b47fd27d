/* merkle_tree_summary: the hash trees as a section of the summary (core/shutdown_summary.h).
 *
 * The section has the number of partitions and the tokens of the corrupt copies. Each known tree
 * follows, with its partition, its number of keys, a bitmap of the buckets that are not zero, and
 * their digests. */
#include "core/replica/tree.h"
#include "core/replica/merkle_tree_state.h"
#include "core/view/view.h"

#include <stdlib.h>

static_assert(TREE_BUCKETS == 64, "the bitmap is one word");

static void put_tree(struct buf *out, uint32_t partition, const struct tree *tree)
{
    static const struct hash128 zero;
    uint64_t used = 0;
    for (unsigned i = 0; tree != NULL && i < TREE_BUCKETS; i++)
        used |= (uint64_t)(memcmp(&tree->buckets[i], &zero, sizeof zero) != 0) << i;
    wire_put_U32(out, partition);
    wire_put_U64(out, tree != NULL ? tree->count : 0);
    wire_put_U64(out, used);
    for (; used != 0; used &= used - 1)
        wire_put_HASH(out, tree->buckets[__builtin_ctzll(used)]);
}

void trees_save(const struct core *core, struct buf *out)
{
    const struct trees *trees = core->trees;
    wire_put_U32(out, trees->partitions);
    wire_put_U64(out, trees->marked.count);
    MAP_EACH(entry, &trees->marked)
    {
        struct hash128 token;
        memcpy(token.bytes, entry->key, sizeof token.bytes);
        wire_put_HASH(out, token);
    }
    for (uint32_t i = 0; i < 2 * trees->partitions; i++)
        if (tree_is_known(core, i))
            put_tree(out, i, trees->slots[i].tree);
}

static bool load_marks(struct core *core, struct cursor *cursor)
{
    uint64_t count;
    if (!wire_get_U64(cursor, &count))
        return false;
    for (struct hash128 token; count > 0 && wire_get_HASH(cursor, &token); count--) {
        struct hash128 mark = token_damaged(core, &token);
        tree_follow_mark(core, &token, NULL, &mark);
    }
    return count == 0;
}

static bool load_tree(struct trees *trees, struct cursor *cursor)
{
    struct tree tree = {0}, *copy = NULL;
    uint32_t partition;
    uint64_t used;
    if (!wire_get_U32(cursor, &partition) || partition >= 2 * trees->partitions ||
        !wire_get_U64(cursor, &tree.count) || !wire_get_U64(cursor, &used))
        return false;
    for (uint64_t left = used; left != 0; left &= left - 1) {
        struct hash128 *bucket = &tree.buckets[__builtin_ctzll(left)];
        if (!wire_get_HASH(cursor, bucket))
            return false;
        hash128_xor(&tree.root, bucket);
    }
    if (tree.count > 0 || used != 0) {
        copy = base_alloc(sizeof *copy);
        *copy = tree;
    }
    tree_install(trees, partition, copy);
    return true;
}

static void forget_trees(struct core *core)
{
    struct trees *trees = core->trees;
    for (uint32_t i = 0; i < 2 * trees->partitions; i++) {
        bool is_own = i < view_partition_count(core) && view_owner(core, i, core->id);
        trees->slots[i].state = is_own ? TREE_UNKNOWN : TREE_FOREIGN;
    }
    trees->unknown_count = 2 * trees->partitions;
    trees->salt = hash128(slice_of(core->session.bytes, sizeof core->session.bytes));
}

void trees_load(struct core *core, struct slice section)
{
    struct cursor cursor = cursor_of(section);
    uint32_t partitions;
    forget_trees(core);
    if (!wire_get_U32(&cursor, &partitions) || partitions != core->trees->partitions ||
        !load_marks(core, &cursor))
        return;
    while (cursor.at < cursor.end && load_tree(core->trees, &cursor))
        continue;
}
