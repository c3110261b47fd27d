/* blocking: calls of the file layer that run the simulation until they are answered. They are for
 * code outside events, and fail the seed if no answer comes. One call runs at a time:
 *
 *     fs_fsync(fs, handle, blocking_done, blocking_begin(sim));
 *     int error = blocking_wait(sim)->error; */
#ifndef TOYSTORE_SIM_BLOCKING_H
#define TOYSTORE_SIM_BLOCKING_H

#include "sim/movers.h"

/* Returns the argument for blocking_done(). */
void *blocking_begin(struct sim *sim);
void blocking_done(void *arg, const struct fs_answer *answer);
/* Returns the answer, which is valid until the next call. The data of a read is in its `bytes`. */
const struct fs_answer *blocking_wait(struct sim *sim);

/* Looks up one name. Like the kernel, it tries once more after ESTALE. */
const struct fs_answer *blocking_lookup_in(struct mover_mount *mount, uint64_t directory,
                                           const char *name, struct fs_caller caller);
/* Looks up a path below the root. Returns the answer for the last name or the first error. */
const struct fs_answer *blocking_lookup(struct mover_mount *mount, const char *path);
/* Reads a file of up to 1 MiB. Returns 0 and appends the contents to `out`, or returns an error. */
int blocking_read(struct mover_mount *mount, const char *path, struct buf *out);

#endif
