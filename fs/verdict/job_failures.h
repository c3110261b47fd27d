/* job_failures: the cluster's record of the backups and mirrors whose last run has failed. Pure.
 *
 * The record is a JSON object with one entry per job: {"subject", "host", "reason", "time_s",
 * "runs"}. A successful run removes the job's entry. */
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

/* Returns the entries of the stored record, without those of jobs that have not run for two days:
 * such a job has been given up, or is overdue. Returns NULL if the record is malformed. */
json_t *job_failures_decode(struct slice value, int64_t now_s);
/* Adds a failed run. If the record is full, the oldest entry makes way. */
void job_failures_add(json_t *failures, const struct job_failure *failure);

#endif
