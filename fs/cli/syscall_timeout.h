/* System calls on local paths, with a timeout. A call into a mount whose process is stopped or
 * hangs would otherwise block the command without limit. */
#ifndef TOYSTORE_FS_CLI_SYSCALL_TIMEOUT_H
#define TOYSTORE_FS_CLI_SYSCALL_TIMEOUT_H

#include "base/buf.h"

enum { LOCAL_CALL_TIMEOUT_MS = 5000 };

/* A system call on a local path, which may block without limit. Appends its result to *ret, and
 * returns 0 or a negative errno. */
typedef int local_call_fn(const char *path, struct buf *ret);

local_call_fn local_lstat;          /* calls lstat(2); the result is a struct stat */
local_call_fn local_read_link;      /* reads the target of a symbolic link */
local_call_fn local_read_file;      /* reads a file's content */
local_call_fn local_read_identity;  /* reads the xattr toystore.mount of a mount point */
local_call_fn local_open_directory; /* opens a directory to trigger an automount; no result */

/* Runs `function` in a child process. Returns 0, and its result in *ret unless that is NULL; or a
 * negative errno, which is -ETIME if the call has not returned within `timeout_ms`. The caller
 * frees *ret after a success, and must have no other threads. */
int local_call(local_call_fn *function, const char *path, unsigned timeout_ms, struct buf *ret);
/* Like local_call(), for a path in the toystore mount at `point`. A lookup there may have to wait
 * for the cluster, and the mount limits that wait itself. The call therefore fails with -ETIME only
 * once the mount has answered nothing at all for LOCAL_CALL_TIMEOUT_MS. */
int local_call_in_mount(local_call_fn *function, const char *path, const char *point,
                        struct buf *ret);
/* Closes all descriptors from `first_fd` up, in a child process that may outlive the command. */
void local_close_from(int first_fd);

#endif
