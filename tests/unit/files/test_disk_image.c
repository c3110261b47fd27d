/* A file with very many extents: what an open, a read and an fsync cost at two sizes, its memory,
 * the merging of fragmented ranges, and what happens when its pages are replaced or lost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs/core/chunks/segments.h"
#include "fs/core/inodes/inode.h"
#include "stored_pages.h"

enum { MIB = 1 << 20, PIECE = 64, STRIDE = 1024, SETTLE_MS = 120000, CACHE_BYTES = 256 << 10 };

static struct fs *a, *b;
static struct prng prng;

static struct fs *mount_with(struct fs_thresholds thresholds)
{
    return fs_new(&(struct fs_config){.face = double_face, .thresholds = thresholds});
}

static void begin(unsigned protocol, struct fs_thresholds thresholds)
{
    store_open();
    store.protocol = protocol;
    prng_seed(&prng, 1);
    a = mount_with(thresholds);
    b = mount_with(thresholds);
}

static void write_bytes(struct fs *fs, uint64_t handle, uint64_t offset, struct slice bytes)
{
    fs_write(fs, handle, offset, bytes, 0, user, keep, NULL);
    if (!last.given)
        pass_ms(1);
    assert_int_equal(ended(), 0);
}

static void write_piece_at(struct fs *fs, uint64_t handle, size_t number, unsigned version)
{
    uint8_t piece[PIECE];
    fill(piece, PIECE, (unsigned)(number * 1000 + version * 128));
    write_bytes(fs, handle, number * STRIDE, slice_of(piece, PIECE));
}

static int read_piece_at(struct fs *fs, uint64_t handle, size_t number, unsigned version)
{
    uint8_t piece[PIECE];
    fill(piece, PIECE, (unsigned)(number * 1000 + version * 128));
    fs_read(fs, handle, number * STRIDE, PIECE, keep, NULL);
    int error = ended();
    if (error == 0)
        assert_memory_equal(last.bytes, piece, PIECE);
    return error;
}

static int sync_file(struct fs *fs, uint64_t handle)
{
    fs_fsync(fs, handle, keep, NULL);
    pass_ms(1);
    return ended();
}

/* Writes `count` separate pieces in scattered order, and syncs nothing. */
static void write_pieces(struct fs *fs, size_t count, unsigned version)
{
    uint64_t handle = open_file(fs, "f", O_RDWR | O_CREAT);
    for (size_t i = 0; i < count; i++)
        write_piece_at(fs, handle, i * 7919 % count, version);
    assert_int_equal(flush(fs, handle), 0);
    release(fs, handle);
}

static struct stored_file counts_of_file(void)
{
    struct stored_file file = stored_file_read(&store.versions);
    stored_file_free(&file);
    return file;
}

static void assert_no_garbage(void)
{
    pass_ms(SETTLE_MS);
    struct stored_file file = stored_file_read(&store.versions);
    assert_int_equal(count_of(CHUNKS_ROOM) + count_of(PAGES_ROOM), file.keys.count);
    stored_file_free(&file);
}

/* ---- costs ---- */

static void the_first_read_and_fsync_do_not_grow_with_the_file(void **state)
{
    (void)state;
    for (size_t count = 3000; count <= 300000; count *= 100) {
        begin(8, (struct fs_thresholds){0});
        write_pieces(a, count, 0);
        size_t fetches = store.fetches;
        uint64_t handle = open_file(b, "f", O_RDWR);
        assert_int_equal(store.fetches, fetches);
        assert_int_equal(read_piece_at(b, handle, count - 5, 0), 0);
        assert_in_range(store.fetches - fetches, 1, 4);
        size_t requests = store.requests, synced = store.synced_chunks;
        write_piece_at(b, handle, 7, 1);
        assert_int_equal(sync_file(b, handle), 0);
        assert_in_range(store.requests - requests, 1, 3);
        assert_int_equal(store.synced_chunks, synced);
        struct stored_file file = stored_file_read(&store.durable);
        assert_true(file.extents >= count && stored_file_is_durable(&file));
        assert_true(file.pieces.page_count <= 16);
        stored_file_free(&file);
        release(b, handle);
        end_both(a, b);
    }
}

static void memory_is_bounded_while_writing_and_reading(void **state)
{
    (void)state;
    enum { COUNT = 50000, LOGGED = 2000 };
    begin(8, (struct fs_thresholds){.page_cache_bytes = CACHE_BYTES, .logged_changes = LOGGED});
    uint64_t handle = open_file(a, "f", O_RDWR | O_CREAT);
    for (size_t i = 0; i < COUNT; i++) {
        write_piece_at(a, handle, i * 7919 % COUNT, 0);
        pass_ms(0);
        assert_in_range(handle_get(a, handle)->content->log.count, 0, 3 * LOGGED);
        assert_in_range(a->chunks->memory->pages.bytes, 0, CACHE_BYTES);
    }
    assert_int_equal(sync_file(a, handle), 0);
    release(a, handle);
    handle = open_file(b, "f", O_RDONLY);
    for (size_t i = 0; i < COUNT; i += 3) {
        assert_int_equal(read_piece_at(b, handle, i, 0), 0);
        assert_in_range(b->chunks->memory->pages.bytes, 0, 2 * CACHE_BYTES);
    }
    release(b, handle);
    assert_no_garbage();
    end_both(a, b);
}

/* ---- merging ---- */

static void overwrite_bytes(uint8_t *bytes, size_t from, size_t end, size_t step)
{
    uint64_t handle = open_file(a, "f", O_RDWR);
    for (size_t at = from; at < end; at += step) {
        write_bytes(a, handle, at, slice_of(&(uint8_t){++bytes[at]}, 1));
        if (at / step % 5000 == 0)
            assert_int_equal(sync_file(a, handle), 0);
    }
    assert_int_equal(sync_file(a, handle), 0);
    release(a, handle);
}

static void ranges_of_tiny_extents_are_merged(void **state)
{
    (void)state;
    static uint8_t bytes[8 * MIB];
    for (unsigned protocol = 7; protocol <= 8; protocol++) {
        begin(protocol, (struct fs_thresholds){0});
        prng_bytes(&prng, bytes, sizeof bytes);
        write_large(a, "f", bytes, sizeof bytes);
        overwrite_bytes(bytes, 3 * MIB, 3 * MIB + 200000, 4);
        assert_in_range(counts_of_file().extents, 1, 1000);
        check_large(b, "f", bytes, sizeof bytes);
        assert_no_garbage();
        end_both(a, b);
    }
}

static void ranges_of_blocks_are_merged_only_in_a_file_with_many_extents(void **state)
{
    (void)state;
    static uint8_t bytes[16 * MIB];
    for (uint32_t many = 1000; many <= 100000; many *= 100) {
        begin(8, (struct fs_thresholds){.many_extents = many});
        write_large(a, "f", bytes, sizeof bytes);
        uint64_t handle = open_file(a, "f", O_RDWR);
        for (size_t i = 0; i < 2000; i++) {
            size_t at = i * 7919 % 2000 * 8192;
            prng_bytes(&prng, bytes + at, 4096);
            write_bytes(a, handle, at, slice_of(bytes + at, 4096));
            assert_true(i % 100 != 99 || sync_file(a, handle) == 0);
        }
        release(a, handle);
        size_t extents = counts_of_file().extents;
        assert_true(many == 1000 ? extents < 2500 : extents >= 4000);
        check_large(b, "f", bytes, sizeof bytes);
        end_both(a, b);
    }
}

static void holes_between_tiny_extents_stay_holes(void **state)
{
    (void)state;
    begin(8, (struct fs_thresholds){.many_extents = 1});
    write_pieces(a, 5000, 0);
    write_pieces(a, 5000, 1);
    assert_int_equal(counts_of_file().pieces.stored, 5000 * PIECE);
    assert_no_garbage();
    end_both(a, b);
}

/* ---- a file of an older release ---- */

static void a_file_at_the_limit_of_flat_records_is_writable_after_the_upgrade(void **state)
{
    (void)state;
    enum { ROWS = 2, COUNT = ROWS * FILE_PAGES_MAX };
    begin(7, (struct fs_thresholds){.page_rows = ROWS});
    write_pieces(a, COUNT, 0);
    assert_int_equal(counts_of_file().pieces.page_count, FILE_PAGES_MAX);
    for (; store.protocol <= 8; store.protocol++) {
        uint64_t handle = open_file(b, "f", O_RDWR);
        for (size_t i = COUNT; i < COUNT + 1000; i++)
            write_piece_at(b, handle, i, 0);
        assert_int_equal(sync_file(b, handle), store.protocol == 7 ? -EFBIG : 0);
        release(b, handle);
    }
    store.protocol = 8;
    struct stored_file file = stored_file_read(&store.versions);
    assert_true((file.pieces.notes & FILE_NOTE_DURABLE) && stored_file_is_durable(&file));
    assert_int_equal(file.extents, COUNT + 1000);
    stored_file_free(&file);
    uint64_t handle = open_file(a, "f", O_RDONLY);
    for (size_t i = 0; i < COUNT + 1000; i++)
        assert_int_equal(read_piece_at(a, handle, i, 0), 0);
    release(a, handle);
    assert_no_garbage();
    end_both(a, b);
}

/* ---- durability ---- */

static void a_version_whose_sync_has_failed_is_not_noted_as_durable(void **state)
{
    (void)state;
    begin(8, (struct fs_thresholds){0});
    store.sync_fails = TOYSTORE_UNAVAILABLE;
    write_pieces(a, 20000, 0);
    assert_false(counts_of_file().pieces.notes & FILE_NOTE_DURABLE);
    store.sync_fails = TOYSTORE_OK;
    uint64_t handle = open_file(b, "f", O_RDWR);
    assert_int_equal(sync_file(b, handle), 0);
    struct stored_file file = stored_file_read(&store.durable);
    assert_true(file.pages > 0 && stored_file_is_durable(&file));
    stored_file_free(&file);
    write_piece_at(b, handle, 0, 1);
    assert_int_equal(sync_file(b, handle), 0);
    assert_true(counts_of_file().pieces.notes & FILE_NOTE_DURABLE);
    release(b, handle);
    end_both(a, b);
}

/* ---- pages that are gone ---- */

static void an_old_version_is_left_when_its_pages_are_replaced(void **state)
{
    (void)state;
    enum { COUNT = 5000 };
    for (unsigned writes = 0; writes < 2; writes++) {
        begin(8, (struct fs_thresholds){0});
        write_pieces(a, COUNT, 0);
        uint64_t handle = open_file(b, "f", O_RDWR);
        write_pieces(a, COUNT, 1);
        pass_ms(SETTLE_MS);
        for (size_t i = 0; writes && i < COUNT; i += 5)
            write_piece_at(b, handle, i, 2);
        assert_int_equal(sync_file(b, handle), 0);
        for (size_t i = 0; i < COUNT; i++)
            assert_int_equal(read_piece_at(b, handle, i, writes && i % 5 == 0 ? 2 : 1), 0);
        release(b, handle);
        assert_no_garbage();
        end_both(a, b);
    }
}

/* A reader that has not reached the end takes a new version only if that appends. */
static void a_reader_follows_appends_without_reading_all_pages(void **state)
{
    (void)state;
    enum { COUNT = 100000, MORE = 1000 };
    for (unsigned overwrites = 0; overwrites < 2; overwrites++) {
        begin(8, (struct fs_thresholds){0});
        write_pieces(a, COUNT, 0);
        uint64_t node = lookup(b, "f"), reader = open_file(b, "f", O_RDONLY);
        assert_int_equal(read_piece_at(b, reader, 0, 0), 0);
        uint64_t writer = open_file(a, "f", O_RDWR);
        for (size_t i = COUNT; i < COUNT + MORE; i++)
            write_piece_at(a, writer, i, 0);
        if (overwrites)
            write_piece_at(a, writer, COUNT / 2, 1);
        assert_int_equal(sync_file(a, writer), 0);
        release(a, writer);
        pass_ms(1000);
        size_t fetches = store.fetches;
        fs_getattr(b, node, reader, keep, NULL);
        assert_int_equal(ended(), 0);
        assert_int_equal(last.answer.attr.st_size,
                         (COUNT + (overwrites ? 0 : MORE) - 1) * STRIDE + PIECE);
        assert_in_range(store.fetches - fetches, 1, 16);
        release(b, reader);
        end_both(a, b);
    }
}

static void lose_first_leaf(void)
{
    struct stored_file file = counts_of_file();
    struct file_page page;
    struct file_key key;
    file_page_at(&file.pieces, 0, &page);
    assert_int_equal(page.height, 0);
    struct toystore_op name = op_to_public(page.page);
    page_key(&key, &file.id, &name);
    double_set(&store.versions, file_key_slice(&key), NULL);
}

static void a_lost_page_is_an_error_and_not_a_hole(void **state)
{
    (void)state;
    enum { COUNT = 1000 };
    begin(8, (struct fs_thresholds){0});
    write_pieces(a, COUNT, 0);
    lose_first_leaf();
    uint64_t handle = open_file(b, "f", O_RDWR);
    assert_int_equal(read_piece_at(b, handle, COUNT - 1, 0), 0);
    assert_int_equal(read_piece_at(b, handle, 1, 0), -EIO);
    fs_seek(b, handle, STRIDE / 2, SEEK_DATA, 1, keep, NULL);
    assert_int_equal(ended(), -EIO);
    for (size_t i = 0; i < COUNT; i++)
        write_piece_at(b, handle, i, 1);
    assert_int_equal(sync_file(b, handle), -EIO);
    release(b, handle);
    fs_unlink(b, FS_ROOT, "f", keep, NULL);
    assert_int_equal(ended(), 0);
    pass_ms(SETTLE_MS);
    assert_int_equal(count_of(FILES_ROOM) + count_of(CHUNKS_ROOM) + count_of(PAGES_ROOM), 0);
    end_both(a, b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_read_and_fsync_do_not_grow_with_the_file),
        cmocka_unit_test(memory_is_bounded_while_writing_and_reading),
        cmocka_unit_test(ranges_of_tiny_extents_are_merged),
        cmocka_unit_test(ranges_of_blocks_are_merged_only_in_a_file_with_many_extents),
        cmocka_unit_test(holes_between_tiny_extents_stay_holes),
        cmocka_unit_test(a_file_at_the_limit_of_flat_records_is_writable_after_the_upgrade),
        cmocka_unit_test(a_version_whose_sync_has_failed_is_not_noted_as_durable),
        cmocka_unit_test(an_old_version_is_left_when_its_pages_are_replaced),
        cmocka_unit_test(a_reader_follows_appends_without_reading_all_pages),
        cmocka_unit_test(a_lost_page_is_an_error_and_not_a_hole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
