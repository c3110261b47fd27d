/* Framed values and erasure-coded shards: what goes in comes out, and corruption is noticed. */
#include "base/prng.h"
#include "rules/compression_frames.h"
#include "rules/reed_solomon_shards.h"
#include "rules/erasure_coding_layout.h"
#include "wire/record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct arena arena;
static struct prng prng;

static int setup(void **state)
{
    (void)state;
    prng_seed(&prng, 1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

/* Every `period`th frame, from the second on, is random; the others compress. 1: all are random. */
static struct slice value_of(size_t size, size_t period)
{
    uint8_t *bytes = arena_alloc(&arena, size);
    prng_bytes(&prng, bytes, size);
    for (size_t i = 0; period > 1 && i < size; i++)
        if (i / FRAME_SIZE % period != 1)
            bytes[i] = (uint8_t)(i / 100);
    return slice_of(bytes, size);
}

static void test_any_range_of_a_framed_value_is_read_back(void **state)
{
    static const size_t sizes[] = {1, 100, FRAME_SIZE, FRAME_SIZE + 1, 300000, 1 << 20};
    (void)state;
    for (size_t i = 0; i < 3 * ARRAY_COUNT(sizes); i++) {
        struct slice value = value_of(sizes[i / 3], 1 + i % 3), table, range;
        struct slice stored = frames_encode(&arena, value, true, &table);
        assert_true(frames_read(&arena, table, stored, 0, UINT64_MAX, &range));
        assert_true(slice_equal(range, value));
        for (unsigned round = 0; round < 20; round++) {
            size_t offset = prng_below(&prng, value.size + 1), size = prng_below(&prng, 150000);
            assert_true(frames_read(&arena, table, stored, offset, size, &range));
            size = min_size(size, value.size - offset);
            assert_true(slice_equal(range, slice_of(value.data + offset, size)));
        }
    }
}

static void test_only_compressible_values_are_compressed_and_copied(void **state)
{
    struct slice random = value_of(1 << 20, 1), text = value_of(1 << 20, 99), table;
    struct frame_span span;
    (void)state;
    assert_ptr_equal(frames_encode(&arena, random, true, &table).data, random.data);
    assert_ptr_equal(frames_encode(&arena, text, false, &table).data, text.data);
    assert_true(frames_encode(&arena, text, true, &table).size < text.size / 8);
    assert_true(frames_span(table, 5 * FRAME_SIZE + 4096, 4096, &span));
    assert_int_equal(span.count, 1);
}

static bool is_compressed(const uint8_t *frame)
{
    struct slice table;
    return frames_encode(&arena, slice_of(frame, FRAME_SIZE), true, &table).size < FRAME_SIZE;
}

static void test_data_that_looks_random_only_in_part_is_compressed(void **state)
{
    static const size_t periods[] = {7, 256, 1000, 4096, 30001, FRAME_SIZE / 4 * 3};
    uint8_t *frame = arena_alloc(&arena, FRAME_SIZE);
    (void)state;
    for (size_t round = 0; round < 10 * ARRAY_COUNT(periods); round++) {
        size_t period = periods[round / 10];
        prng_bytes(&prng, frame, period);
        for (size_t i = period; i < FRAME_SIZE; i++)
            frame[i] = frame[i - period];
        assert_true(is_compressed(frame));
    }
    prng_bytes(&prng, frame, FRAME_SIZE);
    memset(frame + 1000, 0, FRAME_SIZE / 6);
    assert_true(is_compressed(frame));
    prng_bytes(&prng, frame, FRAME_SIZE);
    for (size_t i = 0; i < FRAME_SIZE; i++)
        frame[i] = (uint8_t)(0x80 + frame[i] % 64);
    assert_true(is_compressed(frame));
}

/* Replaces `bytes` with a copy that the caller may change through the returned pointer. */
static uint8_t *make_writable(struct slice *bytes)
{
    uint8_t *copy = arena_alloc(&arena, bytes->size);
    memcpy(copy, bytes->data, bytes->size);
    bytes->data = copy;
    return copy;
}

static void test_a_corrupt_frame_or_table_is_refused(void **state)
{
    struct slice value = value_of(200000, 3), table, range;
    struct slice stored = frames_encode(&arena, value, true, &table);
    (void)state;
    for (size_t i = 0; i < table.size + 50; i++) {
        struct slice bad_table = table, bad = stored;
        uint8_t *byte = i < table.size ? make_writable(&bad_table) + i
                                       : make_writable(&bad) + prng_below(&prng, bad.size);
        *byte ^= 0x40;
        assert_false(frames_read(&arena, bad_table, bad, 0, UINT64_MAX, &range));
    }
}

/* The checksum fits, as it would for a peer with a bug. */
static void test_a_frame_that_expands_beyond_its_size_is_refused(void **state)
{
    struct slice table, range;
    struct slice stored = frames_encode(&arena, value_of(FRAME_SIZE, 99), true, &table);
    uint8_t *shortened = make_writable(&table);
    (void)state;
    shortened[1] = 0x80;
    shortened[2] = 0;
    assert_false(frames_read(&arena, table, stored, 0, UINT64_MAX, &range));
}

static void test_any_k_shards_give_the_value(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 300; round++) {
        unsigned k = 1 + round % STRIPE_MAX;
        struct slice value = value_of(1 + prng_below(&prng, round % 2 ? 40 : 5000), 1);
        struct record head = {.reg.version.value = value,
                              .chunk = {.body_size = value.size, .stripe = k}};
        struct shard_set set = {0};
        head.reg.version.checksum = version_checksum(&head.reg.version);
        for (bool complete = false; !complete;) {
            struct buf out = {0};
            shard_encode(&out, value, k, (uint8_t)prng_below(&prng, POINTS_MAX));
            struct blob *shard = buf_take(&out);
            size_t at = prng_below(&prng, shard->size);
            shard->data[at] ^= 1;
            assert_false(shard_is_intact(&head, blob_slice(shard)));
            shard->data[at] ^= 1;
            complete = shard_set_add(&set, &head, blob_slice(shard), shard);
            blob_unref(&shard);
        }
        struct blob *decoded = shard_set_decode(&set, &head);
        assert_true(slice_equal(blob_slice(decoded), value));
        blob_unref(&decoded);
        shard_set_clear(&set);
    }
}

static bool fits(const char *zones, uint32_t copies, uint32_t k, const char *reason)
{
    struct layout_member members[16] = {{0}};
    char error[200] = "";
    for (size_t i = 0; zones[i] != 0; i++)
        members[i].zone[0] = zones[i];
    bool good = stripe_fits(members, strlen(zones), copies, k, error, sizeof error);
    assert_non_null(strstr(error, reason));
    return good;
}

static void test_a_stripe_must_survive_what_copies_survive(void **state)
{
    (void)state;
    assert_true(fits("aaaaaa", 3, 4, ""));
    assert_true(fits("aabbcc", 3, 4, ""));
    assert_true(fits("aaaabbcc", 3, 4, ""));
    assert_false(fits("aaabbb", 3, 4, "would hold 3 shards"));
    assert_false(fits("aaaabc", 3, 4, "zone \"a\""));
    assert_false(fits("abcde", 3, 4, "needs 6 storage nodes"));
    assert_false(fits("abc", 3, 2, "gain nothing"));
    assert_false(fits("abcdef", 1, 4, "no parity"));
}

static struct layout *successor(const struct layout *previous, node_id first, size_t count)
{
    static const uint8_t cluster[CLUSTER_ID_SIZE];
    struct layout_member members[8];
    for (size_t i = 0; i < count; i++)
        members[i] = (struct layout_member){.id = first + i, .weight = 100};
    struct layout *next = layout_new(1, cluster, 4, 3, 2, 2, members, count);
    if (previous != NULL)
        stripe_assign(next, previous, 4);
    return next;
}

static void test_members_keep_their_points_and_newcomers_get_unused_ones(void **state)
{
    struct layout *plain = successor(NULL, 1, 6), *first = successor(plain, 1, 6);
    struct buf bytes = {0};
    node_id owners[REPLICAS_MAX];
    (void)state;
    layout_encode(&bytes, first);
    struct layout *decoded = layout_decode(buf_slice(&bytes)), *second = successor(decoded, 2, 6);
    assert_int_equal(layout_owners(second, 3, owners), 3);
    assert_int_equal(layout_owners(second, 4, owners), 6);
    for (node_id id = 2; id <= 6; id++)
        assert_int_equal(layout_find(second, id)->point, layout_find(first, id)->point);
    for (node_id id = 1; id <= 6; id++)
        assert_int_not_equal(layout_find(second, 7)->point, layout_find(first, id)->point);
    buf_free(&bytes);
    layout_free(plain);
    layout_free(first);
    layout_free(decoded);
    layout_free(second);
}

#define TEST(name) cmocka_unit_test_setup_teardown(test_##name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(any_range_of_a_framed_value_is_read_back),
        TEST(only_compressible_values_are_compressed_and_copied),
        TEST(data_that_looks_random_only_in_part_is_compressed),
        TEST(a_corrupt_frame_or_table_is_refused),
        TEST(a_frame_that_expands_beyond_its_size_is_refused),
        TEST(any_k_shards_give_the_value),
        TEST(a_stripe_must_survive_what_copies_survive),
        TEST(members_keep_their_points_and_newcomers_get_unused_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
