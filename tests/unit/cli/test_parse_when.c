/* Times and durations on the command line (cli/parse/time_and_duration.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/base.h"
#include "cli/parse/time_and_duration.h"

#include <stdlib.h>
#include <time.h>

#define SECOND INT64_C(1000000)
#define MINUTE (60 * SECOND)
#define HOUR   (60 * MINUTE)
#define DAY    (INT64_C(1798070400) * SECOND) /* 2026-12-24T00:00Z */
#define TIME   (DAY + 13 * HOUR + 5 * MINUTE)

static void usual_spellings_have_their_value(void **state)
{
    static const struct {
        const char *text;
        enum when_kind kind;
        int64_t us;
    } cases[] = {
        {"2026-12-24T13.05", WHEN_EXACT, TIME},
        {"2026-12-24T13:05", WHEN_EXACT, TIME},
        {" 2026-12-24T13.05\r\n", WHEN_EXACT, TIME},
        {"2026-12-24T13.05.07", WHEN_EXACT, TIME + 7 * SECOND},
        {"2026-12-24T13.05.07.123456", WHEN_EXACT, TIME + 7123456},
        {"2026-12-24 13:05", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24T13:05:00", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24T13:05Z", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24t13:05z", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24T13.05Z", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24T13.05 UTC", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24T14:05+01:00", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24T14:05+01", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24T09:35:00-03:30", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-25T02:50+1345", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24 14:05:07.123456789 +0100", WHEN_AT_OR_BEFORE, TIME + 7123456},
        {"2026-12-24T13:05:07,5+00:00", WHEN_AT_OR_BEFORE, TIME + 7500000},
        {"20261224T130500Z", WHEN_AT_OR_BEFORE, TIME},
        {"2026-12-24T13", WHEN_AT_OR_BEFORE, DAY + 13 * HOUR},
        {"2026-12-24", WHEN_AT_OR_BEFORE, DAY},
        {"2026-12-23T24:00Z", WHEN_AT_OR_BEFORE, DAY},
        {"2026-12-23T23:59:60Z", WHEN_AT_OR_BEFORE, DAY - 1},
        {"2024-02-29", WHEN_AT_OR_BEFORE, 1709164800 * SECOND},
        {"1969-12-31T23:59:59Z", WHEN_AT_OR_BEFORE, -SECOND},
        {"@1798070400.25", WHEN_AT_OR_BEFORE, DAY + 250000},
        {"0s", WHEN_AGE, 0},
        {"90s", WHEN_AGE, 90 * SECOND},
        {"5m", WHEN_AGE, 5 * MINUTE},
        {"2h", WHEN_AGE, 2 * HOUR},
        {"3d", WHEN_AGE, 72 * HOUR},
        {"1w", WHEN_AGE, 168 * HOUR},
    };
    (void)state;
    setenv("TZ", "XXX-5", 1); /* must not matter */
    tzset();
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct when when = {0};
        const char *why = when_parse(cases[i].text, &when);
        if (why != NULL || when.kind != cases[i].kind || when.us != cases[i].us)
            fail_msg("%s: kind %d, %lld us, %s", cases[i].text, when.kind, (long long)when.us,
                     why ? why : "accepted");
    }
}

static void a_refusal_names_its_cause(void **state)
{
    static const char *const cases[][2] = {
        {"", "such as"},
        {"24.12.2026", "such as"},
        {"12/24/2026", "such as"},
        {"2026-1-2", "such as"},
        {"2026-12-24T", "such as"},
        {"2026-12-24T13:5", "such as"},
        {"2026-12-24-13:05", "such as"},
        {"2026-12-24T13:05:07.", "such as"},
        {"13:05", "such as"},
        {"1.5h", "such as"},
        {"-2h", "such as"},
        {"3M", "such as"},
        {"99999999999999999999d", "too large"},
        {"2026-24-12", "no such day"},
        {"2026-02-29", "no such day"},
        {"2026-12-00", "no such day"},
        {"2026-12-24T24:01", "no such time"},
        {"2026-12-24T13:60", "no such time"},
        {"2026-12-24 01:05 PM", "24-hour"},
        {"2026-12-24 13:05 CET", "offset"},
        {"2026-12-24 13:05 GMT+01", "offset"},
        {"2026-12-24T13:05+1", "offset"},
        {"2026-12-24T13:05+25:00", "offset"},
        {"@99999999999999999999", "too large"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct when when;
        const char *why = when_parse(cases[i][0], &when);
        if (why == NULL || strstr(why, cases[i][1]) == NULL)
            fail_msg("%s: %s", cases[i][0], why ? why : "accepted");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(usual_spellings_have_their_value),
        cmocka_unit_test(a_refusal_names_its_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
