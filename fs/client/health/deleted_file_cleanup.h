/* deleted_file_cleanup: finishes the deletions whose process has ended before their cleanup,
 * wherever that process ran. Their file records have no name, like those of files that have lost
 * one. But the put that removes a name notes the file in that entry (moves_with_removal()), and a
 * loss does not. */
#ifndef TOYSTORE_FS_CLIENT_HEALTH_DELETED_FILE_CLEANUP_H
#define TOYSTORE_FS_CLIENT_HEALTH_DELETED_FILE_CLEANUP_H

#include "client/health/consistency_check_rpc.h"

/* Deletes each unreachable file in `report` whose names were all unlinked. Returns true if there
 * were any; the report is then out of date. Deletes nothing while the histories of a rolled-back
 * node are being merged, or a data loss with the cause `outdated` is unacknowledged. */
bool deleted_files_finish(struct remote *remote, const struct check_report *report);

#endif
