/* replay_fuse_handlers: FUSE handlers for the calls of remote_change_replay.c. They reply as if the
 * call had made the change that another mount has already made. All other threads get the normal
 * handlers. */
#ifndef TOYSTORE_FS_MOUNT_NOTIFY_REPLAY_FUSE_HANDLERS_H
#define TOYSTORE_FS_MOUNT_NOTIFY_REPLAY_FUSE_HANDLERS_H

#include "mount/fuse/ops.h"

/* Returns the mount's FUSE handlers (ops_table), wrapped so that the calls which replay a remote
 * change for inotify succeed without being executed. */
struct fuse_lowlevel_ops replay_ops_table(void);

#endif
