/* The ACL and the policy of S3 buckets during a restore.
 *
 * They are extended attributes of a directory, but they also cover objects that no archive has. So
 * a bucket that existed before the command keeps its own, and only one that the command has created
 * takes the archived ones. If a later archive of a chain changes them, the bucket is private until
 * that archive is complete, because until then it holds files that the archive deletes. */
#ifndef TOYSTORE_FS_BACKUP_BUCKET_ACCESS_H
#define TOYSTORE_FS_BACKUP_BUCKET_ACCESS_H

#include "backup/extract_job.h"

bool bucket_access_applies(const struct job *job); /* its member is a bucket's directory */
/* Corrects job->attributes before they are set on a bucket. `old` has the extended attributes of
 * the directory, and must last as long as the job; it is NULL for one that has just been created.
 */
void bucket_access_prepare(struct job *job, const struct reply *old);
/* At the end of an archive: sets what had to wait, if `all_done`. */
void bucket_access_finish(struct extraction *extraction, bool all_done);
/* At the end of the command: says which buckets are public or have kept their settings, and frees
 * the state. */
void bucket_access_report(struct extraction *extraction);

#endif
