/* worker_process_supervisor: the parent of a mount's workers. The original process takes this role
 * at the first handover, so the mount keeps its process id. It holds the FUSE device between two
 * workers.
 *
 * While a worker serves, the supervisor has none of the mount's descriptors. It passes signals on,
 * and exits with the worker's status. If it is killed, the kernel kills the worker. So a crash of
 * either process ends the mount, as that of a single process does. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_WORKER_PROCESS_SUPERVISOR_H
#define TOYSTORE_FS_MOUNT_HANDOVER_WORKER_PROCESS_SUPERVISOR_H

/* Starts a new process to serve the mount each time the current one hands it over, until the mount
 * ends. Returns the exit status. The first process's saved state (message H in control_socket.h)
 * must be waiting in the socket `channel`. */
int supervisor_run(int channel, char **argv);

#endif
