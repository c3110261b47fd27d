/* Chooses the mount through which commands reach the cluster on a machine that has no node. */
#ifndef TOYSTORE_CLI_DEFAULT_MOUNT_H
#define TOYSTORE_CLI_DEFAULT_MOUNT_H

#include "cli/local_path.h"

/* Finds the mount that contains the working directory. Otherwise, unless `only_here`, finds any
 * mount, if all belong to one cluster. Waits `timeout_ms` for the answer of a mount.
 * Returns 1, and sets ret_path->mount and *ret_identity; 0 if there is no mount; and -1
 * after printing why the cluster is in doubt. That message offers `alternative`, which says how the
 * command does without a mount. Both results must be zeroed or freeable, and the caller frees them
 * whatever the outcome. */
int default_mount_find(bool only_here, const char *alternative, unsigned timeout_ms,
                       struct local_path *ret_path, struct mount_identity *ret_identity);

#endif
