/* Restores the settings and versions of S3 buckets from the members of archives (bucket_member.h).
 *
 * Versions are added to those that a bucket has. Those that an incremental archive lists as removed
 * are deleted at its end, like files, unless they are locked (buckets/import.h). Lifecycle
 * rules stay paused until the whole command has succeeded, and are then activated only on request.
 *
 * A cluster with an older member cannot store any of this. The files are then restored as usual,
 * and the command fails at its end.
 */
#ifndef TOYSTORE_FS_BACKUP_BUCKET_RESTORE_H
#define TOYSTORE_FS_BACKUP_BUCKET_RESTORE_H

#include "backup/bucket_member.h"
#include "backup/extract.h"

struct bucket_restore;

struct bucket_restore *bucket_restore_new(struct extraction *extraction, bool activates_rules);
/* Reads and decodes the current member of `reader`. Returns false if it is malformed, or if the
 * archive is broken. The caller frees *ret whatever the result. */
bool bucket_member_read(struct tar_reader *reader, const struct member *member,
                        struct bucket_member *ret);

/* Reads and restores a MEMBER_BUCKET. Failures are counted in the extraction. */
void bucket_restore_member(struct bucket_restore *restore, struct tar_reader *reader,
                           const struct member *member);
/* Likewise for a member that has been read, and takes it over. `reader` supplies the data. */
void bucket_restore_decoded(struct bucket_restore *restore, struct tar_reader *reader,
                            struct bucket_member *member);
/* Returns true if the bucket at `path` exists, and has settings. */
bool bucket_restore_has_bucket(struct bucket_restore *restore, const char *path);
/* Removes now what the archive removes in the buckets at and below `path`, which a file replaces.
 * If locked versions stay, renames that directory. */
void bucket_restore_make_way(struct bucket_restore *restore, const char *path);
/* Completes the last key. If the archive was `complete` and nothing failed, removes versions. */
void bucket_restore_end_archive(struct bucket_restore *restore, bool complete);
/* Activates or reports lifecycle rules, reports refusals, and frees `restore`. Returns false if
 * something was not done. */
bool bucket_restore_finish(struct bucket_restore *restore, bool has_succeeded);

#endif
