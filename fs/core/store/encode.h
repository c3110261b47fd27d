/* encode: little-endian numbers and op ids, as the file layer stores them. */
#ifndef TOYSTORE_FS_STORE_ENCODE_H
#define TOYSTORE_FS_STORE_ENCODE_H

#include <toystore/toystore.h>

#include "base/buf.h"

/* Appends the low `size` bytes of `value`, at most 8, in little-endian order. */
static inline void put_number(struct buf *out, uint64_t value, size_t size)
{
    uint8_t bytes[8];
    for (size_t i = 0; i < size; i++)
        bytes[i] = (uint8_t)(value >> (8 * i));
    buf_append(out, bytes, size);
}

/* Appends an op id as 20 bytes: its session, then its sequence number. */
static inline void put_op(struct buf *out, const struct toystore_op *op)
{
    buf_append(out, op->session, sizeof op->session);
    put_number(out, op->sequence, 8);
}

#endif
