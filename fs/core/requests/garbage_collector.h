/* garbage_collector: frees the garbage that other processes have stored in garbage lists, once no
 * open file keeps it (protocol/open-files.md#collecting). Every storage node has a collector, and
 * the first live one works. Call these functions on the thread of its `struct store_face`. */
#ifndef TOYSTORE_FS_REQUESTS_GARBAGE_COLLECTOR_H
#define TOYSTORE_FS_REQUESTS_GARBAGE_COLLECTOR_H

#include "fs/core/store/store_interface.h"

struct session;

/* Queries of the gossip state of the node that runs the garbage collector. */
struct collector_node {
    /* returns true if this node is the first of the live storage nodes, which runs the
     * collection */
    bool (*is_first)(void *arg);
    /* returns true if a member that is not known to be dead has the session */
    bool (*is_alive)(void *arg, const struct session *session);
    void *arg;
};

/* Creates a garbage collector. `face` must have a reader of the cluster's open files
 * (face->census). The collector starts nothing while face->leftovers shows that the process is
 * about to end. */
struct garbage_collector *garbage_collector_new(const struct store_face *face,
                                                struct collector_node node);
/* Frees the collector. Call this when the store answers no more requests, and before
 * open_census_free(). Accepts NULL. */
void garbage_collector_free(struct garbage_collector *collector);

/* Sets *ret to the bytes of garbage that is kept only for open files. Returns false if this node is
 * not the active collector, or has not read all garbage lists yet. Accepts NULL. */
bool garbage_collector_kept_bytes(const struct garbage_collector *collector, uint64_t *ret);

#endif
