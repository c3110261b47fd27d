/* Traces of a vfs; see "Traces" in fs/README.md. */
#ifndef TOYSTORE_FS_VFS_VFS_TRACE_H
#define TOYSTORE_FS_VFS_VFS_TRACE_H

#include "vfs/vfs.h"

/* From now on, passes the log and each state transition of the vfs to `log`. */
void vfs_trace(struct vfs *vfs, void (*log)(void *arg, int level, const char *line), void *arg);
/* Traces a transition of an operation that is built on the vfs (base/async_state_machine.h). */
void vfs_trace_state(struct vfs *vfs, const char *object, const char *operation, const char *from,
                     const char *to);

#endif
