/* rebalance_line: see rebalance_line.h. */
#include "cli/rebalance_line.h"

#include "client/size.h"
#include "verdict/fields.h"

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

static void append_count(char line[REBALANCE_LINE_SIZE], long long count, const char *noun,
                         const char *rest)
{
    append(line, "%lld %s%s %s", count, noun, count == 1 ? "" : "s", rest);
}

static void append_remainder(char line[REBALANCE_LINE_SIZE], const json_t *rebalance)
{
    char size[SIZE_TEXT_SIZE], rate[SIZE_TEXT_SIZE];
    long long records = field_number(rebalance, "records_left");
    long long partitions = field_number(rebalance, "partitions_left");
    long long to_give = field_number(rebalance, "records_to_hand_over");
    size_t bytes = field_count(rebalance, "bytes_left");
    if (records > 0) {
        append_count(line, records, "record", "left");
        if (field_number(rebalance, "records_per_s") > 0) /* else they wait for a later step */
            append(line, " at %lld/s", field_number(rebalance, "records_per_s"));
        append(line, "; ");
    } else if (partitions > 0) {
        append_count(line, partitions, "partition", "to compare; ");
    }
    if (bytes > 0)
        append(line, "%s left at %s/s; ", size_format(bytes, size),
               size_format(field_count(rebalance, "bytes_per_s"), rate));
    if (records <= 0 && bytes == 0 && to_give > 0)
        append_count(line, to_give, "record", "to hand over; ");
}

static void append_duration(char line[REBALANCE_LINE_SIZE], long long seconds)
{
    if (seconds >= 2LL * DAY_S)
        append(line, "%lld days %lld h", seconds / DAY_S, seconds % DAY_S / HOUR_S);
    else if (seconds >= HOUR_S)
        append(line, "%lld h %lld min", seconds / HOUR_S, seconds % HOUR_S / MINUTE_S);
    else if (seconds >= 2LL * MINUTE_S)
        append(line, "%lld min", seconds / MINUTE_S);
    else
        append(line, "%lld s", seconds);
}

bool rebalance_line_format(const json_t *verdict, char ret[REBALANCE_LINE_SIZE])
{
    const json_t *rebalance = json_object_get(verdict, "rebalance");
    if (rebalance == NULL)
        return false;
    snprintf(ret, REBALANCE_LINE_SIZE, "rebalance: ");
    if (json_is_integer(json_object_get(rebalance, "percent_done")))
        append(ret, "%lld %% done; ", field_number(rebalance, "percent_done"));
    append_remainder(ret, rebalance);
    if (!json_is_integer(json_object_get(rebalance, "seconds_left"))) {
        append(ret, "end unknown: %s", field_text(rebalance, "unknown_because"));
        return true;
    }
    append(ret, "ends in about ");
    append_duration(ret, field_number(rebalance, "seconds_left"));
    return true;
}
