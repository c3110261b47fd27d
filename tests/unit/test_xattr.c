/* xattr: one canonical row of attributes, and the errors of setxattr(2). */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs/core/store/xattr_list.h"
#include "base/prng.h"
#include "xattr_check.h"

#include <sys/xattr.h>

static struct blob *row; /* the attributes of one file */

static int set(const char *name, const char *value, int flags)
{
    struct blob *changed;
    int error = xattr_set(blob_slice(row), slice_str(name), slice_str(value), flags, &changed);
    if (error < 0)
        return error;
    assert_true(xattr_check(blob_slice(changed)));
    blob_unref(&row);
    row = changed;
    return 0;
}

static int drop(const char *name)
{
    struct blob *changed;
    int error = xattr_remove(blob_slice(row), slice_str(name), &changed);
    if (error < 0)
        return error;
    assert_true(xattr_check(blob_slice(changed)));
    blob_unref(&row);
    row = changed;
    return 0;
}

static void check(const char *name, const char *value)
{
    struct slice found = {0};
    int error = xattr_get(blob_slice(row), slice_str(name), &found);
    assert_int_equal(error, value ? 0 : -ENODATA);
    assert_true(slice_equal(found, slice_str(value ? value : "")));
}

static int finish(void **state)
{
    (void)state;
    blob_unref(&row);
    return 0;
}

static void what_was_set_is_got(void **state)
{
    (void)state;
    check("user.a", NULL);
    assert_int_equal(set("user.b", "two", 0), 0);
    assert_int_equal(set("user.a", "", 0), 0);
    assert_int_equal(set("user.c", "three", 0), 0);
    check("user.a", "");
    check("user.b", "two");
    check("user.c", "three");
    assert_int_equal(set("user.b", "another", 0), 0);
    check("user.b", "another");
    check("user.", NULL);
    assert_int_equal(drop("user.b"), 0);
    check("user.b", NULL);
    check("user.c", "three");
    assert_int_equal(drop("user.b"), -ENODATA);
}

static void flags_are_those_of_setxattr(void **state)
{
    (void)state;
    assert_int_equal(set("user.a", "1", XATTR_REPLACE), -ENODATA);
    assert_int_equal(set("user.a", "1", XATTR_CREATE), 0);
    assert_int_equal(set("user.a", "2", XATTR_CREATE), -EEXIST);
    check("user.a", "1");
    assert_int_equal(set("user.a", "2", XATTR_REPLACE), 0);
    check("user.a", "2");
    assert_int_equal(set("user.a", "3", 64), -EINVAL);
}

static void what_is_too_much_is_refused(void **state)
{
    (void)state;
    static uint8_t much[XATTR_VALUE_SIZE_MAX + 1];
    char name[XATTR_NAME_SIZE_MAX + 2] = {0};
    struct blob *changed;
    struct slice short_name = slice_str("user.a");
    memset(name, 'n', XATTR_NAME_SIZE_MAX);
    assert_int_equal(set(name, "1", 0), 0);
    check(name, "1");
    name[XATTR_NAME_SIZE_MAX] = 'n';
    assert_int_equal(set(name, "1", 0), -ERANGE);
    assert_int_equal(set("", "1", 0), -ERANGE);
    assert_int_equal(
        xattr_set(slice_of(NULL, 0), short_name, slice_of(much, sizeof much), 0, &changed), -E2BIG);
    assert_int_equal(
        xattr_set(slice_of(NULL, 0), short_name, slice_of(much, sizeof much - 1), 0, &changed),
        -ENOSPC); /* the name takes room as well */
    size_t fits = FILE_XATTRS_MAX - 5 - short_name.size;
    assert_int_equal(xattr_set(slice_of(NULL, 0), short_name, slice_of(much, fits), 0, &changed),
                     0);
    assert_true(xattr_check(blob_slice(changed)));
    struct blob *more;
    assert_int_equal(
        xattr_set(blob_slice(changed), slice_str("user.b"), slice_of(NULL, 0), 0, &more), -ENOSPC);
    blob_unref(&changed);
}

static void the_order_of_setting_does_not_show(void **state)
{
    (void)state;
    struct prng prng;
    struct blob *first = NULL;
    prng_seed(&prng, 5);
    for (int round = 0; round < 20; round++) {
        bool there[6] = {false};
        for (unsigned count = 0; count < 6;) {
            unsigned at = (unsigned)prng_below(&prng, 6);
            char name[2] = {(char)('a' + at), 0};
            count += !there[at];
            there[at] = true;
            assert_int_equal(set(name, name, 0), 0);
        }
        if (first == NULL)
            first = blob_ref(row);
        assert_true(slice_equal(blob_slice(first), blob_slice(row)));
        blob_unref(&row);
    }
    blob_unref(&first);
}

static void names_are_listed_with_a_nul_each(void **state)
{
    (void)state;
    struct blob *names = xattr_names(blob_slice(row));
    assert_int_equal(names->size, 0);
    blob_unref(&names);
    set("user.b", "1", 0);
    set("user.a", "2", 0);
    names = xattr_names(blob_slice(row));
    assert_int_equal(names->size, 14);
    assert_memory_equal(names->data, "user.a\0user.b", 14);
    blob_unref(&names);
}

static void malformed_rows_are_found(void **state)
{
    (void)state;
    static const uint8_t twice[] = {1, 0, 0, 0, 0, 'a', 1, 0, 0, 0, 0, 'a'};
    static const uint8_t wrong_order[] = {1, 0, 0, 0, 0, 'b', 1, 0, 0, 0, 0, 'a'};
    static const uint8_t no_name[] = {0, 0, 0, 0, 0};
    static const uint8_t too_long[] = {1, 255, 255, 255, 255, 'a'};
    assert_false(xattr_check(slice_of(twice, sizeof twice)));
    assert_false(xattr_check(slice_of(wrong_order, sizeof wrong_order)));
    assert_false(xattr_check(slice_of(no_name, sizeof no_name)));
    assert_false(xattr_check(slice_of(too_long, sizeof too_long)));
    set("user.a", "1", 0);
    for (size_t size = 1; size < row->size; size++)
        assert_false(xattr_check(slice_of(row->data, size)));
}

static void an_extra_is_told_from_moves(void **state)
{
    (void)state;
    static const uint8_t moves[] = {1, 0, 0};
    set("user.a", "1", 0);
    struct blob *extra = xattr_to_extra(blob_slice(row));
    assert_true(slice_equal(xattr_of_extra(blob_slice(extra)), blob_slice(row)));
    blob_unref(&extra);
    assert_null(xattr_to_extra(slice_of(NULL, 0)));
    assert_int_equal(xattr_of_extra(slice_of(moves, sizeof moves)).size, 0);
    assert_int_equal(xattr_of_extra(slice_of(NULL, 0)).size, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, finish)
    const struct CMUnitTest tests[] = {
        TEST(what_was_set_is_got),
        TEST(flags_are_those_of_setxattr),
        TEST(what_is_too_much_is_refused),
        TEST(the_order_of_setting_does_not_show),
        TEST(names_are_listed_with_a_nul_each),
        TEST(malformed_rows_are_found),
        TEST(an_extra_is_told_from_moves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
