/* log_rate_limit: see log_rate_limit.h. */
#include "base/log_rate_limit.h"

#include <stdio.h>

bool log_limit_admit(struct log_limit *limit, uint64_t now_us, uint64_t importance,
                     const char *line)
{
    if (now_us >= limit->period_end_us && limit->suppressed == 0) {
        limit->period_end_us = now_us + LOG_LIMIT_PERIOD_MS * 1000ULL;
        limit->lines = 0;
    }
    if (limit->lines < LOG_LIMIT_LINES) {
        limit->lines++;
        return true;
    }
    if (limit->suppressed++ == 0 || importance >= limit->importance) {
        limit->importance = importance;
        snprintf(limit->kept, sizeof limit->kept, "%s", line);
    }
    return false;
}

bool log_limit_summary(struct log_limit *limit, uint64_t now_us, char ret[LOG_LIMIT_LINE_SIZE])
{
    if (limit->suppressed == 0 || now_us < limit->period_end_us)
        return false;
    snprintf(ret, LOG_LIMIT_LINE_SIZE, "%llu more not logged, such as: %.460s",
             (unsigned long long)limit->suppressed, limit->kept);
    limit->suppressed = 0;
    return true;
}
