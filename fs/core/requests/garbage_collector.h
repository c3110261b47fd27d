/* garbage_collector: frees the garbage that other processes have stored in garbage lists, once no
 * open file keeps it (PROTOCOL 28). Every storage node has a collector, and the first live one
 * works. Call these functions on the thread of its `struct store_face`. */
#ifndef TOYSTORE_FS_REQUESTS_GARBAGE_COLLECTOR_H
#define TOYSTORE_FS_REQUESTS_GARBAGE_COLLECTOR_H

#include "fs/core/store/store_face.h"

struct session;

/* What the collector's node knows from gossip. */
struct collector_node {
    bool (*is_first)(void *arg);                                /* of the live storage nodes */
    bool (*is_alive)(void *arg, const struct session *session); /* see retire_session_lives() */
    void *arg;
};

/* `face` must have a census. The collector starts nothing while face->leftovers shows that the
 * process is about to end. */
struct garbage_collector *garbage_collector_new(const struct store_face *face,
                                                struct collector_node node);
/* Call this when the store answers no more requests, and before open_census_free(). Accepts NULL.
 */
void garbage_collector_free(struct garbage_collector *collector);

/* Returns the bytes of file data that only open files keep. Returns false if this node is not the
 * one that works, or has not read all lists yet. Accepts NULL. */
bool garbage_collector_kept_bytes(const struct garbage_collector *collector, uint64_t *ret);

#endif
