/* publish_chunks: the publication step for data of a large file that is not in a chunk yet. A
 * little data becomes patches in the file record; more is uploaded as chunks. Also has the step
 * that rewrites sparse chunks (chunks/compaction.h). */
#include "fs/core/content/pack_small_writes.h"
#include "fs/core/content/publish_file_changes.h"

/* With more patches, their overhead is no longer small compared with their data. */
enum { PATCHES_MAX = 256 };

static bool has_no_chunk(const struct extent *extent)
{
    return op_none(&extent->segment->chunk);
}

/* Returns how many bytes of patches (data stored in the file record itself) fit beside the extents.
 * A record of up to INLINE_SIZE_MAX is cheap to put, and at least a quarter of that is available
 * for patches. */
static size_t patch_space(const struct extent_map *map)
{
    size_t index_bytes = (page_tree_page_count(&map->pages) + page_tree_page_count(&map->usage)) *
                             (map->usage.height > 0 ? FILE_INDEX_SIZE : FILE_PAGE_SIZE) +
                         map->top.count * FILE_EXTENT_SIZE;
    return INLINE_SIZE_MAX - min_size(index_bytes, INLINE_SIZE_MAX / 4 * 3);
}

/* Copies the patches out of the tail segment, which stays open for later writes and may become a
 * chunk at any time. */
static void keep_patches(struct publication *publication)
{
    struct extents *top = &publication->target.extents.top;
    for (size_t i = 0; i < top->count; i++) {
        struct extent *extent = &top->items[i];
        struct segment *open = extent->segment;
        if (open != publication->content->tail)
            continue;
        extent->segment = segment_of_bytes(slice_of(open->data + extent->start, extent->size));
        extent->start = 0;
        segment_unref(open);
    }
}

/* Returns true if `extent` lies within data that the published version has in its record. */
static bool is_published_patch(const struct content *content, const struct extent *extent)
{
    const struct extents *old = &content->base.image.extents.top;
    size_t at = extents_find(old, extent->offset);
    return has_no_chunk(extent) && at < old->count && has_no_chunk(&old->items[at]) &&
           old->items[at].offset <= extent->offset &&
           extent->offset + extent->size <= old->items[at].offset + old->items[at].size;
}

/* While a data node is down, a large chunk gets one body. Data that was in the record therefore
 * moves to a chunk of its own, which is small enough for the witness to store
 * (protocol/witnesses.md#rules). */
static void upload_old_patches(struct publication *publication, struct pack *pack)
{
    const struct store_face *face = &publication->fs->face;
    struct extents *top = &publication->target.extents.top;
    if (face->degraded == NULL || !face->degraded(face->arg))
        return;
    for (size_t i = 0; i < top->count; i++)
        if (is_published_patch(publication->content, &top->items[i]))
            pack_add(pack, &top->items[i]);
    pack_end(pack);
}

static void upload_as_chunks(struct publication *publication, size_t bytes)
{
    struct content *content = publication->content;
    struct extents *top = &publication->target.extents.top;
    /* Chunks must be durable before a record is replaced. A single one is stored durably; several
     * are synced together later. */
    struct pack pack = {.content = content,
                        .bytes = bytes,
                        .durable = content->base.reference && bytes <= CHUNK_SIZE_MAX};
    upload_old_patches(publication, &pack);
    for (size_t i = 0; i < top->count; i++)
        if (has_no_chunk(&top->items[i]))
            pack_add(&pack, &top->items[i]);
    pack_end(&pack);
}

static void chunks_on_uploaded(void *arg, int error)
{
    struct publication *publication = arg;
    int failed = publication->content->outbox->failed;
    if (error < 0)
        publication->error = error;
    if (--publication->pending > 0)
        return;
    publish_discount_transfer(publication);
    if (publication->error < 0)
        publish_end(publication, failed ? failed : publication->error);
    else
        publish_next(publication, PUBLISH_ANEW);
}

void publish_chunks(struct publication *publication)
{
    struct content *content = publication->content;
    struct extent_map *map = &publication->target.extents;
    struct segments *chunks = &publication->chunks;
    size_t bytes = 0, patches = 0;
    publish_undo_pages(publication);
    for (size_t i = 0; i < map->top.count; i++)
        if (has_no_chunk(&map->top.items[i])) {
            bytes += map->top.items[i].size;
            patches++;
        }
    publication->error = 0;
    publication->pending = 1;
    publication->transfer_ns = fs_clock_ns(publication->fs);
    if (bytes > patch_space(map) ||
        patches > fs_threshold(publication->fs->config.thresholds.patches, PATCHES_MAX))
        upload_as_chunks(publication, bytes);
    else
        keep_patches(publication);
    segments_free(chunks);
    extent_map_top_chunks(map, chunks);
    segments_free(&publication->base_chunks);
    if (content->base.reference)
        extent_map_top_chunks(&content->base.image.extents, &publication->base_chunks);
    publication->anew_at = 0;
    for (size_t i = 0; i < chunks->count; i++) {
        struct segment *chunk = chunks->items[i];
        if (chunk->state == SEGMENT_FAILED) /* in an earlier attempt */
            segment_send_again(content->fs, content->outbox, &content->file, chunk);
        if (chunk->state == SEGMENT_FAILED)
            publication->error = content->outbox->failed;
        if (chunk->state != SEGMENT_SENDING)
            continue;
        publication->pending++;
        segment_wait(chunk, chunks_on_uploaded, publication);
    }
    chunks_on_uploaded(publication, 0);
}

static void compact_on_done(void *arg, int error)
{
    struct publication *publication = arg;
    publish_discount_transfer(publication);
    publication->compacted = error == 0;
    publish_next(publication, PUBLISH_GARBAGE);
}

void publish_compact(struct publication *publication)
{
    const struct content *content = publication->content;
    uint64_t had_bytes = content->base.reference ? content->base.image.extents.bytes : 0;
    struct compaction_input input = {
        .file = content->file,
        .target = &publication->target.extents,
        .changes = &publication->changes,
        .written_bytes = publication->written_bytes,
        .removed_bytes = had_bytes - min_u64(had_bytes, publication->target.extents.bytes),
        .writes = content->frozen};
    publication->compacted = false;
    publication->transfer_ns = fs_clock_ns(publication->fs);
    /* An open file on another mount follows an append only if the old chunks stay. */
    bool appends = had_bytes > 0 && changes_only_append(&content->log, content->frozen,
                                                        content->base.image.attributes.size);
    /* While the entry is pending, the garbage of an earlier put may already be on its way out. */
    if (content->base.name_pending || publication->replaced_ns != 0 || appends ||
        !compaction_run(&publication->compaction, publication->fs, &input, compact_on_done,
                        publication))
        publish_next(publication, PUBLISH_GARBAGE);
}
