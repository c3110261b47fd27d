/* export_confinement: confines a mount with --root and -o export to its directory. Each raw request
 * waits here until the nodes that it names are known to be inside
 * (fs/core/confine/export_confinement.h), and otherwise fails with ESTALE or EIO. Requests on an
 * open file pass at once.
 *
 * Call these on the node's thread, or after the node has ended. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_EXPORT_CONFINEMENT_H
#define TOYSTORE_FS_MOUNT_FUSE_EXPORT_CONFINEMENT_H

#include "mount/fuse/ops.h"

struct boundary;

/* Receives a FUSE request after its check: serves the borrowed request if `error` is 0, and
 * otherwise fails it. */
typedef void boundary_verdict_fn(void *arg, void *request, size_t size, int error);

/* Returns the node id under which the kernel has looked up the directory `path`, even if it was
 * renamed since, or 0 if that is unknown. `path` must contain no symbolic link. */
uint64_t boundary_find_top(const struct ops *ops, const char *path);

/* Creates the check that confines FUSE requests to the exported directory with the node id `top`.
 * Returns NULL if that is no directory. */
struct boundary *boundary_new(struct ops *ops, uint64_t top, boundary_verdict_fn *verdict,
                              void *arg);
/* Frees the check that confines requests to the exported directory. Call it before the mount's file
 * systems are freed. */
void boundary_free(struct boundary *boundary);

/* Checks that a FUSE request's inodes are inside the exported directory. Passes the request, or a
 * copy, and the result to the callback of boundary_new() exactly once, possibly before
 * returning. */
void boundary_check(struct boundary *boundary, void *request, size_t size);
/* Returns true if no FUSE request waits for the check that it is inside the exported directory. */
bool boundary_is_idle(const struct boundary *boundary);
/* Fails the FUSE requests that wait in boundary_check(): with -EIO if they have timed out, and with
 * -EINTR if the calling thread is being killed. */
void boundary_sweep(struct boundary *boundary);
/* Fails all FUSE requests that wait in boundary_check() with EIO. */
void boundary_refuse_all(struct boundary *boundary);

#endif
