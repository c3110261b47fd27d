/* headers: what a request says, well-formed or not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "../../fs/http/headers.h"

/* Text of exactly its size, so that a sanitizer sees a read beyond its end. */
static struct slice exactly(const char *text)
{
    static uint8_t *last;
    size_t size = strlen(text);
    free(last);
    last = malloc(size ? size : 1);
    assert_non_null(last);
    memcpy(last, text, size);
    return slice_of(last, size);
}

/* ---- Range ---- */

static void part_is(const char *header, uint64_t size, uint64_t first, uint64_t count)
{
    struct range range = {77, 77};
    print_message("%s of %llu\n", header, (unsigned long long)size);
    assert_int_equal(range_read(exactly(header), size, &range), RANGE_PART);
    assert_int_equal(range.first, first);
    assert_int_equal(range.count, count);
}

static void no_part(const char *header, uint64_t size, enum range_wants wants)
{
    struct range range = {77, 77};
    print_message("%s of %llu\n", header, (unsigned long long)size);
    assert_int_equal(range_read(exactly(header), size, &range), wants);
    assert_int_equal(range.first, 77);
}

static void a_range_is_a_part_of_the_file(void **state)
{
    (void)state;
    part_is("bytes=0-0", 10, 0, 1);
    part_is("bytes=3-5", 10, 3, 3);
    part_is("bytes=3-", 10, 3, 7);
    part_is("bytes=-3", 10, 7, 3);
    part_is("bytes=-11", 10, 0, 10);
    part_is("bytes=9-10", 10, 9, 1);
    part_is("bytes=0-18446744073709551615", 10, 0, 10);
    part_is("bytes=0-99999999999999999999999", 10, 0, 10);
    part_is("bytes=-99999999999999999999999", 10, 0, 10);
    part_is("Bytes= 3-5 ,", 10, 3, 3);
    part_is("bytes=20-30, 3-5", 10, 3, 3); /* the others are not there */
    part_is("bytes=3-5,20-", 10, 3, 3);
}

static void a_range_without_a_byte_is_refused(void **state)
{
    (void)state;
    no_part("bytes=10-", 10, RANGE_NOTHING);
    no_part("bytes=10-20,-0", 10, RANGE_NOTHING);
    no_part("bytes=99999999999999999999999-", 10, RANGE_NOTHING);
    no_part("bytes=0-", 0, RANGE_NOTHING);
    no_part("bytes=-0", 0, RANGE_NOTHING);
}

static void other_ranges_are_ignored(void **state)
{
    static const char *const wrong[] = {
        "",           "bytes",       "bytes=",      "bytes=,",      "bytes=5",      "bytes=-",
        "bytes=7-5",  "bytes=a-5",   "bytes=5-a",   "bytes=5-6-7",  "bytes=--5",    "bytes=5 - 6",
        "bytes=+1-2", "bytes=0x1-2", "bytes=1-2,x", "bytes=1-2,5-", "bytes = 1-2x", "lines=1-2"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        no_part(wrong[i], 10, RANGE_WHOLE);
    no_part("bytes=-5", 0, RANGE_WHOLE);
}

/* ---- tags ---- */

#define SESSION "0123456789abcdef01234567"
static const struct toystore_op version = {
    {0x01, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef, 0x01, 0x23, 0x45, 0x67}, 0x8f};

static void a_list_has_a_tag(void **state)
{
    char tag[TAG_SIZE];
    (void)state;
    tag_write(&version, tag);
    assert_string_equal(tag, "\"" SESSION "-8f\"");
    assert_true(tags_have(exactly(" * "), slice_str(tag), false));
    assert_true(tags_have(exactly("\"" SESSION "-8f\""), slice_str(tag), false));
    assert_true(tags_have(exactly("\"a, b\",, \"" SESSION "-8f\""), slice_str(tag), false));
    assert_true(tags_have(exactly("W/\"" SESSION "-8f\""), slice_str(tag), true));
    assert_false(tags_have(exactly("W/\"" SESSION "-8f\""), slice_str(tag), false));
    assert_false(tags_have(exactly("\"" SESSION "-8\""), slice_str(tag), true));
    assert_false(tags_have(exactly("\"" SESSION "-8f"), slice_str(tag), true));
    assert_false(tags_have(exactly("x\"" SESSION "-8f\""), slice_str(tag), true));
    assert_false(tags_have(exactly("\"*\""), slice_str(tag), true));
    assert_false(tags_have(exactly(""), slice_str(tag), true));
}

static void names(const char *header, enum tags_name expected)
{
    struct toystore_op op = {.sequence = 77};
    print_message("%s\n", header);
    assert_int_equal(tags_read(exactly(header), &op), expected);
    if (expected == TAGS_VERSION)
        assert_memory_equal(&op, &version, sizeof op);
    else
        assert_int_equal(op.sequence, 77);
}

static void a_condition_names_one_version(void **state)
{
    (void)state;
    names("\"" SESSION "-8f\"", TAGS_VERSION);
    names(SESSION "-8f", TAGS_VERSION);
    names("\"other\", \"" SESSION "-8f\"", TAGS_VERSION);
    names("\"other\"", TAGS_UNKNOWN);
    names("\"\"", TAGS_UNKNOWN);
    names("W/\"" SESSION "-8f\"", TAGS_UNKNOWN);
    names("\"" SESSION "-0\"", TAGS_UNKNOWN); /* that would be any version */
    names("\"" SESSION "-\"", TAGS_UNKNOWN);
    names("\"" SESSION "\"", TAGS_UNKNOWN);
    names("\"" SESSION "-8F\"", TAGS_UNKNOWN);
    names("\"" SESSION "-10000000000000000\"", TAGS_UNKNOWN);
    names("\"" SESSION "-8f\", \"" SESSION "-8e\"", TAGS_MALFORMED);
    names("\"" SESSION "-8f\" x", TAGS_MALFORMED);
    names("*", TAGS_MALFORMED);
    names("\"", TAGS_MALFORMED);
    names("\"0", TAGS_MALFORMED);
    names("0", TAGS_MALFORMED);
    names("W/", TAGS_MALFORMED);
}

/* ---- who asks whom ---- */

static void host_is(const char *header, const char *expected)
{
    char host[HOST_SIZE] = "";
    print_message("%s\n", header);
    assert_int_equal(host_read(exactly(header), host), expected != NULL);
    assert_string_equal(host, expected ? expected : "");
}

static void a_host_is_a_name_and_a_port(void **state)
{
    char large[HOST_SIZE + 1];
    (void)state;
    host_is("localhost", "localhost");
    host_is("localhost:8001", "localhost");
    host_is("localhost:", "localhost");
    host_is("[::1]", "::1");
    host_is("[::1]:8001", "::1");
    static const char *const wrong[] = {"", ":", ":80", "[", "[]", "[::1", "[::1]x", "::1", "a:b"};
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        host_is(wrong[i], NULL);
    memset(large, 'a', sizeof large);
    large[HOST_SIZE] = '\0';
    host_is(large, NULL);
    host_is(large + 1, large + 1);
}

static void an_origin_is_this_server_or_another(void **state)
{
    (void)state;
    assert_true(origin_is(exactly("http://Localhost:8001"), slice_str("localhost:8001")));
    assert_false(origin_is(exactly("http://localhost:8002"), slice_str("localhost:8001")));
    assert_false(origin_is(exactly("http://localhost:8001.x"), slice_str("localhost:8001")));
    assert_false(origin_is(exactly("null"), slice_str("null")));
    assert_false(origin_is(exactly("://"), slice_str("localhost")));
    assert_false(origin_is(exactly(""), slice_str("")));
}

static void password_is(const char *header, const char *expected)
{
    struct buf name = {0}, password = {0};
    print_message("%s\n", header);
    assert_int_equal(password_read(exactly(header), &name, &password), expected != NULL);
    if (expected) {
        assert_true(slice_equal(buf_slice(&name), slice_str("toystore")));
        assert_true(slice_equal(buf_slice(&password), slice_str(expected)));
    }
    buf_free(&name);
    buf_free(&password);
}

static void a_password_comes_in_base64(void **state)
{
    (void)state;
    password_is("Basic dG95c3RvcmU6c2VjcmV0", "secret"); /* toystore:secret */
    password_is("basic  dG95c3RvcmU6YTpi", "a:b");
    password_is("Basic dG95c3RvcmU6cQ==", "q");
    password_is("Basic dG95c3RvcmU6cQ", "q");
    password_is("Basic dG95c3RvcmU6", "");
    password_is("Basic dG95c3RvcmU=", NULL);
    password_is("Basic dG95c3R*cmU6cQ==", NULL);
    password_is("Basic", NULL);
    password_is("Bearer dG95c3RvcmU6cQ==", NULL);
    password_is("", NULL);
}

/* ---- types and numbers ---- */

static void parameter_is(const char *header, const char *expected)
{
    struct slice value;
    print_message("%s\n", header);
    assert_int_equal(header_parameter(exactly(header), "name", &value), expected != NULL);
    if (expected)
        assert_true(slice_equal(value, slice_str(expected)));
}

static void a_type_has_parameters(void **state)
{
    (void)state;
    assert_true(header_is(exactly("Text/HTML ; charset=x"), "text/html"));
    assert_false(header_is(exactly("text/htmlx"), "text/html"));
    assert_false(header_is(exactly(""), "text/html"));
    parameter_is("form-data; name=key", "key");
    parameter_is("form-data; filename=\"; name=x\\\"; name=y\" ; NAME = \"k;y\"; size=1", "k;y");
    parameter_is("form-data; name=", "");
    parameter_is("form-data; name=\"\"", "");
    static const char *const none[] = {"",
                                       "name=key",
                                       "a; filename=key",
                                       "a; ;",
                                       "a; name=\"ke",
                                       "a; name=\"ke\\",
                                       "a; name=\"ke\\\""};
    for (size_t i = 0; i < ARRAY_COUNT(none); i++)
        parameter_is(none[i], NULL);
}

static void a_number_is_digits(void **state)
{
    static const char *const wrong[] = {"", " 1", "1 ", "-1", "+1", "1a", "18446744073709551616"};
    uint64_t number = 0;
    (void)state;
    assert_true(number_read(exactly("18446744073709551614"), &number));
    assert_int_equal(number, UINT64_MAX - 1);
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        assert_false(number_read(exactly(wrong[i]), &number));
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_range_is_a_part_of_the_file),
        cmocka_unit_test(a_range_without_a_byte_is_refused),
        cmocka_unit_test(other_ranges_are_ignored),
        cmocka_unit_test(a_list_has_a_tag),
        cmocka_unit_test(a_condition_names_one_version),
        cmocka_unit_test(a_host_is_a_name_and_a_port),
        cmocka_unit_test(an_origin_is_this_server_or_another),
        cmocka_unit_test(a_password_comes_in_base64),
        cmocka_unit_test(a_type_has_parameters),
        cmocka_unit_test(a_number_is_digits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
