/* parts: who reads here and there in a large file is given small parts of it, and where there is
 * memory to spare, soon all of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs_calls.h"
#include "fs/core/chunks/segments.h"

enum { CHUNKS = 211, SIZE = CHUNKS * CHUNK_SIZE_MAX, PART = 4096 };

static struct fs *fs;
static uint8_t *bytes;

/* A part of each chunk, in no order. How many were asked for. */
static size_t read_here_and_there(uint64_t handle, uint64_t from)
{
    size_t before = store.fetches;
    for (uint64_t i = 1; i <= CHUNKS; i++) {
        uint64_t at = i * 31 % CHUNKS * CHUNK_SIZE_MAX + from;
        fs_read(fs, handle, at, PART, keep, NULL);
        assert_int_equal(ended(), 0);
        assert_int_equal(last.size, PART);
        assert_memory_equal(last.bytes, bytes + at, PART);
    }
    return store.fetches - before;
}

static void parts_stay_parts_without_memory(void **state)
{
    (void)state;
    uint64_t handle = open_file(fs, "f", O_RDONLY);
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(read_here_and_there(handle, i * PART), CHUNKS);
    release(fs, handle);
}

static void with_memory_all_of_it_is_here_soon(void **state)
{
    (void)state;
    fs_set_free_memory(fs, 17ull * SIZE);
    uint64_t handle = open_file(fs, "f", O_RDONLY);
    size_t asked = 0;
    for (unsigned i = 0; i < 4; i++)
        asked += read_here_and_there(handle, i * PART);
    assert_int_equal(asked, 5 * CHUNKS);
    assert_int_equal(read_here_and_there(handle, 10 * PART), 0);
    fs_set_free_memory(fs, 0); /* somebody else needs it */
    assert_int_not_equal(read_here_and_there(handle, 11 * PART), 0);
    release(fs, handle);
}

/* Fresh memory for each chunk would cost a third of the speed, and the kernel has the bytes. */
static void what_is_read_in_order_takes_no_spare_memory(void **state)
{
    (void)state;
    fs_set_free_memory(fs, 17ull * SIZE);
    uint64_t handle = open_file(fs, "f", O_RDONLY);
    for (uint64_t at = 0; at < SIZE; at += CHUNK_SIZE_MAX) {
        fs_read(fs, handle, at, PART, keep, NULL);
        assert_int_equal(ended(), 0);
    }
    const struct fs_memory *memory = fs->chunks->memory;
    assert_in_range(memory->passing.bytes + memory->kept.bytes, 1, CACHED_MAX);
    release(fs, handle);
}

/* Other streams, or the chunks of a fragmented range, can displace a chunk while its read waits. */
static void a_read_needs_no_space_in_the_cache(void **state)
{
    (void)state;
    const size_t size = CHUNK_SIZE_MAX, at = 40 * size + size / 2;
    fs->chunks->memory->passing.max = size;
    uint64_t handle = open_file(fs, "f", O_RDONLY);
    size_t before = store.fetches;
    fs_read(fs, handle, at, size, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.size, size);
    assert_memory_equal(last.bytes, bytes + at, size);
    assert_int_equal(store.fetches - before, 2);
    release(fs, handle);
}

static void read_ahead_is_bounded_for_all_streams_together(void **state)
{
    (void)state;
    uint64_t handle = open_file(fs, "f", O_RDONLY);
    size_t before = store.fetches;
    fs->chunks->memory->fetching += WINDOW_BYTES_MAX; /* as for other streams */
    fs_read(fs, handle, 0, PART, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(store.fetches - before, 1);
    fs->chunks->memory->fetching -= WINDOW_BYTES_MAX;
    release(fs, handle);
}

static int begin(void **state)
{
    (void)state;
    store_open();
    struct fs *writer = mount_new();
    bytes = base_alloc(SIZE);
    fill(bytes, SIZE, 1);
    write_large(writer, "f", bytes, SIZE);
    drain(writer);
    fs_free(writer);
    fs = mount_new();
    return 0;
}

static int finish(void **state)
{
    (void)state;
    drain(fs);
    fs_free(fs);
    store_close();
    free(bytes);
    return 0;
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)
    const struct CMUnitTest tests[] = {
        TEST(parts_stay_parts_without_memory),
        TEST(with_memory_all_of_it_is_here_soon),
        TEST(what_is_read_in_order_takes_no_spare_memory),
        TEST(a_read_needs_no_space_in_the_cache),
        TEST(read_ahead_is_bounded_for_all_streams_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
