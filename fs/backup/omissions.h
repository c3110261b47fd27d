/* Reports the directories from which an automatic snapshot omits files (toystore-snapshots(7)). */
#ifndef TOYSTORE_FS_BACKUP_OMISSIONS_H
#define TOYSTORE_FS_BACKUP_OMISSIONS_H

#include "backup/scan.h"

/* `scan` is of the snapshot with the time `time_us`. Unless that snapshot is known to be complete,
 * prints each topmost directory at or below `only` that may lack files. Returns how many. */
unsigned omissions_report(struct remote *remote, uint64_t time_us, const struct scan *scan,
                          const char *only);

#endif
