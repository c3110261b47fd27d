/* Restores the settings and versions of S3 buckets from the members of archives (bucket_member.h).
 *
 * Versions are added to those that a bucket has. Those that an incremental archive lists as removed
 * are deleted at its end, like files, unless they are locked (buckets/import.h). Lifecycle
 * rules stay paused until the whole command has succeeded, and are then activated only on request.
 *
 * A cluster with an older member cannot store any of this. The files are then restored as usual,
 * and the command fails at its end.
 */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_BUCKET_RESTORE_H
#define TOYSTORE_FS_BACKUP_RESTORE_BUCKET_RESTORE_H

#include "backup/format/bucket_member.h"
#include "backup/restore/extract.h"

struct bucket_restore;

struct bucket_restore *bucket_restore_new(struct extraction *extraction, bool activates_rules);
/* Reads and decodes the current member of `reader`. Returns false if it is malformed, or if the
 * archive is broken. The caller frees *ret whatever the result. */
bool bucket_member_read(struct tar_reader *reader, const struct member *member,
                        struct bucket_member *ret);

/* Reads and restores an archive member about an S3 bucket. Counts failures in the extraction. */
void bucket_restore_member(struct bucket_restore *restore, struct tar_reader *reader,
                           const struct member *member);
/* Restores an already decoded bucket member, and takes ownership. `reader` supplies the data. */
void bucket_restore_decoded(struct bucket_restore *restore, struct tar_reader *reader,
                            struct bucket_member *member);
/* Ends the S3 key that is being restored: no further data member belongs to it. */
void bucket_restore_end_key(struct bucket_restore *restore);
/* Returns true if `path` in the restore's target is an S3 bucket with stored settings. */
bool bucket_restore_has_bucket(struct bucket_restore *restore, const char *path);
/* Prepares for a file to replace the directory `path`: deletes now the object versions that the
 * archive removes at and below it. If locked versions remain, renames the directory. */
void bucket_restore_make_way(struct bucket_restore *restore, const char *path);
/* Finishes importing the archive's keys. If the archive was `complete` and nothing failed,
 * deletes the object versions that it lists as removed. */
void bucket_restore_end_archive(struct bucket_restore *restore, bool complete);
/* Ends a restore: activates or reports lifecycle rules, prints the changes that object locks have
 * refused, and frees `restore`. Returns false if a change failed, was refused or was skipped. */
bool bucket_restore_finish(struct bucket_restore *restore, bool has_succeeded);

#endif
