/* record_delta: see record_delta.h. Blocks of the base are indexed by their hash, and each match in
 * the new value is extended in both directions.
 *
 * Shortly after a match, every offset of the value is probed. Further on, probes are PROBE_STRIDE
 * apart, so that unrelated data costs little. The two strides are coprime, and therefore still meet
 * within any common run of about 300 bytes. */
#include "base/record_delta.h"

#include "base/byte_order.h"

enum {
    BLOCK_SIZE = 32,
    INDEX_STRIDE = 16,
    PROBE_STRIDE = 17,
    DENSE_PROBES = 96,
    SLOT_BITS = 13,
    WORD_SIZE = 4
};

static bool take(struct slice *from, size_t size, struct slice *ret)
{
    if (size > from->size)
        return false;
    *ret = slice_of(from->data, size);
    *from = slice_of(from->data + size, from->size - size);
    return true;
}

static bool take_word(struct slice *from, size_t *ret)
{
    struct slice bytes;
    if (!take(from, WORD_SIZE, &bytes))
        return false;
    *ret = load_le(bytes.data, WORD_SIZE);
    return true;
}

static void put_literal(struct buf *out, struct slice value, size_t from, size_t to)
{
    if (from == to)
        return;
    append_le(out, 2 * (to - from), WORD_SIZE);
    buf_append(out, value.data + from, to - from);
}

static size_t slot_of(const uint8_t *block)
{
    uint64_t words[BLOCK_SIZE / sizeof(uint64_t)];
    memcpy(words, block, sizeof words);
    return (words[0] * 0x9e3779b97f4a7c15 + words[1] * 0xc2b2ae3d27d4eb4f +
            words[2] * 0x165667b19e3779f9 + words[3] * 0xd6e8feb86659fd93) >>
           (64 - SLOT_BITS);
}

/* Returns the length of the common prefix of `a` and `b`, which have at least `most` bytes. */
static size_t common_prefix(const uint8_t *a, const uint8_t *b, size_t most)
{
    size_t size = 0;
    while (size + BLOCK_SIZE <= most && memcmp(a + size, b + size, BLOCK_SIZE) == 0)
        size += BLOCK_SIZE;
    while (size < most && a[size] == b[size])
        size++;
    return size;
}

void record_delta_make(struct buf *out, struct slice base, struct slice value)
{
    assert(base.size <= RECORD_DELTA_VALUE_MAX && value.size <= RECORD_DELTA_VALUE_MAX);
    uint16_t offsets[1 << SLOT_BITS] = {0};
    size_t blocks = base.size < BLOCK_SIZE ? 0 : (base.size - BLOCK_SIZE) / INDEX_STRIDE + 1;
    /* Backwards, so that of equal blocks the first is kept: it starts the longest match. */
    for (size_t block = blocks; block-- > 0;)
        offsets[slot_of(base.data + block * INDEX_STRIDE)] = (uint16_t)(block * INDEX_STRIDE);
    size_t done = 0;
    for (size_t at = 0; blocks > 0 && at + BLOCK_SIZE <= value.size;) {
        size_t from = offsets[slot_of(value.data + at)];
        if (memcmp(base.data + from, value.data + at, BLOCK_SIZE) != 0) {
            at += at - done < DENSE_PROBES ? 1 : PROBE_STRIDE;
            continue;
        }
        while (at > done && from > 0 && base.data[from - 1] == value.data[at - 1])
            at--, from--;
        size_t size = common_prefix(base.data + from, value.data + at,
                                    min_size(base.size - from, value.size - at));
        put_literal(out, value, done, at);
        append_le(out, 2 * size + 1, WORD_SIZE);
        append_le(out, from, WORD_SIZE);
        done = at += size;
    }
    put_literal(out, value, done, value.size);
}

bool record_delta_apply(struct buf *out, struct slice base, struct slice delta)
{
    for (size_t made = 0; delta.size > 0;) {
        size_t step, offset;
        struct slice bytes, skipped, rest = base;
        if (!take_word(&delta, &step) || step / 2 == 0 || step / 2 > RECORD_DELTA_VALUE_MAX - made)
            return false;
        bool found = step % 2 == 0
                         ? take(&delta, step / 2, &bytes)
                         : base.size > 0 && take_word(&delta, &offset) &&
                               take(&rest, offset, &skipped) && take(&rest, step / 2, &bytes);
        if (!found)
            return false;
        buf_append(out, bytes.data, bytes.size);
        made += bytes.size;
    }
    return true;
}
