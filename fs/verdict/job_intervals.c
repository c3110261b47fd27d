/* job_intervals: see job_intervals.h. */
#include "verdict/job_intervals.h"

#include "verdict/fields.h"
#include "verdict/job_failures.h"

#include <stdio.h>

enum { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400, WEEK_S = 7 * DAY_S };

static bool is_within(const json_t *entry, const char *field, long long max)
{
    return json_is_integer(json_object_get(entry, field)) && field_number(entry, field) >= 0 &&
           field_number(entry, field) <= max;
}

json_t *job_intervals_decode(struct slice value)
{
    json_t *intervals = json_loadb((const char *)value.data, value.size, 0, NULL);
    bool is_valid = json_is_object(intervals);
    for (void *at = json_object_iter(intervals); at != NULL;
         at = json_object_iter_next(intervals, at))
        is_valid = is_valid &&
                   is_within(json_object_iter_value(at), "interval_s", JOB_INTERVAL_MAX_S) &&
                   is_within(json_object_iter_value(at), "since_s", INT64_MAX / 2);
    if (is_valid)
        return intervals;
    json_decref(intervals);
    return NULL;
}

bool job_is_one_mirror(const char *job)
{
    return strcmp(job, JOB_BACKUP) != 0 && strcmp(job, JOB_MIRRORS) != 0;
}

int64_t job_interval_s(const json_t *intervals, const char *job)
{
    const json_t *entry = json_object_get(intervals, job);
    if (entry == NULL && job_is_one_mirror(job))
        entry = json_object_get(intervals, JOB_MIRRORS);
    if (entry != NULL)
        return field_number(entry, "interval_s");
    return strcmp(job, JOB_BACKUP) == 0 ? DAY_S : HOUR_S;
}

int64_t job_interval_since_s(const json_t *intervals, const char *job)
{
    return field_number(json_object_get(intervals, job), "since_s");
}

void job_interval_set(json_t *intervals, const char *job, int64_t interval_s, int64_t now_s)
{
    json_object_set_new(intervals, job,
                        json_pack("{s:I, s:I}", "interval_s", (json_int_t)interval_s, "since_s",
                                  (json_int_t)(now_s > 0 ? now_s : 0)));
}

const char *job_interval_format(int64_t interval_s, char ret[INTERVAL_TEXT_SIZE])
{
    static const struct {
        int64_t seconds;
        char letter;
    } units[] = {{WEEK_S, 'w'}, {DAY_S, 'd'}, {HOUR_S, 'h'}, {MINUTE_S, 'm'}, {1, 's'}};
    size_t unit = 0;
    while (interval_s % units[unit].seconds != 0)
        unit++;
    if (interval_s == 0)
        snprintf(ret, INTERVAL_TEXT_SIZE, "none");
    else
        snprintf(ret, INTERVAL_TEXT_SIZE, "%lld%c", (long long)(interval_s / units[unit].seconds),
                 units[unit].letter);
    return ret;
}
