/* host: the address that a node listens on and is found at. */
#ifndef TOYSTORE_HOST_H
#define TOYSTORE_HOST_H

#include <toystore/toystore.h>

#include "core/core.h"
#include "options/options.h"

struct host_found {
    char host[HOST_SIZE_MAX];       /* where programs of this machine connect; all are numeric */
    char listen[HOST_SIZE_MAX];     /* the same, or the wildcard address */
    char advertised[HOST_SIZE_MAX]; /* where other members connect */
    /* Where programs of this machine find the node by the machine's own name, which others know
     * under another address: to be listened on, too. "": nowhere else. */
    char here[HOST_SIZE_MAX];
};

/* The result of host_find(), and so of node_new(), while the network or the name service is not
 * ready. The caller should try again. */
enum { HOST_NOT_YET = -ENETUNREACH };

/* Resolves --host and --advertise. Without both, the node uses the address from which this machine
 * reaches the first seed that has a route, or 127.0.0.1 if it has no seed. With --advertise alone
 * it listens on all addresses. Returns 0, or HOST_NOT_YET or -EADDRNOTAVAIL with a message. */
int host_find(const struct toystore_config *config, const struct options_more *more,
              struct host_found *ret, char *error, size_t error_size);
/* Copies the HOST of a seed's HOST[:PORT]. Returns its port, or 0 if it has none. */
unsigned host_split_seed(const char *seed, char *host, size_t host_size);

#endif
