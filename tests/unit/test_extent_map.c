/* extent_map: random writes, holes and mergings, against a plain array of bytes; and named, against
 * a list of all that a version names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs/core/chunks/chunk_refs.h"
#include "fs/core/store/keys.h"

#include "base/prng.h"

enum { SPACE = 20000, PIECE_MAX = 60, SEEDS = 12, VERSIONS = 25, CHANGES = 120 };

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
        size = (uint32_t)prng_below(&world->prng, 30) ? size * 20 : SPACE;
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
    for (uint64_t at = 0; extent_map_piece(map, at, &piece); at = piece.offset + piece.size) {
        assert_true(piece.offset >= at && piece.size > 0);
        for (uint64_t hole = at; hole < piece.offset; hole++)
            assert_false(model->data[hole]);
    }
}

static size_t on_top(const struct extent_map *map)
{
    size_t count = 0;
    for (size_t i = 0; i < map->top.count; i++)
        count += !op_none(&map->top.items[i].segment->chunk);
    return count;
}

static uint64_t in_layers(const struct extent_map *map)
{
    uint64_t sum = map->top.bytes;
    for (size_t i = 0; i < map->page_count; i++)
        sum += map->pages[i]->bytes;
    return sum;
}

static void arrange(struct world *world)
{
    struct extent_map *map = &world->map;
    size_t most = prng_below(&world->prng, CHANGES), pages = map->page_count;
    switch (prng_below(&world->prng, 8)) {
    case 0:
        extent_map_flatten(map);
        assert_int_equal(on_top(map), 0);
        assert_int_equal(in_layers(map), map->bytes);
        break;
    case 1:
        extent_map_pack(map);
        assert_true(map->page_count <= max_size(pages, 1));
        break;
    default:
        extent_map_merge(map, most);
        assert_true(on_top(map) <= most);
    }
}

/* Is the chunk anywhere in the version, shown or hidden? */
static bool names(const struct extent_map *map, uint64_t chunk)
{
    for (size_t i = 0; i < map->page_count; i++)
        for (uint32_t k = 0; k < map->pages[i]->count; k++)
            if (map->pages[i]->items[k].segment->chunk.sequence == chunk)
                return true;
    for (size_t i = 0; i < map->top.count; i++)
        if (map->top.items[i].segment->chunk.sequence == chunk)
            return true;
    return false;
}

static void check_gone(struct world *world, const struct extent_map *old, struct chunk_refs *named)
{
    struct segments gone = {0};
    bool went[VERSIONS * CHANGES] = {0};
    chunk_refs_replace(named, old, &world->map, &gone);
    for (size_t i = 0; i < gone.count; i++) {
        uint64_t chunk = gone.items[i]->chunk.sequence;
        assert_false(went[chunk]);
        went[chunk] = true;
    }
    for (uint64_t chunk = 1; chunk <= world->chunks; chunk++) {
        struct toystore_op op = {.sequence = chunk};
        assert_int_equal(went[chunk], names(old, chunk) && !names(&world->map, chunk));
        assert_int_equal(chunk_refs_has(named, &op), names(&world->map, chunk));
    }
    segments_free(&gone);
}

static void a_map_shows_what_was_written(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world world = {0};
        struct extent_map before = {0};
        struct chunk_refs named = {0};
        prng_seed(&world.prng, seed);
        next_segment(&world);
        for (int version = 0; version < VERSIONS; version++) {
            struct model old = world.model;
            for (int i = 0; i < CHANGES; i++)
                change(&world);
            if (version % 3)
                arrange(&world);
            check(&world.map, &world.model);
            check(&before, &old); /* a copy stays what it was */
            check_gone(&world, &before, &named);
            extent_map_free(&before);
            extent_map_copy(&before, &world.map);
        }
        extent_map_truncate(&world.map, 0);
        assert_int_equal(world.map.bytes + world.map.page_count + world.map.top.count, 0);
        chunk_refs_free(&named);
        extent_map_free(&before);
        extent_map_free(&world.map);
        segment_unref(world.segment);
    }
}

/* A change leaves the pages that it does not touch as they are. */
static void few_pages_differ_after_few_changes(void **state)
{
    (void)state;
    enum { EXTENTS = 50000, STEP = 10 };
    struct toystore_op chunk = {.sequence = 1};
    struct segment *segment = segment_of_chunk(&file, &chunk, 2 * STEP, 0);
    struct extent_map map = {0}, before = {0};
    for (uint64_t i = 0; i < EXTENTS; i++)
        extent_map_write(&map, i * STEP, STEP - 1, segment, 0);
    extent_map_merge(&map, 0);
    extent_map_copy(&before, &map);
    for (uint64_t i = 0; i < 5; i++)
        extent_map_write(&map, (i * 9973 % EXTENTS) * STEP, STEP - 1, segment, 1);
    extent_map_merge(&map, 0);
    size_t differs = 0;
    for (size_t at[2] = {0}; extent_map_differs(&map, &before, at) != NULL;)
        differs++;
    assert_true(map.page_count > 100);
    assert_in_range(differs, 1, 10);
    extent_map_free(&before);
    extent_map_free(&map);
    segment_unref(segment);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_map_shows_what_was_written),
        cmocka_unit_test(few_pages_differ_after_few_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
