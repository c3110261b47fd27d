/* toystore class DIR --snapshots: turns automatic snapshots on or off for a tree. The setting is
 * stored in each directory, where it is read when a file is created (vfs/vfs_snapshot_exclusion.h).
 */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_DIRECTORY_SNAPSHOTS_ON_OFF_H
#define TOYSTORE_FS_CLIENT_SETTINGS_DIRECTORY_SNAPSHOTS_ON_OFF_H

#include "fs/core/classes/storage_class_list.h"
#include "client/client.h"

/* Applies the snapshot `setting` of a storage class to `directory` and to those below it, except
 * where another class of `list` has a setting of its own. CLASS_INHERITED takes the parent's.
 * Returns an exit status. */
int class_snapshots_apply(struct store_client *client, const char *directory,
                          const struct class_list *list, uint8_t setting);

#endif
