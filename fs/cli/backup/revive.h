/* Copies a tree from a snapshot to the same path in the present. Large files share their chunks. */
#ifndef TOYSTORE_CLI_BACKUP_REVIVE_H
#define TOYSTORE_CLI_BACKUP_REVIVE_H

#include "cli/client/remote.h"

/* Restores `path`, which is clean, and any missing directories above it. Never overwrites a name.
 * The remote must show the present, and the snapshot at `at_us` must be held. Prints all failures,
 * and returns an exit status. */
int revive_tree(struct remote *remote, uint64_t at_us, const char *path);

#endif
