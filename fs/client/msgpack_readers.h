/* Reads and writes the MessagePack scalars of which a mirror's messages and files consist. A read
 * that fails returns zero and marks the cursor as bad, so a decoder checks only once. */
#ifndef TOYSTORE_FS_CLIENT_MSGPACK_READERS_H
#define TOYSTORE_FS_CLIENT_MSGPACK_READERS_H

#include "wire/messages.h"

/* Reads a number, which must not exceed `most`. */
static inline uint64_t take_number(struct cursor *cursor, uint64_t most)
{
    uint64_t number = 0;
    cursor->bad = !cursor_u64(cursor, &number) || number > most;
    return cursor->bad ? 0 : number;
}

static inline uint32_t take_u32(struct cursor *cursor)
{
    return (uint32_t)take_number(cursor, UINT32_MAX);
}

static inline struct slice take_bytes(struct cursor *cursor)
{
    struct slice bytes;
    cursor->bad = cursor->bad || !cursor_bytes(cursor, &bytes);
    return cursor->bad ? slice_str("") : bytes;
}

/* Reads a string of at most `most` bytes without a NUL. */
static inline struct slice take_text(struct cursor *cursor, size_t most)
{
    struct slice text = take_bytes(cursor);
    cursor->bad = cursor->bad || text.size > most || memchr(text.data, 0, text.size) != NULL;
    return cursor->bad ? slice_str("") : text;
}

static inline bool cursor_has_more(const struct cursor *cursor)
{
    return !cursor->bad && cursor->at < cursor->end;
}

#endif
