/* Builds a tree from a walk; see tree_builder.h. */
#include "tree/tree_builder.h"

static uint32_t *count_at(struct tree_builder *builder, uint64_t depth)
{
    const uint32_t none = 0;
    assert(depth * sizeof none <= builder->counts.size);
    if (depth * sizeof none == builder->counts.size)
        buf_append(&builder->counts, &none, sizeof none);
    assert(builder->counts.blob != NULL);
    return (uint32_t *)(void *)builder->counts.blob->data + depth;
}

void tree_builder_init(struct tree_builder *builder, struct tree *tree)
{
    assert(tree->count == 1);
    *builder = (struct tree_builder){.tree = tree, .count = 1};
    sorter_init(&builder->by_depth, tree->scratch);
    *count_at(builder, 0) = 1;
}

bool tree_builder_add(struct tree_builder *builder, unsigned depth, const char *name,
                      const struct tree_entry *like)
{
    uint8_t key[sizeof(uint64_t)];
    struct tree_entry entry = *like;
    if (builder->count == TREE_ENTRIES_MAX)
        return false;
    builder->count++;
    entry.parent = *count_at(builder, depth - 1) - 1; /* its position within its depth */
    ++*count_at(builder, depth);
    SORTER_ADD(&builder->by_depth, sorter_key_of_u64(key, depth), BYTES_OF(entry), slice_str(name));
    return true;
}

void tree_builder_finish(struct tree_builder *builder)
{
    struct sorter_record record;
    uint64_t parent_depth = 0;
    uint32_t first_parent = TREE_TOP; /* the first entry at that depth */
    for (sorter_seal(&builder->by_depth); sorter_next(&builder->by_depth, &record);) {
        struct tree_entry entry;
        if (sorter_key_to_u64(record.key.data) > parent_depth + 1)
            first_parent += *count_at(builder, parent_depth++);
        struct slice name = sorter_value_take(record.value, &entry, sizeof entry);
        tree_add(builder->tree, first_parent + entry.parent, name, &entry);
    }
    sorter_clear(&builder->by_depth);
    buf_free(&builder->counts);
    tree_join_links(builder->tree);
}
