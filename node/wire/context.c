/* Contexts: a byte of format, then 20 bytes an op: session and sequence, most significant first. */
#include "wire/context.h"

#include "base/byte_order.h"
#include "wire/pack.h"

enum { CONTEXT_FORMAT = 1, CONTEXT_OP_SIZE = 20 };

void context_put(struct buf *out, const struct toystore_op *ops, size_t count)
{
    struct buf bytes = {0};
    uint8_t format = CONTEXT_FORMAT;
    if (count > 0)
        buf_append(&bytes, &format, 1);
    for (size_t i = 0; i < count; i++) {
        buf_append(&bytes, ops[i].session, sizeof ops[i].session);
        append_be(&bytes, ops[i].sequence, 8);
    }
    pack_bytes(out, buf_slice(&bytes));
    buf_free(&bytes);
}

bool context_get(struct slice context, struct toystore_op *ops, size_t max, size_t *ret_count)
{
    *ret_count = 0;
    if (context.size == 0)
        return true;
    size_t count = (context.size - 1) / CONTEXT_OP_SIZE;
    if (context.data[0] != CONTEXT_FORMAT || count == 0 || count > max ||
        context.size != 1 + count * CONTEXT_OP_SIZE)
        return false;
    const uint8_t *at = context.data + 1;
    for (size_t i = 0; i < count; i++, at += CONTEXT_OP_SIZE) {
        memcpy(ops[i].session, at, sizeof ops[i].session);
        ops[i].sequence = load_be(at + sizeof ops[i].session, 8);
    }
    *ret_count = count;
    return true;
}
