/* Replaces fs/s3/lifecycle/day_length.c: for the deletions of lifecycle rules, a day has
 * $DAY_SECONDS. */
#include "s3/lifecycle/lifecycle.h"

#include <stdlib.h>

int64_t s3_lifecycle_day_s(void)
{
    const char *text = getenv("DAY_SECONDS");
    int64_t seconds = text ? strtoll(text, NULL, 10) : 0;
    assert(seconds > 0);
    return seconds;
}
