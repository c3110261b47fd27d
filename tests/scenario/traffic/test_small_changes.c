/* The bytes that all members send for small changes through a mount: requests, replies, lease
 * renewals and anti-entropy, on a cluster that keeps snapshots. */
#include "../mounted.h"

#include "base/prng.h"
#include "rules/key.h"

#include <stdio.h>

enum { BLOCK_SIZE = 4096, PAGE_BYTES = 24000, PIECE_SIZE = 128 << 10, FILE_SIZE = 16 << 20 };

static struct prng prng;
static uint8_t model[FILE_SIZE];

static struct mounted *start(unsigned nodes)
{
    prng_seed(&prng, 1);
    cluster_keeps_past(true);
    cluster_start(nodes);
    struct mounted *mounted = mounted_new(cluster_join_client());
    cluster_run_ms(3000);
    return mounted;
}

static void write_random(struct mounted *mounted, uint64_t handle, size_t offset, size_t size)
{
    prng_bytes(&prng, model + offset, size);
    assert_int_equal(mounted_pwrite(mounted, handle, offset, slice_of(model + offset, size)), 0);
}

static void check_from_another_mount(const char *path)
{
    uint64_t handle;
    struct mounted *reader = mounted_new(cluster_join_client());
    assert_int_equal(mounted_open(reader, path, O_RDONLY, &handle), 0);
    for (size_t at = 0; at < FILE_SIZE; at += PIECE_SIZE)
        assert_true(mounted_has(reader, handle, at, slice_of(model + at, PIECE_SIZE)));
    assert_int_equal(mounted_close(reader, handle), 0);
    mounted_free(reader);
}

/* Returns the bytes sent per 4 KiB write and fsync. There are enough writes for patches to become
 * chunks, and for extents to be merged into pages. */
static size_t bytes_per_synced_write(unsigned nodes)
{
    enum { WRITES = 600 };
    uint64_t handle;
    struct mounted *mounted = start(nodes);
    assert_int_equal(mounted_open(mounted, "large", O_RDWR | O_CREAT, &handle), 0);
    for (size_t at = 0; at < FILE_SIZE; at += PIECE_SIZE)
        write_random(mounted, handle, at, PIECE_SIZE);
    assert_int_equal(mounted_fsync(mounted, handle), 0);
    cluster_run_ms(1000);
    cluster_traffic_bytes();
    for (unsigned i = 0; i < WRITES; i++) {
        write_random(mounted, handle, prng_below(&prng, FILE_SIZE / BLOCK_SIZE) * BLOCK_SIZE,
                     BLOCK_SIZE);
        assert_int_equal(mounted_fsync(mounted, handle), 0);
    }
    cluster_run_ms(1000);
    size_t bytes = cluster_traffic_bytes() / WRITES;
    print_message("%u nodes: %zu bytes per write and fsync\n", nodes, bytes);
    assert_int_equal(mounted_close(mounted, handle), 0);
    check_from_another_mount("large");
    mounted_free(mounted);
    cluster_stop();
    return bytes;
}

static void a_synced_write_sends_its_change(void **state)
{
    (void)state;
    assert_in_range(bytes_per_synced_write(3), 3 * BLOCK_SIZE, 18000);
}

/* Most replicas of a new chunk lack the file record here, and get the chunk whole. */
static void a_synced_write_sends_little_in_a_larger_cluster(void **state)
{
    (void)state;
    assert_in_range(bytes_per_synced_write(10), 3 * BLOCK_SIZE, 25 * 1024);
}

/* Stores an extent page that compresses to about a third, and reads it back. Returns the bytes that
 * the store has sent. */
static size_t bytes_for_a_page(unsigned protocol)
{
    char text[PART_KEY_SIZE_MAX + 1] = "";
    struct entry entry;
    struct record record;
    cluster_speak(protocol);
    cluster_start(3);
    unsigned client = cluster_join_client();
    cluster_speak(0);
    cluster_run_ms(3000);
    for (size_t i = 0; i < PAGE_BYTES; i++)
        model[i] = (uint8_t)prng_below(&prng, 4);
    struct op_id name = core_op_new(cluster_core(client));
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .key = key_part(text, KEY_PAGES, &name, &name),
                                       .op = op_to_public(name),
                                       .value = {model, PAGE_BYTES}};
    cluster_traffic_bytes();
    assert_int_equal(cluster_call(client, &request)->status, TOYSTORE_OK);
    size_t bytes = cluster_traffic_bytes();
    assert_true(cluster_stored(0, text, &entry, &record));
    assert_int_equal(record.chunk.body_size, 0); /* a body would need an fsync of its own */
    request = (struct toystore_request){.type = TOYSTORE_FETCH, .key = request.key};
    const struct toystore_result *result = cluster_call(client, &request);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(slice_equal(slice_public(result->versions[0].value), slice_of(model, PAGE_BYTES)));
    cluster_stop();
    return bytes;
}

static void extent_pages_are_compressed_once_all_members_can_read_that(void **state)
{
    (void)state;
    assert_in_range(bytes_for_a_page(0), 3 * BLOCK_SIZE, 3 * PAGE_BYTES / 2);
    assert_in_range(bytes_for_a_page(PROTOCOL_FRAMES - 1), 3 * PAGE_BYTES, 4 * PAGE_BYTES);
}

static void an_unlink_does_not_send_the_content_that_a_snapshot_keeps(void **state)
{
    (void)state;
    enum { FILES = 50 };
    char path[16];
    uint64_t handle;
    struct entry entry;
    struct record record;
    struct mounted *mounted = start(3);
    for (unsigned i = 0; i < FILES; i++) {
        snprintf(path, sizeof path, "f%u", i);
        assert_int_equal(mounted_open(mounted, path, O_WRONLY | O_CREAT, &handle), 0);
        write_random(mounted, handle, 0, BLOCK_SIZE);
        assert_int_equal(mounted_close(mounted, handle), 0);
    }
    cluster_run_ms(70000); /* a full minute has passed, and is a snapshot */
    cluster_traffic_bytes();
    for (unsigned i = 0; i < FILES; i++) {
        snprintf(path, sizeof path, "f%u", i);
        assert_int_equal(mounted_unlink(mounted, path), 0);
    }
    cluster_run_ms(300);
    assert_in_range(cluster_traffic_bytes() / FILES, 0, 3000);
    for (unsigned node = 0; node < 3; node++) {
        assert_true(cluster_stored(node, path, &entry, &record));
        assert_int_equal(record.reg.version.kind, TOYSTORE_TOMBSTONE);
        assert_int_equal(record.reg.past_count, 1);
        assert_true(slice_equal(record.reg.past[0].version.value, slice_of(model, BLOCK_SIZE)));
    }
    mounted_free(mounted);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_synced_write_sends_its_change),
        cmocka_unit_test(a_synced_write_sends_little_in_a_larger_cluster),
        cmocka_unit_test(extent_pages_are_compressed_once_all_members_can_read_that),
        cmocka_unit_test(an_unlink_does_not_send_the_content_that_a_snapshot_keeps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
