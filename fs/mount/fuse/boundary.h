/* boundary: confines a mount with --root and -o export to its directory. Each raw request waits
 * here until the nodes that it names are known to be inside (fs/core/confine/confine.h), and
 * otherwise fails with ESTALE or EIO. Requests on an open file pass at once.
 *
 * Call these on the node's thread, or after the node has ended. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_BOUNDARY_H
#define TOYSTORE_FS_MOUNT_FUSE_BOUNDARY_H

#include "mount/fuse/ops.h"

struct boundary;

/* Receives a request, borrowed, to serve it if `error` is 0 and to fail it otherwise. */
typedef void boundary_verdict_fn(void *arg, void *request, size_t size, int error);

/* Returns the node that the kernel has got for `path`, which has no symbolic link, even if the
 * directory was renamed since. Returns 0 if that node is unknown. */
uint64_t boundary_find_top(const struct ops *ops, const char *path);

/* Returns NULL if `top` is not a directory's node. */
struct boundary *boundary_new(struct ops *ops, uint64_t top, boundary_verdict_fn *verdict,
                              void *arg);
void boundary_free(struct boundary *boundary); /* before the file systems */

/* Passes the request, or a copy of it, to `verdict` exactly once, possibly before returning. */
void boundary_check(struct boundary *boundary, void *request, size_t size);
bool boundary_is_idle(const struct boundary *boundary); /* no check is in progress */
/* Fails the waiting requests that are overdue or whose caller is being killed. */
void boundary_sweep(struct boundary *boundary);
void boundary_refuse_all(struct boundary *boundary); /* fails them all with EIO */

#endif
