/* Decodes and edits the cluster's record of failed backups and mirrors; see
 * backup_mirror_failures.h. */
#include "verdict/backup_mirror_failures.h"

#include "verdict/backup_mirror_intervals.h"
#include "verdict/verdict_priv.h"

#include <stdio.h>

enum {
    FAILURE_KEPT_S = 2 * 86400,
    JOBS_MAX = 40, /* as many as mirrors can have snapshots; the record stays below 32 KiB */
    REASON_SIZE = 240
};

json_t *job_failures_decode(struct slice value)
{
    json_t *stored = json_loadb((const char *)value.data, value.size, 0, NULL);
    struct arena arena = {0};
    bool is_valid = json_is_object(stored);
    for (void *at = json_object_iter(stored); at != NULL; at = json_object_iter_next(stored, at))
        is_valid &= REPORT_READ(failure_info, &arena, json_object_iter_value(at)) != NULL;
    arena_free(&arena);
    if (is_valid)
        return stored;
    json_decref(stored);
    return NULL;
}

/* Returns the job of backup_mirror_intervals.h to which an entry belongs. */
static const char *job_of(const char *key, const struct failure_info *entry)
{
    return strcmp(key, JOB_BACKUP) == 0 ? JOB_BACKUP : entry->subject;
}

void job_failures_expire(json_t *failures, const json_t *intervals, int64_t now_s)
{
    struct arena arena = {0};
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(failures, next, key, value)
    {
        const struct failure_info *entry = REPORT_READ(failure_info, &arena, value);
        int64_t overdue_s = JOB_OVERDUE_INTERVALS * job_interval_s(intervals, job_of(key, entry));
        int64_t kept_s = overdue_s > FAILURE_KEPT_S ? overdue_s : FAILURE_KEPT_S;
        if (entry->time_s <= now_s - kept_s || entry->time_s >= now_s + kept_s)
            json_object_del(failures, key);
    }
    arena_free(&arena);
}

bool job_failures_forget(json_t *failures, const char *job)
{
    size_t count = json_object_size(failures);
    struct arena arena = {0};
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(failures, next, key, value)
    {
        const struct failure_info *entry = REPORT_READ(failure_info, &arena, value);
        if (strcmp(job_of(key, entry), job) == 0 ||
            (strcmp(job, JOB_MIRRORS) == 0 && strcmp(key, JOB_BACKUP) != 0))
            json_object_del(failures, key);
    }
    arena_free(&arena);
    return json_object_size(failures) < count;
}

void job_failures_add(json_t *failures, const struct job_failure *failure)
{
    char reason[REASON_SIZE];
    struct arena arena = {0};
    const struct failure_info *earlier =
        REPORT_READ(failure_info, &arena, json_object_get(failures, failure->job));
    snprintf(reason, sizeof reason, "%s", failure->reason);
    struct failure_info entry = {
        .subject = string_of_bytes(&arena, failure->subject),
        .host = string_of_bytes(&arena, failure->host),
        .reason = string_of_bytes(&arena, reason),
        .time_s = failure->time_s,
        .runs = earlier != NULL && earlier->runs < INT32_MAX ? earlier->runs + 1 : 1};
    json_object_del(failures, failure->job); /* objects keep the order of insertion */
    if (json_object_size(failures) >= JOBS_MAX)
        json_object_del(failures, json_object_iter_key(json_object_iter(failures)));
    json_object_set_new(failures, failure->job, REPORT_TO_JSON(failure_info, &entry));
    arena_free(&arena);
}
