/* Keeps restored files from users whom the parent directories of the backup's source kept out. The
 * permissions of such a parent are a *barrier* (client/access/unsearchable_parent_dirs.h).
 *
 * The permissions of the member "./" are restricted (narrowed) by the barriers that the target's
 * own parents do not replace, so a restore in place changes nothing. If the target keeps its
 * attributes, "./" is a barrier too, and each member that is restored into an existing directory is
 * narrowed instead. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_SOURCE_PARENT_PERMISSIONS_H
#define TOYSTORE_FS_BACKUP_RESTORE_SOURCE_PARENT_PERMISSIONS_H

#include "backup/restore/extract.h"

/* A copy of an archive member with restricted permissions. Starts zeroed. */
struct narrowed_member {
    struct member member; /* shallow copy, which owns only the array of extended attributes */
    struct buf acl;
};

/* Finds the access restrictions that the backed-up directory's parents had and the restore's target
 * lacks. Call it before each archive, and before the target is created. `is_whole`: the whole
 * archive is restored. Prints the cause of a failure, and returns an exit status. */
int extract_access_begin(struct extraction *extraction, const struct label *label, bool is_whole);

/* Returns the tar `member`, or a copy in *room whose permissions exclude the users who could not
 * traverse the backed-up directory's parents. For a hard link, restricts the already restored file
 * instead; if that fails, prints the cause and returns NULL. */
const struct member *extract_access_limit(struct extraction *extraction,
                                          const struct member *member,
                                          struct narrowed_member *room);
void narrowed_member_free(struct narrowed_member *room);

#endif
