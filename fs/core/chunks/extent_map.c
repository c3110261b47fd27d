/* extent_map: reads and writes through both layers of an extent map. */
#include "fs/core/chunks/extent_map.h"

#include <stdlib.h>

/* After this many new extents in the top layer, some are merged into the pages. */
enum { TOP_MAX = 4096 };

void extent_map_free(struct extent_map *map)
{
    for (size_t i = 0; i < map->page_count; i++)
        extent_page_unref(map->pages[i]);
    free(map->pages);
    extents_free(&map->top);
    *map = (struct extent_map){0};
}

void extent_map_copy(struct extent_map *to, const struct extent_map *from)
{
    assert(to->page_count == 0 && to->top.count == 0);
    extent_map_free(to);
    to->pages = base_alloc((from->page_count + 1) * sizeof(struct extent_page *));
    to->page_count = to->page_capacity = from->page_count;
    for (size_t i = 0; i < from->page_count; i++) {
        to->pages[i] = from->pages[i];
        to->pages[i]->refs++;
    }
    extents_copy(&to->top, &from->top);
    to->merged = from->merged;
    to->bytes = from->bytes;
}

/* ---- reading ---- */

static uint64_t end_of(const struct extent *extent)
{
    return extent->offset + extent->size;
}

/* Returns the first extent in the pages that ends after `offset`, or NULL. */
static const struct extent *find_in_pages(const struct extent_map *map, uint64_t offset)
{
    size_t low = 0, high = map->page_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct extent_page *page = map->pages[middle];
        if (end_of(&page->items[page->count - 1]) <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == map->page_count)
        return NULL;
    struct extent_page *page = map->pages[low];
    return &page->items[extents_find(&(struct extents){.items = page->items, .count = page->count},
                                     offset)];
}

/* Returns the part of the extent that lies in [from, until). */
static struct extent part_of(const struct extent *extent, uint64_t from, uint64_t until)
{
    struct extent part = *extent;
    if (from > part.offset) {
        uint32_t skip = (uint32_t)(from - part.offset);
        part.offset = from;
        part.start += skip;
        part.size -= skip;
    }
    part.size = (uint32_t)min_u64(part.size, until - part.offset);
    return part;
}

bool extent_map_piece(const struct extent_map *map, uint64_t offset, struct extent *ret)
{
    size_t at = extents_find(&map->top, offset);
    const struct extent *over = at < map->top.count ? &map->top.items[at] : NULL;
    const struct extent *under = find_in_pages(map, offset);
    uint64_t until = over ? over->offset : UINT64_MAX;
    if (under && offset < until && under->offset < until) {
        *ret = part_of(under, offset, until);
        return true;
    }
    if (over)
        *ret = part_of(over, offset, UINT64_MAX);
    return over != NULL;
}

bool extent_map_in_memory(const struct extent_map *map)
{
    struct extent piece;
    for (uint64_t at = 0; extent_map_piece(map, at, &piece); at = end_of(&piece))
        if (piece.segment->data == NULL)
            return false;
    return true;
}

void extent_map_copy_bytes(const struct extent_map *map, uint64_t offset, uint8_t *to, size_t size)
{
    uint64_t end = offset + size;
    struct extent piece;
    memset(to, 0, size);
    for (uint64_t at = offset; extent_map_piece(map, at, &piece) && piece.offset < end;
         at = end_of(&piece)) {
        assert(piece.segment->data != NULL);
        memcpy(to + (piece.offset - offset), piece.segment->data + piece.start,
               min_u64(piece.size, end - piece.offset));
    }
}

/* ---- writing ---- */

static uint64_t bytes_in(const struct extent_map *map, uint64_t offset, uint64_t end)
{
    uint64_t sum = 0;
    struct extent piece;
    for (uint64_t at = offset; extent_map_piece(map, at, &piece) && piece.offset < end;
         at = end_of(&piece))
        sum += min_u64(piece.size, end - piece.offset);
    return sum;
}

void extent_map_write(struct extent_map *map, uint64_t offset, uint32_t size,
                      struct segment *segment, uint32_t start)
{
    map->bytes += size - bytes_in(map, offset, offset + size);
    extents_write(&map->top, offset, size, segment, start);
    if (map->top.count >= map->merged + TOP_MAX)
        extent_map_merge(map, TOP_MAX / 4);
}

void extent_map_punch(struct extent_map *map, uint64_t offset, uint64_t size)
{
    if (size == 0)
        return;
    map->bytes -= bytes_in(map, offset, offset + size);
    extents_punch(&map->top, offset, size);
    extent_map_cut_pages(map, offset, offset + size);
}

void extent_map_truncate(struct extent_map *map, uint64_t size)
{
    extent_map_punch(map, size, UINT64_MAX - size);
}
