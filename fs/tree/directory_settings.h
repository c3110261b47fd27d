/* Removes directories from the cluster's lists of quotas and of storage classes. */
#ifndef TOYSTORE_FS_TREE_DIRECTORY_SETTINGS_H
#define TOYSTORE_FS_TREE_DIRECTORY_SETTINGS_H

#include "tree/trash_claim.h"

/* Removes the quotas and storage classes of the directories with the FILEIDs `files`, which must
 * last until `done`. A list of quotas or classes that cannot be decoded is left alone. */
void directory_settings_drop(const struct store_face *face, const struct toystore_op *files,
                             size_t count, tree_done_fn *done, void *arg);

#endif
