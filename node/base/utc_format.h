/* utc_format: formats a time for use in file names: "2026-12-24T13.05". */
#ifndef TOYSTORE_BASE_UTC_FORMAT_H
#define TOYSTORE_BASE_UTC_FORMAT_H

#include "base/base.h"

enum { UTC_TEXT_SIZE = 24 };

/* Formats `time_us` in UTC, to the minute or, with `seconds`, to the second. */
void utc_text(uint64_t time_us, bool seconds, char ret[UTC_TEXT_SIZE]);
/* Like utc_text(), to the second and without separators: "20261224T130500". */
void utc_text_compact(uint64_t time_us, char ret[UTC_TEXT_SIZE]);

#endif
