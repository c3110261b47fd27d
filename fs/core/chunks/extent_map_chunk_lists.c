/* extent_map_chunk_lists: lists the chunks of an extent map, and keeps track of which are durable.
 */
#include "fs/core/chunks/extent_map.h"

#include <stdlib.h>

static int compare_names(const struct toystore_op *a, const struct toystore_op *b)
{
    int order = memcmp(a->session, b->session, sizeof a->session);
    return order != 0 ? order : compare_u64(a->sequence, b->sequence);
}

static int compare_segments(const void *a, const void *b)
{
    return compare_names(&(*(struct segment *const *)a)->chunk,
                         &(*(struct segment *const *)b)->chunk);
}

static int compare_with_segment(const void *name, const void *segment)
{
    return compare_names(name, &(*(struct segment *const *)segment)->chunk);
}

void segments_sort(struct segments *segments)
{
    size_t kept = 0;
    if (segments->count > 1)
        qsort(segments->items, segments->count, sizeof(struct segment *), compare_segments);
    for (size_t i = 0; i < segments->count; i++) {
        if (kept > 0 && compare_segments(&segments->items[kept - 1], &segments->items[i]) == 0)
            segment_unref(segments->items[i]);
        else
            segments->items[kept++] = segments->items[i];
    }
    segments->count = kept;
}

bool segments_have(const struct segments *segments, const struct toystore_op *name)
{
    return segments->count > 0 && bsearch(name, segments->items, segments->count,
                                          sizeof(struct segment *), compare_with_segment) != NULL;
}

/* Lists the segments of chunks in the top layer, once each. */
static void list_top(const struct extent_map *map, bool lists_synced, size_t limit,
                     struct segments *ret)
{
    assert(map->older.count == 0);
    for (size_t i = 0; i < map->top.count && ret->count < limit; i++) {
        struct segment *segment = map->top.items[i].segment;
        if (segment->chunk.sequence == 0 || segment->listed || (segment->synced && !lists_synced))
            continue;
        segment->listed = true;
        segments_add(ret, segment);
    }
    for (size_t i = 0; i < ret->count; i++)
        ret->items[i]->listed = false;
}

void extent_map_top_chunks(const struct extent_map *map, struct segments *ret)
{
    list_top(map, true, SIZE_MAX, ret);
    segments_sort(ret);
}

void extent_map_unsynced(const struct extent_map *map, size_t limit, struct segments *ret)
{
    list_top(map, false, limit, ret);
}

/* ---- durability ---- */

static bool tree_is_durable(const struct page_tree *tree, const struct page_cache *cache)
{
    for (size_t i = 0; i < page_tree_page_count(tree); i++) {
        struct file_page page = page_tree_page(tree, i);
        if (!page_cache_is_durable(cache, &page))
            return false;
    }
    return true;
}

bool extent_map_pages_are_durable(const struct extent_map *map)
{
    return !map->has_unsynced_pages ||
           (tree_is_durable(&map->pages, map->cache) && tree_is_durable(&map->usage, map->cache));
}

bool extent_map_is_durable(const struct extent_map *map)
{
    for (size_t i = 0; i < map->top.count; i++)
        if (map->top.items[i].segment->chunk.sequence != 0 && !map->top.items[i].segment->synced)
            return false;
    return map->older.count == 0 && extent_map_pages_are_durable(map);
}

static void note_tree_durable(const struct page_tree *tree, struct page_cache *cache)
{
    for (size_t i = 0; i < page_tree_page_count(tree); i++) {
        struct file_page page = page_tree_page(tree, i);
        page_cache_note_durable(cache, &page);
    }
}

/* The cache passes this on to other versions that have the same pages. */
void extent_map_pages_synced(struct extent_map *map)
{
    if (!map->has_unsynced_pages)
        return;
    map->has_unsynced_pages = false;
    note_tree_durable(&map->pages, map->cache);
    note_tree_durable(&map->usage, map->cache);
}

void extent_map_synced(struct extent_map *map)
{
    for (size_t i = 0; i < map->top.count; i++)
        map->top.items[i].segment->synced = true;
    extent_map_pages_synced(map);
}

void extent_map_keep_pages(struct extent_map *map)
{
    struct page_hold hold = {0};
    struct slice rows;
    for (size_t i = 0; i < page_tree_page_count(&map->pages); i++) {
        struct file_page page = page_tree_page(&map->pages, i);
        page_cache_rows(map->cache, &page, &hold, &rows);
    }
    struct segments before = map->resident;
    map->resident = hold.kept;
    hold.kept = before;
    page_hold_free(&hold);
}
