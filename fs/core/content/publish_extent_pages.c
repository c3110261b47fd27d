/* publish_extent_pages: the publication steps for the pages of a file with many extents. The newest
 * extents stay in the file record, so a change rewrites the record, and only occasionally some
 * pages. The steps also find the chunks and pages that the new version no longer uses. */
#include "fs/core/content/publish_file_changes.h"

#include "rules/content_version.h"

enum {
    DURABLE_PAGES = 32,  /* up to this many pages are each stored durably */
    TOP_MAX = 256,       /* chunk extents in a record */
    HIDDEN_MAX = 4 << 20 /* overridden bytes that pages may keep allocated */
};

void publish_undo_pages(struct publication *publication)
{
    if (!publication->has_unpaged)
        return;
    extent_map_free(&publication->target.extents);
    publication->target.extents = publication->unpaged;
    publication->unpaged = (struct extent_map){0};
    publication->has_unpaged = false;
    map_changes_free(&publication->changes);
    piece_list_free(&publication->garbage);
}

/* A page of the base is gone if another mount has replaced that version. */
static void end_step(struct publication *publication, int error, enum publish_step next)
{
    page_hold_free(&publication->hold);
    publish_discount_transfer(publication);
    publication->lacks_page = error == -ESTALE;
    if (error == -EFBIG)
        publication->why = "it has too many extents for the active protocol; see toystore upgrade";
    if (error == 0 || publication->lacks_page)
        publish_next(publication, error == 0 ? next : PUBLISH_RIVAL);
    else
        publish_end(publication, error);
}

/* ---- PAGES ---- */

static size_t chunks_on_top(const struct extent_map *map)
{
    size_t count = 0;
    for (size_t i = 0; i < map->top.count; i++)
        count += !op_none(&map->top.items[i].segment->chunk);
    return count;
}

/* Members that support only protocol 1 let pages override the record, so for them no page may
 * overlap an extent in the record. */
static bool has_too_many_extents(const struct fs *fs, const struct extent_map *map)
{
    const struct fs_thresholds *thresholds = &fs->config.thresholds;
    size_t count = chunks_on_top(map);
    if (!extent_map_has_pages(map) &&
        count <= fs_threshold(thresholds->record_extents, RECORD_EXTENTS_MAX))
        return false;
    return !fs_allows(fs, PROTOCOL_PAGES) || count > fs_threshold(thresholds->top_extents, TOP_MAX);
}

static bool hides_too_much(const struct fs *fs, const struct extent_map *map)
{
    return map->pages.summary.bytes + map->top.bytes >
           map->bytes + fs_threshold(fs->config.thresholds.hidden_bytes, HIDDEN_MAX);
}

static void pages_on_merged(void *arg, int error)
{
    end_step(arg, error, PUBLISH_COMPACT);
}

/* New pages must be durable before a record is replaced; many are synced together later. */
static struct map_merge_input input_of(struct publication *publication)
{
    struct content *content = publication->content;
    return (struct map_merge_input){.file = content->file,
                                    .map = &publication->target.extents,
                                    .outbox = content->outbox,
                                    .durable_pages = content->base.reference ? DURABLE_PAGES : 0,
                                    .changes = &publication->changes};
}

static void merge(struct publication *publication)
{
    struct map_merge_input input = input_of(publication);
    map_merge(publication->fs, &input, pages_on_merged, publication);
}

/* Makes the stored size exact. New patches alone are not worth fetching several levels of pages, so
 * a large file with holes may count too little by the size of its patches. */
static void recount(void *arg, int error)
{
    struct publication *publication = arg;
    struct extent_map *map = &publication->target.extents;
    bool is_due = publication->written_bytes > 0 || map->pages.height == 1;
    if (error == 0 && is_due && !extent_map_recount(map, &publication->hold))
        page_hold_fetch(&publication->hold, recount, publication);
    else if (error == 0 && hides_too_much(publication->fs, map))
        merge(publication);
    else
        end_step(publication, error, PUBLISH_COMPACT);
}

static bool changes_data(const struct publication *publication)
{
    const struct published *base = &publication->content->base;
    return !base->reference || publication->written_bytes > 0 ||
           publication->target.extents.holes.count > 0 ||
           content_version_of(&publication->target.attributes) !=
               content_version_of(&base->image.attributes);
}

void publish_pages(struct publication *publication)
{
    struct extent_map *map = &publication->target.extents;
    assert(!publication->has_unpaged);
    extent_map_copy(&publication->unpaged, map);
    publication->has_unpaged = true;
    publication->transfer_ns = fs_clock_ns(publication->fs);
    publication->written_bytes = 0;
    for (size_t i = 0; i < publication->chunks.count; i++)
        if (!publish_names(publication, publication->chunks.items[i]))
            publication->written_bytes += publication->chunks.items[i]->size;
    bool is_changed = changes_data(publication);
    if (extent_map_has_pages(map) && !page_cache_is_of(map->cache, &publication->content->file)) {
        publication->why = "another mount has used its file record for another file";
        publication->last_try = true;
        publish_end(publication, -EIO);
    } else if (is_changed && (map_needs_merge(publication->fs, map) ||
                              has_too_many_extents(publication->fs, map))) {
        merge(publication);
    } else if (is_changed && extent_map_has_pages(map) && map->usage.root == NULL) {
        struct map_merge_input input = input_of(publication);
        map_count_usage(publication->fs, &input, recount, publication);
    } else if (is_changed && extent_map_has_pages(map)) {
        recount(publication, 0);
    } else {
        publish_next(publication, PUBLISH_COMPACT);
    }
}

/* ---- GARBAGE ---- */

/* Moves the segments that the version does not use out of the sorted `segments`. Those that no
 * published version has used either go with their last reference, and are added to `unpublished`.
 */
static void drop_unused(struct publication *publication, struct segments *segments,
                        struct map *unused, struct map *unpublished)
{
    size_t kept = 0;
    for (size_t i = 0; i < segments->count; i++) {
        struct segment *segment = segments->items[i];
        struct piece_key key = piece_key_of(&segment->chunk, segment->page);
        if (map_get(unused, slice_of(&key, sizeof key)) == NULL) {
            segments->items[kept++] = segment;
            continue;
        }
        if (segment->page || !publish_names(publication, segment))
            map_put(unpublished, slice_of(&key, sizeof key), publication);
        segment_unref(segment);
    }
    segments->count = kept;
}

/* Turns what the merges have found unused into garbage. A new chunk is no garbage: later changes in
 * the log may still use it. */
static void take_unused(struct publication *publication)
{
    struct piece_list *pieces = &publication->changes.unused;
    struct map unused = {0}, unpublished = {0};
    for (size_t i = 0; i < pieces->count; i++) {
        struct piece_key key = piece_key_of(&pieces->items[i].op, pieces->items[i].is_page);
        map_put(&unused, slice_of(&key, sizeof key), publication);
    }
    drop_unused(publication, &publication->chunks, &unused, &unpublished);
    drop_unused(publication, &publication->changes.pages, &unused, &unpublished);
    for (size_t i = 0; i < pieces->count; i++) {
        struct piece_key key = piece_key_of(&pieces->items[i].op, pieces->items[i].is_page);
        if (map_get(&unpublished, slice_of(&key, sizeof key)) == NULL)
            piece_list_add(&publication->garbage, pieces->items[i].op, pieces->items[i].is_page);
    }
    piece_list_free(pieces);
    map_free(&unused);
    map_free(&unpublished);
}

/* A chunk that has vanished from the record without a merge may still have extents in pages. */
static void find_overwritten(void *arg, int error)
{
    struct publication *publication = arg;
    const struct extent_map *map = &publication->target.extents;
    struct tree_reader reader = {&map->usage, map->cache, &publication->hold};
    struct chunk_usage usage;
    publication->garbage.count = 0;
    for (size_t i = 0; i < publication->base_chunks.count && error == 0; i++) {
        struct toystore_op chunk = publication->base_chunks.items[i]->chunk;
        struct op_id name = op_from_public(chunk);
        if (segments_have(&publication->chunks, &chunk))
            continue;
        assert(map->usage.root != NULL || !extent_map_has_pages(map));
        if (page_tree_usage(reader, &name, &usage) == FIND_NOTHING)
            piece_list_add(&publication->garbage, chunk, false);
    }
    if (error == 0 && page_hold_lacks(&publication->hold)) {
        page_hold_fetch(&publication->hold, find_overwritten, publication);
        return;
    }
    if (error == 0)
        take_unused(publication);
    end_step(publication, error, PUBLISH_SYNC_DATA);
}

void publish_garbage(struct publication *publication)
{
    struct segments *merged = &publication->changes.chunks;
    publication->transfer_ns = fs_clock_ns(publication->fs);
    if (publication->compacted || merged->count > 0) {
        segments_free(&publication->chunks);
        extent_map_top_chunks(&publication->target.extents, &publication->chunks);
        for (size_t i = 0; i < merged->count; i++)
            segments_add(&publication->chunks, merged->items[i]);
        segments_free(merged);
        segments_sort(&publication->chunks);
    }
    find_overwritten(publication, 0);
}
