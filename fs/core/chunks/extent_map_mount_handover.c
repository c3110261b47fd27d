/* extent_map_mount_handover: see extent_map_mount_handover.h.
 *
 * An older release knows only maps whose pages are all in memory, and the state has them inline.
 * That form is written for as long as such a release can follow. Otherwise the state has one empty
 * page, and ends with the roots of the trees. */
#include "fs/core/chunks/extent_map_mount_handover.h"

#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/extent_map_merge.h"

#include <stdlib.h>

void segment_table_free(struct segment_table *table)
{
    segments_free(&table->all);
    map_free_with_values(&table->numbers);
}

/* Serializes the segment `written`; or deserializes one and returns it, or NULL if malformed. */
static struct segment *describe(struct state_io *io, struct fs *fs, const struct segment *written)
{
    struct segment own = written ? *written : (struct segment){0}, *read = NULL;
    struct state_group group = state_begin(io);
    assert(own.state != SEGMENT_SENDING);
    bool is_stored = state_number(io, own.state == SEGMENT_STORED) != 0;
    struct slice bytes = state_bytes(io, slice_of(own.data, is_stored ? 0 : own.size));
    state_op(io, &own.file);
    state_op(io, &own.chunk);
    STATE_FIELD(io, own.size);
    STATE_FIELD(io, own.checksum);
    STATE_FIELD(io, own.synced);
    STATE_FIELD(io, own.page);
    STATE_FIELD(io, own.named);
    bool is_deleted_with_map = state_number(io, own.unnamed != NULL) != 0;
    if (written == NULL && state_require(io, is_stored ? !op_none(&own.chunk) : bytes.size > 0))
        read = is_stored ? segment_of_chunk(&own.file, &own.chunk, own.size, own.checksum)
                         : segment_of_bytes(bytes);
    if (read && is_stored) {
        read->synced = own.synced;
        read->page = own.page;
        read->named = own.named;
        read->unnamed = is_deleted_with_map ? &fs->chunks->unnamed : NULL;
    }
    state_end(io, group);
    return read;
}

static void write_segment(struct state_io *io, struct segment_table *table, struct segment *segment)
{
    uintptr_t address = (uintptr_t)segment;
    struct slice key = slice_of(&address, sizeof address);
    const size_t *number = map_get(&table->numbers, key);
    state_number(io, number ? *number : 0);
    if (number)
        return;
    segments_add(&table->all, segment);
    map_put(&table->numbers, key, base_copy(&table->all.count, sizeof table->all.count));
    describe(io, table->fs, segment);
}

/* Deserializes a segment reference. Returns the segment, owned by `table`, or NULL if malformed. */
static struct segment *read_segment(struct state_io *io, struct segment_table *table)
{
    uint64_t number = state_number(io, 0);
    if (!state_require(io, number <= table->all.count))
        return NULL;
    if (number > 0)
        return table->all.items[number - 1];
    struct segment *segment = describe(io, table->fs, NULL);
    if (segment == NULL)
        return NULL;
    segments_add(&table->all, segment);
    segment_unref(segment);
    return table->all.items[table->all.count - 1];
}

static void write_extents(struct state_io *io, struct segment_table *table,
                          const struct extent *extents, size_t count)
{
    state_count(io, count);
    for (size_t i = 0; i < count; i++) {
        state_number(io, extents[i].offset);
        state_number(io, extents[i].size);
        state_number(io, extents[i].start);
        write_segment(io, table, extents[i].segment);
    }
}

static void read_extents(struct state_io *io, struct segment_table *table, struct extents *ret)
{
    uint64_t end = 0;
    for (size_t count = state_count(io, 0); count > 0; count--) {
        uint64_t offset = state_number(io, 0), size = state_number(io, 0);
        uint64_t start = state_number(io, 0);
        struct segment *segment = read_segment(io, table);
        if (segment == NULL ||
            !state_require(io, offset >= end && offset < FILE_SIZE_MAX && size > 0 &&
                                   start <= segment->size && size <= segment->size - start))
            return;
        extents_write(ret, offset, (uint32_t)size, segment, (uint32_t)start);
        end = offset + size;
    }
}

/* ---- pages inline ---- */

static bool has_pages_inline(const struct fs *fs, const struct extent_map *map)
{
    return !map_is_indexed(fs, map) &&
           page_tree_cover((struct tree_reader){&map->pages, map->cache, NULL},
                           (struct file_range){0, UINT64_MAX});
}

/* Serializes a page of extents. If holes were punched in it, it is marked as not stored. */
static void write_page(struct state_io *io, struct segment_table *table,
                       const struct extent_map *map, const struct file_page *page,
                       const struct extents *extents)
{
    write_extents(io, table, extents->items, extents->count);
    bool is_stored = page != NULL && extents->bytes == page->summary.bytes;
    state_number(io, is_stored && extent_map_pages_are_durable(map));
    state_number(io, is_stored);
    if (!is_stored)
        return;
    struct toystore_op name = op_to_public(page->page);
    struct segment *stored = segment_of_chunk(page_cache_file(map->cache), &name,
                                              (uint32_t)file_page_size(page), page->checksum);
    stored->page = true;
    stored->synced = extent_map_pages_are_durable(map);
    write_segment(io, table, stored);
    segment_unref(stored);
}

static void write_pages(struct state_io *io, struct segment_table *table,
                        const struct extent_map *map)
{
    const struct extent_map under = {.holes = map->holes, .pages = map->pages, .cache = map->cache};
    size_t count = page_tree_page_count(&map->pages), filled = 0;
    struct extents *lists = base_alloc((count + 1) * sizeof *lists);
    struct extent piece;
    for (size_t i = 0; i < count; i++) {
        struct page_summary summary = page_tree_page(&map->pages, i).summary;
        for (uint64_t at = summary.first.sequence;
             extent_map_piece(&under, at, summary.end, &piece); at = piece.offset + piece.size)
            extents_write(&lists[i], piece.offset, piece.size, piece.segment, piece.start);
        filled += lists[i].count > 0;
    }
    state_count(io, filled);
    for (size_t i = 0; i < count; i++) {
        struct file_page page = page_tree_page(&map->pages, i);
        if (lists[i].count > 0)
            write_page(io, table, map, &page, &lists[i]);
        extents_free(&lists[i]);
    }
    free(lists);
}

/* Appends the page's row to `root`, and puts the page into the map's cache. */
static void add_stored_page(struct state_io *io, struct fs *fs, struct extent_map *map,
                            const struct segment *stored, const struct extents *extents,
                            struct buf *root, struct page_hold *hold)
{
    struct buf rows = {0};
    struct file_page page;
    for (size_t i = 0; i < extents->count; i++) {
        struct file_extent row = file_extent_of(&extents->items[i]);
        file_extent_put(&rows, &row);
    }
    struct blob *value = buf_take(&rows);
    if (map->cache == NULL)
        map->cache = page_cache_new(fs, &stored->file);
    if (state_require(io, file_page_describe(blob_slice(value), &page) == 0)) {
        page.page = op_from_public(stored->chunk);
        page.checksum = stored->checksum;
        page.summary.count = page.rows = stored->size / FILE_EXTENT_SIZE;
        if (value->size == stored->size) /* or its rows continue each other, and were joined */
            page_cache_add(map->cache, &page, value, hold);
        file_index_put(root, &page);
    }
    blob_unref(&value);
}

static void read_pages(struct state_io *io, struct segment_table *table, struct extent_map *map)
{
    struct buf root = {0};
    struct page_hold hold = {0};
    uint64_t end = 0;
    for (size_t count = state_count(io, 0); count > 0 && !io->has_failed; count--) {
        struct extents extents = {0};
        read_extents(io, table, &extents);
        bool is_durable = state_number(io, 0) != 0, is_stored = state_number(io, 0) != 0;
        const struct segment *stored = is_stored ? read_segment(io, table) : NULL;
        state_require(io, extents.count > 0 ? extents.items[0].offset >= end : !is_stored);
        for (size_t i = 0; i < extents.count && !io->has_failed; i++) {
            const struct extent *extent = &extents.items[i];
            state_require(io, extent->segment->state == SEGMENT_STORED);
            end = extent->offset + extent->size;
            if (stored == NULL)
                extents_write(&map->older, extent->offset, extent->size, extent->segment,
                              extent->start);
        }
        if (stored != NULL && !io->has_failed) {
            add_stored_page(io, table->fs, map, stored, &extents, &root, &hold);
            map->has_unsynced_pages = map->has_unsynced_pages || !is_durable;
        }
        extents_free(&extents);
    }
    if (state_require(io, file_index_is_valid(buf_slice(&root))))
        page_tree_set(&map->pages, FILE_TREE_EXTENTS, 1, buf_slice(&root));
    if (!map_is_indexed(table->fs, map))
        extent_map_keep_pages(map);
    page_hold_free(&hold);
    buf_free(&root);
}

/* ---- trees ---- */

/* Saves or restores the root of a page tree. Skips a usage tree that is only in memory, because it
 * is rebuilt on demand. */
static void tree_state(struct state_io *io, enum file_tree kind, struct page_tree *tree)
{
    struct slice rows =
        state_bytes(io, tree->height > 0 ? blob_slice(tree->root) : slice_of(NULL, 0));
    if (state_is_read(io) && rows.size > 0 &&
        state_require(io, file_index_is_valid(rows) && file_index_row(rows, 0).tree == kind))
        page_tree_set(tree, kind, file_index_row(rows, 0).height + 1, rows);
}

static void holes_state(struct state_io *io, struct holes *holes)
{
    holes->count = state_count(io, holes->count);
    if (state_is_read(io)) {
        holes->capacity = holes->count + 1;
        holes->items = base_alloc(holes->capacity * sizeof *holes->items);
    }
    for (struct file_range *hole = holes->items; hole < holes->items + holes->count; hole++) {
        STATE_FIELD(io, hole->offset);
        STATE_FIELD(io, hole->end);
        state_require(io, hole->offset < hole->end &&
                              (hole == holes->items || hole[-1].end < hole->offset));
    }
}

static void trees_state(struct state_io *io, struct fs *fs, struct extent_map *map)
{
    struct toystore_op file =
        map->cache != NULL ? *page_cache_file(map->cache) : (struct toystore_op){0};
    state_op(io, &file);
    if (state_is_read(io) && !state_require(io, map->cache == NULL))
        return;
    if (state_is_read(io))
        map->cache = page_cache_new(fs, &file);
    tree_state(io, FILE_TREE_EXTENTS, &map->pages);
    tree_state(io, FILE_TREE_USAGE, &map->usage);
    holes_state(io, &map->holes);
    map->has_unsynced_pages = state_number(io, !extent_map_pages_are_durable(map)) != 0;
    STATE_FIELD(io, map->compaction_offset);
    STATE_FIELD(io, map->bytes);
}

/* ---- a map ---- */

static void write_map(struct state_io *io, struct segment_table *table, struct extent_map *map)
{
    bool is_inline = !extent_map_has_pages(map) || has_pages_inline(table->fs, map);
    if (is_inline) {
        write_pages(io, table, map);
    } else { /* an older release refuses an empty page, and so cannot take the trees for holes */
        state_count(io, 1);
        write_page(io, table, map, NULL, &(struct extents){0});
    }
    extent_map_gather_top(map);
    write_extents(io, table, map->top.items, map->top.count);
    state_number(io, map->unsettled);
    if (state_number(io, !is_inline))
        trees_state(io, table->fs, map);
}

static void read_map(struct state_io *io, struct segment_table *table, struct extent_map *map)
{
    read_pages(io, table, map);
    read_extents(io, table, &map->top);
    map->unsettled = min_u64(state_number(io, 0), map->top.count);
    extent_map_gather_top(map);
    if (state_number(io, 0) != 0)
        trees_state(io, table->fs, map);
    else
        map->bytes = extent_map_bytes_in(map, (struct file_range){0, UINT64_MAX}, NULL);
}

void extent_map_state(struct state_io *io, struct segment_table *table, struct extent_map *map)
{
    struct state_group group = state_begin(io);
    if (state_is_read(io))
        read_map(io, table, map);
    else
        write_map(io, table, map);
    state_end(io, group);
}
