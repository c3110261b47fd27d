/* Key rules, checksums, XML and the record of access keys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <toystore/toystore.h>

#include "s3/auth/access_keys.h"
#include "s3/checksum.h"
#include "s3/name_validation.h"
#include "s3/xml.h"

#include <stdlib.h>

static enum s3_error check(const char *key)
{
    return s3_key_check(&key);
}

static void keys_are_relative_paths(void **state)
{
    static const char *const valid[] = {"a", "a/b", "a/", "...", ".a", "a..", " ", "a\nb", "//a"};
    static const char *const invalid[] = {"",    "/",     ".",    "..", "a//b",
                                          "a//", "a/./b", "a/..", "../"};
    static const char *const not_utf8[] = {"\xff", "\xc0\xaf", "\xed\xa0\x80", "\xf4\x90\x80\x80",
                                           "\xe2\x82"};
    char key[S3_KEY_MAX + 2] = "";
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(valid); i++)
        assert_int_equal(check(valid[i]), S3_OK);
    for (size_t i = 0; i < ARRAY_COUNT(invalid); i++)
        assert_int_equal(check(invalid[i]), S3_INVALID_KEY);
    for (size_t i = 0; i < ARRAY_COUNT(not_utf8); i++)
        assert_int_equal(check(not_utf8[i]), S3_INVALID_URI);
    memset(key, 'a', 255);
    assert_int_equal(check(key), S3_OK);
    key[255] = 'a';
    assert_int_equal(check(key), S3_KEY_TOO_LONG);
    for (size_t i = 0; i < S3_KEY_MAX; i++)
        key[i] = i % 100 == 99 ? '/' : 'a';
    assert_int_equal(check(key), S3_OK);
    key[S3_KEY_MAX] = 'a';
    assert_int_equal(check(key), S3_KEY_TOO_LONG);
    assert_false(s3_is_bucket_name(".toystore") || s3_is_bucket_name("") ||
                 s3_is_bucket_name(".."));
}

static void times_are_checked(void **state)
{
    int64_t seconds;
    (void)state;
    assert_true(s3_time_parse(slice_str("20261226T142012Z"), &seconds) && seconds == 1798294812);
    assert_true(s3_time_parse(slice_str("2026-12-26T14:20:12.999Z"), &seconds));
    assert_int_equal(seconds, 1798294812);
    assert_false(s3_time_parse(slice_str("20260230T000000Z"), &seconds));
    assert_false(s3_time_parse(slice_str("20261226T142012"), &seconds));
}

static void crcs_have_their_check_values_and_combine(void **state)
{
    static const char *const values[] = {NULL, "cbf43926", "e3069283", "ae8b14860a799888"};
    static const char text[] = "123456789";
    char hex[17];
    (void)state;
    for (enum s3_checksum_kind kind = S3_CHECKSUM_CRC32; kind <= S3_CHECKSUM_CRC64NVME; kind++) {
        struct s3_checksum whole = s3_checksum_of(kind, slice_str(text));
        s3_hex_encode(slice_of(whole.bytes, s3_checksum_info(kind)->size), hex);
        assert_string_equal(hex, values[kind]);
        for (size_t cut = 0; cut <= strlen(text); cut++) {
            struct s3_checksum first = s3_checksum_of(kind, slice_of(text, cut));
            struct s3_checksum second = s3_checksum_of(kind, slice_str(text + cut));
            s3_crc_append(&first, &second, strlen(text) - cut);
            assert_true(s3_checksum_equal(&first, &whole));
        }
    }
}

static void xml_keeps_text_as_text(void **state)
{
    struct s3_xml xml;
    (void)state;
    s3_xml_begin(&xml, "Root");
    s3_xml_text(&xml, "Key", " </Key><a b=\"c\">&amp;]]>\r\n\t\xc3\xbc ");
    s3_xml_text(&xml, "Lost", "a\x01\xff\xef\xbf\xbf");
    s3_xml_key(&xml, "Encoded", slice_str("a b/+\x01"), true);
    s3_xml_time(&xml, "Time", INT64_MAX);
    struct s3_element *root = s3_xml_parse(s3_xml_finish(&xml));
    assert_string_equal(s3_xml_child_text(root, "Key"),
                        " </Key><a b=\"c\">&amp;]]>\r\n\t\xc3\xbc ");
    assert_string_equal(s3_xml_child_text(root, "Lost"), "a\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd");
    assert_string_equal(s3_xml_child_text(root, "Encoded"), "a%20b/%2B%01");
    assert_string_equal(s3_xml_child_text(root, "Time"), "9999-12-31T23:59:59.000Z");
    free(root);
    s3_xml_free(&xml);
}

static bool parses(const char *start, const char *repeated, size_t count, const char *end)
{
    struct buf text = {0};
    buf_append(&text, start, strlen(start));
    for (size_t i = 0; i < count; i++)
        buf_append(&text, repeated, strlen(repeated));
    for (size_t i = 0; i < (start[0] ? 1 : count); i++)
        buf_append(&text, end, strlen(end));
    struct s3_element *root = s3_xml_parse(buf_slice(&text));
    bool parsed = root != NULL;
    free(root);
    buf_free(&text);
    return parsed;
}

static void xml_has_limits_and_no_doctype(void **state)
{
    (void)state;
    assert_false(parses("<!DOCTYPE a>", "", 0, "<a/>"));
    assert_false(parses("<!DOCTYPE a [<!ENTITY e \"x\">]>", "", 0, "<a>&e;</a>"));
    assert_true(parses("", "<a>", S3_XML_DEPTH_MAX, "</a>"));
    assert_false(parses("", "<a>", S3_XML_DEPTH_MAX + 1, "</a>"));
    assert_true(parses("<a>", "<b/>", S3_XML_ELEMENTS_MAX - 1, "</a>"));
    assert_false(parses("<a>", "<b/>", S3_XML_ELEMENTS_MAX, "</a>"));
    assert_true(parses("<a>", "x", S3_XML_MAX - 7, "</a>"));
    assert_false(parses("<a>", "x", S3_XML_MAX - 6, "</a>"));
}

static void the_largest_record_of_keys_fits_one_value(void **state)
{
    static struct s3_access_key items[S3_ACCESS_KEYS_MAX];
    char text[1001] = "", below[1001] = "";
    struct s3_access_keys decoded;
    struct buf value = {0};
    (void)state;
    memset(text, 'a', 1000);
    for (size_t i = 0; i < 1000; i++)
        below[i] = i % 100 == 50 ? '/' : 'a';
    for (size_t i = 0; i < S3_ACCESS_KEYS_MAX; i++)
        items[i] = (struct s3_access_key){
            text + 1000 - 64, text + 1000 - 128, text + 1000 - 128, below, i % 2 == 1, 99999999999};
    s3_access_keys_encode(&(struct s3_access_keys){items, S3_ACCESS_KEYS_MAX, NULL}, &value);
    assert_true(value.size <= TOYSTORE_VALUE_SIZE_MAX);
    assert_true(s3_access_keys_decode(buf_slice(&value), &decoded));
    assert_int_equal(decoded.count, S3_ACCESS_KEYS_MAX);
    assert_true(decoded.items[1].read_only && !decoded.items[2].read_only);
    s3_access_keys_free(&decoded);
    value.blob->data[0] = '2'; /* a newer format */
    assert_false(s3_access_keys_decode(buf_slice(&value), &decoded));
    assert_int_equal(decoded.count, 0);
    s3_access_keys_free(&decoded);
    buf_free(&value);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(keys_are_relative_paths),
                                       cmocka_unit_test(times_are_checked),
                                       cmocka_unit_test(crcs_have_their_check_values_and_combine),
                                       cmocka_unit_test(xml_keeps_text_as_text),
                                       cmocka_unit_test(xml_has_limits_and_no_doctype),
                                       cmocka_unit_test(the_largest_record_of_keys_fits_one_value)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
