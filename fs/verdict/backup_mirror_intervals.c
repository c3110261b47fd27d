/* Decodes and edits the record of how often backups and mirrors should run; see
 * backup_mirror_intervals.h. */
#include "verdict/backup_mirror_intervals.h"

#include "verdict/backup_mirror_failures.h"
#include "verdict/verdict.h"

#include <stdio.h>

enum { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400, WEEK_S = 7 * DAY_S };

/* Returns false if the job has no entry, or an invalid one. */
static bool read_entry(const json_t *intervals, const char *job, struct interval_info *ret)
{
    struct arena arena = {0};
    const struct interval_info *entry =
        REPORT_READ(interval_info, &arena, json_object_get(intervals, job));
    *ret = entry != NULL ? *entry : (struct interval_info){.interval_s = -1};
    arena_free(&arena);
    return ret->interval_s >= 0 && ret->interval_s <= JOB_INTERVAL_MAX_S && ret->since_s >= 0 &&
           ret->since_s <= INT64_MAX / 2;
}

json_t *job_intervals_decode(struct slice value)
{
    json_t *intervals = json_loadb((const char *)value.data, value.size, 0, NULL);
    bool is_valid = json_is_object(intervals);
    for (void *at = json_object_iter(intervals); at != NULL;
         at = json_object_iter_next(intervals, at))
        is_valid &= read_entry(intervals, json_object_iter_key(at), &(struct interval_info){0});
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
    struct interval_info entry;
    if (read_entry(intervals, job, &entry) ||
        (job_is_one_mirror(job) && read_entry(intervals, JOB_MIRRORS, &entry)))
        return entry.interval_s;
    return strcmp(job, JOB_BACKUP) == 0 ? DAY_S : HOUR_S;
}

int64_t job_interval_since_s(const json_t *intervals, const char *job)
{
    struct interval_info entry;
    return read_entry(intervals, job, &entry) ? entry.since_s : 0;
}

void job_interval_set(json_t *intervals, const char *job, int64_t interval_s, int64_t now_s)
{
    struct interval_info entry = {.interval_s = interval_s, .since_s = now_s > 0 ? now_s : 0};
    json_object_set_new(intervals, job, REPORT_TO_JSON(interval_info, &entry));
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
