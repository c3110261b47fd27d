/* extent_lists: lists the segments of an extent map, and those that another map lacks. */
#include "fs/core/chunks/extent_map.h"

#include <stdlib.h>

void segments_add(struct segments *segments, struct segment *segment)
{
    if (segments->count == segments->capacity) {
        segments->capacity = max_size(16, 2 * segments->capacity);
        segments->items =
            base_realloc(segments->items, segments->capacity * sizeof(struct segment *));
    }
    segments->items[segments->count++] = segment_ref(segment);
}

/* Adds a segment unless it is already listed. Call clear_listed() when the list is complete. */
static void add_once(struct segments *segments, struct segment *segment)
{
    if (!segment->listed)
        segments_add(segments, segment);
    segment->listed = true;
}

static void clear_listed(const struct segments *segments)
{
    for (size_t i = 0; i < segments->count; i++)
        segments->items[i]->listed = false;
}

void segments_free(struct segments *segments)
{
    for (size_t i = 0; i < segments->count; i++)
        segment_unref(segments->items[i]);
    free(segments->items);
    *segments = (struct segments){0};
}

struct extent_page *extent_map_differs(const struct extent_map *map, const struct extent_map *other,
                                       size_t at[2])
{
    while (at[0] < map->page_count) {
        struct extent_page *page = map->pages[at[0]++];
        while (at[1] < other->page_count &&
               other->pages[at[1]]->items[0].offset < page->items[0].offset)
            at[1]++;
        if (at[1] == other->page_count || other->pages[at[1]] != page)
            return page;
    }
    return NULL;
}

void extent_map_new_chunks(const struct extent_map *map, const struct extent_map *other,
                           struct segments *ret)
{
    const struct extent_page *page;
    for (size_t at[2] = {0}; (page = extent_map_differs(map, other, at)) != NULL;)
        for (uint32_t i = 0; i < page->count; i++)
            add_once(ret, page->items[i].segment);
    for (size_t i = 0; i < map->top.count; i++)
        if (map->top.items[i].segment->chunk.sequence != 0)
            add_once(ret, map->top.items[i].segment);
    clear_listed(ret);
}

static void add_unsynced(struct segments *segments, struct extent_page *page)
{
    bool durable = page->stored && page->stored->synced;
    if (page->stored && !durable)
        add_once(segments, page->stored);
    for (uint32_t i = 0; i < page->count; i++) {
        struct segment *segment = page->items[i].segment;
        durable = durable && segment->synced;
        if (!segment->synced)
            add_once(segments, segment);
    }
    page->durable = durable;
}

void extent_map_unsynced(const struct extent_map *map, size_t limit, struct segments *ret)
{
    for (size_t i = 0; i < map->top.count; i++) {
        struct segment *segment = map->top.items[i].segment;
        if (segment->chunk.sequence != 0 && !segment->synced)
            add_once(ret, segment);
    }
    for (size_t i = 0; i < map->page_count && ret->count < limit; i++)
        if (!map->pages[i]->durable)
            add_unsynced(ret, map->pages[i]);
    clear_listed(ret);
}

void extent_map_synced(struct extent_map *map)
{
    for (size_t i = 0; i < map->top.count; i++)
        map->top.items[i].segment->synced = true;
    for (size_t i = 0; i < map->page_count; i++) {
        struct extent_page *page = map->pages[i];
        page->durable = page->stored->synced = true;
        for (uint32_t j = 0; j < page->count; j++)
            page->items[j].segment->synced = true;
    }
}
