/* job_failures: see job_failures.h. */
#include "verdict/job_failures.h"

#include "verdict/job_intervals.h"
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
    if (json_is_object(stored))
        return stored;
    json_decref(stored);
    return NULL;
}

/* Returns the job of job_intervals.h to which an entry belongs. */
static const char *job_of(const char *key, const json_t *entry)
{
    return strcmp(key, JOB_BACKUP) == 0 ? JOB_BACKUP : field_text(entry, "subject");
}

void job_failures_expire(json_t *failures, const json_t *intervals, int64_t now_s)
{
    const char *key;
    json_t *entry;
    void *next;
    json_object_foreach_safe(failures, next, key, entry)
    {
        int64_t overdue_s = JOB_OVERDUE_INTERVALS * job_interval_s(intervals, job_of(key, entry));
        int64_t kept_s = overdue_s > FAILURE_KEPT_S ? overdue_s : FAILURE_KEPT_S;
        long long time_s = field_number(entry, "time_s");
        if (time_s <= now_s - kept_s || time_s >= now_s + kept_s)
            json_object_del(failures, key);
    }
}

bool job_failures_forget(json_t *failures, const char *job)
{
    size_t count = json_object_size(failures);
    const char *key;
    json_t *entry;
    void *next;
    json_object_foreach_safe(failures, next, key, entry)
    {
        if (strcmp(job_of(key, entry), job) == 0 ||
            (strcmp(job, JOB_MIRRORS) == 0 && strcmp(key, JOB_BACKUP) != 0))
            json_object_del(failures, key);
    }
    return json_object_size(failures) < count;
}

void job_failures_add(json_t *failures, const struct job_failure *failure)
{
    char reason[REASON_SIZE];
    json_int_t earlier = field_number(json_object_get(failures, failure->job), "runs");
    json_int_t runs = earlier > 0 && earlier < INT32_MAX ? earlier + 1 : 1;
    snprintf(reason, sizeof reason, "%s", failure->reason);
    json_object_del(failures, failure->job); /* objects keep the order of insertion */
    if (json_object_size(failures) >= JOBS_MAX)
        json_object_del(failures, json_object_iter_key(json_object_iter(failures)));
    json_object_set_new(failures, failure->job,
                        json_pack("{s:o, s:o, s:o, s:I, s:I}", "subject",
                                  string_of_bytes(failure->subject), "host",
                                  string_of_bytes(failure->host), "reason", string_of_bytes(reason),
                                  "time_s", (json_int_t)failure->time_s, "runs", runs));
}
