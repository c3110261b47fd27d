/* Framed values: the input is a table's size, the table and the stored frames. The frames'
 * checksums are corrected first, so that the decompressor sees arbitrary bytes. */
#include "fuzz.h"

#include "base/hash.h"
#include "rules/compression_frames.h"

enum { TABLE_HEAD = 4, TABLE_ENTRY = 6 };

static void correct_checksums(uint8_t *table, size_t table_size, struct slice stored)
{
    size_t used = 0;
    for (size_t at = TABLE_HEAD; at + TABLE_ENTRY <= table_size; at += TABLE_ENTRY) {
        size_t size = 1 + table[at] + ((size_t)table[at + 1] << 8);
        if (used + size > stored.size)
            return;
        uint64_t checksum = hash64(slice_of(stored.data + used, size));
        for (size_t i = 0; i < 4; i++)
            table[at + 2 + i] = (uint8_t)(checksum >> (8 * i));
        used += size;
    }
}

void fuzz_one(struct slice bytes)
{
    struct arena arena = {0};
    struct slice whole, part;
    if (bytes.size == 0 || bytes.data[0] >= bytes.size)
        return;
    size_t table_size = bytes.data[0];
    uint8_t *table = memcpy(arena_alloc(&arena, table_size + 1), bytes.data + 1, table_size);
    struct slice stored = slice_of(bytes.data + 1 + table_size, bytes.size - 1 - table_size);
    correct_checksums(table, table_size, stored);
    if (frames_read(&arena, slice_of(table, table_size), stored, 0, UINT64_MAX, &whole)) {
        size_t from = whole.size / 2;
        bool good =
            frames_read(&arena, slice_of(table, table_size), stored, from, UINT64_MAX, &part);
        assert(good && slice_equal(part, slice_of(whole.data + from, whole.size - from)));
    }
    arena_free(&arena);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct arena arena = {0};
    struct slice table;
    size_t size = 1 + prng_below(prng, 3ULL * FRAME_SIZE);
    uint8_t *value = arena_alloc(&arena, size);
    prng_bytes(prng, value, min_size(size, 200));
    struct slice stored = frames_encode(&arena, slice_of(value, size), true, &table);
    buf_append(out, &(uint8_t){(uint8_t)table.size}, 1);
    buf_append(out, table.data, table.size);
    buf_append(out, stored.data, stored.size);
    arena_free(&arena);
}
