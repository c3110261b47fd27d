/* Access to /proc that stays correct in containers.
 *
 * A thread that has entered another mount namespace (-N) sees that namespace's /proc, which may
 * belong to another PID namespace. These functions use the /proc of the namespace in which the
 * process was started. */
#ifndef TOYSTORE_FS_MOUNT_PROC_H
#define TOYSTORE_FS_MOUNT_PROC_H

#include "base/base.h"

#include <stdio.h>

/* Opens /proc. Call it before any thread changes its mount namespace. */
void proc_prepare(void);
/* Returns the descriptor that these functions use, or -1. */
int proc_descriptor(void);

/* Opens `path`, relative to /proc, for reading. Returns -1 or NULL and sets errno on failure. */
int proc_open(const char *path);
FILE *proc_fopen(const char *path);

/* True if /proc numbers processes as FUSE requests do. It does not when it is missing, or when it
 * was inherited from an outer PID namespace; /proc/PID would then describe the wrong process. */
bool proc_matches_pids(void);

/* Opens /proc/PID/FILE. Fails with ESRCH if `pid` is 0 or proc_matches_pids() is false. */
FILE *proc_fopen_of(uint32_t pid, const char *file);

#endif
