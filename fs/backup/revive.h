/* Copies a tree from a snapshot to the same path in the present. Large files share their chunks. */
#ifndef TOYSTORE_FS_BACKUP_REVIVE_H
#define TOYSTORE_FS_BACKUP_REVIVE_H

#include "client/remote.h"

#include <jansson.h>

/* Restores `path`, which is clean, and any missing directories above it. Never overwrites a name.
 * The remote must show the present, and the snapshot at `at_us` must be held. Prints all failures,
 * and returns an exit status. A file whose data is lost is taken from the newest earlier snapshot
 * in `snapshots` (the "moments" of snapshots_fetch(), or NULL) that can read it. */
int revive_tree(struct remote *remote, uint64_t at_us, const char *path, const json_t *snapshots);

#endif
