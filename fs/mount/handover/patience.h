/* patience: how long the cluster waits for a process that has vanished, before it retires the
 * process's session and gives its locks away. Each storage node counts in its own probe intervals,
 * and the quickest one decides. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_PATIENCE_H
#define TOYSTORE_FS_MOUNT_HANDOVER_PATIENCE_H

#include <toystore/toystore.h>

#include "base/base.h"

struct patience {
    uint64_t ms;       /* of the nodes that have answered, and of this one */
    char unknown[100]; /* a running storage node that has not said; "": none */
    bool has_answered; /* that node has, so it runs an earlier release */
};

/* Asks all members, and waits for their answers. Call it outside the node's thread. */
struct patience patience_ask(struct toystore *node, unsigned own_probe_ms);

#endif
