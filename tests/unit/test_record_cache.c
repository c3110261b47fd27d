/* The records that were used last are kept in memory, as they were given, and no more than fit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "io/store/record_cache.h"

enum { CACHE_SIZE = 4 << 20 };

static struct record_cache cache;

static int setup(void **state)
{
    (void)state;
    record_cache_init(&cache, CACHE_SIZE);
    cache.now_s = 1000;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    record_cache_clear(&cache);
    assert_int_equal(cache.size, 0);
    return 0;
}

static bool knows(const char *key)
{
    struct slice value;
    return record_cache_get(&cache, slice_str(key), &value);
}

static void expect(const char *key, const char *value)
{
    struct slice found;
    assert_true(record_cache_get(&cache, slice_str(key), &found));
    assert_non_null(found.data);
    assert_true(slice_equal(found, slice_str(value)));
}

static void put(const char *key, const char *value)
{
    record_cache_put(&cache, slice_str(key), slice_str(value));
    expect(key, value);
}

static void the_last_value_counts(void **state)
{
    (void)state;
    assert_false(knows("a"));
    put("a", "one");
    put("b", "other");
    put("a", "a much longer value than the one before");
    put("a", "shorter, but not by much");
    put("a", "");
    put("a", "1");
    expect("b", "other");
    record_cache_drop(&cache, slice_str("a"));
    assert_false(knows("a"));
    expect("b", "other");
}

static void that_there_is_nothing_is_known_too(void **state)
{
    (void)state;
    struct slice value;
    put("a", "one");
    record_cache_put(&cache, slice_str("a"), slice_of(NULL, 0));
    assert_true(record_cache_get(&cache, slice_str("a"), &value));
    assert_null(value.data);
    put("a", "two");
}

static void what_was_not_used_for_longest_makes_room(void **state)
{
    (void)state;
    static uint8_t large[32 * 1024];
    char key[16];
    put("used", "x");
    put("unused", "x");
    for (size_t put_size = 0; put_size < 2 * CACHE_SIZE; put_size += sizeof large) {
        snprintf(key, sizeof key, "%zu", put_size);
        record_cache_put(&cache, slice_str(key), slice_of(large, sizeof large));
        assert_true(knows(key) && knows("used"));
        assert_in_range(cache.size, sizeof large, CACHE_SIZE);
    }
    assert_false(knows("unused"));
    assert_false(knows("0"));
}

static void the_database_is_asked_again_after_a_while(void **state)
{
    (void)state;
    put("a", "one");
    put("b", "one");
    cache.now_s += RECORD_CACHE_SECONDS - 1;
    expect("a", "one"); /* reading it does not make it younger */
    put("b", "two");
    cache.now_s++;
    assert_false(knows("a"));
    expect("b", "two");
}

static void what_is_read_once_is_not_kept(void **state)
{
    (void)state;
    char key[16];
    put("written", "x");
    for (int i = 0; i < 1000; i++) {
        snprintf(key, sizeof key, "%d", i);
        record_cache_read(&cache, slice_str(key), slice_str("v"));
        assert_false(knows(key));
    }
    record_cache_read(&cache, slice_str("999"), slice_str("v"));
    expect("999", "v");
    expect("written", "x");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_last_value_counts, setup, teardown),
        cmocka_unit_test_setup_teardown(that_there_is_nothing_is_known_too, setup, teardown),
        cmocka_unit_test_setup_teardown(what_was_not_used_for_longest_makes_room, setup, teardown),
        cmocka_unit_test_setup_teardown(the_database_is_asked_again_after_a_while, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_read_once_is_not_kept, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
