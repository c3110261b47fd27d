/* A file under random overwrites takes less than 2.2 times its size, and rewriting its chunks is
 * safe with other writers, readers, full disks, failures and power cuts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs/core/chunks/extents.h"
#include "fs_calls.h"

#include <linux/falloc.h>

enum { MIB = 1 << 20, SIZE_LARGEST = 20 * MIB, BLOCK = 4096, SETTLE_MS = 120000 };

static struct fs *a, *b;
static uint8_t *bytes;
static size_t size;
static struct prng prng;

static void begin(size_t file_size, uint64_t seed)
{
    store_open();
    prng_seed(&prng, seed);
    a = mount_new();
    b = mount_new();
    size = file_size;
    bytes = base_alloc(size);
    prng_bytes(&prng, bytes, size);
    write_large(a, "f", bytes, size);
}

static void end(void)
{
    check_large(b, "f", bytes, size);
    end_both(a, b);
    free(bytes);
}

/* Returns the bytes in chunks and extent pages, in percent of the file's size. */
static size_t stored_percent(void)
{
    size_t sum = 0;
    MAP_EACH(entry, &store.versions)
    {
        const struct double_version *version = entry->value;
        if (begins(map_key(entry), CHUNKS_ROOM) || begins(map_key(entry), NAMES_RESERVED "/pages/"))
            sum += blob_slice(version->value).size;
    }
    return sum * 100 / size;
}

static void assert_compact(void)
{
    pass_ms(SETTLE_MS);
    assert_in_range(stored_percent(), 50, 219);
}

static void write_block(struct fs *fs, uint64_t handle, size_t at, size_t block)
{
    prng_bytes(&prng, bytes + at, block);
    fs_write(fs, handle, at, slice_of(bytes + at, block), 0, user, keep, NULL);
    assert_int_equal(ended(), 0);
}

static void write_blocks(struct fs *fs, uint64_t handle, size_t count, size_t block)
{
    for (size_t i = 0; i < count; i++)
        write_block(fs, handle, prng_below(&prng, size / block) * block, block);
}

static void sync_file(struct fs *fs, uint64_t handle)
{
    fs_fsync(fs, handle, keep, NULL);
    pass_ms(1);
    assert_int_equal(ended(), 0);
}

/* Overwrites as many bytes as the file has `passes` times, with an fsync after `batch` writes. */
static void overwrite(unsigned passes, size_t block, size_t batch)
{
    uint64_t handle = open_file(a, "f", O_RDWR);
    for (size_t done = 0; done < passes * size; done += batch * block) {
        write_blocks(a, handle, batch, block);
        sync_file(a, handle);
        pass_ms(200);
    }
    release(a, handle);
}

static void the_ratio_holds_for_any_pattern(void **state)
{
    (void)state;
    static const struct {
        size_t size, block, batch;
        unsigned protocol;
    } cases[] = {
        {(size_t)4 * MIB, BLOCK, 64, 2},
        {MIB, BLOCK, 1, 2},
        {MIB, 512, 100, 2},
        {MIB / 8, BLOCK, 3, 2},
        {MIB, 50000, 2, 2},
        {(size_t)2 * MIB, BLOCK, 20, 1},
        {(size_t)4 * MIB, BLOCK, 700, 2},
        {MIB, BLOCK, 5000, 2},
        {(size_t)4 * MIB, BLOCK, 64, 8},
        {MIB, BLOCK, 1, 8},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        begin(cases[i].size, i);
        store.protocol = cases[i].protocol;
        for (unsigned round = 0; round < 3; round++) {
            overwrite(2, cases[i].block, cases[i].batch);
            assert_compact();
        }
        end();
    }
}

static size_t searches_in_windows;

static bool count_parts(const struct toystore_request *request)
{
    searches_in_windows += request->type == TOYSTORE_PART;
    return false;
}

/* Most chunks then have extents outside the window, and are emptied over several publications. */
static void the_ratio_holds_for_a_file_that_is_searched_in_windows(void **state)
{
    (void)state;
    for (size_t batch = 9; batch <= 900; batch *= 100) {
        begin((size_t)SIZE_LARGEST, batch);
        store.protocol = 8;
        store.holds = count_parts;
        a->config.thresholds = (struct fs_thresholds){.searched_extents = 256, .page_rows = 32};
        for (unsigned round = 0; round < 3; round++) {
            overwrite(1, BLOCK, batch);
            assert_compact();
        }
        end();
    }
    assert_true(searches_in_windows > 0);
}

static void a_single_large_publication_compacts_its_own_chunks(void **state)
{
    (void)state;
    begin((size_t)16 * MIB, 1);
    overwrite(1, BLOCK, 3 * size / BLOCK);
    assert_compact();
    end();
}

static void punched_holes_free_their_space(void **state)
{
    (void)state;
    enum { STRIDE = 16 * BLOCK };
    for (size_t file_size = SIZE_LARGEST / 10; file_size <= SIZE_LARGEST; file_size *= 10) {
        begin(file_size, 1);
        store.protocol = 8;
        uint64_t handle = open_file(a, "f", O_RDWR);
        for (size_t at = 0; at < size; at += STRIDE) {
            fs_allocate(a, handle, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, STRIDE - BLOCK,
                        user, keep, NULL);
            assert_int_equal(ended(), 0);
            memset(bytes + at, 0, STRIDE - BLOCK);
        }
        sync_file(a, handle);
        release(a, handle);
        pass_ms(SETTLE_MS);
        assert_in_range(stored_percent(), 6, 220 * BLOCK / STRIDE);
        end();
    }
}

static void appends_with_fsync_leave_no_dead_bytes(void **state)
{
    (void)state;
    begin(MIB / 16, 1);
    bytes = base_realloc(bytes, MIB);
    uint64_t handle = open_file(a, "f", O_RDWR);
    for (; size < MIB; size += BLOCK) {
        write_block(a, handle, size, BLOCK);
        sync_file(a, handle);
    }
    release(a, handle);
    pass_ms(SETTLE_MS);
    assert_in_range(stored_percent(), 90, 101);
    assert_int_equal(store.rooms, 0);
    end();
}

static size_t chunk_uploads;

static bool count_uploads(const struct toystore_request *request)
{
    chunk_uploads += request->type == TOYSTORE_STORE && request->change != TOYSTORE_DELETE &&
                     double_is_chunk(request->key);
    return false;
}

/* Each publication opens the file anew, so that no chunk is cached. */
static void the_work_of_a_publication_does_not_grow_with_the_file(void **state)
{
    (void)state;
    for (size_t file_size = SIZE_LARGEST / 10; file_size <= SIZE_LARGEST; file_size *= 10) {
        begin(file_size, 1);
        overwrite(1, BLOCK, 640);
        store.holds = count_uploads;
        size_t rooms = store.rooms;
        for (unsigned i = 0; i < 30; i++) {
            uint64_t handle = open_file(a, "f", O_RDWR);
            write_blocks(a, handle, 64, BLOCK);
            size_t fetches = store.fetches;
            chunk_uploads = 0;
            assert_int_equal(flush(a, handle), 0);
            assert_in_range(store.fetches - fetches, 0, 16);
            assert_in_range(chunk_uploads, 0, 6);
            release(a, handle);
        }
        assert_true(store.rooms > rooms);
        assert_compact();
        end();
    }
}

/* Both keep the file open, so every publication conflicts with the other mount's last one. */
static void two_mounts_overwrite_one_file(void **state)
{
    (void)state;
    for (unsigned syncs = 0; syncs < 2; syncs++) {
        begin((size_t)2 * MIB, syncs);
        struct fs *mounts[] = {a, b};
        uint64_t handles[] = {open_file(a, "f", O_RDWR), open_file(b, "f", O_RDWR)};
        for (unsigned i = 0; i < 120; i++) {
            write_blocks(mounts[i % 2], handles[i % 2], 30, BLOCK);
            if (syncs)
                sync_file(mounts[i % 2], handles[i % 2]);
            else
                assert_int_equal(flush(mounts[i % 2], handles[i % 2]), 0);
            pass_ms(300);
        }
        for (unsigned i = 0; syncs && i < 60; i++) { /* the record never stays unchanged */
            write_block(mounts[i % 2], handles[i % 2], 0, 1);
            sync_file(mounts[i % 2], handles[i % 2]);
            pass_ms(300);
        }
        if (syncs)
            assert_in_range(stored_percent(), 50, 219);
        release(a, handles[0]);
        release(b, handles[1]);
        assert_compact();
        end();
    }
}

static void chunks_are_freed_after_another_mount_has_published(void **state)
{
    (void)state;
    begin((size_t)4 * MIB, 1);
    uint64_t handle = open_file(a, "f", O_RDWR);
    write_blocks(a, handle, 200, BLOCK); /* enough for extent pages */
    sync_file(a, handle);
    size = MIB;
    struct stat attr = {.st_size = MIB};
    fs_setattr(a, lookup(a, "f"), handle, &attr, FS_SET_SIZE, user, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(flush(a, handle), 0);
    release(a, handle);
    handle = open_file(b, "f", O_RDWR);
    write_block(b, handle, 0, 1);
    assert_int_equal(flush(b, handle), 0);
    release(b, handle);
    assert_compact();
    end();
}

static void a_reader_of_an_old_version_follows_the_rewritten_bytes(void **state)
{
    (void)state;
    begin(MIB, 1);
    uint64_t reader = open_file(b, "f", O_RDONLY), writer = open_file(a, "f", O_RDWR);
    for (size_t at = 0; at < size; at += BLOCK)
        if (at % CHUNK_SIZE_MAX != 0)
            write_block(a, writer, at, BLOCK);
    int64_t written_ns = (int64_t)store.now_ns;
    pass_ms(1000);
    sync_file(a, writer);
    release(a, writer);
    pass_ms(SETTLE_MS);
    assert_in_range(stored_percent(), 100, 150);
    for (size_t at = 0; at < size; at += CHUNK_SIZE_MAX) {
        fs_read(b, reader, at, BLOCK, keep, NULL);
        assert_int_equal(ended(), 0);
        assert_memory_equal(last.bytes, bytes + at, BLOCK);
    }
    release(b, reader);
    lookup(b, "f");
    const struct stat *attr = &last.answer.attr;
    assert_true(attr->st_mtim.tv_sec * 1000000000ll + attr->st_mtim.tv_nsec <= written_ns);
    end();
}

/* ---- failures ---- */

static bool after_space;

/* Refuses everything that a compaction stores after it has asked for the free space. */
static bool fill_disk(const struct toystore_request *request)
{
    if (request->type == TOYSTORE_ROOM || request->type == TOYSTORE_PUT)
        after_space = request->type == TOYSTORE_ROOM;
    bool adds = request->type == TOYSTORE_STORE && request->change != TOYSTORE_DELETE;
    store.store_fails = after_space && adds ? TOYSTORE_NO_SPACE : TOYSTORE_OK;
    return false;
}

static void a_full_disk_stops_the_rewriting_but_not_the_writer(void **state)
{
    (void)state;
    for (unsigned reported = 0; reported < 2; reported++) {
        begin((size_t)2 * MIB, 1);
        store.room_free = reported ? MIB : store.room_free;
        store.holds = reported ? NULL : fill_disk;
        overwrite(4, BLOCK, 64);
        pass_ms(SETTLE_MS);
        assert_true(stored_percent() > 300);
        check_large(b, "f", bytes, size);
        store.holds = NULL;
        store.room_free = 1ull << 40;
        overwrite(1, BLOCK, 64);
        assert_compact();
        end();
    }
}

static bool is_chunk_fetch(const struct toystore_request *request)
{
    return request->type == TOYSTORE_FETCH && double_is_chunk(request->key);
}

static void a_hung_fetch_does_not_hold_up_the_writer(void **state)
{
    (void)state;
    begin(MIB, 1);
    uint64_t handle = open_file(a, "f", O_RDWR);
    write_blocks(a, handle, 2 * size / BLOCK, BLOCK);
    store.holds = is_chunk_fetch;
    fs_fsync(a, handle, keep, NULL);
    pump();
    assert_false(last.given);
    pass_ms(6000);
    assert_int_equal(ended(), 0);
    release(a, handle);
    let_all_go();
    pass_ms(SETTLE_MS);
    overwrite(1, BLOCK, 64);
    assert_compact();
    end();
}

/* Fails each request of a compacting publication in turn, and then cuts the power. The blocks that
 * were synced before and not written since must survive, although some were rewritten. */
static void synced_data_survives_any_failure_and_a_power_cut(void **state)
{
    (void)state;
    size_t requests = 1;
    for (size_t i = 0; i <= 2 * requests; i++) {
        begin(MIB, 1);
        overwrite(1, BLOCK, 100);
        uint8_t *synced = base_copy(bytes, size);
        uint64_t handle = open_file(a, "f", O_RDWR);
        write_blocks(a, handle, 200, BLOCK);
        size_t before = store.requests, rooms = store.rooms;
        store.fail_at = i > 0 ? before + (i + 1) / 2 : 0;
        store.fail_done = i % 2;
        fs_flush(a, handle, keep, NULL);
        pass_ms(1000);
        ended();
        if (i == 0) {
            requests = store.requests - before;
            assert_int_equal(store.rooms, rooms + 1);
        }
        release(a, handle);
        pass_ms(i % 3 == 0 ? SETTLE_MS : 0);
        store.fail_at = 0;
        prng_seed(&prng, i);
        double_power_loss(&prng);
        pass_ms(SETTLE_MS);
        handle = open_file(b, "f", O_RDONLY);
        for (size_t at = 0; at < size; at += BLOCK) {
            if (memcmp(synced + at, bytes + at, BLOCK) != 0)
                continue;
            fs_read(b, handle, at, BLOCK, keep, NULL);
            assert_int_equal(ended(), 0);
            assert_memory_equal(last.bytes, synced + at, BLOCK);
        }
        release(b, handle);
        end_both(a, b);
        free(synced);
        free(bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_ratio_holds_for_any_pattern),
        cmocka_unit_test(the_ratio_holds_for_a_file_that_is_searched_in_windows),
        cmocka_unit_test(a_single_large_publication_compacts_its_own_chunks),
        cmocka_unit_test(punched_holes_free_their_space),
        cmocka_unit_test(appends_with_fsync_leave_no_dead_bytes),
        cmocka_unit_test(the_work_of_a_publication_does_not_grow_with_the_file),
        cmocka_unit_test(two_mounts_overwrite_one_file),
        cmocka_unit_test(chunks_are_freed_after_another_mount_has_published),
        cmocka_unit_test(a_reader_of_an_old_version_follows_the_rewritten_bytes),
        cmocka_unit_test(a_full_disk_stops_the_rewriting_but_not_the_writer),
        cmocka_unit_test(a_hung_fetch_does_not_hold_up_the_writer),
        cmocka_unit_test(synced_data_survives_any_failure_and_a_power_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
