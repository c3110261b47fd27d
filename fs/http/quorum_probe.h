/* The test behind the health checks: whether a put and a get would reach their quorums. */
#ifndef TOYSTORE_FS_HTTP_QUORUM_PROBE_H
#define TOYSTORE_FS_HTTP_QUORUM_PROBE_H

#include <toystore/toystore.h>

/* Fills *ret with a get that needs as many replicas as a put does, and bypasses the node's cache.
 * Returns false if no majority of the storage nodes is alive, so that the get is pointless. */
bool quorum_probe_prepare(struct toystore *node, struct toystore_request *ret);

static inline bool quorum_probe_succeeded(const struct toystore_result *result)
{
    return result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
}

#endif
