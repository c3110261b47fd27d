/* open_file_mount_handover: serializes an open file for a mount's handover to a new process
 * (store/mount_handover_encoding.h). */
#ifndef TOYSTORE_FS_CORE_CONTENT_OPEN_FILE_MOUNT_HANDOVER_H
#define TOYSTORE_FS_CORE_CONTENT_OPEN_FILE_MOUNT_HANDOVER_H

#include "fs/core/content/open_file_content.h"
#include "fs/core/store/mount_handover_encoding.h"

/* Returns true if the open file has no unpublished writes, and no operation in progress. */
bool content_is_at_rest(const struct content *content);

/* For a handover to a new process, saves an idle open file, or restores it into a new content.
 * Includes its whole version, so that readers stay on it, but not its handle counts or the session
 * of its locks. */
void content_state(struct state_io *io, struct content *content);

#endif
