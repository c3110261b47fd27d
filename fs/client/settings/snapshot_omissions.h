/* Reports the directories from which an automatic snapshot omits files (toystore-snapshots(7)). */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_SNAPSHOT_OMISSIONS_H
#define TOYSTORE_FS_CLIENT_SETTINGS_SNAPSHOT_OMISSIONS_H

#include "client/client.h"

/* Returns true if the snapshot is known to include even the directories that have snapshots off. */
bool snapshot_is_complete(struct remote *remote, uint64_t time_us);
/* Prints that a snapshot may lack files of the directory `path`, because snapshots were off there.
 * Call this for each topmost directory of an incomplete snapshot for which
 * vfs_may_have_transient_files() is true. */
void omissions_print(const char *path);

#endif
