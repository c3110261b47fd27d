/* key: the rules of keys, and where a key stands in the store's spaces. */
#include "rules/key.h"

#include "base/byte_order.h"
#include "rules/layout.h"
#include "wire/messages.h"

#include <stdio.h>

static enum toystore_status refuse(char *error, size_t error_size, enum toystore_status status,
                                   const char *reason)
{
    snprintf(error, error_size, "%s", reason);
    return status;
}

enum toystore_status key_check(struct slice key, char *error, size_t error_size)
{
    if (key.size == 0)
        return TOYSTORE_OK;
    if (key.size > TOYSTORE_KEY_SIZE_MAX)
        return refuse(error, error_size, TOYSTORE_TOO_LARGE, "a key has at most 4095 bytes");
    if (memchr(key.data, 0, key.size) != NULL)
        return refuse(error, error_size, TOYSTORE_INVALID, "a key must not contain a NUL byte");
    size_t start = 0;
    for (size_t at = 0; at <= key.size; at++) {
        if (at < key.size && key.data[at] != '/')
            continue;
        struct slice part = slice_of(key.data + start, at - start);
        if (part.size == 0)
            return refuse(error, error_size, TOYSTORE_INVALID,
                          "a key must not have a leading, trailing or doubled slash");
        if (part.size > TOYSTORE_COMPONENT_SIZE_MAX)
            return refuse(error, error_size, TOYSTORE_TOO_LARGE,
                          "a component of a key has at most 255 bytes");
        if (slice_equal(part, slice_str(".")) || slice_equal(part, slice_str("..")))
            return refuse(error, error_size, TOYSTORE_INVALID,
                          "a component of a key must not be . or ..");
        start = at + 1;
    }
    return TOYSTORE_OK;
}

bool key_has_prefix(struct slice key, const char *prefix)
{
    if (prefix[0] != '\0' && (key.size == 0 || key.data[0] != (uint8_t)prefix[0]))
        return false;
    size_t size = strlen(prefix);
    return key.size >= size && memcmp(key.data, prefix, size) == 0;
}

bool key_is_reserved(struct slice key)
{
    return slice_equal(key, slice_str(KEY_RESERVED)) || key_has_prefix(key, KEY_RESERVED "/");
}

bool key_is_internal(struct slice key)
{
    return key_is_reserved(key) && !key_has_prefix(key, KEY_DIRS);
}

bool key_is_immutable(struct slice key)
{
    return key_has_prefix(key, KEY_CHUNKS) || key_has_prefix(key, KEY_PAGES);
}

enum { SEQUENCE_DIGITS = 16 };

/* Returns the first digit of the sequence in a chunk's name, or -1. */
static int format_digit(struct slice key)
{
    if (key.size != strlen(KEY_CHUNKS) + 2 * OP_TEXT_SIZE + 2 || !key_has_prefix(key, KEY_CHUNKS) ||
        key.data[key.size - SEQUENCE_DIGITS - 1] != '-')
        return -1;
    return hex_value(key.data[key.size - SEQUENCE_DIGITS]);
}

bool key_is_chunk(struct slice key)
{
    char error[160];
    return format_digit(key) >= 0 && key_check(key, error, sizeof error) == TOYSTORE_OK;
}

uint64_t key_chunk_format(struct slice key)
{
    int digit = format_digit(key);
    return digit > 0 ? (uint64_t)digit << 60 : 0;
}

bool key_is_coded(struct slice key)
{
    return (key_chunk_format(key) & CHUNK_CODED) != 0;
}

bool key_is_file_chunk(struct slice key)
{
    return key_has_prefix(key, KEY_CHUNKS) && (key_chunk_format(key) & CHUNK_OLD_VERSION) == 0;
}

bool key_is_durable(struct slice key)
{
    return key_has_prefix(key, KEY_LAYOUTS) || key_has_prefix(key, KEY_SESSIONS) ||
           slice_equal(key, slice_str(KEY_HISTORY));
}

struct slice key_parent(struct slice key)
{
    size_t size = key.size;
    while (size > 0 && key.data[size - 1] != '/')
        size--;
    return slice_of(key.data, size > 0 ? size - 1 : 0);
}

struct slice key_name(struct slice key)
{
    struct slice parent = key_parent(key);
    size_t start = parent.size > 0 ? parent.size + 1 : 0;
    return slice_of(key.data + start, key.size - start);
}

void key_join(struct buf *out, struct slice parent, struct slice name)
{
    buf_append(out, parent.data, parent.size);
    if (parent.size > 0)
        buf_append(out, "/", 1);
    buf_append(out, name.data, name.size);
}

uint64_t key_cookie(struct slice name)
{
    uint64_t cookie = hash64(name) >> 1;
    return cookie ? cookie : 1;
}

struct hash128 key_token(struct slice key)
{
    struct hash128 token = hash128(key);
    if (key_is_coded(key))
        memset(token.bytes, 0xff, CODED_TOKEN_PREFIX);
    else if (token_is_coded(&token))
        token.bytes[CODED_TOKEN_PREFIX - 1]--;
    return token;
}

void key_listing(struct buf *out, struct slice parent, uint64_t cookie, struct slice name)
{
    struct hash128 directory = hash128(parent);
    buf_append(out, directory.bytes, sizeof directory.bytes);
    append_be(out, cookie, 8);
    buf_append(out, name.data, name.size);
}

void op_text(char text[OP_TEXT_SIZE + 1], const struct op_id *op)
{
    static const char digits[] = "0123456789abcdef";
    char *at = text;
    for (size_t i = 0; i < SESSION_SIZE; i++) {
        *at++ = digits[op->session.bytes[i] >> 4];
        *at++ = digits[op->session.bytes[i] & 15];
    }
    for (int shift = 60; shift >= 0; shift -= 4)
        *at++ = digits[op->sequence >> shift & 15];
    *at = '\0';
}

void key_entries(struct buf *out, struct slice key, uint32_t flags, const struct op_id *file,
                 struct slice value)
{
    char text[OP_TEXT_SIZE + 1];
    struct dir_place place;
    if ((flags & TOYSTORE_FLAG_PREFIX) && dir_place_decode(value, &place)) {
        key = place.prefix;
    } else if (flags & TOYSTORE_FLAG_APART) {
        op_text(text, file);
        buf_append(out, KEY_DIRS, strlen(KEY_DIRS));
        key = slice_str(text);
    }
    buf_append(out, key.data, key.size);
}

struct toystore_bytes key_part(char text[PART_KEY_SIZE_MAX], const char *room,
                               const struct op_id *file, const struct op_id *part)
{
    char file_text[OP_TEXT_SIZE + 1], part_text[OP_TEXT_SIZE + 1];
    op_text(file_text, file);
    int size;
    if (part) {
        op_text(part_text, part);
        size = snprintf(text, PART_KEY_SIZE_MAX, "%s%s/%.*s-%s", room, file_text, 2 * SESSION_SIZE,
                        part_text, part_text + 2 * SESSION_SIZE);
    } else {
        size = snprintf(text, PART_KEY_SIZE_MAX, "%s%s", room, file_text);
    }
    return (struct toystore_bytes){text, (size_t)size};
}

struct op_id op_of_text(struct slice text)
{
    static const char digits[] = "0123456789abcdef";
    struct op_id op = {.sequence = 0};
    if (text.size < OP_TEXT_SIZE)
        return op;
    for (size_t i = 0; i < OP_TEXT_SIZE; i++) {
        const char *digit = memchr(digits, text.data[i], sizeof digits - 1);
        if (digit == NULL)
            return (struct op_id){.sequence = 0};
        if (i < 2 * SESSION_SIZE)
            op.session.bytes[i / 2] = (uint8_t)(op.session.bytes[i / 2] << 4 | (digit - digits));
        else
            op.sequence = op.sequence << 4 | (uint64_t)(digit - digits);
    }
    return op;
}

struct op_id key_file(struct slice key)
{
    static const char *const prefixes[] = {KEY_FILES, KEY_CHUNKS, KEY_PAGES};
    for (size_t i = 0; i < ARRAY_COUNT(prefixes); i++) {
        size_t at = strlen(prefixes[i]);
        if (key_has_prefix(key, prefixes[i]))
            return op_of_text(slice_of(key.data + at, key.size - at));
    }
    return (struct op_id){.sequence = 0};
}

struct op_id key_part_name(struct slice key)
{
    enum { SESSION_DIGITS = 2 * SESSION_SIZE, PREFIX_SIZE = sizeof KEY_FILES - 1 };
    struct slice name = key_name(key);
    char text[PREFIX_SIZE + OP_TEXT_SIZE];
    if (!key_is_immutable(key) || name.size != OP_TEXT_SIZE + 1)
        return (struct op_id){.sequence = 0};
    memcpy(text, KEY_FILES, PREFIX_SIZE);
    memcpy(text + PREFIX_SIZE, name.data, SESSION_DIGITS);
    memcpy(text + PREFIX_SIZE + SESSION_DIGITS, name.data + SESSION_DIGITS + 1, SEQUENCE_DIGITS);
    return key_file(slice_of(text, sizeof text));
}
