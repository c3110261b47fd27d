/* Implied directories: those that the path of a member needs before the archive has described them.
 *
 * An archive may describe a directory after its entries, or never. Such a directory is therefore
 * created private, and gets the permissions of an ordinary missing parent only when the archive has
 * ended without describing it. Until then it carries IMPLIED_MARK, by which a repeated restore
 * recognizes the directories of one that was killed. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_IMPLIED_DIRECTORIES_H
#define TOYSTORE_FS_BACKUP_RESTORE_IMPLIED_DIRECTORIES_H

#include "backup/restore/extract.h"

#define IMPLIED_MARK "trusted.toystore.implied"

/* Finds or creates the target directory extraction->top_path. Returns 0 or a negative errno; `call`
 * has the directory or the cause. */
int implied_open_top(struct extraction *extraction, struct reply *call);
/* Returns true if a restore has created the target directory, with provisional permissions. */
bool implied_is_top(struct extraction *extraction);
/* Creates the missing directories of `path`, itself included. `known_missing` says that at least
 * one is missing. Returns a negative errno, with the cause in `call`, if one cannot be created. */
int implied_make(struct extraction *extraction, const char *path, bool known_missing,
                 struct reply *call);
/* Gives default permissions to the created parent directories that the archive has no member for.
 * They stay private unless `all_headers_read`. Call it before extraction_finish(). */
void implied_finish(struct extraction *extraction, bool all_headers_read);

#endif
