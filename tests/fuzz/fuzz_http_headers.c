/* The values of a request's headers, and a number of its query: each decoder gets each text. */
#include "fuzz.h"

#include "http/headers.h"

#include <stdio.h>
#include <stdlib.h>

enum { SIZE = 1000 }; /* of the file that ranges are parts of */

static void take_range(struct slice text)
{
    struct range part;
    if (range_read(text, SIZE, &part) == RANGE_PART)
        assert(part.count > 0 && part.first < SIZE && part.count <= SIZE - part.first);
    assert(range_read(text, 0, &part) != RANGE_PART);
}

static void take_tags(struct slice text)
{
    struct toystore_op version;
    char tag[TAG_SIZE];
    bool well_formed = tags_well_formed(text);
    if (tags_read(text, &version) != TAGS_VERSION)
        return;
    assert(well_formed);
    assert(version.sequence != 0);
    tag_write(&version, tag);
    /* It stands in the list, or is all of it, without its quotes. */
    assert(tags_have(text, slice_str(tag), false) ||
           memmem(text.data, text.size, tag + 1, strlen(tag) - 2) != NULL);
}

static void take_date(struct slice text)
{
    char written[DATE_SIZE];
    int64_t seconds, again;
    if (!date_read(text, &seconds))
        return;
    date_write(seconds, written);
    assert(!date_read(slice_str(written), &again) || again == seconds);
}

static void take_target(struct slice bytes)
{
    char *text = base_string(bytes);
    const char *target = text;
    struct slice authority;
    if (target_read(&target, &authority))
        assert(target[0] == '/' && memchr(authority.data, '/', authority.size) == NULL);
    else
        assert(target == text);
    free(text);
}

void fuzz_one(struct slice bytes)
{
    struct buf name = {0}, password = {0};
    struct slice value;
    char host[HOST_SIZE];
    uint64_t number;
    take_range(bytes);
    take_tags(bytes);
    take_date(bytes);
    take_target(bytes);
    if (host_read(bytes, host))
        assert(host[0] && strlen(host) <= bytes.size);
    if (origin_is(bytes, slice_str("localhost")))
        assert(bytes.size >= strlen("://localhost"));
    if (password_read(bytes, &name, &password))
        assert(name.size + password.size < bytes.size);
    buf_free(&name);
    buf_free(&password);
    if (header_parameter(bytes, "name", &value))
        assert(value.data >= bytes.data && value.data + value.size <= bytes.data + bytes.size);
    assert(!(header_is(bytes, "a/b") && header_is(bytes, "a/c")));
    if (number_read(bytes, &number))
        assert(bytes.data[0] >= '0' && bytes.data[0] <= '9');
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const pieces[] = {"bytes=",
                                         "0-",
                                         "-5",
                                         "7-5",
                                         "999-18446744073709551616",
                                         ",",
                                         " ",
                                         "\"0123456789abcdef01234567-8f\"",
                                         "W/",
                                         "*",
                                         "http://",
                                         "Sun, 06 Nov 1994 08:49:37 GMT",
                                         "Sunday, 06-Nov-94 08:49:37 GMT",
                                         "Sun Nov  6 08:49:37 1994",
                                         "localhost",
                                         "[::1]",
                                         ":8001",
                                         "Basic ",
                                         "dG95c3RvcmU6cQ==",
                                         "a/b",
                                         ";",
                                         "name=",
                                         "\"a\\\""};
    for (uint64_t count = prng_below(prng, 8); count > 0; count--) {
        const char *piece = pieces[prng_below(prng, ARRAY_COUNT(pieces))];
        buf_append(out, piece, strlen(piece));
    }
}
