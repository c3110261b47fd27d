/* Keeps a node on the address that a start would choose now. host_find() depends on the machine's
 * addresses and routes, which may arrive after the node has started, or last only for a while. */
#ifndef TOYSTORE_STARTUP_ADDRESS_WATCH_H
#define TOYSTORE_STARTUP_ADDRESS_WATCH_H

#include <pthread.h>
#include <stdbool.h>

#include "startup/host.h"

struct host_watch {
    /* The node's configuration. The caller sets this and the next four fields, which must stay
     * valid until host_watch_stop(). */
    const struct toystore_config *config;
    const struct options_more *more;
    const char *address; /* the address that the node currently advertises */
    void (*on_found)(void *arg, const char *address);
    void *arg;

    pthread_t thread;
    int stop_fd; /* descriptor that wakes the thread to end it; -1: no thread runs */
    /* Socket on which the kernel reports address and route changes; -1: there is none, so the
     * thread polls. */
    int changes_fd;
    bool has_found;
};

/* Starts a thread that calls `on_found`, at most once, if host_find() has chosen the same other
 * address of this machine for some seconds. While host_find() fails, the node keeps its address.
 * Returns 0 or a negative errno. */
int host_watch_start(struct host_watch *watch);
/* Ends the thread, if there is one. Returns true if it has called `on_found`. */
bool host_watch_stop(struct host_watch *watch);

#endif
