/* The exact numbers of the log's entries, as each release has written them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/parse/admin_log_numbers.h"

static void descriptions_have_their_numbers(void **state)
{
    static const struct {
        const char *text;
        struct change_numbers numbers;
    } cases[] = {
        {"set the quota of docs to 8.0 MiB", {CHANGE_SETS_QUOTA, 8388608, 0, 0}},
        {"set the quota of docs to 512 B and 1 files", {CHANGE_SETS_QUOTA, 512, 1, 0}},
        {"set the quota of docs to 8.0 MiB (8388609 bytes)", {CHANGE_SETS_QUOTA, 8388609, 0, 0}},
        {"set the quota of / to 9.3 GiB (10000000000 bytes) and 70 files",
         {CHANGE_SETS_QUOTA, 10000000000, 70, 0}},
        {"set the quota of docs to 8388608 bytes and 5 files", {CHANGE_SETS_QUOTA, 8388608, 5, 0}},
        {"set the quota of a to 1 B and 2 files to 1.5 KiB", {CHANGE_SETS_QUOTA, 1536, 0, 0}},
        {"set history-limit to 1.5 GB", {CHANGE_SETS_SIZE, 1500000000, 0, 0}},
        {"set backup-interval to 2d", {CHANGE_SETS_INTERVAL, 0, 0, 172800}},
        {"set mirror-interval to docs-1a=90m", {CHANGE_SETS_INTERVAL, 0, 0, 5400}},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct change_numbers got = change_numbers_parse(slice_str(cases[i].text));
        const struct change_numbers *wanted = &cases[i].numbers;
        if (got.kind != wanted->kind || got.bytes != wanted->bytes || got.files != wanted->files ||
            got.seconds != wanted->seconds)
            fail_msg("%s", cases[i].text);
    }
}

static void other_descriptions_have_none(void **state)
{
    static const char *const texts[] = {"",
                                        "removed the quota of a to 5 B",
                                        "set the class of a to 5",
                                        "set history-limit to none",
                                        "set mirror-interval to docs=default",
                                        "set the quota of docs to much"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        if (change_numbers_parse(slice_str(texts[i])).kind != CHANGE_SETS_NO_NUMBER)
            fail_msg("%s", texts[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(descriptions_have_their_numbers),
                                       cmocka_unit_test(other_descriptions_have_none)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
