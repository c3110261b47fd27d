/* undelivered_data_spool: local files that hold the data that a process could not deliver to its
 * cluster. The process locks its file while it runs. Afterwards another process of the same user
 * and cluster takes the file over.
 *
 * The files are in a storage node's data directory, in the state directory, or in the runtime
 * directory: in the first that takes them. Root uses only directories that no other user controls.
 */
#ifndef TOYSTORE_SYSTEM_UNDELIVERED_DATA_SPOOL_H
#define TOYSTORE_SYSTEM_UNDELIVERED_DATA_SPOOL_H

#include "base/base.h"

#include <limits.h>

struct spool_place {
    const char *name;    /* name of the directory for this kind of spool file */
    const char *cluster; /* cluster id in hexadecimal */
    const char *data;    /* the node's data directory, or NULL if there is none */
    size_t size_max;     /* most bytes that are read from one spool file */
};

/* The spool file of one process. A zeroed struct has no file. */
struct spool {
    char path[PATH_MAX];
    /* Descriptors of the directory and of the locked file; open if `path` is not empty. */
    int directory, fd;
};

/* Durably replaces the spool file's content with `bytes`, or removes the file if `bytes` is empty.
 * Returns 0 or a negative errno; the old file then stays. */
int spool_write(struct spool *spool, const struct spool_place *place, struct slice bytes);
/* Unlocks and closes the spool file, so that another process can take it over. */
void spool_release(struct spool *spool);

/* Calls `take` with the bytes of each spool file that no process has locked, and removes the file
 * if that returns true. The bytes of an unreadable file are empty. */
typedef bool spool_take_fn(void *arg, struct slice bytes);
void spool_take_all(const struct spool_place *place, spool_take_fn *take, void *arg);

#endif
