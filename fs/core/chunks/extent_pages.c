/* extent_pages: rebuilds the pages of an extent map when extents are merged in or cut out. */
#include "fs/core/chunks/extent_map.h"

#include "wire/file_pieces.h"

#include <stdlib.h>

/* The file record lists all pages, and a change rewrites one page. The two costs are equal when a
 * page has as many extents as there are pages. */
enum { PAGE_FULL_MIN = 128 };

static size_t page_capacity(const struct extent_map *map)
{
    return min_size(max_size(2 * map->page_count, PAGE_FULL_MIN), FILE_PAGE_EXTENTS_MAX);
}

void extent_page_unref(struct extent_page *page)
{
    assert(page->refs > 0);
    if (--page->refs > 0)
        return;
    for (uint32_t i = 0; i < page->count; i++)
        segment_unref(page->items[i].segment);
    if (page->stored)
        segment_unref(page->stored);
    free(page);
}

/* Allocates an extent page that holds a copy of `extents`. Takes over the extents' references to
 * their segments. */
static struct extent_page *page_new(const struct extent *extents, size_t count)
{
    struct extent_page *page = base_alloc(sizeof *page + count * sizeof *extents);
    page->refs = 1;
    page->count = (uint32_t)count;
    memcpy(page->items, extents, count * sizeof *extents);
    for (size_t i = 0; i < count; i++)
        page->bytes += extents[i].size;
    return page;
}

/* Appends `page` to the map's pages, taking over the caller's reference. */
static void push_page(struct extent_map *map, struct extent_page *page)
{
    if (map->page_count == map->page_capacity) {
        map->page_capacity = max_size(16, 2 * map->page_capacity);
        map->pages = base_realloc(map->pages, map->page_capacity * sizeof(struct extent_page *));
    }
    map->pages[map->page_count++] = page;
}

/* Appends `list` as pages of at most `size` extents each, and frees it. */
static void push_pages(struct extent_map *map, struct extents *list, size_t size)
{
    for (size_t at = 0; at < list->count; at += size)
        push_page(map, page_new(list->items + at, min_size(size, list->count - at)));
    free(list->items);
    *list = (struct extents){0};
}

/* Returns a page size that spreads `count` extents evenly, so that each page has space to grow. */
static size_t equal_parts(size_t count, size_t full)
{
    size_t pages = (count + full - 1) / full;
    return pages ? (count + pages - 1) / pages : full;
}

/* Returns the offset at which the last page ends. */
static uint64_t pages_end(const struct extent_map *map)
{
    if (map->page_count == 0)
        return 0;
    const struct extent_page *last = map->pages[map->page_count - 1];
    return last->items[last->count - 1].offset + last->items[last->count - 1].size;
}

int extent_map_add_page(struct extent_map *map, struct extents *list, struct segment *stored)
{
    if (list->count == 0 || list->items[0].offset < pages_end(map)) {
        extents_free(list);
        return -EBADMSG;
    }
    push_pages(map, list, list->count);
    struct extent_page *page = map->pages[map->page_count - 1];
    page->stored = segment_ref(stored);
    map->bytes += page->bytes;
    return 0;
}

int extent_map_share_page(struct extent_map *map, struct extent_page *page)
{
    if (page->items[0].offset < pages_end(map))
        return -EBADMSG;
    page->refs++;
    push_page(map, page);
    map->bytes += page->bytes;
    return 0;
}

/* ---- cutting ---- */

static void push_cut(struct extent_map *map, const struct extent_page *page, uint64_t offset,
                     uint64_t end)
{
    struct extents list = {0};
    for (uint32_t i = 0; i < page->count; i++)
        extents_write(&list, page->items[i].offset, page->items[i].size, page->items[i].segment,
                      page->items[i].start);
    extents_punch(&list, offset, end - offset);
    push_pages(map, &list, equal_parts(list.count, FILE_PAGE_EXTENTS_MAX));
}

void extent_map_cut_pages(struct extent_map *map, uint64_t offset, uint64_t end)
{
    struct extent_map before = *map;
    map->pages = NULL;
    map->page_count = map->page_capacity = 0;
    for (size_t i = 0; i < before.page_count; i++) {
        struct extent_page *page = before.pages[i];
        const struct extent *last = &page->items[page->count - 1];
        if (page->items[0].offset >= end || last->offset + last->size <= offset) {
            push_page(map, page);
            continue;
        }
        push_cut(map, page, offset, end);
        extent_page_unref(page);
    }
    free(before.pages);
}

/* ---- merging ---- */

/* The top-layer extents that overlap a run of pages. No other extent overlaps those pages. */
struct group {
    size_t page, page_end;
    size_t top, top_end;
    size_t in_chunks; /* how many of the extents are in chunks */
};

static bool is_in_chunk(const struct extent *extent)
{
    return extent->segment->chunk.sequence != 0;
}

/* Returns the index of the page for `offset`: the last one that starts at or before it, or 0. */
static size_t page_at(const struct extent_map *map, uint64_t offset)
{
    size_t low = 0, high = map->page_count;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (map->pages[middle]->items[0].offset <= offset)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static size_t group_top(const struct extent_map *map, struct group *groups)
{
    size_t count = 0;
    for (size_t i = 0; i < map->top.count; i++) {
        const struct extent *extent = &map->top.items[i];
        size_t first = page_at(map, extent->offset);
        size_t last = page_at(map, extent->offset + extent->size - 1);
        if (count == 0 || first >= groups[count - 1].page_end)
            groups[count++] = (struct group){.page = first, .top = i};
        struct group *group = &groups[count - 1];
        group->page_end = last + 1;
        group->top_end = i + 1;
        group->in_chunks += is_in_chunk(extent);
    }
    return count;
}

/* Returns the visible extents in the range of the group's pages that are in chunks. */
static struct extents merged_extents(const struct extent_map *map, const struct group *group)
{
    struct extents list = {0};
    struct extent piece;
    uint64_t at = group->page == 0 ? 0 : map->pages[group->page]->items[0].offset;
    uint64_t end = group->page_end < map->page_count ? map->pages[group->page_end]->items[0].offset
                                                     : UINT64_MAX;
    for (; extent_map_piece(map, at, &piece) && piece.offset < end; at = piece.offset + piece.size)
        if (is_in_chunk(&piece))
            extents_write(&list, piece.offset, piece.size, piece.segment, piece.start);
    return list;
}

static bool equals_page(const struct extent_map *map, const struct group *group,
                        const struct extents *list)
{
    if (group->page_end != group->page + 1 || group->page >= map->page_count)
        return false;
    const struct extent_page *page = map->pages[group->page];
    for (size_t i = 0; i < list->count && list->count == page->count; i++)
        if (page->items[i].offset != list->items[i].offset ||
            page->items[i].size != list->items[i].size ||
            page->items[i].start != list->items[i].start ||
            page->items[i].segment != list->items[i].segment)
            return false;
    return list->count == page->count;
}

static void keep_pages(struct extent_map *map, const struct extent_map *before, size_t from,
                       size_t to)
{
    for (size_t i = from; i < min_size(to, before->page_count); i++) {
        before->pages[i]->refs++;
        push_page(map, before->pages[i]);
    }
}

static void keep_top(struct extent_map *map, const struct extent_map *before,
                     const struct group *group, bool all)
{
    for (size_t i = group->top; i < group->top_end; i++) {
        const struct extent *extent = &before->top.items[i];
        if (all || !is_in_chunk(extent))
            extents_write(&map->top, extent->offset, extent->size, extent->segment, extent->start);
    }
}

/* Rebuilds the map, merging into the pages each group of top-layer extents that has at least
 * `least` extents in chunks. The other groups stay in the top layer. `full` is a page's
 * capacity. */
static void merge_groups(struct extent_map *map, const struct group *groups, size_t count,
                         size_t least, size_t full)
{
    struct extent_map before = *map;
    size_t page = 0;
    *map = (struct extent_map){.bytes = before.bytes};
    for (size_t i = 0; i < count; i++) {
        const struct group *group = &groups[i];
        bool merges = group->in_chunks >= least;
        keep_top(map, &before, group, !merges);
        if (!merges)
            continue;
        keep_pages(map, &before, page, group->page);
        page = group->page_end;
        struct extents list = merged_extents(&before, group);
        if (equals_page(&before, group, &list)) {
            keep_pages(map, &before, group->page, page);
            extents_free(&list);
            continue;
        }
        /* Fill the last pages completely: a process that appends will continue after them. */
        bool last = page >= before.page_count;
        push_pages(map, &list, last ? full : equal_parts(list.count, full));
    }
    keep_pages(map, &before, page, before.page_count);
    map->merged = map->top.count;
    extent_map_free(&before);
}

static size_t unmerged_count(const struct group *groups, size_t count, size_t least)
{
    size_t sum = 0;
    for (size_t i = 0; i < count; i++)
        sum += groups[i].in_chunks < least ? groups[i].in_chunks : 0;
    return sum;
}

void extent_map_merge(struct extent_map *map, size_t limit)
{
    struct group *groups = base_alloc((map->top.count + 1) * sizeof *groups);
    size_t count = group_top(map, groups), least = 64;
    while (least > 1 && unmerged_count(groups, count, least) > limit)
        least /= 2;
    merge_groups(map, groups, count, least, page_capacity(map));
    free(groups);
}

void extent_map_flatten(struct extent_map *map)
{
    struct group *groups = base_alloc((map->top.count + 1) * sizeof *groups);
    size_t count = group_top(map, groups);
    merge_groups(map, groups, count, 0, page_capacity(map));
    free(groups);
}

void extent_map_pack(struct extent_map *map)
{
    struct group all = {.page_end = max_size(map->page_count, 1), .top_end = map->top.count};
    merge_groups(map, &all, 1, 0, FILE_PAGE_EXTENTS_MAX);
}
