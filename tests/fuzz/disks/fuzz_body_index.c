/* The rows that locate a body. Sizes from them are allocated, and keys copied to the stack. */
#include "fuzz.h"

#include "io/disks/packs.h"

enum { ROW_KEY_SIZE = 13 };

void fuzz_one(struct slice bytes)
{
    struct place place;
    struct slice key;
    if (place_decode(bytes, &place))
        assert(place.size <= PACK_BODY_MAX && place.offset < PACK_SIZE_MAX);
    size_t split = min_size(bytes.size, ROW_KEY_SIZE);
    if (split > 0 &&
        location_decode((struct scan_pair){slice_of(bytes.data, split),
                                           slice_of(bytes.data + split, bytes.size - split)},
                        &place, &key))
        assert(place.size <= PACK_BODY_MAX && key.size > 0 && key.size <= TOYSTORE_KEY_SIZE_MAX &&
               key.data + key.size == bytes.data + bytes.size);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    uint8_t row[40] = {PLACE_GOOD};
    for (size_t i = 0; i < 6; i++)
        row[1 + prng_below(prng, sizeof row - 1)] = (uint8_t)prng_below(prng, 16);
    buf_append(out, row, sizeof row);
}
