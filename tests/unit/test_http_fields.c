/* fields and escape: forms and addresses as clients send them, whole or not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "../../fs/http/percent_encoding.h"
#include "../../fs/http/form_fields.h"

#define PAIRS "application/x-www-form-urlencoded"
#define PARTS "multipart/form-data; boundary=\"-x\""
#define KEY   "Content-Disposition: form-data; name=\"key\"\r\n\r\n"
#define VALUE "content-disposition: form-data; name=value; filename=a\r\nContent-Type: a/b\r\n\r\n"

/* NULL: the form has no such field. */
static void form_is(const char *type, const char *body, const char *key, const char *value)
{
    struct fields fields;
    print_message("%s\n", body);
    fields_read(slice_str(type), slice_str(body), &fields);
    assert_false(fields.malformed);
    assert_int_equal(fields.has_key, key != NULL);
    assert_int_equal(fields.has_value, value != NULL);
    assert_true(slice_equal(buf_slice(&fields.key), slice_str(key ? key : "")));
    assert_true(slice_equal(buf_slice(&fields.value), slice_str(value ? value : "")));
    fields_free(&fields);
}

static void malformed(const char *type, const char *body)
{
    struct fields fields;
    print_message("%s: %s\n", type, body);
    fields_read(slice_str(type), slice_str(body), &fields);
    assert_true(fields.malformed);
    fields_free(&fields);
}

static void pairs(void **state)
{
    (void)state;
    form_is(PAIRS, "key=a%2Fb&value=1%2B1=+2\n", "a/b", "1+1= 2\n");
    form_is(PAIRS "; charset=UTF-8", "x=y&value&key=&&=", "", "");
    form_is(PAIRS, "", NULL, NULL);
    malformed(PAIRS, "key=a&value=b&key=c");
    malformed(PAIRS, "key=%2");
    malformed(PAIRS, "%zz=a");
    malformed("text/plain", "key=a&value=b");
}

static void parts(void **state)
{
    (void)state;
    form_is(PARTS, "---x\r\n" KEY "a\r\n---x\r\n" VALUE "b\r\n--x\r\n\r\n---x--\r\n", "a",
            "b\r\n--x\r\n");
    form_is(PARTS, "before\r\n---x \r\n" VALUE "\r\n---x--", NULL, "");
    form_is(PARTS, "---x\r\n\r\nno headers\r\n---x--", NULL, NULL);
    form_is(PARTS,
            "---x\r\nContent-Disposition: form-data\r\n\r\nno name\r\n---x\r\n" KEY "a\r\n---x--",
            "a", NULL);
    form_is(PARTS, "---x--", NULL, NULL);
}

static void what_is_cut_off_is_malformed(void **state)
{
    static const char whole[] = "---x\r\n" KEY "a\r\n---x--";
    char body[sizeof whole];
    (void)state;
    for (size_t size = 0; size < sizeof whole - 1; size++) {
        memcpy(body, whole, size);
        body[size] = '\0';
        malformed(PARTS, body);
    }
    malformed(PARTS, "---x\r\n" KEY "a\r\n---x\r\n" KEY "b\r\n---x--");
    malformed("multipart/form-data", whole);
    malformed("multipart/form-data; boundary=", whole);
    malformed("multipart/form-data; boundary=\"", whole);
    malformed("multipart/form-data; boundary=-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"
              "xxxxxxxxxxxxxxxxxxxxxxxxx",
              whole);
}

static void address_is(const char *text, const char *expected)
{
    char copy[40];
    snprintf(copy, sizeof copy, "%s", text);
    assert_int_equal(escape_decode_text(copy), strlen(expected));
    assert_string_equal(copy, expected);
}

static void a_name_that_is_malformed_is_none(void **state)
{
    (void)state;
    address_is("/a%20b+c%c3%a4", "/a b+c\xc3\xa4");
    address_is("/a%00b", "");
    address_is("/a%2", "");
    address_is("/a%", "");
    address_is("/a%g0", "");
    address_is("", "");
}

static void every_byte_fits_into_an_address(void **state)
{
    struct buf escaped = {0}, back = {0};
    uint8_t all[256];
    (void)state;
    for (size_t i = 0; i < sizeof all; i++)
        all[i] = (uint8_t)i;
    escape_encode(slice_of(all, sizeof all), &escaped);
    assert_true(escape_decode(buf_slice(&escaped), ' ', &back));
    assert_true(slice_equal(buf_slice(&back), slice_of(all, sizeof all)));
    buf_free(&escaped);
    buf_free(&back);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(pairs),
        cmocka_unit_test(parts),
        cmocka_unit_test(what_is_cut_off_is_malformed),
        cmocka_unit_test(a_name_that_is_malformed_is_none),
        cmocka_unit_test(every_byte_fits_into_an_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
