/* job_failures: the cluster's record of the backups and mirrors whose last run has failed. Pure.
 *
 * The record is a JSON object with one failure_info of verdict.def per job.
 * A successful run removes the job's entry, and so does the interval "none". */
#ifndef TOYSTORE_FS_VERDICT_JOB_FAILURES_H
#define TOYSTORE_FS_VERDICT_JOB_FAILURES_H

#include "base/base.h"

#include <jansson.h>

#define KEY_JOB_FAILURES ".toystore/config/failures"
#define JOB_BACKUP       "backup" /* of the whole store; all other jobs are mirrors */

struct job_failure {
    const char *job;     /* the same for all its runs */
    const char *subject; /* of a mirror: its name, as in the verdict */
    const char *host, *reason;
    int64_t time_s;
};

/* Returns NULL if the record is malformed. */
json_t *job_failures_decode(struct slice value);
/* Removes the entries of jobs that have not run for two days, and are overdue by then: such a job
 * has been given up. `intervals` is the record of job_intervals.h, or NULL. */
void job_failures_expire(json_t *failures, const json_t *intervals, int64_t now_s);
/* Removes the entries of a job of job_intervals.h. Returns true if there were any. */
bool job_failures_forget(json_t *failures, const char *job);
/* Adds a failed run. If the record is full, the oldest entry makes way. */
void job_failures_add(json_t *failures, const struct job_failure *failure);

#endif
