/* text: files as editors save them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/text_file.h"

static char error[200];

static void reads(const char *bytes, size_t size, const char *expected)
{
    char *text = NULL;
    assert_int_equal(text_convert(slice_of(bytes, size), &text, error, sizeof error), 0);
    assert_string_equal(text, expected);
    free(text);
}

#define READS(bytes, expected) reads((bytes), sizeof(bytes) - 1, (expected))

static void every_encoding_is_utf8_and_every_end_a_newline(void **state)
{
    (void)state;
    READS("", "");
    READS("a\nb\n", "a\nb\n");
    READS("a\r\nb\rc\r\n", "a\nb\nc\n");
    READS("\xef\xbb\xbf"
          "a",
          "a");
    READS("\xff\xfe"
          "a\0\r\0\n\0\xac\x20",
          "a\n\xe2\x82\xac");
    READS("\xfe\xff\0a\xd8\x3d\xde\x00", "a\xf0\x9f\x98\x80");
    READS("a\0b\0", "ab");
    READS("\0a\0b", "ab");
}

static void refuses(const char *bytes, size_t size, const char *words)
{
    char *text = NULL;
    assert_int_equal(text_convert(slice_of(bytes, size), &text, error, sizeof error), -EILSEQ);
    assert_null(text);
    assert_non_null(strstr(error, words));
}

#define REFUSES(bytes, words) refuses((bytes), sizeof(bytes) - 1, (words))

static void what_is_no_text_is_refused_with_its_line(void **state)
{
    (void)state;
    REFUSES("one\ntwo \xe9\n", "line 2");
    REFUSES("one\xc0\x80", "line 1");
    REFUSES("one\xed\xa0\x80", "line 1");
    REFUSES("ab\0cd", "line 1");
    REFUSES("\xff\xfe"
            "a\0b",
            "middle of a character");
    REFUSES("\xff\xfe\x3d\xd8", "middle of a character");
}

static void value_is(const char *word, const char *expected)
{
    char copy[64];
    snprintf(copy, sizeof copy, "%s", word);
    assert_string_equal(text_value(copy), expected);
}

static void values_lose_quotes_and_comments(void **state)
{
    (void)state;
    value_is(" a b ", "a b");
    value_is("a # b", "a");
    value_is("a#b", "a#b");
    value_is("# b", "");
    value_is("\"a # b\" # c", "a # b");
    value_is("'a'", "a");
    value_is("\"a\" b", "\"a\" b");
    value_is("\"a", "\"a");
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_encoding_is_utf8_and_every_end_a_newline),
        cmocka_unit_test(what_is_no_text_is_refused_with_its_line),
        cmocka_unit_test(values_lose_quotes_and_comments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
