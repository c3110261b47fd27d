/* extent_map: random writes and holes in the layers that are not in pages, against a plain array of
 * bytes. test_many_extents.c covers the pages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs/core/chunks/extent_map.h"
#include "fs/core/store/keys.h"

#include "base/prng.h"

enum { SPACE = 200000, PIECE_MAX = 20, SEEDS = 4, VERSIONS = 12, CHANGES = 2500 };

static const struct toystore_op file = {.session = {1}, .sequence = 1};

struct model {
    uint8_t bytes[SPACE];
    bool data[SPACE]; /* no hole */
};

struct world {
    struct prng prng;
    struct extent_map map;
    struct model model;
    struct segment *segment; /* of which pieces are written, as of a chunk that was filled */
    uint64_t chunks;
};

/* One of eight is in no chunk yet. */
static void next_segment(struct world *world)
{
    uint8_t bytes[500];
    if (world->segment)
        segment_unref(world->segment);
    prng_bytes(&world->prng, bytes, sizeof bytes);
    world->segment = segment_of_bytes(slice_of(bytes, sizeof bytes));
    world->segment->file = file;
    if (!prng_chance(&world->prng, 1, 8))
        world->segment->chunk.sequence = ++world->chunks;
}

static void change(struct world *world)
{
    struct model *model = &world->model;
    uint64_t at = prng_below(&world->prng, SPACE - PIECE_MAX);
    uint32_t size = 1 + (uint32_t)prng_below(&world->prng, PIECE_MAX - 1);
    if (prng_chance(&world->prng, 1, 30)) {
        size = (uint32_t)prng_below(&world->prng, 500) ? size * 5 : SPACE;
        extent_map_punch(&world->map, at, size);
        size = (uint32_t)min_u64(size, SPACE - at);
        memset(model->bytes + at, 0, size);
        memset(model->data + at, 0, size);
        return;
    }
    if (prng_chance(&world->prng, 1, 10))
        next_segment(world);
    uint32_t start = (uint32_t)prng_below(&world->prng, world->segment->size - size);
    extent_map_write(&world->map, at, size, world->segment, start);
    memcpy(model->bytes + at, world->segment->data + start, size);
    memset(model->data + at, 1, size);
}

static void check(const struct extent_map *map, const struct model *model)
{
    uint8_t bytes[SPACE];
    uint64_t sum = 0;
    for (size_t i = 0; i < SPACE; i++)
        sum += model->data[i];
    assert_int_equal(map->bytes, sum);
    extent_map_copy_bytes(map, 0, bytes, SPACE);
    assert_memory_equal(bytes, model->bytes, SPACE);
    struct extent piece;
    for (uint64_t at = 0; extent_map_piece(map, at, SPACE, &piece);
         at = piece.offset + piece.size) {
        assert_true(piece.offset >= at && piece.size > 0);
        for (uint64_t hole = at; hole < piece.offset; hole++)
            assert_false(model->data[hole]);
    }
}

static void a_map_shows_what_was_written(void **state)
{
    (void)state;
    bool has_settled = false;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world world = {0};
        struct extent_map before = {0};
        prng_seed(&world.prng, seed);
        next_segment(&world);
        for (int version = 0; version < VERSIONS; version++) {
            struct model old = world.model;
            for (int i = 0; i < CHANGES; i++)
                change(&world);
            has_settled = has_settled || world.map.older.count > 0;
            if (version % 5 == 4)
                extent_map_gather_top(&world.map);
            check(&world.map, &world.model);
            check(&before, &old); /* a copy stays what it was */
            extent_map_free(&before);
            extent_map_copy(&before, &world.map);
        }
        extent_map_truncate(&world.map, 0);
        assert_int_equal(world.map.bytes + world.map.older.count + world.map.top.count, 0);
        extent_map_free(&before);
        extent_map_free(&world.map);
        segment_unref(world.segment);
    }
    assert_true(has_settled);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_map_shows_what_was_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
