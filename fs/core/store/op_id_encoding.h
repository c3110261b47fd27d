/* op_id_encoding: op ids, as the file layer stores them. */
#ifndef TOYSTORE_FS_CORE_STORE_OP_ID_ENCODING_H
#define TOYSTORE_FS_CORE_STORE_OP_ID_ENCODING_H

#include <toystore/toystore.h>

#include "base/byte_order.h"

/* Appends an op id as 20 bytes: its session, then its sequence number. */
static inline void put_op(struct buf *out, const struct toystore_op *op)
{
    buf_append(out, op->session, sizeof op->session);
    append_le(out, op->sequence, 8);
}

#endif
