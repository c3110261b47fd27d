/* Finds the entries of two trees (tree.h) that belong together. Pure. Each function reads the trees
 * in order, and sorts where it needs to. The caller frees the result. */
#ifndef TOYSTORE_FS_TREE_PAIRING_H
#define TOYSTORE_FS_TREE_PAIRING_H

#include "tree/tree.h"

/* Maps each entry of `from` to the entry of `to` that has its path. */
struct entry_map pair_by_path(const struct tree *from, const struct tree *to);
/* Maps each entry of `from` to the primary of the object of `to` that has its FILEID and its kind,
 * and the top to the top. Both trees are of one store. Where several objects have that FILEID, the
 * one with the same name in the same directory comes first. */
struct entry_map pair_by_file(const struct tree *from, const struct tree *to);
/* Maps each primary of `new` to the primary of `old` that it continues, so that no two have the
 * same. That is the one with its FILEID, or else a directory that it has replaced. The entries that
 * `excluded` (or NULL) maps to something continue nothing. */
struct entry_map pair_with_earlier(const struct tree *new, const struct tree *old,
                                   const struct entry_map *excluded);

/* Returns the entry of `old` that had the name and the kind of `entry` of `new`, or TREE_NONE.
 * `earlier` is from pair_with_earlier(). */
uint32_t pair_replaced(const struct tree *new, uint32_t entry, const struct tree *old,
                       const struct entry_map *earlier);

#endif
