/* extents: pieces of segments at offsets. */
#include "fs/core/chunks/extents.h"

#include "base/bulk_buffer.h"

#include <stdlib.h>

struct segment *segment_new(size_t capacity)
{
    struct segment *segment = base_alloc(sizeof *segment);
    segment->refs = 1;
    if (capacity)
        segment_set_buffer(segment, bulk_new(capacity));
    return segment;
}

void segment_set_buffer(struct segment *segment, struct blob *buffer)
{
    blob_unref(&segment->buffer);
    segment->buffer = buffer;
    segment->data = buffer != NULL ? buffer->data : NULL;
    segment->capacity = buffer != NULL ? (uint32_t)buffer->size : 0;
}

/* The store checksums a large segment on a bulk thread, so `checksum` is set when the upload ends. */
uint64_t segment_checksum(const struct segment *segment)
{
    if (segment->state == SEGMENT_SENDING && is_bulk(segment->size))
        return bulk_checksum(slice_of(segment->data, segment->size), 0);
    return segment->checksum;
}

struct segment *segment_of_bytes(struct slice bytes)
{
    struct segment *segment = segment_new(bytes.size ? bytes.size : 1);
    if (bytes.size)
        memcpy(segment->data, bytes.data, bytes.size);
    segment->size = (uint32_t)bytes.size;
    return segment;
}

struct segment *segment_of_chunk(const struct toystore_op *file, const struct toystore_op *chunk,
                                 uint32_t size, uint64_t checksum)
{
    struct segment *segment = segment_new(0);
    segment->state = SEGMENT_STORED;
    segment->file = *file;
    segment->chunk = *chunk;
    segment->size = size;
    segment->checksum = checksum;
    return segment;
}

struct segment *segment_ref(struct segment *segment)
{
    segment->refs++;
    return segment;
}

void segment_unref(struct segment *segment)
{
    assert(segment->refs > 0);
    if (--segment->refs > 0)
        return;
    assert(waitq_empty(&segment->waiters));
    if (list_linked(&segment->cached)) {
        list_remove(&segment->cached);
        *segment->cached_bytes -= segment->size;
    }
    segment_set_buffer(segment, NULL);
    if (segment->unnamed && !segment->named)
        list_push_back(segment->unnamed, &segment->cached);
    else
        free(segment);
}

void segments_add(struct segments *segments, struct segment *segment)
{
    ARRAY_RESERVE(segments->items, segments->count, segments->capacity, 16);
    segments->items[segments->count++] = segment_ref(segment);
}

void segments_free(struct segments *segments)
{
    for (size_t i = 0; i < segments->count; i++)
        segment_unref(segments->items[i]);
    free(segments->items);
    *segments = (struct segments){0};
}

void extents_free(struct extents *extents)
{
    for (size_t i = 0; i < extents->count; i++)
        segment_unref(extents->items[i].segment);
    free(extents->items);
    *extents = (struct extents){0};
}

static void reserve(struct extents *extents, size_t more)
{
    if (extents->count + more <= extents->capacity)
        return;
    extents->capacity = max_size(extents->capacity * 2, extents->count + more + 4);
    extents->items = base_realloc(extents->items, extents->capacity * sizeof *extents->items);
}

void extents_copy(struct extents *to, const struct extents *from)
{
    assert(to->count == 0);
    reserve(to, from->count);
    for (size_t i = 0; i < from->count; i++) {
        to->items[i] = from->items[i];
        segment_ref(to->items[i].segment);
    }
    to->count = from->count;
    to->bytes = from->bytes;
}

static uint64_t extent_end(const struct extent *extent)
{
    return extent->offset + extent->size;
}

size_t extents_find(const struct extents *extents, uint64_t offset)
{
    size_t low = 0, high = extents->count;
    if (high > 0 && extent_end(&extents->items[high - 1]) <= offset) /* an append */
        return high;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (extent_end(&extents->items[middle]) <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void insert(struct extents *extents, size_t at, struct extent extent)
{
    reserve(extents, 1);
    memmove(extents->items + at + 1, extents->items + at,
            (extents->count - at) * sizeof *extents->items);
    extents->items[at] = extent;
    extents->count++;
    extents->bytes += extent.size;
}

static void drop(struct extents *extents, size_t from, size_t to)
{
    for (size_t i = from; i < to; i++) {
        extents->bytes -= extents->items[i].size;
        segment_unref(extents->items[i].segment);
    }
    memmove(extents->items + from, extents->items + to,
            (extents->count - to) * sizeof *extents->items);
    extents->count -= to - from;
}

/* It ends at `end` from now on. */
static void shorten(struct extents *extents, size_t at, uint64_t end)
{
    struct extent *extent = &extents->items[at];
    uint32_t size = (uint32_t)(end - extent->offset);
    extents->bytes -= extent->size - size;
    extent->size = size;
}

/* Makes [offset, offset + size) a hole; returns where an extent at `offset` belongs. */
static size_t cut(struct extents *extents, uint64_t offset, uint64_t size)
{
    uint64_t end = offset + size;
    size_t at = extents_find(extents, offset);
    if (at == extents->count)
        return at;
    struct extent first = extents->items[at];
    if (first.offset < offset) {
        shorten(extents, at, offset);
        at++;
        if (extent_end(&first) > end) { /* one extent on both sides of the hole */
            uint32_t skip = (uint32_t)(end - first.offset);
            insert(extents, at,
                   (struct extent){end, first.size - skip, first.start + skip,
                                   segment_ref(first.segment)});
            return at;
        }
    }
    size_t last = at;
    while (last < extents->count && extent_end(&extents->items[last]) <= end)
        last++;
    drop(extents, at, last);
    if (at < extents->count && extents->items[at].offset < end) {
        struct extent *tail = &extents->items[at];
        uint32_t skip = (uint32_t)(end - tail->offset);
        tail->offset += skip;
        tail->start += skip;
        tail->size -= skip;
        extents->bytes -= skip;
    }
    return at;
}

void extents_write(struct extents *extents, uint64_t offset, uint32_t size, struct segment *segment,
                   uint32_t start)
{
    if (size == 0)
        return;
    size_t at = cut(extents, offset, size);
    if (at > 0) { /* goes on where the one before ends */
        struct extent *before = &extents->items[at - 1];
        if (before->segment == segment && extent_end(before) == offset &&
            before->start + before->size == start) {
            before->size += size;
            extents->bytes += size;
            return;
        }
    }
    insert(extents, at, (struct extent){offset, size, start, segment_ref(segment)});
}

void extents_punch(struct extents *extents, uint64_t offset, uint64_t size)
{
    if (size > 0)
        cut(extents, offset, size);
}
