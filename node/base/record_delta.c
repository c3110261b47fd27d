/* record_delta: see record_delta.h. Aligned blocks of the base are indexed by their hash, and each
 * match in the new value is extended in both directions. */
#include "base/record_delta.h"

#include "base/hash.h"

enum { BLOCK_SIZE = 32, SLOTS = 4096, WORD_SIZE = 4 };

static void put_word(struct buf *out, size_t word)
{
    uint8_t bytes[WORD_SIZE];
    for (size_t i = 0; i < WORD_SIZE; i++)
        bytes[i] = (uint8_t)(word >> 8 * i);
    buf_append(out, bytes, sizeof bytes);
}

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
    *ret = 0;
    for (size_t i = 0; i < WORD_SIZE; i++)
        *ret |= (size_t)bytes.data[i] << 8 * i;
    return true;
}

static void put_literal(struct buf *out, struct slice value, size_t from, size_t to)
{
    if (from == to)
        return;
    put_word(out, 2 * (to - from));
    buf_append(out, value.data + from, to - from);
}

static size_t slot_of(const uint8_t *block)
{
    return hash64(slice_of(block, BLOCK_SIZE)) % SLOTS;
}

void record_delta_make(struct buf *out, struct slice base, struct slice value)
{
    assert(base.size <= RECORD_DELTA_VALUE_MAX && value.size <= RECORD_DELTA_VALUE_MAX);
    uint16_t offsets[SLOTS] = {0};
    /* Backwards, so that of equal blocks the first is kept: it starts the longest match. */
    for (size_t block = base.size / BLOCK_SIZE; block-- > 0;)
        offsets[slot_of(base.data + block * BLOCK_SIZE)] = (uint16_t)(block * BLOCK_SIZE);
    size_t done = 0;
    for (size_t at = 0; base.size >= BLOCK_SIZE && at + BLOCK_SIZE <= value.size;) {
        size_t from = offsets[slot_of(value.data + at)], size = 0;
        if (memcmp(base.data + from, value.data + at, BLOCK_SIZE) != 0) {
            at++;
            continue;
        }
        while (at > done && from > 0 && base.data[from - 1] == value.data[at - 1])
            at--, from--;
        while (from + size < base.size && at + size < value.size &&
               base.data[from + size] == value.data[at + size])
            size++;
        put_literal(out, value, done, at);
        put_word(out, 2 * size + 1);
        put_word(out, from);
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
