/* utc_format: formats a time for use in file names; see utc_format.h. */
#include "base/utc_format.h"

#include <time.h>

static struct tm parts_of(uint64_t time_us)
{
    time_t time = (time_t)(time_us / 1000000);
    struct tm parts = {0};
    gmtime_r(&time, &parts);
    return parts;
}

void utc_text(uint64_t time_us, bool seconds, char ret[UTC_TEXT_SIZE])
{
    struct tm parts = parts_of(time_us);
    strftime(ret, UTC_TEXT_SIZE, seconds ? "%Y-%m-%dT%H.%M.%S" : "%Y-%m-%dT%H.%M", &parts);
}

void utc_text_compact(uint64_t time_us, char ret[UTC_TEXT_SIZE])
{
    struct tm parts = parts_of(time_us);
    strftime(ret, UTC_TEXT_SIZE, "%Y%m%dT%H%M%S", &parts);
}
