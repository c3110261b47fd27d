/* pack_small_writes: copies small pieces of data into chunks (see content/pack_small_writes.h). */
#include "fs/core/content/pack_small_writes.h"

#include "base/bulk_buffer.h"

enum {
    PACKED_PIECES = 16,         /* a segment with fewer pieces is uploaded as it is */
    PACKED_MAX = 16 << 20,      /* bytes of one file that may wait to be packed */
    PACKED_EXTENTS = 16 * 1024, /* top-layer extents at which packing starts */
};

static void send_open_chunk(struct pack *pack)
{
    struct content *content = pack->content;
    if (pack->open == NULL)
        return;
    pack->open->durable = pack->durable;
    segment_send(content->fs, content->outbox, &content->file, pack->open);
    segment_unref(pack->open);
    pack->open = NULL;
}

/* Returns a segment that is filled by the extent's bytes where they are, or NULL if those are few,
 * or would keep a much larger buffer alive. */
static struct segment *segment_in_place(const struct extent *extent)
{
    const struct segment *from = extent->segment;
    struct blob *bytes = is_bulk(extent->size) && extent->size >= from->capacity / 2
                             ? bulk_find(slice_of(from->data + extent->start, extent->size))
                             : NULL;
    struct segment *segment = bytes != NULL ? segment_new(0) : NULL;
    if (segment != NULL)
        segment_set_buffer(segment, bytes);
    return segment;
}

void pack_add(struct pack *pack, struct extent *extent)
{
    size_t capacity = max_size(min_size(pack->bytes, CHUNK_SIZE_MAX), extent->size);
    if (pack->open && pack->open->size + extent->size > pack->open->capacity)
        send_open_chunk(pack);
    if (pack->open == NULL && capacity == extent->size)
        pack->open = segment_in_place(extent);
    if (pack->open == NULL)
        pack->open = segment_new(capacity);
    struct segment *to = pack->open;
    const uint8_t *bytes = extent->segment->data + extent->start;
    if (to->data + to->size != bytes)
        memcpy(to->data + to->size, bytes, extent->size);
    segment_unref(extent->segment);
    extent->segment = segment_ref(to);
    extent->start = to->size;
    to->size += extent->size;
    pack->bytes -= min_size(extent->size, pack->bytes);
}

void pack_end(struct pack *pack)
{
    send_open_chunk(pack);
}

/* ---- what was written since the last publication ---- */

/* Packs the waiting segments, and replaces their log entries with writes of the pieces that are
 * still visible. Appending those in any order gives an equivalent log, because it contains only
 * writes at fixed offsets. */
static void pack_log(struct content *content)
{
    struct changes *log = &content->log, packed = {0};
    struct extents *top = &content->view.extents.top;
    struct pack pack = {.content = content, .bytes = content->packed_bytes};
    int64_t time_ns = log->items[log->count - 1].time_ns;
    size_t kept = content->frozen;
    unsigned set_id = 0;
    for (size_t i = content->frozen; i < log->count; i++)
        set_id |= log->items[i].set;
    for (size_t i = 0; i < top->count; i++) {
        struct extent *extent = &top->items[i];
        if (!extent->segment->packed)
            continue;
        pack_add(&pack, extent);
        changes_add(&packed,
                    (struct change){.type = CHANGE_WRITE,
                                    .offset = extent->offset,
                                    .size = extent->size,
                                    .start = extent->start,
                                    .segment = segment_ref(extent->segment),
                                    .set = set_id,
                                    .time_ns = time_ns},
                    0);
    }
    pack_end(&pack);
    for (size_t i = content->frozen; i < log->count; i++)
        if (log->items[i].segment->packed)
            change_free(&log->items[i]);
        else
            log->items[kept++] = log->items[i];
    log->count = kept;
    for (size_t i = 0; i < packed.count; i++)
        changes_add(log, packed.items[i], content->frozen);
    packed.count = 0;
    changes_free(&packed);
    content->packed_bytes = 0;
    outbox_sent(content->fs, content->outbox, pack.bytes); /* bytes that were overwritten */
}

bool pack_later(struct content *content, struct segment *segment)
{
    if (content->tail_pieces < PACKED_PIECES || content->packing != PACK_TAIL ||
        content->log.count == content->frozen)
        return false;
    segment->packed = true;
    content->packed_bytes += segment->size;
    if (content->packed_bytes >= PACKED_MAX ||
        content->fs->chunks->memory->unsent >= DIRTY_MAX / 2 ||
        content->view.extents.top.count >= PACKED_EXTENTS)
        pack_log(content);
    return true;
}

void pack_frozen(struct content *content)
{
    for (size_t i = 0; i < content->log.count; i++)
        if (content->log.items[i].segment)
            content->log.items[i].segment->packed = false;
    content->packed_bytes = 0;
    content->packing = content->tail ? PACK_NEXT_TAIL : PACK_TAIL;
}
