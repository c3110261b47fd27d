/* job_failures: see job_failures.h. */
#include "verdict/job_failures.h"

#include "verdict/verdict_priv.h"

#include <stdio.h>

enum {
    FAILURE_KEPT_S = 2 * 86400,
    JOBS_MAX = 40, /* as many as mirrors can have snapshots; the record stays below 32 KiB */
    REASON_SIZE = 240
};

json_t *job_failures_decode(struct slice value, int64_t now_s)
{
    json_t *stored = json_loadb((const char *)value.data, value.size, 0, NULL), *entry;
    json_t *current = json_is_object(stored) ? json_object() : NULL;
    const char *job;
    json_object_foreach(stored, job, entry)
    {
        long long time_s = field_number(entry, "time_s");
        if (time_s > now_s - FAILURE_KEPT_S && time_s < now_s + FAILURE_KEPT_S)
            json_object_set(current, job, entry);
    }
    json_decref(stored);
    return current;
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
