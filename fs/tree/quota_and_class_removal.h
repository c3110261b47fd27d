/* Removes directories from the cluster's lists of quotas and of storage classes. Snapshots do not
 * cover those lists, so the items first go to two *lists of removed settings*, where undelete finds
 * them by FILEID. These have the same formats, without prefixes and paths, and keep the newest. */
#ifndef TOYSTORE_FS_TREE_QUOTA_AND_CLASS_REMOVAL_H
#define TOYSTORE_FS_TREE_QUOTA_AND_CLASS_REMOVAL_H

#include "tree/trash_entry_lease.h"

#define KEY_REMOVED_QUOTAS  ".toystore/config/removed-quotas"
#define KEY_REMOVED_CLASSES ".toystore/config/removed-classes"

/* Most items in each list of removed quotas or storage classes. */
enum { REMOVED_SETTINGS_MAX = 1000 };

/* Removes the quotas and storage classes of the directories with the FILEIDs `files`, which must
 * last until `done`. A list of quotas or classes that cannot be decoded is left alone. */
void directory_settings_drop(const struct store_face *face, const struct toystore_op *files,
                             size_t count, tree_done_fn *done, void *arg);

#endif
