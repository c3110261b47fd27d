/* Formats the progress, rate and expected end of a rebalance as one line. */
#include "cli/rebalance_progress_line.h"

#include "client/size_parser.h"

#include <stdarg.h>
#include <stdio.h>

enum { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400 };

__attribute__((format(printf, 2, 3))) static void append(char line[REBALANCE_LINE_SIZE],
                                                         const char *format, ...)
{
    size_t used = strlen(line);
    va_list args;
    va_start(args, format);
    vsnprintf(line + used, REBALANCE_LINE_SIZE - used, format, args);
    va_end(args);
}

static void append_count(char line[REBALANCE_LINE_SIZE], unsigned long long count, const char *noun,
                         const char *rest)
{
    append(line, "%llu %s%s %s", count, noun, count == 1 ? "" : "s", rest);
}

static void append_remainder(char line[REBALANCE_LINE_SIZE], const struct rebalance_info *rebalance)
{
    char size[SIZE_TEXT_SIZE], rate[SIZE_TEXT_SIZE];
    unsigned long long records = field_or(rebalance->records_left, 0);
    unsigned long long partitions = field_or(rebalance->partitions_left, 0);
    unsigned long long to_give = field_or(rebalance->records_to_hand_over, 0);
    size_t bytes = field_or(rebalance->bytes_left, 0);
    if (records > 0) {
        append_count(line, records, "record", "left");
        if (field_or(rebalance->records_per_s, 0) > 0) /* else they wait for a later step */
            append(line, " at %llu/s", rebalance->records_per_s.value);
        append(line, "; ");
    } else if (partitions > 0) {
        append_count(line, partitions, "partition", "to compare; ");
    }
    if (bytes > 0)
        append(line, "%s left at %s/s; ", size_format(bytes, size),
               size_format(field_or(rebalance->bytes_per_s, 0), rate));
    if (records == 0 && bytes == 0 && to_give > 0)
        append_count(line, to_give, "record", "to hand over; ");
}

static void append_duration(char line[REBALANCE_LINE_SIZE], unsigned long long seconds)
{
    if (seconds >= 2ULL * DAY_S)
        append(line, "%llu days %llu h", seconds / DAY_S, seconds % DAY_S / HOUR_S);
    else if (seconds >= HOUR_S)
        append(line, "%llu h %llu min", seconds / HOUR_S, seconds % HOUR_S / MINUTE_S);
    else if (seconds >= 2ULL * MINUTE_S)
        append(line, "%llu min", seconds / MINUTE_S);
    else
        append(line, "%llu s", seconds);
}

bool rebalance_line_format(const struct rebalance_info *rebalance, char ret[REBALANCE_LINE_SIZE])
{
    if (rebalance == NULL)
        return false;
    snprintf(ret, REBALANCE_LINE_SIZE, "rebalance: ");
    if (rebalance->percent_done.is_known)
        append(ret, "%llu %% done; ", rebalance->percent_done.value);
    append_remainder(ret, rebalance);
    if (field_or(rebalance->ends_soon, false)) {
        append(ret, "ends soon");
        return true;
    }
    if (!rebalance->seconds_left.is_known) {
        append(ret, "end unknown: %s", field_or(rebalance->unknown_because, ""));
        return true;
    }
    append(ret, "ends in about ");
    append_duration(ret, rebalance->seconds_left.value);
    return true;
}
