/* watchdog: a watchdog process that aborts the FUSE connection when the mount process is killed or
 * crashes. */
#ifndef TOYSTORE_FS_MOUNT_WATCHDOG_H
#define TOYSTORE_FS_MOUNT_WATCHDOG_H

#include "base/base.h"

/* Forks the watchdog, a process that aborts the FUSE connection if this one dies. Call it on the
 * main thread, before other threads exist. Returns 0 or -errno. */
int watchdog_start(void);
/* Sends the watchdog the mount's minor device number, which is also the name of its connection. */
void watchdog_set_device(unsigned device);
/* Ends the watchdog process, so that the FUSE connection is not aborted when this process exits. No
 * thread may be in a call to the mount or to the FUSE device from then on. */
void watchdog_stop(void);

#endif
