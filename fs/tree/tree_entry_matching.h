/* Matches the entries of two directory trees (directory_tree_table.h), by path or by FILEID. Pure.
 * Each function reads the trees in order, and sorts where it needs to. The caller frees the result.
 */
#ifndef TOYSTORE_FS_TREE_TREE_ENTRY_MATCHING_H
#define TOYSTORE_FS_TREE_TREE_ENTRY_MATCHING_H

#include "tree/directory_tree_table.h"

/* Maps each entry of `from` to the entry of `to` that has its path. */
struct entry_map pair_by_path(const struct tree *from, const struct tree *to);
/* Maps each entry of `from` to the first name in `to` of the file with its FILEID and type, and the
 * root to the root. Both trees are of one store. If several files have that FILEID, prefers the one
 * with the same name in the same directory. */
struct entry_map pair_by_file(const struct tree *from, const struct tree *to);
/* Maps the entries of `new` one to one to their earlier versions in `old`, by FILEID. A re-created
 * directory maps to the one that it replaced. Of a file's hard links, only the first is mapped.
 * Entries in `excluded`, which may be NULL, stay unmapped. */
struct entry_map pair_with_earlier(const struct tree *new, const struct tree *old,
                                   const struct entry_map *excluded);

/* Returns the entry of `old` that had the same name and file type as `entry` of `new`, or
 * TREE_NONE. `earlier` is the result of pair_with_earlier(). */
uint32_t pair_replaced(const struct tree *new, uint32_t entry, const struct tree *old,
                       const struct entry_map *earlier);

#endif
