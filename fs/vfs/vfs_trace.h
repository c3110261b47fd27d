/* Traces of a vfs; see "Traces" in fs/README.md. */
#ifndef TOYSTORE_FS_VFS_VFS_TRACE_H
#define TOYSTORE_FS_VFS_VFS_TRACE_H

#include "vfs/vfs.h"

/* From now on, passes the log and each state transition of the vfs to `log`. */
void vfs_trace(struct vfs *vfs, void (*log)(void *arg, int level, const char *line), void *arg);

#endif
