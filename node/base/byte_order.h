/* byte_order: unsigned numbers in unaligned bytes, little-endian (le) or big-endian (be).
 *
 * `size` is the number of bytes, at most 8. The caller checks that they exist. Writing drops the
 * high bytes that do not fit. Big-endian numbers sort correctly with memcmp(). */
#ifndef TOYSTORE_BASE_BYTE_ORDER_H
#define TOYSTORE_BASE_BYTE_ORDER_H

#include "base/buf.h"

#include <endian.h>

static inline uint64_t load_le(const uint8_t *at, size_t size)
{
    uint64_t little = 0;
    if (size > 0) /* an empty slice may have no address */
        memcpy(&little, at, size);
    return le64toh(little);
}

static inline uint64_t load_be(const uint8_t *at, size_t size)
{
    return size > 0 ? __builtin_bswap64(load_le(at, size)) >> (64 - 8 * size) : 0;
}

static inline void store_le(uint8_t *at, uint64_t number, size_t size)
{
    uint64_t little = htole64(number);
    memcpy(at, &little, size);
}

static inline void store_be(uint8_t *at, uint64_t number, size_t size)
{
    uint64_t big = htobe64(number);
    memcpy(at, (const uint8_t *)&big + sizeof big - size, size);
}

/* Reads the number at the start of *in, and advances *in past it. */
static inline uint64_t take_le(struct slice *in, size_t size)
{
    uint64_t number = load_le(in->data, size);
    *in = slice_of(in->data + size, in->size - size);
    return number;
}

static inline void append_le(struct buf *out, uint64_t number, size_t size)
{
    uint8_t bytes[sizeof number];
    store_le(bytes, number, size);
    buf_append(out, bytes, size);
}

static inline void append_be(struct buf *out, uint64_t number, size_t size)
{
    uint8_t bytes[sizeof number];
    store_be(bytes, number, size);
    buf_append(out, bytes, size);
}

#endif
