/* The mount's only access to other processes in /proc.
 *
 * Many files of a process, and all its links, wait for its exec, and an exec can wait for this
 * mount: it closes files and writes mappings back. So a thread may open only the files for which
 * proc_is_wait_free() holds, unless it has called proc_allow_waiting(). These functions assert it.
 *
 * A thread that has entered another mount namespace (-N) sees that namespace's /proc, which may
 * belong to another PID namespace. These functions use the /proc of the namespace in which the
 * process was started. */
#ifndef TOYSTORE_FS_MOUNT_PROCFS_ACCESS_H
#define TOYSTORE_FS_MOUNT_PROCFS_ACCESS_H

#include "base/base.h"

#include <dirent.h>
#include <stdio.h>
#include <sys/stat.h>

/* Opens /proc. Call it before any thread changes its mount namespace. */
void proc_prepare(void);
/* Returns this module's descriptor of /proc, or -1. A thread that closes all descriptors must keep
 * this one. */
int proc_descriptor(void);

/* Returns true if reading `path`, relative to /proc, takes no lock that an exec holds. */
bool proc_is_wait_free(const char *path);
/* Lets the calling thread open the files of /proc that block while their process is in an exec. The
 * event loop must never wait for that thread, and a request must stop waiting once the thread has
 * stalled. */
void proc_allow_waiting(void);

/* Opens `path`, relative to /proc, for reading. Returns -1 or NULL and sets errno on failure. */
int proc_open(const char *path);
FILE *proc_fopen(const char *path);
DIR *proc_opendir(const char *path);
/* Like readlink(2), for a path relative to /proc. */
ssize_t proc_readlink(const char *path, char *ret_target, size_t size);
/* Like stat(2), for a path relative to /proc. */
int proc_stat(const char *path, struct stat *ret);

/* True if /proc numbers processes as FUSE requests do. It does not when it is missing, or when it
 * was inherited from an outer PID namespace; /proc/PID would then describe the wrong process. */
bool proc_matches_pids(void);

/* Opens /proc/PID/FILE. Fails with ESRCH if `pid` is 0 or proc_matches_pids() is false. */
FILE *proc_fopen_of(uint32_t pid, const char *file);

#endif
