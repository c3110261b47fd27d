/* Notices an address that arrives after the node has started. On a machine with several networks,
 * host_find() can choose the default route's address because the cluster's network is not up yet.
 */
#ifndef TOYSTORE_HOST_WATCH_H
#define TOYSTORE_HOST_WATCH_H

#include <pthread.h>
#include <stdbool.h>

#include "host.h"

enum { HOST_WATCH_ADDRESSES_MAX = 256 };

struct address_set {
    size_t count;
    uint64_t hashes[HOST_WATCH_ADDRESSES_MAX]; /* of the numeric form */
};

struct host_watch {
    const struct toystore_config *config;
    const struct options_more *more;
    struct address_set at_start;
    bool is_usable; /* `at_start` is complete */
    void (*on_found)(void *arg, const char *address);
    void *arg;
    pthread_t thread;
    int stop_fd; /* -1: no thread runs */
    bool has_found;
};

/* Records this machine's addresses. Call it just before the node is created. */
void host_watch_init(struct host_watch *watch, const struct toystore_config *config,
                     const struct options_more *more);
/* Starts a thread that calls `on_found`, at most once, if host_find() comes to choose an address
 * that the machine did not have at host_watch_init(). The loss of an address is no such event,
 * because it may return. Returns 0 or a negative errno. */
int host_watch_start(struct host_watch *watch, void (*on_found)(void *arg, const char *address),
                     void *arg);
/* Ends the thread, if there is one. Returns true if it has called `on_found`. */
bool host_watch_stop(struct host_watch *watch);

#endif
