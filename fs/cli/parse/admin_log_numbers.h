/* The exact numbers in the description of an administrative change. Pure.
 *
 * The log stores only the description, so this also reads the entries of earlier releases. */
#ifndef TOYSTORE_FS_CLI_PARSE_ADMIN_LOG_NUMBERS_H
#define TOYSTORE_FS_CLI_PARSE_ADMIN_LOG_NUMBERS_H

#include "base/base.h"

struct change_numbers {
    enum { CHANGE_SETS_NO_NUMBER, CHANGE_SETS_QUOTA, CHANGE_SETS_SIZE, CHANGE_SETS_INTERVAL } kind;
    uint64_t bytes;   /* the quota's byte limit, or the size that was set */
    uint64_t files;   /* the quota's file limit; 0: no limit */
    uint64_t seconds; /* the interval that was set */
};

/* Parses the quota, size or interval in a logged change; CHANGE_SETS_NO_NUMBER if it has none. */
struct change_numbers change_numbers_parse(struct slice description);

#endif
