/* The files that the receiver lacks; see needs.h. */
#include "mirror/format/needs.h"

#include "client/codec.h"

#include <stdlib.h>

void needs_add(struct needs *needs, uint32_t entry, uint64_t offset)
{
    bool grows = needs->entries.count == needs->entries.capacity;
    entry_list_add(&needs->entries, entry);
    if (grows || needs->offsets == NULL)
        needs->offsets = base_realloc(needs->offsets, needs->entries.capacity * sizeof offset);
    needs->offsets[needs->entries.count - 1] = offset;
}

void needs_free(struct needs *needs)
{
    free(needs->entries.items);
    free(needs->offsets);
    *needs = (struct needs){0};
}

void needs_encode(const struct needs *needs, struct buf *out)
{
    for (size_t i = 0; i < needs->entries.count; i++) {
        wire_put_U64(out, needs->entries.items[i]);
        wire_put_U64(out, needs->offsets[i]);
    }
}

bool needs_decode(struct slice bytes, const struct tree *tree, struct needs *ret)
{
    struct cursor cursor = cursor_of(bytes);
    *ret = (struct needs){0};
    for (uint32_t previous = TREE_TOP; cursor_has_more(&cursor);) {
        uint32_t entry = (uint32_t)take_number(&cursor, tree->count - 1);
        if (entry <= previous || !S_ISREG(tree->entries[entry].attr.mode))
            return false;
        needs_add(ret, entry, take_number(&cursor, tree->entries[entry].attr.size));
        previous = entry;
    }
    return !cursor.bad;
}
