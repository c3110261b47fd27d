/* extent_map: reads and writes through the layers of an extent map. */
#include "fs/core/chunks/extent_map.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

/* After this many new extents in the top layer, or a fraction of the older ones if that is more,
 * those in chunks join the older ones. */
enum { TOP_MAX = 4096, OLDER_RATIO = 16 };

void extent_map_free(struct extent_map *map)
{
    extents_free(&map->top);
    extents_free(&map->older);
    free(map->holes.items);
    page_tree_free(&map->pages);
    page_tree_free(&map->usage);
    segments_free(&map->resident);
    page_cache_unref(map->cache);
    *map = (struct extent_map){0};
}

void extent_map_copy(struct extent_map *to, const struct extent_map *from)
{
    assert(!extent_map_has_pages(to) && to->top.count == 0);
    extent_map_free(to);
    *to = (struct extent_map){.cache = page_cache_ref(from->cache),
                              .has_unsynced_pages = from->has_unsynced_pages,
                              .unsettled = from->unsettled,
                              .compaction_offset = from->compaction_offset,
                              .bytes = from->bytes};
    extents_copy(&to->top, &from->top);
    extents_copy(&to->older, &from->older);
    if (from->holes.count > 0)
        to->holes = (struct holes){
            base_copy(from->holes.items, from->holes.count * sizeof *from->holes.items),
            from->holes.count, from->holes.count};
    page_tree_copy(&to->pages, &from->pages);
    page_tree_copy(&to->usage, &from->usage);
    for (size_t i = 0; i < from->resident.count; i++)
        segments_add(&to->resident, from->resident.items[i]);
}

/* ---- the layers ---- */

static uint64_t end_of(const struct extent *extent)
{
    return extent->offset + extent->size;
}

/* Returns the part of the extent that lies in `range`. */
static struct extent part_of(const struct extent *extent, struct file_range range)
{
    struct extent part = *extent;
    if (range.offset > part.offset) {
        uint32_t skip = (uint32_t)(range.offset - part.offset);
        part.offset = range.offset;
        part.start += skip;
        part.size -= skip;
    }
    part.size = (uint32_t)min_u64(part.size, range.end - part.offset);
    return part;
}

static bool find_in_layer(const struct extents *layer, struct file_range range, struct extent *ret)
{
    size_t at = extents_find(layer, range.offset);
    if (at == layer->count || range.offset >= range.end || layer->items[at].offset >= range.end)
        return false;
    *ret = part_of(&layer->items[at], range);
    return true;
}

/* Finds the first visible extent in `range` that is not in a page. */
static bool find_unmerged(const struct extent_map *map, struct file_range range, struct extent *ret)
{
    bool is_on_top = find_in_layer(&map->top, range, ret);
    range.end = is_on_top ? ret->offset : range.end;
    return find_in_layer(&map->older, range, ret) || is_on_top;
}

size_t holes_find(const struct holes *holes, uint64_t offset)
{
    size_t low = 0, high = holes->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (holes->items[middle].end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Takes from the start of `*rest` the next range that is outside the holes. */
static bool take_unpunched(const struct holes *holes, struct file_range *rest,
                           struct file_range *ret)
{
    size_t at = holes_find(holes, rest->offset);
    if (at < holes->count && holes->items[at].offset <= rest->offset)
        rest->offset = holes->items[at++].end;
    if (rest->offset >= rest->end)
        return false;
    *ret = *rest;
    if (at < holes->count)
        ret->end = min_u64(ret->end, holes->items[at].offset);
    rest->offset = ret->end;
    return true;
}

static struct tree_reader reader_of(const struct extent_map *map, struct page_hold *hold)
{
    return (struct tree_reader){&map->pages, map->cache, hold};
}

/* ---- reading ---- */

static enum find_result find_in_pages(const struct extent_map *map, struct file_range range,
                                      struct page_hold *hold, struct extent *ret)
{
    struct file_range open, span;
    struct file_extent row;
    while (extent_map_has_pages(map) && take_unpunched(&map->holes, &range, &open)) {
        enum find_result result = page_tree_extent(reader_of(map, hold), open, &row, &span);
        if (result == FIND_UNKNOWN)
            *ret = (struct extent){.offset = max_u64(open.offset, span.offset)};
        else if (result == FIND_FOUND)
            *ret = part_of(&(struct extent){row.offset, row.size, row.start,
                                            page_cache_chunk(map->cache, &row)},
                           open);
        if (result != FIND_NOTHING)
            return result;
    }
    return FIND_NOTHING;
}

enum find_result extent_map_find(const struct extent_map *map, struct file_range range,
                                 struct page_hold *hold, struct extent *ret)
{
    bool is_unmerged = find_unmerged(map, range, ret);
    range.end = is_unmerged ? ret->offset : range.end;
    enum find_result result = find_in_pages(map, range, hold, ret);
    return result == FIND_NOTHING && is_unmerged ? FIND_FOUND : result;
}

/* Takes from the start of `*rest` the next range in which the pages are visible, and adds the data
 * before it to `*bytes`. */
static bool take_visible(const struct extent_map *map, struct file_range *rest,
                         struct file_range *ret, uint64_t *bytes)
{
    while (rest->offset < rest->end) {
        struct extent over = {.offset = rest->end};
        find_unmerged(map, *rest, &over);
        struct file_range before = {rest->offset, over.offset};
        if (take_unpunched(&map->holes, &before, ret)) {
            rest->offset = ret->end;
            return true;
        }
        *bytes += over.size;
        rest->offset = end_of(&over);
    }
    return false;
}

bool extent_map_cover(const struct extent_map *map, struct file_range range, struct page_hold *hold)
{
    struct file_range visible;
    uint64_t unmerged = 0;
    bool is_covered = true;
    while (extent_map_has_pages(map) && take_visible(map, &range, &visible, &unmerged))
        is_covered = page_tree_cover(reader_of(map, hold), visible) && is_covered;
    return is_covered;
}

bool extent_map_piece(const struct extent_map *map, uint64_t offset, uint64_t end,
                      struct extent *ret)
{
    enum find_result result = extent_map_find(map, (struct file_range){offset, end}, NULL, ret);
    assert(result != FIND_UNKNOWN);
    return result == FIND_FOUND;
}

uint64_t extent_map_bytes_in(const struct extent_map *map, struct file_range range,
                             struct page_hold *hold)
{
    struct file_range visible;
    uint64_t sum = 0;
    while (take_visible(map, &range, &visible, &sum))
        sum += page_tree_bytes(reader_of(map, hold), visible);
    return sum;
}

bool extent_map_skip_data(const struct extent_map *map, uint64_t *offset, struct page_hold *hold)
{
    for (;;) {
        struct file_range rest = {*offset, UINT64_MAX}, open;
        struct extent over = {.offset = UINT64_MAX};
        uint64_t end;
        if (find_unmerged(map, rest, &over) && over.offset == *offset) {
            *offset = end_of(&over);
            continue;
        }
        if (!take_unpunched(&map->holes, &rest, &open) || open.offset > *offset)
            return true;
        enum find_result result = page_tree_data_end(reader_of(map, hold), *offset, &end);
        if (result != FIND_FOUND)
            return result == FIND_NOTHING;
        *offset = min_u64(end, open.end);
    }
}

/* Returns true if `piece` has only zeros in its first `size` bytes, which are in memory. */
static bool is_zeros(const struct extent *piece, uint64_t size)
{
    const uint8_t *bytes = piece->segment->data + piece->start;
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
}

/* Compares the first `size` bytes of two pieces, of which holes have no segment. Unless
 * `reads_chunks`, a chunk is read only to compare it with data that is in no chunk. */
static bool has_same_bytes(const struct extent *a, const struct extent *b, uint64_t size,
                           bool reads_chunks, struct segment **ret_missing)
{
    const struct extent *pieces[] = {a, b};
    bool a_is_chunk = a->segment && !op_none(&a->segment->chunk);
    bool b_is_chunk = b->segment && !op_none(&b->segment->chunk);
    if (a_is_chunk && b_is_chunk && op_equal(&a->segment->chunk, &b->segment->chunk))
        return a->start == b->start;
    if (!reads_chunks && (a_is_chunk || !a->segment) && (b_is_chunk || !b->segment))
        return !a->segment && !b->segment;
    for (size_t i = 0; i < ARRAY_COUNT(pieces); i++)
        if (pieces[i]->segment && pieces[i]->segment->data == NULL) {
            *ret_missing = pieces[i]->segment;
            return false;
        }
    if (a->segment && b->segment)
        return memcmp(a->segment->data + a->start, b->segment->data + b->start, size) == 0;
    return (!a->segment || is_zeros(a, size)) && (!b->segment || is_zeros(b, size));
}

/* Finds the data or hole at the start of `range`, and its end. Returns false if it needs a page. */
static bool find_first(const struct extent_map *map, struct file_range range,
                       struct page_hold *hold, struct extent *ret, uint64_t *ret_end)
{
    enum find_result result = extent_map_find(map, range, hold, ret);
    if (result == FIND_FOUND && ret->offset == range.offset) {
        *ret_end = end_of(ret);
    } else {
        *ret_end = result == FIND_FOUND ? ret->offset : range.end;
        *ret = (struct extent){0};
    }
    return result != FIND_UNKNOWN;
}

/* Returns how far from the start of `range` both maps show nothing but one shared page. */
static uint64_t shared_end(const struct extent_map *one, const struct extent_map *other,
                           struct file_range range)
{
    struct extent over;
    if (one->holes.count > 0 || other->holes.count > 0)
        return range.offset;
    if (find_unmerged(one, range, &over))
        range.end = over.offset;
    if (find_unmerged(other, range, &over))
        range.end = over.offset;
    return min_u64(range.end, page_tree_shared_end(reader_of(one, NULL), reader_of(other, NULL),
                                                   range.offset));
}

bool extent_map_extends(const struct extent_map *longer, const struct extent_map *shorter,
                        uint64_t size, struct page_hold *hold, struct segment **ret_missing)
{
    for (struct file_range rest = {0, size}; rest.offset < size;) {
        struct extent a, b;
        uint64_t end = shared_end(longer, shorter, rest), b_end;
        if (end > rest.offset) {
            rest.offset = end;
            continue;
        }
        bool in_shorter = find_first(shorter, rest, hold, &a, &end);
        if (!find_first(longer, rest, hold, &b, &b_end) || !in_shorter)
            return false;
        end = min_u64(end, b_end);
        if (!has_same_bytes(&a, &b, end - rest.offset, size <= INLINE_SIZE_MAX, ret_missing))
            return false;
        rest.offset = end;
    }
    return true;
}

/* The data of a page's chunk may leave the memory at any time. */
bool extent_map_in_memory(const struct extent_map *map)
{
    struct extent piece;
    enum find_result result;
    struct file_range rest = {0, UINT64_MAX};
    for (; (result = extent_map_find(map, rest, NULL, &piece)) == FIND_FOUND;
         rest.offset = end_of(&piece))
        if (piece.segment->data == NULL)
            return false;
    return result == FIND_NOTHING;
}

void extent_map_copy_bytes(const struct extent_map *map, uint64_t offset, uint8_t *to, size_t size)
{
    struct extent piece;
    memset(to, 0, size);
    for (uint64_t at = offset; extent_map_piece(map, at, offset + size, &piece);
         at = end_of(&piece)) {
        assert(piece.segment->data != NULL);
        memcpy(to + (piece.offset - offset), piece.segment->data + piece.start, piece.size);
    }
}

/* ---- changing ---- */

static void append(struct extents *to, const struct extent *extent)
{
    extents_write(to, extent->offset, extent->size, extent->segment, extent->start);
}

/* Rebuilds both layers of unmerged extents from what is visible of them. */
static void divide_unmerged(struct extent_map *map, bool settles_chunks)
{
    struct extents top = {0}, older = {0};
    struct extent piece;
    for (struct file_range rest = {0, UINT64_MAX}; find_unmerged(map, rest, &piece);
         rest.offset = end_of(&piece))
        append(settles_chunks && piece.segment->chunk.sequence != 0 ? &older : &top, &piece);
    extents_free(&map->top);
    extents_free(&map->older);
    map->top = top;
    map->older = older;
    map->unsettled = top.count;
}

void extent_map_gather_top(struct extent_map *map)
{
    if (map->older.count > 0)
        divide_unmerged(map, false);
}

void extent_map_write(struct extent_map *map, uint64_t offset, uint32_t size,
                      struct segment *segment, uint32_t start)
{
    map->bytes += size - extent_map_bytes_in(map, (struct file_range){offset, offset + size}, NULL);
    extents_write(&map->top, offset, size, segment, start);
    map->unsettled = min_size(map->unsettled, map->top.count);
    if (map->top.count >= map->unsettled + max_size(TOP_MAX, map->older.count / OLDER_RATIO))
        divide_unmerged(map, true);
}

static void holes_add(struct holes *holes, struct file_range hole)
{
    size_t first = holes_find(holes, hole.offset - (hole.offset > 0)), last = first;
    for (; last < holes->count && holes->items[last].offset <= hole.end; last++)
        hole = (struct file_range){min_u64(hole.offset, holes->items[last].offset),
                                   max_u64(hole.end, holes->items[last].end)};
    ARRAY_RESERVE(holes->items, holes->count, holes->capacity, 4);
    memmove(holes->items + first + 1, holes->items + last, (holes->count - last) * sizeof hole);
    holes->items[first] = hole;
    holes->count = holes->count + 1 - (last - first);
}

void extent_map_punch(struct extent_map *map, uint64_t offset, uint64_t size)
{
    struct file_range hole = {offset, offset + size}, span;
    struct file_extent row;
    if (size == 0)
        return;
    map->bytes -= min_u64(map->bytes, extent_map_bytes_in(map, hole, NULL));
    extents_punch(&map->top, offset, size);
    extents_punch(&map->older, offset, size);
    if (page_tree_extent(reader_of(map, NULL), hole, &row, &span) != FIND_NOTHING)
        holes_add(&map->holes, hole);
}

void extent_map_truncate(struct extent_map *map, uint64_t size)
{
    extent_map_punch(map, size, UINT64_MAX - size);
    map->bytes = min_u64(map->bytes, size);
}

bool extent_map_recount(struct extent_map *map, struct page_hold *hold)
{
    uint64_t bytes = extent_map_bytes_in(map, (struct file_range){0, UINT64_MAX}, hold);
    if (!page_hold_lacks(hold))
        map->bytes = bytes;
    return !page_hold_lacks(hold);
}
