/* Records: what is accepted is canonical, and is still a record when it is reduced. */
#include "fuzz.h"

#include "record_random.h"
#include "rules/versions_kept_for_snapshots.h"

void fuzz_one(struct slice bytes)
{
    struct arena arena = {0};
    struct record record;
    if (record_decode(&arena, bytes, &record) == 0) {
        struct buf again = {0};
        record_encode(&again, &record);
        assert(slice_equal(bytes, buf_slice(&again)));
        buf_free(&again);
    }
    if (record_parse(&arena, bytes, &record) == 0) {
        struct buf reduced = {0};
        old_versions_reduce(&arena, record.reg.since_us / 2, &record.reg);
        record_encode(&reduced, &record);
        assert(reduced.size <= bytes.size + sizeof(uint64_t)); /* the checksum may be longer */
        assert(record_parse(&arena, buf_slice(&reduced), &record) == 0);
        buf_free(&reduced);
    }
    arena_free(&arena);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct arena arena = {0};
    struct record record;
    random_record(prng, &arena, &record);
    if (prng_chance(prng, 1, 4)) { /* the head of a chunk */
        record = (struct record){.has_register = true,
                                 .reg.version.kind = TOYSTORE_INTERNAL,
                                 .chunk = {.body_size = 1 + prng_below(prng, 1 << 20),
                                           .deleted_us = prng_below(prng, 3)}};
        prng_bytes(prng, record.chunk.plain.bytes, sizeof record.chunk.plain.bytes);
    }
    record_encode(out, &record);
    arena_free(&arena);
}
