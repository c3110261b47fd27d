/* backup_mirror_intervals: the cluster's record of how often its backups and mirrors should
 * succeed. Pure.
 *
 * The record is a JSON object with one interval_info of verdict.def per job. A job without an
 * entry has the default. No node interprets the record, so it needs no protocol version. */
#ifndef TOYSTORE_FS_VERDICT_BACKUP_MIRROR_INTERVALS_H
#define TOYSTORE_FS_VERDICT_BACKUP_MIRROR_INTERVALS_H

#include "base/base.h"

#include <jansson.h>

#define KEY_JOB_INTERVALS ".toystore/config/intervals"
/* The job name that stands for all mirrors without an interval of their own. The other job names
 * are JOB_BACKUP and the names of single mirrors. */
#define JOB_MIRRORS "mirrors"

enum {
    JOB_OVERDUE_INTERVALS = 2, /* a job is overdue after this many intervals without a success */
    JOB_INTERVALS_MAX = 100,
    JOB_INTERVAL_MAX_S = 10 * 366 * 86400,
    INTERVAL_TEXT_SIZE = 32
};

/* Parses the JSON of the expected backup and mirror intervals. Returns NULL if it is malformed. The
 * caller releases the result. */
json_t *job_intervals_decode(struct slice value);
/* Returns the expected time between runs of a backup or mirror job, or 0 if no run is expected.
 * `intervals` may be NULL, for the defaults. */
int64_t job_interval_s(const json_t *intervals, const char *job);
/* Returns the Unix time at which the expected interval of a backup or mirror job was set, or 0 if
 * the job has none of its own. */
int64_t job_interval_since_s(const json_t *intervals, const char *job);
void job_interval_set(json_t *intervals, const char *job, int64_t interval_s, int64_t now_s);
/* Returns true if `job` names a single mirror, and not JOB_BACKUP or JOB_MIRRORS (all mirrors). */
bool job_is_one_mirror(const char *job);
/* Formats an interval as `toystore config` accepts it: "36h", "1w" or "none". */
const char *job_interval_format(int64_t interval_s, char ret[INTERVAL_TEXT_SIZE]);

#endif
