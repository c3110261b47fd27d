/* publish_pages: the publication step for extent pages. A file with many extents stores them in
 * pages, and the newest ones in its file record. A change therefore rewrites the record, and only
 * occasionally a page. */
#include "fs/core/content/publish.h"

enum {
    DURABLE_PAGES = 16,  /* up to this many pages are each stored durably */
    TOP_MAX = 256,       /* chunk extents in a record that has pages */
    HIDDEN_MAX = 4 << 20 /* overridden bytes that pages may keep allocated */
};

static size_t chunks_on_top(const struct extent_map *map)
{
    size_t count = 0;
    for (size_t i = 0; i < map->top.count; i++)
        count += !op_none(&map->top.items[i].segment->chunk);
    return count;
}

static uint64_t hidden_bytes(const struct extent_map *map)
{
    uint64_t sum = map->top.bytes;
    for (size_t i = 0; i < map->page_count; i++)
        sum += map->pages[i]->bytes;
    return sum - map->bytes;
}

/* Moves extents from the file record into extent pages if the record has too many, or if the pages
 * keep too much overwritten data. Members that support only protocol 1 let pages override the
 * record, so for them no page may overlap an extent in the record. */
static void arrange_extents(const struct publication *publication, struct extent_map *map)
{
    const struct fs_thresholds *thresholds = &publication->fs->config.thresholds;
    size_t count = chunks_on_top(map), top_max = fs_threshold(thresholds->top_extents, TOP_MAX);
    if (map->page_count == 0 &&
        count <= fs_threshold(thresholds->record_extents, RECORD_EXTENTS_MAX))
        return;
    if (!fs_allows(publication->fs, PROTOCOL_PAGES))
        extent_map_flatten(map);
    else if (hidden_bytes(map) > fs_threshold(thresholds->hidden_bytes, HIDDEN_MAX))
        extent_map_merge(map, 0);
    else if (count > top_max)
        extent_map_merge(map, top_max * 3 / 4);
    if (map->page_count > fs_threshold(thresholds->loose_pages, RECORD_PAGES_MAX))
        extent_map_pack(map);
}

static void pages_on_uploaded(void *arg, int error)
{
    struct publication *publication = arg;
    if (error < 0)
        publication->error = error;
    if (--publication->pending > 0)
        return;
    if (publication->error < 0)
        publish_end(publication, publication->error);
    else
        publish_next(publication, PUBLISH_COMPACT);
}

/* Returns true if the page was already sent for this file in the current session. A failed attempt
 * may have stored it, in this session or an earlier one. */
static bool is_stored(const struct publication *publication, const struct extent_page *page,
                      const struct toystore_op *now)
{
    const struct segment *stored = page->stored;
    return stored && stored->state != SEGMENT_FAILED &&
           op_equal(&stored->file, &publication->content->file) &&
           memcmp(stored->chunk.session, now->session, sizeof now->session) == 0;
}

/* Returns true if the new pages are to be stored durably. They must be durable before a record is
 * replaced; a few are stored that way, and many are synced together later. */
static bool should_store_durably(const struct publication *publication)
{
    const struct content *content = publication->content;
    size_t count = 0;
    for (size_t at[2] = {0}; extent_map_differs(&publication->target.extents,
                                                &content->base.image.extents, at) != NULL;)
        count++;
    return content->base.reference && count <= DURABLE_PAGES;
}

void publish_pages(struct publication *publication)
{
    struct fs *fs = publication->fs;
    struct extent_map *map = &publication->target.extents;
    struct content *content = publication->content;
    const struct extent_map *base = &content->base.image.extents;
    struct toystore_op now = fs_session(fs);
    arrange_extents(publication, map);
    publication->pending = 1;
    publication->error = map->page_count > RECORD_PAGES_MAX ? -EFBIG : 0;
    bool durable = should_store_durably(publication);
    struct extent_page *page;
    for (size_t at[2] = {0};
         publication->error == 0 && (page = extent_map_differs(map, base, at)) != NULL;) {
        if (!is_stored(publication, page, &now))
            extent_page_send(fs, content->outbox, &content->file, page, durable);
        if (page->stored->state != SEGMENT_SENDING)
            continue;
        publication->pending++;
        segment_wait(page->stored, pages_on_uploaded, publication);
    }
    pages_on_uploaded(publication, 0);
}
