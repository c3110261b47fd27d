/* What a password or a certificate for one directory allows (rules/credential_access_scope.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "rules/credential_access_scope.h"

static bool allows(const char *name, bool writes, const char *key)
{
    struct access_scope right;
    assert_true(access_scope_parse(slice_str(name), &right));
    return access_scope_allows(&right, writes, slice_str(key));
}

static void whole_names_are_compared(void **state)
{
    (void)state;
    assert_true(allows("r/photos", false, "photos"));
    assert_true(allows("r/photos", false, "photos/2019/one"));
    assert_false(allows("r/photos", true, "photos/one"));
    assert_false(allows("r/photos", false, "photos2"));
    assert_false(allows("r/photos", false, "photo"));
    assert_false(allows("r/photos", false, ""));
    assert_false(allows("r/photos", false, "photos/../other"));
    assert_false(allows("r/photos", false, "photos//one"));
    assert_true(allows("w/photos", true, "photos/one"));
    assert_true(allows("w/photos", false, "photos"));
    assert_false(allows("w/photos", true, "photos"));
    assert_false(allows("w/photos", true, "other/one"));
}

static void who_reads_everything_reads_files(void **state)
{
    (void)state;
    assert_true(allows("r/", false, ""));
    assert_true(allows("r/", false, "any/thing"));
    assert_false(allows("r/", true, "any/thing"));
    assert_false(allows("r/", false, ".toystore"));
    assert_false(allows("r/", false, ".toystore/files/x"));
}

static void name_is(bool writes, const char *below, const char *expected)
{
    struct buf name = {0};
    assert_int_equal(access_scope_format(writes, slice_str(below), &name), expected != NULL);
    if (expected)
        assert_true(slice_equal(buf_slice(&name), slice_str(expected)));
    buf_free(&name);
}

static void names_are_plain_text(void **state)
{
    (void)state;
    name_is(false, "photos/2019", "r/photos/2019");
    name_is(true, "a:b 100%", "w/a%3Ab%20100%25");
    name_is(false, "\xc3\xb6", "r/%C3%B6");
    name_is(false, "", "r/");
    name_is(true, "", NULL);
    name_is(true, ".toystore", NULL);
    name_is(false, "a/../b", NULL);
    name_is(false, "a/", NULL);
    assert_true(allows("w/a%3Ab%20100%25", true, "a:b 100%/c"));
}

static void what_is_no_right_is_none(void **state)
{
    (void)state;
    static const char *const words[] = {"",      "toystore", "r",      "r photos",         "w/",
                                        "x/",    "r/a%3",    "r/a%zz", "r/.toystore/tree", "r//a",
                                        "r/a%00"};
    struct access_scope right;
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        assert_false(access_scope_parse(slice_str(words[i]), &right));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whole_names_are_compared),
        cmocka_unit_test(who_reads_everything_reads_files),
        cmocka_unit_test(names_are_plain_text),
        cmocka_unit_test(what_is_no_right_is_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
