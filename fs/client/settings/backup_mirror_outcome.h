/* backup_mirror_outcome: records in the cluster how a run of a backup or a mirror has ended, so
 * that `toystore status` can warn about one that fails (verdict/backup_mirror_failures.h). */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_BACKUP_MIRROR_OUTCOME_H
#define TOYSTORE_FS_CLIENT_SETTINGS_BACKUP_MIRROR_OUTCOME_H

#include "client/client.h"

/* Records in the cluster that a backup or mirror `job` has failed, with the last error message of
 * this process, or with `exit_status` 0 removes the job's earlier failure. Uses a connection of its
 * own, so it may be called from a callback. If the cluster does not answer, nothing is recorded,
 * and a failing job shows as overdue later. */
void job_record_end(const struct store_client *client, const char *job, const char *subject,
                    int exit_status);
/* Removes the recorded failures of a backup or mirror `job`, named as in
 * verdict/backup_mirror_intervals.h. Returns the exit status, after printing the cause of a
 * failure. */
int job_record_forget(struct store_client *client, const char *job);

#endif
