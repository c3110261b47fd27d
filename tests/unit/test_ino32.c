/* ino32: each large one has a small one of its own, for good, and leads back. */
#include "mount/fuse/ino32.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { MANY = 100000 };

static uint64_t large(uint64_t i)
{
    return (i * 0x9E3779B97F4A7C15u) >> 1 | (uint64_t)1 << 62;
}

static void each_has_its_own(void **state)
{
    (void)state;
    struct ino32 numbers = {0};
    for (uint64_t i = 0; i < MANY; i++)
        assert_int_equal(ino32_small(&numbers, large(i)), i + 2);
    for (uint64_t i = 0; i < MANY; i++) {
        assert_int_equal(ino32_small(&numbers, large(i)), i + 2);
        assert_int_equal(ino32_large(&numbers, i + 2), large(i));
    }
    ino32_free(&numbers);
}

static void the_first_two_stay(void **state)
{
    (void)state;
    struct ino32 numbers = {0};
    assert_int_equal(ino32_small(&numbers, 0), 0);
    assert_int_equal(ino32_small(&numbers, 1), 1);
    assert_int_equal(ino32_small(&numbers, 2), 2);
    assert_int_equal(ino32_large(&numbers, 1), 1);
    assert_true(ino32_large(&numbers, 3) == UINT64_MAX);
    ino32_free(&numbers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_has_its_own),
                                       cmocka_unit_test(the_first_two_stay)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
