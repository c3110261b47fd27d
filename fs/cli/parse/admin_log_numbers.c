/* Parses the numbers in a logged administrative change; see admin_log_numbers.h. A description is
 * read from its end, because the path or name in its middle may contain any text, and may have been
 * shortened. */
#include "cli/parse/admin_log_numbers.h"

#include "client/size_parser.h"
#include "cli/parse/time_and_duration.h"

#include <stdlib.h>

/* Ends `text` before the last `separator`, and returns what followed that, or NULL. */
static char *cut_last(char *text, const char *separator)
{
    char *last = NULL;
    for (char *at = text; (at = strstr(at, separator)) != NULL; at++)
        last = at;
    if (last == NULL)
        return NULL;
    *last = '\0';
    return last + strlen(separator);
}

/* Reads "SIZE" or "SIZE and N files". SIZE is "8.0 MiB" if that is exact, and otherwise "8.0 MiB
 * (8388609 bytes)". Release 0.2.0 wrote "8388608 bytes". */
static bool parse_quota(char *limits, struct change_numbers *ret)
{
    char *files = cut_last(limits, " and ");
    if (files != NULL && (!cut_last(files, " files") || size_parse_count(files, &ret->files)))
        return false;
    char *exact = cut_last(limits, " (");
    char *size = exact != NULL ? exact : limits;
    cut_last(size, " bytes");
    return size_parse(size, &ret->bytes) == NULL;
}

/* Reads "2h" or "MIRROR=2h". */
static bool parse_interval(const char *word, uint64_t *ret_s)
{
    const char *equals = strrchr(word, '=');
    uint64_t duration_us = 0;
    bool is_valid = duration_parse(equals != NULL ? equals + 1 : word, &duration_us) == NULL;
    *ret_s = duration_us / 1000000;
    return is_valid;
}

struct change_numbers change_numbers_parse(struct slice description)
{
    struct change_numbers numbers = {0};
    char *subject = base_string(description), *value = cut_last(subject, " to ");
    if (value == NULL)
        numbers.kind = CHANGE_SETS_NO_NUMBER;
    else if (starts_with(subject, "set the quota of ") && parse_quota(value, &numbers))
        numbers.kind = CHANGE_SETS_QUOTA;
    else if (starts_with(subject, "set history-limit") && size_parse(value, &numbers.bytes) == NULL)
        numbers.kind = CHANGE_SETS_SIZE;
    else if ((starts_with(subject, "set backup-interval") ||
              starts_with(subject, "set mirror-interval")) &&
             parse_interval(value, &numbers.seconds))
        numbers.kind = CHANGE_SETS_INTERVAL;
    free(subject);
    return numbers;
}
