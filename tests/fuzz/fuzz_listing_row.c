/* Any bytes as a row of the listing index: the size of its name, the name, and the value. The value
 * also serves as the name of an entry, whose positions must lead back to it. */
#include "fuzz.h"

#include "rules/listing_index_rows.h"

#include <sys/stat.h>

static void check_position(struct slice name, bool is_directory)
{
    struct buf position = {0}, again = {0};
    listing_position(&position, name, is_directory);
    listing_position_name(&again, buf_slice(&position));
    assert(slice_equal(buf_slice(&again), name));
    assert(listing_position_is_directory(buf_slice(&position)) == is_directory);
    buf_free(&position);
    buf_free(&again);
}

void fuzz_one(struct slice bytes)
{
    if (bytes.size < 2 || bytes.data[0] >= bytes.size - 1)
        return;
    struct slice row = slice_of(bytes.data + 1, bytes.data[0]);
    struct slice value = slice_of(row.data + row.size, bytes.size - 1 - row.size);
    struct listing listing;
    struct buf out = {0};
    if (listing_row_decode(row, value, &listing))
        assert(listing.name.size > 0 && listing.kind <= TOYSTORE_INTERNAL);
    listing_main_row(&out, row);
    listing_position_name(&out, value);
    buf_free(&out);
    if (memchr(value.data, 0, value.size) == NULL && memchr(value.data, '/', value.size) == NULL) {
        check_position(value, false);
        check_position(value, true);
    }
}

static void keep_row(void *arg, struct slice row, struct buf *value)
{
    struct buf *out = arg;
    out->size = 0;
    buf_append(out, &(uint8_t){(uint8_t)row.size}, 1);
    buf_append(out, row.data, row.size);
    buf_append(out, value->blob->data, value->size);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    const struct listing_state nothing = listing_state_of(NULL);
    const struct listing listing = {.kind = (uint8_t)prng_below(prng, TOYSTORE_INTERNAL + 1),
                                    .sloppy = prng_below(prng, 4) == 0,
                                    .attributes.mode = S_IFREG,
                                    .extra = slice_of("extra", prng_below(prng, 6))};
    const char *key = prng_below(prng, 2) == 0 ? "directory/name" : ".toystore/name";
    listing_write_rows(slice_str(key), &nothing, &listing, keep_row, out);
}
