/* Tables of fixed-size rows in a scratch space (base/scratch_file.h), for facts about each entry of
 * a tree. Access in about ascending or descending order is cheap. */
#ifndef TOYSTORE_FS_TREE_SCRATCH_FILE_TABLE_H
#define TOYSTORE_FS_TREE_SCRATCH_FILE_TABLE_H

#include "base/scratch_file.h"

/* A table of fixed-size rows that can spill to disk. A row that has never been set equals `blank`.
 * A zeroed table is empty, and can be freed. */
struct scratch_rows {
    struct scratch *scratch;
    const void *blank;
    size_t row_size;
    uint64_t count; /* number of rows: the highest index that has been set, plus 1 */
    struct scratch_array array;
};

/* Returns an empty table for rows of the type of `blank_row`, which is a static object. */
#define SCRATCH_ROWS_OF(space, blank_row)                                                          \
    ((struct scratch_rows){                                                                        \
        .scratch = (space), .blank = &(blank_row), .row_size = sizeof(blank_row)})

void scratch_rows_get(const struct scratch_rows *rows, uint64_t index, void *ret);
void scratch_rows_set(struct scratch_rows *rows, uint64_t index, const void *row);
void scratch_rows_add(struct scratch_rows *rows, const void *row);
/* Frees the rows. The table is then empty and can be reused. */
void scratch_rows_free(struct scratch_rows *rows);

/* ---- tables of entry numbers (directory_tree_table.h) ---- */

#define TREE_NONE UINT32_MAX

/* Maps the entry numbers of a tree to entries of the same or another tree. Unset values are
 * TREE_NONE. */
struct entry_map {
    struct scratch_rows rows;
};

struct entry_map entry_map_new(struct scratch *scratch);
/* Returns the value of `entry`, or TREE_NONE if it has none or is itself TREE_NONE. */
uint32_t entry_map_get(const struct entry_map *map, uint32_t entry);
void entry_map_set(struct entry_map *map, uint32_t entry, uint32_t value);
void entry_map_free(struct entry_map *map);

static inline bool entry_map_has(const struct entry_map *map, uint32_t entry)
{
    return entry_map_get(map, entry) != TREE_NONE;
}

/* A growing list of tree entry numbers, in a scratch space. */
struct entry_list {
    struct scratch_rows rows;
};

struct entry_list entry_list_new(struct scratch *scratch);
void entry_list_add(struct entry_list *list, uint32_t entry);
uint32_t entry_list_at(const struct entry_list *list, size_t index);
/* Frees the contents. The list is then empty and can be reused. */
void entry_list_free(struct entry_list *list);

static inline size_t entry_list_count(const struct entry_list *list)
{
    return (size_t)list->rows.count;
}

#endif
