/* supervisor: what the process that a user has started becomes at the mount's first handover. It
 * keeps the process id, holds the FUSE device between two workers, and starts the next one.
 *
 * While a worker serves, the supervisor has none of the mount's descriptors. It passes signals on,
 * and exits with the worker's status. If it is killed, the kernel kills the worker. So a crash of
 * either process ends the mount, as that of a single process does. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_SUPERVISOR_H
#define TOYSTORE_FS_MOUNT_HANDOVER_SUPERVISOR_H

/* Supervises the mount, whose first H message waits in `channel`. Returns the exit status. */
int supervisor_run(int channel, char **argv);

#endif
