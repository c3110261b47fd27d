/* head: the first bytes of one MessagePack value, for the cursor and the frame scanner. */
#ifndef TOYSTORE_WIRE_HEAD_H
#define TOYSTORE_WIRE_HEAD_H

#include "base/byte_order.h"
#include "wire/cursor.h"

struct head {
    enum cursor_type type;
    bool minimal;      /* no shorter head says the same */
    size_t size;       /* of the head itself */
    uint64_t number;   /* BOOL, UINT; INT as two's complement */
    uint64_t body;     /* bytes that follow it: FLOAT STR BIN EXT */
    uint64_t children; /* values that follow it: ARRAY, MAP (two per pair) */
};

enum head_result { HEAD_OK, HEAD_SHORT, HEAD_BAD };

enum head_result head_parse_any(struct slice bytes, struct head *ret);

/* Parses the head at the start of `bytes`. The three forms that most values of a message have,
 * besides small numbers, are handled inline. */
static inline enum head_result head_parse(struct slice bytes, struct head *ret)
{
    enum { FIXARRAY = 0x90, BIN8 = 0xc4, UINT64 = 0xcf };
    uint64_t number;
    if (bytes.size <= sizeof number)
        return head_parse_any(bytes, ret);
    uint8_t first = bytes.data[0];
    if ((first & 0xf0) == FIXARRAY) {
        *ret = (struct head){CURSOR_ARRAY, .minimal = true, .size = 1, .children = first & 0x0f};
    } else if (first == BIN8) {
        *ret = (struct head){CURSOR_BIN, .minimal = true, .size = 2, .body = bytes.data[1]};
    } else if (first == UINT64) {
        number = load_be(bytes.data + 1, sizeof number);
        *ret = (struct head){CURSOR_UINT, .minimal = number >> 32 != 0, .size = 9, .number = number};
    } else {
        return head_parse_any(bytes, ret);
    }
    return HEAD_OK;
}

#endif
