/* log_rate_limit: limits the rate of one kind of log line, and counts the lines that it suppresses.
 *
 * The first LOG_LIMIT_LINES lines of each period pass. One summary stands for the others: it has
 * their number, and repeats the most important one. A zeroed struct is ready for use. */
#ifndef TOYSTORE_BASE_LOG_RATE_LIMIT_H
#define TOYSTORE_BASE_LOG_RATE_LIMIT_H

#include "base/base.h"

enum { LOG_LIMIT_LINES = 5, LOG_LIMIT_PERIOD_MS = 30000, LOG_LIMIT_LINE_SIZE = 512 };

struct log_limit {
    uint64_t period_end_us;
    unsigned lines;      /* lines that were logged in this period */
    uint64_t suppressed; /* lines that were suppressed since the last summary */
    uint64_t importance; /* importance of the suppressed line in `kept`, the highest so far */
    char kept[LOG_LIMIT_LINE_SIZE];
};

/* Returns true if the caller may log `line`. Otherwise counts it for the next summary. */
bool log_limit_admit(struct log_limit *limit, uint64_t now_us, uint64_t importance,
                     const char *line);

/* If lines were suppressed and their period has ended, writes their summary and returns true. Pass
 * UINT64_MAX as `now_us` before the process ends. */
bool log_limit_summary(struct log_limit *limit, uint64_t now_us, char ret[LOG_LIMIT_LINE_SIZE]);

#endif
