/* cluster_session_timeout: the session timeout, after which the cluster retires the session of an
 * unreachable process and releases its locks. Each storage node derives the timeout from its own
 * probe interval, and the shortest one applies. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_CLUSTER_SESSION_TIMEOUT_H
#define TOYSTORE_FS_MOUNT_HANDOVER_CLUSTER_SESSION_TIMEOUT_H

#include <toystore/toystore.h>

#include "base/base.h"

struct patience {
    uint64_t ms; /* the shortest session timeout of this node and of the nodes that answered */
    char unknown[100]; /* names a running storage node whose session timeout is unknown; "": none */
    /* True if the node in `unknown` answered without a timeout, so it runs an earlier release. */
    bool has_answered;
};

/* Asks the storage nodes how long they keep the session and locks of an unreachable process. It
 * blocks, so call it outside the node's thread. */
struct patience patience_ask(struct toystore *node, unsigned own_probe_ms);

#endif
