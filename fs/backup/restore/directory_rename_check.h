/* Checks that the directories of a restore are still where the archives have them.
 *
 * A restore reaches a directory through its node, or else by its path, and creates it again if it
 * is missing. If another program renames or removes one meanwhile, its members therefore end up in
 * two directories, or in the trash, although every call succeeds. So the restore records which
 * directory it has first used at each path, and compares them all at its end. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_DIRECTORY_RENAME_CHECK_H
#define TOYSTORE_FS_BACKUP_RESTORE_DIRECTORY_RENAME_CHECK_H

#include "backup/restore/extract.h"

/* Returns the path of `directory` below extraction->top, without symbolic links. The caller frees
 * it. */
char *placement_real_path(const struct extraction *extraction, const struct vfs_node *directory);
/* Records that the restore uses `directory`, which was found at or below extraction->top, so that a
 * concurrent rename of it can be detected. */
void placement_note(struct extraction *extraction, const struct vfs_node *directory);
/* Records that the restore itself deletes or replaces any directory at `path`. */
void placement_forget(struct extraction *extraction, const char *path);
/* Prints each topmost directory that was renamed or removed while the restore used it, and returns
 * their number. Frees the records of placement_note(). */
unsigned placement_verify(struct extraction *extraction);

#endif
