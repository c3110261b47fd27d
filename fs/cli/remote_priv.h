/* remote_priv: what cli/remote.c, the connection, shares with cli/remote_methods.c. */
#ifndef TOYSTORE_FS_REMOTE_PRIV_H
#define TOYSTORE_FS_REMOTE_PRIV_H

#include "cli/remote.h"

#include "base/list.h"
#include "wire/frame.h"

/* A request under way: who wants the bytes of its answer. */
struct pending {
    struct list link;
    uint32_t id;
    void (*answered)(struct pending *pending, const struct frame *frame);
    toystore_done_fn *done;
    void *done_arg;
};

struct remote {
    int fd;
    struct tls *tls;   /* NULL: the cluster has no secret */
    struct buf sealed; /* what `out` becomes with it */
    struct session session;
    uint64_t sequence, timers;
    uint32_t ids;
    uint32_t protocol; /* that held for the cluster when the node was asked */
    struct buf in, out;
    size_t sent; /* bytes of `out` that the socket has taken */
    bool strict;
    int patience_ms; /* see remote_be_patient; 0: the usual */
    uint64_t at_us;  /* see remote_be_at */
    struct frame_scanner scanner;
    struct list pending, timers_set;
    char error[200];
};

/* It leaves with remote_run. The caller says who wants its answer. */
struct pending *remote_send(struct remote *remote, enum wire_method method, struct slice params);
/* The connection is of no use any more; both return false. */
bool remote_lost(struct remote *remote, const char *why);
bool remote_turned_away(struct remote *remote, const char *why); /* to ask again would not help */

bool remote_say_hello(struct remote *remote);

#endif
