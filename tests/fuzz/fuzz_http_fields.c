/* Forms: a line with their type, and the body. The same bytes as a path, too. */
#include "fuzz.h"

#include "http/percent_encoding.h"
#include "http/form_fields.h"

#include <stdlib.h>

static void take_path(struct slice bytes)
{
    char *path = base_string(bytes);
    size_t given = strlen(path), size = escape_decode_text(path);
    assert(size <= given && strlen(path) == size);
    free(path);
}

void fuzz_one(struct slice bytes)
{
    const uint8_t *line = bytes.size > 0 ? memchr(bytes.data, '\n', bytes.size) : NULL;
    size_t size = line ? (size_t)(line - bytes.data) : bytes.size, rest = size + (line != NULL);
    struct fields fields;
    fields_read(slice_of(bytes.data, size), slice_of(bytes.data + rest, bytes.size - rest),
                &fields);
    assert(fields.key.size + fields.value.size <= bytes.size);
    assert(fields.has_key || fields.key.size == 0);
    assert(fields.has_value || fields.value.size == 0);
    fields_free(&fields);
    take_path(bytes);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const types[] = {"application/x-www-form-urlencoded\n",
                                        "multipart/form-data; boundary=x\n"};
    static const char *const pieces[2][9] = {
        {"key", "value", "=", "=", "&", "+", "%00", "%e2%82", "a"},
        {"--x\r\n", "\r\n--x\r\n", "\r\n--x--", "\r\n", "Content-Disposition: form-data",
         "; name=key\r\n\r\n", "; name=\"value\"\r\n\r\n", "; filename=\"a", "a"}};
    uint64_t type = prng_below(prng, 2);
    buf_append(out, types[type], strlen(types[type]));
    for (uint64_t count = prng_below(prng, 16); count > 0; count--) {
        const char *piece = pieces[type][prng_below(prng, ARRAY_COUNT(pieces[type]))];
        buf_append(out, piece, strlen(piece));
    }
}
