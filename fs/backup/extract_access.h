/* Keeps the users whom the barriers above an archive's source kept out (access/barrier.h) away from
 * the restored files.
 *
 * The member "./" is narrowed by the barriers that the target's own parents do not replace, so a
 * restore in place changes nothing. If the target keeps its attributes, "./" is a barrier too, and
 * each member that is restored into an existing directory is narrowed instead. */
#ifndef TOYSTORE_FS_BACKUP_EXTRACT_ACCESS_H
#define TOYSTORE_FS_BACKUP_EXTRACT_ACCESS_H

#include "backup/extract.h"

/* A member with narrowed attributes. Starts zeroed. */
struct narrowed_member {
    struct member member; /* borrows all but the array of its extended attributes */
    struct buf acl;
};

/* Call this before each archive, and before the target is created. Returns an exit status, and has
 * printed the cause of a failure. `is_whole`: all members of the archive are to be restored. */
int extract_access_begin(struct extraction *extraction, const struct label *label, bool is_whole);

/* Returns `member`, or its narrowed copy in *room. For a hard link it narrows the existing file; if
 * that fails, it prints the cause and returns NULL. */
const struct member *extract_access_limit(struct extraction *extraction,
                                          const struct member *member,
                                          struct narrowed_member *room);
void narrowed_member_free(struct narrowed_member *room);

#endif
