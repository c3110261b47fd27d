/* The header of a body in a pack. It is valid only at its own position. */
#include "fuzz.h"

#include "io/disks/pack_format.h"

enum { SEED = 7 };

void fuzz_one(struct slice bytes)
{
    struct pack_header header;
    uint8_t again[PACK_HEADER_MAX];
    if (!pack_header_decode(bytes, SEED, &header))
        return;
    pack_header_encode(again, &header, SEED);
    assert(memcmp(again, bytes.data, PACK_HEADER_FIXED + header.key.size) == 0);
    assert(header.size <= PACK_BODY_MAX && !pack_header_decode(bytes, SEED + 1, &header));
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    uint8_t key[200], bytes[PACK_HEADER_MAX];
    struct pack_header header = {slice_of(key, 1 + (size_t)prng_below(prng, sizeof key)),
                                 (uint32_t)prng_below(prng, 2ULL * PACK_BODY_MAX), prng_next(prng)};
    prng_bytes(prng, key, sizeof key);
    pack_header_encode(bytes, &header, SEED);
    buf_append(out, bytes, PACK_HEADER_FIXED + header.key.size);
}
