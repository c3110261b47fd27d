/* host: the address that a node listens on and is found at. */
#ifndef TOYSTORE_HOST_H
#define TOYSTORE_HOST_H

#include <toystore/toystore.h>

#include "core/core.h"
#include "options.h"

struct host_found {
    char host[HOST_SIZE_MAX];       /* where programs of this machine connect; all are numeric */
    char listen[HOST_SIZE_MAX];     /* the same, or the wildcard address */
    char advertised[HOST_SIZE_MAX]; /* where other members connect */
    /* Where programs of this machine find the node by the machine's own name, which others know
     * under another address: to be listened on, too. "": nowhere else. */
    char here[HOST_SIZE_MAX];
};

/* Resolves --host and --advertise. Without both, the node uses the address from which this machine
 * reaches the first seed that resolves, because others could not reach 127.0.0.1. With --advertise
 * alone it listens on all addresses. */
int host_find(const struct toystore_config *config, const struct options_more *more,
              struct host_found *ret, char *error, size_t error_size);

#endif
