/* extent_state: see extent_state.h. */
#include "fs/core/chunks/extent_state.h"

#include "fs/core/chunks/segments.h"

#include <stdlib.h>

void segment_table_free(struct segment_table *table)
{
    segments_free(&table->all);
    MAP_EACH(entry, &table->numbers)
    free(entry->value);
    map_free(&table->numbers);
}

/* Passes the description of a segment. When it reads, it returns a new segment, or NULL. */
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

/* Returns a segment that the table holds, or NULL if the input is malformed. */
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

static void write_map(struct state_io *io, struct segment_table *table,
                      const struct extent_map *map)
{
    state_count(io, map->page_count);
    for (size_t i = 0; i < map->page_count; i++) {
        const struct extent_page *page = map->pages[i];
        write_extents(io, table, page->items, page->count);
        state_number(io, page->durable);
        if (state_number(io, page->stored != NULL))
            write_segment(io, table, page->stored);
    }
    write_extents(io, table, map->top.items, map->top.count);
    state_number(io, map->merged);
}

static void read_page(struct state_io *io, struct segment_table *table, struct extent_map *map)
{
    struct extents row = {0};
    read_extents(io, table, &row);
    bool is_durable = state_number(io, 0) != 0, is_stored = state_number(io, 0) != 0;
    struct segment *stored = is_stored ? read_segment(io, table) : NULL;
    for (size_t i = 0; i < row.count; i++)
        state_require(io, row.items[i].segment->state == SEGMENT_STORED);
    state_require(io, row.count > 0 && (stored || !is_durable));
    if (io->has_failed || row.count == 0) {
        extents_free(&row);
        return;
    }
    /* A page that was never stored is added with a stand-in. */
    struct segment *stand_in = row.items[0].segment;
    if (!state_require(io, extent_map_add_page(map, &row, stored ? stored : stand_in) == 0))
        return;
    struct extent_page *page = map->pages[map->page_count - 1];
    page->durable = is_durable;
    if (stored == NULL) {
        segment_unref(page->stored);
        page->stored = NULL;
    }
}

static void read_map(struct state_io *io, struct segment_table *table, struct extent_map *map)
{
    struct extents top = {0};
    for (size_t count = state_count(io, 0); count > 0 && !io->has_failed; count--)
        read_page(io, table, map);
    read_extents(io, table, &top);
    map->merged = top.count; /* so that no merge changes the pages meanwhile */
    for (size_t i = 0; i < top.count; i++) {
        const struct extent *extent = &top.items[i];
        extent_map_write(map, extent->offset, extent->size, extent->segment, extent->start);
    }
    map->merged = min_u64(state_number(io, 0), top.count);
    extents_free(&top);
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
