/* patience: the session timeout, after which the cluster retires the session of an unreachable
 * process and releases its locks. Each storage node derives the timeout from its own probe
 * interval, and the shortest one applies. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_PATIENCE_H
#define TOYSTORE_FS_MOUNT_HANDOVER_PATIENCE_H

#include <toystore/toystore.h>

#include "base/base.h"

struct patience {
    uint64_t ms;       /* the minimum over this node and those that answered */
    char unknown[100]; /* a running storage node whose timeout is unknown; "": none */
    bool has_answered; /* that node answered without one, so it runs an earlier release */
};

/* Fetches the session timeouts of the members. It blocks, so call it outside the node's thread. */
struct patience patience_ask(struct toystore *node, unsigned own_probe_ms);

#endif
