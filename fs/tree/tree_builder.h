/* Turns the entries of a depth-first walk in name order (walker.h) into a tree
 * (directory_tree_table.h). Pure.
 *
 * Such a walk visits the entries of each depth in the order of the tree's numbers, so a stable sort
 * by depth is all that it takes. */
#ifndef TOYSTORE_FS_TREE_TREE_BUILDER_H
#define TOYSTORE_FS_TREE_TREE_BUILDER_H

#include "base/external_sorter.h"
#include "tree/directory_tree_table.h"

struct tree_builder {
    struct tree *tree;
    struct sorter by_depth;
    struct buf counts; /* uint32_t: the entries so far at each depth */
    uint32_t count;
};

/* Begins to fill `tree`, which must have only its root directory. */
void tree_builder_init(struct tree_builder *builder, struct tree *tree);
/* Adds an entry of the directory that was added last at `depth` - 1; the top has depth 0. Returns
 * false if the tree has TREE_ENTRIES_MAX entries already. */
bool tree_builder_add(struct tree_builder *builder, unsigned depth, const char *name,
                      const struct tree_entry *like);
/* Completes the tree, with its hard links, and frees the builder. */
void tree_builder_finish(struct tree_builder *builder);

#endif
