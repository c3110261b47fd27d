/* The ACL and the policy of S3 buckets during a restore.
 *
 * They are extended attributes of a directory, but they also cover objects that no archive has. So
 * a bucket that existed before the command keeps its own, and only one that the command has created
 * takes the archived ones. If a later archive of a chain changes them, the bucket is private until
 * that archive is complete, because until then it holds files that the archive deletes. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_BUCKET_ACL_AND_POLICY_H
#define TOYSTORE_FS_BACKUP_RESTORE_BUCKET_ACL_AND_POLICY_H

#include "backup/restore/extract_job.h"

/* True if `job` restores the directory of an S3 bucket. */
bool bucket_access_applies(const struct job *job);
/* Chooses the S3 ACL and policy in job->attributes: a bucket that existed before the restore keeps
 * its own. `old` has the directory's extended attributes, and must last as long as the job; it is
 * NULL for a new directory. */
void bucket_access_prepare(struct job *job, const struct reply *old);
/* Sets the bucket ACLs and policies that were deferred to the end of the archive. Does nothing
 * unless `all_done`: the whole archive was restored, with no failure and no skipped deletion. */
void bucket_access_finish(struct extraction *extraction, bool all_done);
/* At the end of a restore, prints which buckets are public or have kept their own ACL and policy,
 * and frees extraction->buckets. */
void bucket_access_report(struct extraction *extraction);

#endif
