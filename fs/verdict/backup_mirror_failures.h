/* backup_mirror_failures: the cluster's record of the backups and mirrors whose last run has
 * failed. Pure.
 *
 * The record is a JSON object with one failure_info of verdict.def per job.
 * A successful run removes the job's entry, and so does the interval "none". */
#ifndef TOYSTORE_FS_VERDICT_BACKUP_MIRROR_FAILURES_H
#define TOYSTORE_FS_VERDICT_BACKUP_MIRROR_FAILURES_H

#include "base/base.h"

#include <jansson.h>

#define KEY_JOB_FAILURES ".toystore/config/failures"
#define JOB_BACKUP       "backup" /* the backup of the whole store; all other jobs are mirrors */

struct job_failure {
    const char *job;     /* identifies the backup or mirror job across all its runs */
    const char *subject; /* the mirror's name, as `toystore status` shows it; "" for a backup */
    const char *host, *reason;
    int64_t time_s;
};

/* Parses the JSON record of failed backups and mirrors. Returns NULL if it is malformed. */
json_t *job_failures_decode(struct slice value);
/* Removes the failures of backup and mirror jobs that have not run for two days, and are overdue by
 * then: such a job has been given up. `intervals` is the record of backup_mirror_intervals.h, or
 * NULL. */
void job_failures_expire(json_t *failures, const json_t *intervals, int64_t now_s);
/* Removes the recorded failures of `job`, a backup or mirror named as in backup_mirror_intervals.h.
 * Returns true if there were any. */
bool job_failures_forget(json_t *failures, const char *job);
/* Records a failed run of a backup or mirror. If the record is full, drops the oldest entry. */
void job_failures_add(json_t *failures, const struct job_failure *failure);

#endif
