/* Carries out the deletion lists of an incremental backup, given as a set of clean paths.
 *
 * Only listed paths are removed, and no symbolic link is followed. A directory that has gained
 * other entries since the backup stays. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_INCREMENTAL_DELETION_LISTS_H
#define TOYSTORE_FS_BACKUP_RESTORE_INCREMENTAL_DELETION_LISTS_H

#include "backup/scratch_path_map.h"
#include "client/files/blocking_store_io.h"

/* Removes each path in the set `paths`, relative to `top`, from the store. Returns the number of
 * failures, which it has printed. */
unsigned deletions_apply(struct store_io *io, struct path_map *paths, struct vfs_node *top);

/* Empties the directory at `location`, whose path is `path`, if every entry below it is in the set
 * `paths`. Does nothing otherwise, or if there is no directory. After an error `call` has the
 * cause. */
int deletions_empty_directory(struct store_io *io, struct path_map *paths, struct vfs_path location,
                              const char *path, struct reply *call);

#endif
