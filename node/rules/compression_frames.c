/* Compresses and checksums a chunk in frames of 64 KiB; see compression_frames.h. */
#include "rules/compression_frames.h"

#include "base/byte_order.h"
#include "base/hash.h"

#include <toystore/toystore.h>
#include <zstd.h>

/* A frame is compressed only if that saves 1/LEAST_GAIN of its size. */
enum { TABLE_HEAD = 4, TABLE_ENTRY = 6, LEVEL = 1, LEAST_GAIN = 8 };

static size_t frame_count(size_t value_size)
{
    return (value_size + FRAME_SIZE - 1) / FRAME_SIZE;
}

static size_t full_size(size_t value_size, size_t frame)
{
    return min_size(FRAME_SIZE, value_size - frame * FRAME_SIZE);
}

static size_t stored_size(struct slice table, size_t frame)
{
    return (size_t)load_le(table.data + TABLE_HEAD + frame * TABLE_ENTRY, 2) + 1;
}

static void put_entry(uint8_t *table, size_t frame, struct slice stored)
{
    uint8_t *entry = table + TABLE_HEAD + frame * TABLE_ENTRY;
    store_le(entry, stored.size - 1, 2);
    store_le(entry + 2, hash64(stored), 4);
}

/* Returns the compressed size, or 0 if the frame does not shrink enough. */
static size_t compress_frame(ZSTD_CCtx *context, struct slice frame, uint8_t *out)
{
    size_t most = frame.size - max_size(frame.size / LEAST_GAIN, 1);
    size_t size = ZSTD_compressCCtx(context, out, most, frame.data, frame.size, LEVEL);
    return ZSTD_isError(size) ? 0 : size;
}

/* ---- recognizing compressed or encrypted data sooner than zstd does ---- */

/* Returns true if a sample of the bytes is so evenly distributed that no code can shorten them. */
static bool has_even_bytes(struct slice frame)
{
    enum { SAMPLES = 1024, RUN = 16, EVEN_PAIRS = SAMPLES * SAMPLES / 2 / 256 };
    uint16_t counts[256] = {0};
    size_t equal_pairs = 0, stride = (frame.size / (SAMPLES / RUN) - 1) | 1;
    for (size_t i = 0; i < SAMPLES; i++)
        equal_pairs += counts[frame.data[i / RUN * stride + i % RUN]]++;
    return equal_pairs < EVEN_PAIRS + EVEN_PAIRS / 4;
}

/* Returns false if no long string repeats. It compares only those that begin with one particular
 * byte, which any long string of even bytes contains. */
static bool may_repeat(struct slice frame)
{
    enum { ANCHOR = 0x9e, SLOTS = 512 };
    uint64_t seen[SLOTS] = {0}, word;
    const uint8_t *at = frame.data, *end = frame.data + frame.size - sizeof word;
    size_t anchors = 0;
    for (; (at = memchr(at, ANCHOR, (size_t)(end - at))) != NULL; at++, anchors++) {
        uint64_t *slot = &seen[load_be(at + 1, 2) % SLOTS];
        memcpy(&word, at, sizeof word);
        if (*slot == word)
            return true;
        *slot = word;
    }
    return anchors < frame.size / 256 / 2; /* too few to tell */
}

static bool looks_random(struct slice frame)
{
    return frame.size >= FRAME_SIZE / 2 && has_even_bytes(frame) && !may_repeat(frame);
}

/* ---- values ---- */

struct slice frames_encode(struct arena *arena, struct slice value, bool compress,
                           struct slice *ret_table)
{
    size_t count = frame_count(value.size), used = 0;
    uint8_t *table = arena_alloc(arena, TABLE_HEAD + count * TABLE_ENTRY), *stored = NULL;
    struct slice first = slice_of(value.data, full_size(value.size, 0));
    ZSTD_CCtx *context = compress && !looks_random(first) ? ZSTD_createCCtx() : NULL;
    store_le(table, value.size, TABLE_HEAD);
    *ret_table = slice_of(table, TABLE_HEAD + count * TABLE_ENTRY);
    for (size_t i = 0; i < count; i++) {
        uint8_t packed[FRAME_SIZE];
        struct slice frame = slice_of(value.data + i * FRAME_SIZE, full_size(value.size, i));
        bool tries = context != NULL && (i == 0 || stored != NULL);
        size_t size = tries ? compress_frame(context, frame, packed) : 0;
        if (size > 0 && stored == NULL)
            stored = arena_alloc(arena, value.size);
        if (size > 0)
            frame = slice_of(packed, size);
        put_entry(table, i, frame);
        if (stored != NULL)
            memcpy(stored + used, frame.data, frame.size);
        used += frame.size;
    }
    ZSTD_freeCCtx(context);
    return stored != NULL ? slice_of(stored, used) : value;
}

bool frames_span(struct slice table, uint64_t offset, uint64_t size, struct frame_span *ret_span)
{
    size_t value_size = table.size >= TABLE_HEAD ? load_le(table.data, TABLE_HEAD) : 0;
    if (value_size == 0 || value_size > TOYSTORE_VALUE_SIZE_MAX ||
        table.size != TABLE_HEAD + frame_count(value_size) * TABLE_ENTRY)
        return false;
    offset = min_u64(offset, value_size);
    size = min_u64(size, value_size - offset);
    struct frame_span span = {
        .first = offset / FRAME_SIZE, .skip = offset % FRAME_SIZE, .size = size};
    span.count = size == 0 ? 0 : frame_count(offset + size) - span.first;
    for (size_t i = 0; i < frame_count(value_size); i++) {
        if (stored_size(table, i) > full_size(value_size, i))
            return false;
        if (i < span.first)
            span.stored_offset += stored_size(table, i);
        else if (i < span.first + span.count)
            span.stored_size += stored_size(table, i);
    }
    *ret_span = span;
    return true;
}

bool frames_span_within(struct slice table, uint64_t stored_size, uint64_t offset, uint64_t size,
                        struct frame_span *ret_span)
{
    return frames_span(table, offset, size, ret_span) && ret_span->stored_size > 0 &&
           ret_span->stored_size < stored_size &&
           ret_span->stored_offset + ret_span->stored_size <= stored_size;
}

static bool decode_frame(ZSTD_DCtx *context, struct slice frame, uint8_t *out, size_t full)
{
    if (frame.size == full) {
        memcpy(out, frame.data, full);
        return true;
    }
    return context != NULL &&
           ZSTD_decompressDCtx(context, out, full, frame.data, frame.size) == full;
}

bool frames_decode(struct arena *arena, struct slice table, const struct frame_span *span,
                   struct slice stored, struct slice *ret_range)
{
    size_t value_size = load_le(table.data, TABLE_HEAD);
    size_t end = span->first + span->count;
    size_t full =
        span->count == 0 ? 0 : min_size(end * FRAME_SIZE, value_size) - span->first * FRAME_SIZE;
    bool all_raw = span->stored_size == full, good = stored.size == span->stored_size;
    uint8_t *out = all_raw ? NULL : arena_alloc(arena, full);
    ZSTD_DCtx *context = all_raw ? NULL : ZSTD_createDCtx();
    const uint8_t *at = stored.data;
    for (size_t i = span->first; good && i < end; i++) {
        struct slice frame = slice_of(at, stored_size(table, i));
        good =
            (uint32_t)hash64(frame) == load_le(table.data + TABLE_HEAD + i * TABLE_ENTRY + 2, 4) &&
            (all_raw || decode_frame(context, frame, out + (i - span->first) * FRAME_SIZE,
                                     full_size(value_size, i)));
        at += frame.size;
    }
    ZSTD_freeDCtx(context);
    if (good)
        *ret_range = span->size == 0
                         ? slice_of("", 0)
                         : slice_of((all_raw ? stored.data : out) + span->skip, span->size);
    return good;
}

bool frames_read(struct arena *arena, struct slice table, struct slice stored, uint64_t offset,
                 uint64_t size, struct slice *ret_range)
{
    struct frame_span span;
    return frames_span(table, offset, size, &span) &&
           span.stored_offset + span.stored_size <= stored.size &&
           frames_decode(arena, table, &span,
                         slice_of(stored.data + span.stored_offset, span.stored_size), ret_range);
}
