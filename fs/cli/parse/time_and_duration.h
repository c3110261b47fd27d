/* Times and durations as people type them. Pure: neither the clock nor TZ affects the result. */
#ifndef TOYSTORE_FS_CLI_PARSE_TIME_AND_DURATION_H
#define TOYSTORE_FS_CLI_PARSE_TIME_AND_DURATION_H

#include <stdint.h>

enum when_kind {
    /* The spelling of a snapshot's own time, which selects only that snapshot: 2026-12-24T13.05,
     * 2026-12-24T13:05, 2026-12-24T13.05.07 or 2026-12-24T13.05.07.123456, without a zone. */
    WHEN_EXACT,
    /* Any other ISO 8601 calendar date with an optional time and zone, or @SECONDS since 1970. A
     * space may replace the T. The default zone is UTC, and the default time is midnight. */
    WHEN_AT_OR_BEFORE,
    WHEN_AGE /* a duration before now, such as 2h */
};

struct when {
    enum when_kind kind;
    int64_t us; /* microseconds since 1970 (negative before), or the age for WHEN_AGE */
};

/* Parses a time or an age (see enum when_kind). Returns NULL and sets *ret, or returns a static
 * text with the cause and the remedy. */
const char *when_parse(const char *text, struct when *ret);
/* Parses a duration, which is a whole number and one of the units s, m, h, d and w, into at most
 * INT64_MAX microseconds. Returns NULL, or a static text with the cause and the remedy. */
const char *duration_parse(const char *text, uint64_t *ret_us);

#endif
