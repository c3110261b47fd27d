/* btree_leaf_edits: the changes that a merge (chunks/extent_map_merge.h) makes to the leaf pages of
 * a file's B-trees. In the extent tree, the top layer and the holes of a map replace what they
 * overlap. In the usage tree, the counts change by the extents that this has added and removed. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_BTREE_LEAF_EDITS_H
#define TOYSTORE_FS_CORE_CHUNKS_BTREE_LEAF_EDITS_H

#include "fs/core/chunks/btree_page_edit.h"

struct usage_change {
    struct op_id chunk;
    uint32_t size;
    int64_t bytes; /* change in the number of the chunk's bytes that the file uses */
};

/* The changes in chunk usage during a map_merge(). Set `map` and `unused`, and zero the rest. */
struct leaf_edits {
    const struct extent_map *map;
    struct usage_change *changes;
    size_t change_count, change_capacity;
    struct piece_list *unused; /* output: the chunks of which the file no longer uses any byte */
    bool is_inconsistent; /* true if a chunk's count of used bytes would have become negative */
};

void leaf_edits_free(struct leaf_edits *edits);
/* Adds the map's recent extents (map->top) to the used bytes of their chunks. The next function
 * does so for the extents in a leaf page's `rows`. */
void leaf_edits_count_top(struct leaf_edits *edits);
void leaf_edits_count(struct leaf_edits *edits, struct slice rows);
struct tree_edits leaf_edits_of_extents(struct leaf_edits *edits);
/* Sorts the pending changes of chunk usage and sums them per chunk, for leaf_edits_of_usage(). */
void leaf_edits_sort_changes(struct leaf_edits *edits);
struct tree_edits leaf_edits_of_usage(struct leaf_edits *edits);

#endif
