/* Tables of fixed-size rows that can spill to disk; see scratch_file_table.h. */
#include "tree/scratch_file_table.h"

static const uint32_t no_entry = TREE_NONE;

void scratch_rows_get(const struct scratch_rows *rows, uint64_t index, void *ret)
{
    if (index < rows->count)
        scratch_read(rows->scratch, &rows->array, index * rows->row_size, ret, rows->row_size);
    else
        memcpy(ret, rows->blank, rows->row_size);
}

void scratch_rows_add(struct scratch_rows *rows, const void *row)
{
    scratch_append(rows->scratch, &rows->array, row, rows->row_size);
    rows->count++;
}

void scratch_rows_set(struct scratch_rows *rows, uint64_t index, const void *row)
{
    while (rows->count < index)
        scratch_rows_add(rows, rows->blank);
    if (index == rows->count)
        scratch_rows_add(rows, row);
    else
        scratch_write(rows->scratch, &rows->array, index * rows->row_size, row, rows->row_size);
}

void scratch_rows_free(struct scratch_rows *rows)
{
    scratch_array_free(rows->scratch, &rows->array);
    rows->count = 0;
}

/* ---- tables of entry numbers ---- */

struct entry_map entry_map_new(struct scratch *scratch)
{
    return (struct entry_map){SCRATCH_ROWS_OF(scratch, no_entry)};
}

uint32_t entry_map_get(const struct entry_map *map, uint32_t entry)
{
    uint32_t value;
    scratch_rows_get(&map->rows, entry, &value);
    return value;
}

void entry_map_set(struct entry_map *map, uint32_t entry, uint32_t value)
{
    assert(entry != TREE_NONE);
    if (value != TREE_NONE || entry < map->rows.count)
        scratch_rows_set(&map->rows, entry, &value);
}

void entry_map_free(struct entry_map *map)
{
    scratch_rows_free(&map->rows);
}

struct entry_list entry_list_new(struct scratch *scratch)
{
    return (struct entry_list){SCRATCH_ROWS_OF(scratch, no_entry)};
}

void entry_list_add(struct entry_list *list, uint32_t entry)
{
    scratch_rows_add(&list->rows, &entry);
}

uint32_t entry_list_at(const struct entry_list *list, size_t index)
{
    uint32_t entry;
    assert(index < list->rows.count);
    scratch_rows_get(&list->rows, index, &entry);
    return entry;
}

void entry_list_free(struct entry_list *list)
{
    scratch_rows_free(&list->rows);
}
