/* Sizes and counts on the command line (client/size_parser.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/base.h"
#include "client/size_parser.h"

#define GIB (UINT64_C(1) << 30)

static void usual_spellings_have_their_value(void **state)
{
    static const struct {
        const char *text;
        uint64_t bytes;
    } cases[] = {
        {"0", 0},
        {"007", 7},
        {"512B", 512},
        {"1k", 1024},
        {"1kB", 1000},
        {"50G", 50 * GIB},
        {"50g", 50 * GIB},
        {"50Gi", 50 * GIB},
        {"50GiB", 50 * GIB},
        {" 50 gib\r\n", 50 * GIB},
        {"50GB", 50000000000},
        {"50 GB", 50000000000},
        {"1.5T", 1536 * GIB},
        {"1.5TB", 1500000000000},
        {".5G", GIB / 2},
        {"0.1K", 102},
        {"4.35GB", 4350000000},
        {"1P", GIB << 20},
        {"15.99999999999999999999999E", UINT64_MAX},
        {"18446744073709551615", UINT64_MAX},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        uint64_t bytes = 1;
        assert_null(size_parse(cases[i].text, &bytes));
        assert_int_equal(bytes, cases[i].bytes);
    }
}

static void a_refusal_names_its_cause(void **state)
{
    static const char *const cases[][2] = {
        {"", "optional unit"},      {"G", "optional unit"},   {"-1G", "optional unit"},
        {"1Q", "optional unit"},    {"1.G", "optional unit"}, {"1iB", "optional unit"},
        {"1GG", "optional unit"},   {"1e3", "optional unit"}, {"0x10", "optional unit"},
        {"1 000", "optional unit"}, {"50%", "optional unit"}, {"1.000.000", "optional unit"},
        {"1,5T", "point"},          {"1,000", "point"},       {"1.500", "needs a unit"},
        {"1.5B", "needs a unit"},   {"16E", "less than"},     {"18446744073709551616", "less than"},
        {"18.5EB", "less than"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        uint64_t bytes = 7;
        const char *why = size_parse(cases[i][0], &bytes);
        assert_true(why != NULL && strstr(why, cases[i][1]) != NULL);
        assert_int_equal(bytes, 7);
    }
}

static void a_count_is_not_in_bytes(void **state)
{
    uint64_t count = 0;
    (void)state;
    assert_null(size_parse_count("10K", &count));
    assert_int_equal(count, 10240);
    assert_non_null(size_parse_count("10KB", &count));
    assert_non_null(size_parse_count("10GiB", &count));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(usual_spellings_have_their_value),
        cmocka_unit_test(a_refusal_names_its_cause),
        cmocka_unit_test(a_count_is_not_in_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
