/* backup: see backup.c and restore.c. */
#ifndef TOYSTORE_FS_BACKUP_H
#define TOYSTORE_FS_BACKUP_H

#include "cli/remote.h"
#include "cli/backup/index.h"

/* In an increment, first: a file with the names that are gone, each closed by a NUL. The store has
 * no such name. */
#define BACKUP_GONE ".toystore/gone"

/* Writes everything below `directory` ("": all) to the file, `-`: standard output. With an index,
 * only what has changed since the backup that wrote it. Returns an exit status. */
int backup_run(struct remote *remote, const char *file, const char *directory, const char *index);
/* One name in it, with all that is below; EXIT_NO: without some files, which were named, since they
 * cannot be read. */
int backup_entry(struct remote *remote, const char *file, const char *directory, const char *name);
/* What names that would be. 0, with none if it is not there, or an error. */
int backup_names(struct remote *remote, const char *directory, const char *name,
                 struct stamps *ret);
/* Makes what is in the file, or in all .tar files of a directory, one after the other, below
 * `directory`; files of the same names are replaced, others stay.
 */
int restore_run(struct remote *remote, const char *file, const char *directory);

#endif
