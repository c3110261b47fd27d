/* outdated_clients: the mounts and programs whose Hellos this node refuses, because the cluster has
 * activated a protocol version that they lack. Such a client was asleep or cut off during the
 * upgrade. It is no member any more, so only the nodes that refuse it can report it. */
#ifndef TOYSTORE_CORE_RPC_OUTDATED_CLIENTS_H
#define TOYSTORE_CORE_RPC_OUTDATED_CLIENTS_H

#include "base/buf.h"

struct arena;
struct core;
struct observed_info;

/* Records the sender of a Hello, if it is a client of this cluster that lacks the active protocol
 * version. */
void outdated_clients_on_hello(struct core *core, const char *host, struct slice params);
/* Adds to `observed` the clients that were refused for their protocol version in the last 30 s. */
void outdated_clients_report(const struct core *core, struct arena *arena,
                             struct observed_info *observed);

#endif
