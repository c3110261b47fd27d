/* A file of hundreds of extents, in pages, that one mount changes, or two in turn. With every
 * protocol and any size of pages and caches, it has what was written, nothing is deleted that a
 * version refers to, and one mount leaves nothing that none does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "stored_pages.h"

#include <linux/falloc.h>
#include <unistd.h>

enum { SIZE = 1 << 20, PIECE_MAX = 2500, ROUNDS = 24, SEEDS = 16, LONG_MS = 30 * 60 * 1000 };

static uint8_t bytes[SIZE];
static bool is_data[SIZE];
static size_t size;

/* ---- the oracle ---- */

/* What the version that is there refers to, and the one that a power cut would bring back. */
static struct stored_file versions[2];
static size_t versions_at = SIZE_MAX; /* store.puts + store.syncs when they were read */

static void forget_versions(void)
{
    for (size_t i = 0; i < ARRAY_COUNT(versions); i++)
        stored_file_free(&versions[i]);
    memset(versions, 0, sizeof versions);
    versions_at = SIZE_MAX;
}

static void look_at_deletion(struct slice key)
{
    if (versions_at != store.puts + store.syncs) {
        forget_versions();
        versions[0] = stored_file_read(&store.versions);
        versions[1] = stored_file_read(&store.durable);
        versions_at = store.puts + store.syncs;
    }
    assert_null(map_get(&versions[0].keys, key));
    assert_null(map_get(&versions[1].keys, key));
}

/* Returns the height of the record's pages, plus one. */
static unsigned check_record(void)
{
    struct stored_file file = stored_file_read(&store.versions);
    uint64_t data = 0;
    for (size_t i = 0; i < size; i++)
        data += is_data[i];
    if (file.pieces.page_count > 0) /* patches may be counted late, in a tree of several levels */
        assert_in_range(data - file.pieces.stored, 0, file.height > 0 ? 32 << 10 : 0);
    assert_true(store.protocol >= PROTOCOL_PAGE_TREES || !file.pieces.is_indexed);
    assert_true(!(file.pieces.notes & FILE_NOTE_DURABLE) || stored_file_is_durable(&file));
    stored_file_free(&file);
    return file.pieces.page_count > 0 ? file.height + 1 : 0;
}

static bool block_has_data(size_t start, size_t block_size)
{
    return memchr(&is_data[start], true, min_size(block_size, size - start)) != NULL;
}

static void check_seeks(struct fs *fs, uint64_t handle, struct prng *prng)
{
    for (unsigned i = 0; i < 10 && size > (32 << 10); i++) {
        size_t from = prng_below(prng, size), to = from;
        bool seeks_data = prng_chance(prng, 1, 2);
        unsigned block = i % 2 == 0 ? 1 : 64;
        while (to < size && block_has_data(to - to % block, block) != seeks_data)
            to = min_size(to - to % block + block, size);
        fs_seek(fs, handle, from, seeks_data ? SEEK_DATA : SEEK_HOLE, block, keep, NULL);
        assert_int_equal(ended(), seeks_data && to == size ? -ENXIO : 0);
        assert_true(last.answer.error < 0 || last.answer.offset == to);
    }
}

/* ---- changes ---- */

static void write_some(struct fs *fs, uint64_t handle, struct prng *prng)
{
    size_t piece_max = prng_chance(prng, 1, 4) ? 20 : PIECE_MAX;
    size_t span = piece_max == PIECE_MAX ? SIZE - PIECE_MAX : 5000;
    for (uint64_t i = prng_chance(prng, 1, 4) ? 400 : 1 + prng_below(prng, 30); i > 0; i--) {
        size_t at = prng_below(prng, span), length = 1 + prng_below(prng, piece_max);
        prng_bytes(prng, bytes + at, length);
        memset(is_data + at, true, length);
        fs_write(fs, handle, at, slice_of(bytes + at, length), 0, user, keep, NULL);
        assert_int_equal(ended(), 0);
        size = max_size(size, at + length);
    }
}

static void zero(size_t from, size_t end)
{
    memset(bytes + from, 0, end - from);
    memset(is_data + from, false, end - from);
}

static void truncate_to(struct fs *fs, uint64_t handle, size_t to)
{
    struct stat attr = {.st_size = (off_t)to};
    fs_setattr(fs, lookup(fs, "f"), handle, &attr, FS_SET_SIZE, user, keep, NULL);
    assert_int_equal(ended(), 0);
    zero(to, SIZE);
    size = to;
}

static void punch(struct fs *fs, uint64_t handle, struct prng *prng)
{
    size_t at = prng_below(prng, SIZE), length = 1 + prng_below(prng, (SIZE - at + 7) / 8);
    fs_allocate(fs, handle, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, length, user, keep,
                NULL);
    assert_int_equal(ended(), 0);
    zero(at, at + length);
}

static void one_round(struct fs *fs, struct prng *prng)
{
    uint64_t handle = open_file(fs, "f", O_RDWR | O_CREAT);
    if (size == 0) /* an inline file has no holes */
        truncate_to(fs, handle, SIZE / 2);
    write_some(fs, handle, prng);
    if (prng_chance(prng, 1, 8))
        truncate_to(fs, handle, SIZE / 16 + prng_below(prng, SIZE - SIZE / 16));
    while (prng_chance(prng, 1, 4))
        punch(fs, handle, prng);
    check_seeks(fs, handle, prng);
    if (prng_chance(prng, 1, 2)) {
        fs_fsync(fs, handle, keep, NULL);
        assert_int_equal(ended(), 0);
        struct stored_file synced = stored_file_read(&store.durable);
        assert_true(stored_file_is_durable(&synced));
        stored_file_free(&synced);
        write_some(fs, handle, prng);
    }
    assert_int_equal(flush(fs, handle), 0);
    release(fs, handle);
}

/* ---- the test ---- */

static struct fs *mount_for(uint64_t seed, struct prng *prng)
{
    struct fs_config config = {.face = double_face};
    if (seed % 3 != 0)
        config.thresholds =
            (struct fs_thresholds){.top_extents = 4 + (uint32_t)prng_below(prng, 100),
                                   .page_rows = 4 + (uint32_t)prng_below(prng, seed % 2 ? 8 : 40),
                                   .page_cache_bytes = 1 + (uint32_t)prng_below(prng, 20000),
                                   .searched_extents = 50 + (uint32_t)prng_below(prng, 1000),
                                   .many_extents = 1 + (uint32_t)prng_below(prng, 2000),
                                   .logged_changes = 50 + (uint32_t)prng_below(prng, 500)};
    return fs_new(&config);
}

/* Returns the greatest height that its pages have had, plus one. */
static unsigned run_seed(uint64_t seed)
{
    static const unsigned protocols[] = {1, 2, 7, 8};
    struct prng prng;
    unsigned height = 0;
    prng_seed(&prng, seed);
    store_open();
    store.protocol = protocols[seed / 2 % ARRAY_COUNT(protocols)];
    store.deleting = look_at_deletion;
    struct fs *a = mount_for(seed, &prng), *b = mount_for(seed, &prng);
    zero(0, SIZE);
    size = 0;
    for (unsigned round = 0; round < ROUNDS; round++) {
        if (round == ROUNDS / 2 && store.protocol == 7)
            store.protocol = 8;
        one_round(seed % 2 && prng_chance(&prng, 1, 3) ? b : a, &prng);
        check_large(prng_chance(&prng, 1, 2) ? b : a, "f", bytes, size);
        height = (unsigned)max_size(height, check_record());
        pass_ms(prng_below(&prng, 4000));
    }
    pass_ms(LONG_MS);
    check_large(a, "f", bytes, size);
    struct stored_file file = stored_file_read(&store.versions);
    if (seed % 2 == 0) /* what the other mount may refer to stays until the session is swept */
        assert_int_equal(count_of(CHUNKS_ROOM) + count_of(PAGES_ROOM), file.keys.count);
    stored_file_free(&file);
    fs_unlink(a, FS_ROOT, "f", keep, NULL);
    assert_int_equal(ended(), 0);
    pass_ms(LONG_MS);
    assert_true(seed % 2 != 0 || count_of(CHUNKS_ROOM) + count_of(PAGES_ROOM) == 0);
    end_both(a, b);
    forget_versions();
    return height;
}

static void it_is_what_was_written(void **state)
{
    (void)state;
    size_t height = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        height = max_size(height, run_seed(seed));
    assert_true(height >= 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_is_what_was_written)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
