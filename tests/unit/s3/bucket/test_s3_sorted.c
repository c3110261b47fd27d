/* The sorted names of directories: order, the bounds on memory, and keeping between pages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/prng.h"
#include "s3/bucket/sorted_name_cache.h"

#include <stdio.h>

enum { BATCH = 1000, NAME_SIZE = 16, STRIDE = 7919 /* a prime: visits every number once */ };

static uint64_t clock_ns, timer_ns;
static void (*timer)(void *arg);
static void *timer_arg;

static uint64_t fake_now(void *arg)
{
    (void)arg;
    return clock_ns;
}

static uint64_t fake_after(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg)
{
    (void)arg;
    assert_null(timer);
    timer = fire;
    timer_arg = fire_arg;
    timer_ns = clock_ns + ms * UINT64_C(1000000);
    return 1;
}

static void pass_ms(unsigned ms)
{
    clock_ns += ms * UINT64_C(1000000);
    void (*fire)(void *arg) = timer;
    if (fire && clock_ns >= timer_ns) {
        timer = NULL;
        fire(timer_arg);
    }
}

static struct s3_name_pool *new_pool(size_t bytes_max)
{
    timer = NULL;
    return s3_name_pool_new(&(struct store_face){.now_ns = fake_now, .after = fake_after},
                            bytes_max);
}

static void name_of(size_t number, char ret[NAME_SIZE])
{
    snprintf(ret, NAME_SIZE, "%07u", (unsigned)number);
}

/* Reads a directory with the names 0 to count - 1, which come in a scattered order. */
static struct s3_sorted *read_directory(struct s3_name_pool *pool, size_t count, const char *after)
{
    static char texts[BATCH][NAME_SIZE];
    const char *batch[BATCH];
    struct s3_sorted *names = s3_sorted_new(pool, after);
    for (size_t at = 0; at < count; at += BATCH) {
        size_t size = min_size(BATCH, count - at);
        for (size_t i = 0; i < size; i++) {
            name_of((size_t)((uint64_t)(at + i) * STRIDE % count), texts[i]);
            batch[i] = texts[i];
        }
        s3_sorted_add(names, batch, size);
    }
    return names;
}

struct reader {
    struct s3_sorted *names;
    size_t count, seen, reads;
    char after[NAME_SIZE];
};

/* Takes the next name, and returns false at the end. */
static bool read_next(struct s3_name_pool *pool, struct reader *reader)
{
    const char *name = NULL;
    if (!reader->names ||
        s3_sorted_next(reader->names, reader->after, &name) == S3_SORTED_UNKNOWN) {
        s3_sorted_free(reader->names);
        reader->names = read_directory(pool, reader->count, reader->after);
        reader->reads++;
    }
    if (s3_sorted_next(reader->names, reader->after, &name) == S3_SORTED_END) {
        assert_int_equal(reader->seen, reader->count);
        return false;
    }
    name_of(reader->seen++, reader->after);
    assert_string_equal(name, reader->after);
    return true;
}

static void test_a_huge_directory_is_read_once_for_each_window(void **state)
{
    (void)state;
    struct s3_name_pool *pool = new_pool(S3_SORTED_BYTES_MAX);
    struct reader reader = {.count = S3_SORTED_COUNT_MAX + 5000};
    while (read_next(pool, &reader))
        assert_int_equal(reader.reads, 1 + (reader.seen > S3_SORTED_COUNT_MAX));
    s3_sorted_free(reader.names);
    assert_int_equal(s3_name_pool_bytes(pool), 0);
    s3_name_pool_free(pool);
}

static void test_readers_that_compete_for_memory_miss_no_name(void **state)
{
    (void)state;
    enum { BYTES_MAX = 20000 };
    struct s3_name_pool *pool = new_pool(BYTES_MAX);
    struct reader readers[] = {{.count = 0}, {.count = 1}, {.count = 1500}, {.count = 2500}};
    struct prng prng;
    prng_seed(&prng, 1);
    while (readers[2].seen < readers[2].count || readers[3].seen < readers[3].count) {
        size_t index = prng_below(&prng, ARRAY_COUNT(readers));
        struct reader *reader = &readers[index];
        struct slice label = slice_of(&index, sizeof index);
        reader->names = s3_sorted_take(pool, slice_str("d"), label, reader->after);
        for (uint64_t left = 1 + prng_below(&prng, 50); left > 0 && read_next(pool, reader); left--)
            assert_in_range(s3_name_pool_bytes(pool), 1, BYTES_MAX);
        s3_sorted_advance(reader->names, reader->after);
        s3_sorted_keep(reader->names, slice_str("d"), label);
    }
    assert_in_range(readers[3].reads, 2, 20);
    s3_name_pool_free(pool);
}

static void test_kept_names_serve_only_their_listing_and_expire(void **state)
{
    (void)state;
    struct s3_name_pool *pool = new_pool(S3_SORTED_BYTES_MAX);
    struct slice one = slice_str("one"), two = slice_str("two"), directory = slice_str("d");
    const char *name;
    s3_sorted_keep(read_directory(pool, 10, "0000004"), directory, one);
    assert_null(s3_sorted_take(pool, directory, two, "0000004"));
    assert_null(s3_sorted_take(pool, slice_str("e"), one, "0000004"));
    assert_null(s3_sorted_take(pool, directory, one, "0000003"));
    assert_null(s3_sorted_take(pool, directory, slice_str(""), "0000004")); /* it has no position */
    pass_ms(S3_SORTED_KEEP_MS - 1);

    struct s3_sorted *names = s3_sorted_take(pool, directory, one, "0000004");
    assert_non_null(names);
    assert_int_equal(s3_sorted_next(names, "0000003", &name), S3_SORTED_UNKNOWN);
    assert_int_equal(s3_sorted_next(names, "0000004", &name), S3_SORTED_FOUND);
    assert_string_equal(name, "0000005");
    s3_sorted_keep(names, directory, one);
    pass_ms(S3_SORTED_KEEP_MS - 1);
    assert_int_not_equal(s3_name_pool_bytes(pool), 0);
    pass_ms(2);
    assert_int_equal(s3_name_pool_bytes(pool), 0);
    s3_name_pool_free(pool);
}

/* A name that is added behind a cut must not hide the names that the cut has dropped. */
static void test_changes_do_not_extend_a_cut_list(void **state)
{
    (void)state;
    enum { BYTES_MAX = 100 }; /* two names */
    struct s3_name_pool *pool = new_pool(BYTES_MAX);
    struct s3_sorted *names = read_directory(pool, 10, "");
    const char *name;
    s3_sorted_remove(names, (const char *[]){"absent", "0000000"}, 2);
    s3_sorted_add(names, (const char *[]){"0000005x"}, 1);
    assert_int_equal(s3_sorted_next(names, "", &name), S3_SORTED_FOUND);
    assert_string_equal(name, "0000001");
    assert_int_equal(s3_sorted_next(names, "0000001", &name), S3_SORTED_UNKNOWN);
    s3_sorted_remove(names, (const char *[]){"0000001"}, 1);
    s3_sorted_add(names, (const char *[]){"0000005x"}, 1);
    assert_int_equal(s3_sorted_next(names, "", &name), S3_SORTED_UNKNOWN);
    s3_name_pool_free(pool);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_huge_directory_is_read_once_for_each_window),
        cmocka_unit_test(test_readers_that_compete_for_memory_miss_no_name),
        cmocka_unit_test(test_kept_names_serve_only_their_listing_and_expire),
        cmocka_unit_test(test_changes_do_not_extend_a_cut_list),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
