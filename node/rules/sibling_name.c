/* Formats the names of conflicting versions; see sibling_name.h. */
#include "rules/sibling_name.h"

#include "base/utc_format.h"

#include <inttypes.h>
#include <stdio.h>

void sibling_name_tag(char ret[SIBLING_TAG_SIZE], uint64_t time_us, uint64_t node)
{
    char time[UTC_TEXT_SIZE];
    utc_text_compact(time_us, time);
    snprintf(ret, SIBLING_TAG_SIZE, "%.15s.%06uZ-%016" PRIx64, time, (unsigned)(time_us % 1000000),
             node);
}

void sibling_name_suffix(char ret[SIBLING_SUFFIX_SIZE], uint64_t time_us, uint64_t node)
{
    char tag[SIBLING_TAG_SIZE];
    sibling_name_tag(tag, time_us, node);
    snprintf(ret, SIBLING_SUFFIX_SIZE, SIBLING_MARK "%s", tag);
}
