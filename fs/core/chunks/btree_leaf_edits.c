/* btree_leaf_edits: see btree_leaf_edits.h. */
#include "fs/core/chunks/btree_leaf_edits.h"
#include "fs/core/chunks/file_record.h"

#include <stdlib.h>

/* ---- changes of usage ---- */

static void note_change(struct leaf_edits *edits, const struct file_extent *extent, int64_t bytes)
{
    size_t count = edits->change_count;
    if (count > 0 && op_id_equal(&edits->changes[count - 1].chunk, &extent->chunk)) {
        edits->changes[count - 1].bytes += bytes;
        return;
    }
    ARRAY_RESERVE(edits->changes, count, edits->change_capacity, 64);
    edits->changes[edits->change_count++] =
        (struct usage_change){extent->chunk, extent->chunk_size, bytes};
}

void leaf_edits_count_top(struct leaf_edits *edits)
{
    const struct extent_map *map = edits->map;
    for (size_t i = 0; i < map->top.count; i++) {
        struct file_extent row = file_extent_of(&map->top.items[i]);
        if (row.chunk.sequence != 0)
            note_change(edits, &row, row.size);
    }
}

void leaf_edits_free(struct leaf_edits *edits)
{
    free(edits->changes);
    *edits = (struct leaf_edits){0};
}

void leaf_edits_count(struct leaf_edits *edits, struct slice rows)
{
    for (size_t i = 0; i < rows.size / FILE_EXTENT_SIZE; i++) {
        struct file_extent row = file_extent_row(rows, i);
        note_change(edits, &row, row.size);
    }
}

static int compare_changes(const void *a, const void *b)
{
    return op_id_compare(&((const struct usage_change *)a)->chunk,
                         &((const struct usage_change *)b)->chunk);
}

void leaf_edits_sort_changes(struct leaf_edits *edits)
{
    struct usage_change *changes = edits->changes;
    size_t kept = 0;
    if (edits->change_count > 1)
        qsort(changes, edits->change_count, sizeof *changes, compare_changes);
    for (size_t i = 0; i < edits->change_count; i++) {
        if (kept > 0 && op_id_equal(&changes[kept - 1].chunk, &changes[i].chunk))
            changes[kept - 1].bytes += changes[i].bytes;
        else
            changes[kept++] = changes[i];
    }
    edits->change_count = kept;
}

/* ---- the extent tree ---- */

static struct file_range offsets_of(struct key_range range)
{
    return (struct file_range){range.from.sequence, range.until.sequence};
}

static struct file_extent part_of(struct file_extent row, struct file_range range)
{
    uint64_t offset = max_u64(row.offset, range.offset);
    row.size = (uint32_t)(min_u64(row.offset + row.size, range.end) - offset);
    row.start += (uint32_t)(offset - row.offset);
    row.offset = offset;
    return row;
}

/* A range of a file whose extents are replaced: by `row`, or by a hole if `row` has no chunk. */
struct replacement {
    struct file_range range;
    struct file_extent row;
};

static bool next_replacement(const struct extent_map *map, struct file_range range,
                             struct replacement *ret)
{
    size_t top = extents_find(&map->top, range.offset),
           hole = holes_find(&map->holes, range.offset);
    if (range.offset >= range.end)
        return false;
    bool has_extent = top < map->top.count && map->top.items[top].offset < range.end;
    if (has_extent) {
        struct file_extent row = part_of(file_extent_of(&map->top.items[top]), range);
        *ret = (struct replacement){{row.offset, row.offset + row.size}, row};
        range.end = row.offset;
    }
    if (hole == map->holes.count ||
        max_u64(map->holes.items[hole].offset, range.offset) >= range.end)
        return has_extent;
    *ret = (struct replacement){.range = {max_u64(map->holes.items[hole].offset, range.offset),
                                          min_u64(map->holes.items[hole].end, range.end)}};
    return true;
}

static bool extents_touch(void *arg, struct key_range range)
{
    const struct leaf_edits *edits = arg;
    struct replacement replacement;
    return next_replacement(edits->map, offsets_of(range), &replacement);
}

static void append_row(struct buf *out, struct file_extent row)
{
    if (out->size > 0) {
        struct file_extent last = file_extent_row(buf_slice(out), out->size / FILE_EXTENT_SIZE - 1);
        if (file_extent_continues(&last, &row)) {
            last.size += row.size;
            row = last;
            out->size -= FILE_EXTENT_SIZE;
        }
    }
    file_extent_put(out, &row);
}

/* A cursor over the existing extents of a leaf that is being rewritten. */
struct old_rows {
    struct slice rows;
    size_t next;
    uint64_t offset;
};

/* Copies a leaf's existing extents up to the file offset `end` to `out`. */
static void keep_until(struct old_rows *old, uint64_t end, struct buf *out)
{
    size_t count = old->rows.size / FILE_EXTENT_SIZE, first = old->next;
    for (; old->next < count && file_row_end(old->rows, 0, old->next) <= end; old->next++)
        continue;
    if (old->next > first) { /* only the first may be cut, or continue the last row in `out` */
        append_row(
            out, part_of(file_extent_row(old->rows, first), (struct file_range){old->offset, end}));
        buf_append(out, old->rows.data + (first + 1) * FILE_EXTENT_SIZE,
                   (old->next - first - 1) * FILE_EXTENT_SIZE);
    }
    if (old->next < count && old->offset < end &&
        file_extent_row(old->rows, old->next).offset < end)
        append_row(out, part_of(file_extent_row(old->rows, old->next),
                                (struct file_range){old->offset, end}));
    old->offset = end;
}

/* Skips a leaf's extents up to the offset `end`, and subtracts them from their chunks' usage. */
static void drop_until(struct leaf_edits *edits, struct old_rows *old, uint64_t end)
{
    for (; old->next < old->rows.size / FILE_EXTENT_SIZE; old->next++) {
        struct file_extent row = file_extent_row(old->rows, old->next);
        if (row.offset < end)
            note_change(edits, &row,
                        -(int64_t)part_of(row, (struct file_range){old->offset, end}).size);
        if (row.offset + row.size > end)
            break;
    }
    old->offset = end;
}

static void extents_apply(void *arg, struct slice rows, struct key_range range, struct buf *out)
{
    struct leaf_edits *edits = arg;
    struct old_rows old = {.rows = rows};
    struct replacement next;
    for (struct file_range rest = offsets_of(range); next_replacement(edits->map, rest, &next);
         rest.offset = next.range.end) {
        keep_until(&old, next.range.offset, out);
        drop_until(edits, &old, next.range.end);
        if (next.row.chunk.sequence != 0)
            append_row(out, next.row);
    }
    keep_until(&old, UINT64_MAX, out);
}

struct tree_edits leaf_edits_of_extents(struct leaf_edits *edits)
{
    return (struct tree_edits){FILE_TREE_EXTENTS, extents_touch, extents_apply, edits};
}

/* ---- the usage tree ---- */

/* Returns the number of changes whose chunk comes before `key`. */
static size_t changes_before(const struct leaf_edits *edits, const struct op_id *key)
{
    size_t low = 0, high = edits->change_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (op_id_compare(&edits->changes[middle].chunk, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool usage_touches(void *arg, struct key_range range)
{
    return changes_before(arg, &range.from) < changes_before(arg, &range.until);
}

static void put_changed(struct leaf_edits *edits, struct chunk_usage usage, int64_t bytes,
                        struct buf *out)
{
    if (bytes < 0 && (uint64_t)-bytes > usage.referenced) {
        edits->is_inconsistent = true;
        return;
    }
    usage.referenced += (uint64_t)bytes;
    if (usage.referenced > 0)
        file_usage_put(out, &usage);
    else
        piece_list_add(edits->unused, op_to_public(usage.chunk), false);
}

static void usage_apply(void *arg, struct slice rows, struct key_range range, struct buf *out)
{
    struct leaf_edits *edits = arg;
    size_t next = 0, count = rows.size / FILE_USAGE_SIZE, end = changes_before(edits, &range.until);
    for (size_t i = changes_before(edits, &range.from); i < end; i++) {
        const struct usage_change *change = &edits->changes[i];
        struct chunk_usage usage = {.chunk = change->chunk, .size = change->size};
        for (; next < count; next++) {
            struct chunk_usage old = file_usage_row(rows, next);
            int order = op_id_compare(&old.chunk, &change->chunk);
            if (order > 0)
                break;
            if (order == 0)
                usage = old;
            else
                file_usage_put(out, &old);
        }
        put_changed(edits, usage, change->bytes, out);
    }
    if (next < count)
        buf_append(out, rows.data + next * FILE_USAGE_SIZE, (count - next) * FILE_USAGE_SIZE);
}

struct tree_edits leaf_edits_of_usage(struct leaf_edits *edits)
{
    return (struct tree_edits){FILE_TREE_USAGE, usage_touches, usage_apply, edits};
}
