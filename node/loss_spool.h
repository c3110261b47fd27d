/* loss_spool: files on this machine with the losses that a mount could not deliver to its cluster
 * (PROTOCOL 18). A mount locks its file while it runs. Afterwards any mount or command of the same
 * user and cluster takes the file over.
 *
 * The files are in the state directory or, if that refuses them, in the runtime directory. Root
 * uses only directories that no other user controls. */
#ifndef TOYSTORE_LOSS_SPOOL_H
#define TOYSTORE_LOSS_SPOOL_H

#include "base/base.h"

#include <limits.h>

/* One process's file. Zeroed, there is none. */
struct loss_spool {
    char path[PATH_MAX];
    int directory, fd; /* open if `path` is not empty; `fd` holds the lock */
};

/* Replaces the file with one that has `bytes`, durably, or removes it if `bytes` is empty.
 * `cluster` is the cluster's id in hexadecimal. Returns 0 or a negative errno; the old file then
 * stays. */
int loss_spool_write(struct loss_spool *spool, const char *cluster, struct slice bytes);
/* Leaves the file to other processes. */
void loss_spool_release(struct loss_spool *spool);

/* Calls `take` with the bytes of each of the cluster's files that is not locked, and removes the
 * file if that returns true. The bytes of an unreadable file are empty. */
typedef bool loss_spool_take_fn(void *arg, struct slice bytes);
void loss_spool_take_all(const char *cluster, loss_spool_take_fn *take, void *arg);

#endif
