/* Times on the command line: an accepted time, printed as a snapshot's, selects that same time. */
#include "fuzz.h"

#include "cli/parse/time_and_duration.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define YEAR_10000_US INT64_C(253402300800000000)

void fuzz_one(struct slice bytes)
{
    char *text = base_string(bytes), printed[64];
    struct when when = {0}, again = {0};
    bool valid = when_parse(text, &when) == NULL;
    free(text);
    if (valid && when.kind == WHEN_AGE)
        assert(when.us >= 0 && when.us % 1000000 == 0);
    if (!valid || when.kind == WHEN_AGE || when.us < 0 || when.us >= YEAR_10000_US)
        return;
    struct tm parts;
    time_t seconds = (time_t)(when.us / 1000000);
    size_t size =
        strftime(printed, sizeof printed, "%Y-%m-%dT%H.%M.%S", gmtime_r(&seconds, &parts));
    snprintf(printed + size, sizeof printed - size, ".%06d", (int)(when.us % 1000000));
    assert(when_parse(printed, &again) == NULL && again.kind == WHEN_EXACT && again.us == when.us);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const parts[][4] = {
        {"2026-12-24", "20240229", "@1798070400", "90"},
        {"T13.05", " 23:59:60", "T130507", "d"},
        {"", "", ".07", ",123456789"},
        {"", "Z", "+01:00", " -0330"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        const char *part = parts[i][prng_below(prng, ARRAY_COUNT(parts[i]))];
        buf_append(out, part, i == 0 || prng_chance(prng, 3, 4) ? strlen(part) : 0);
    }
}
