/* relay_serve: a storage node passes a writer's chunk on to other replicas (relay.h). */
#ifndef TOYSTORE_CORE_COORD_RELAY_SERVE_H
#define TOYSTORE_CORE_COORD_RELAY_SERVE_H

#include "core/rpc/rpc.h"

/* Handles a Relay request, which then waits for its Transfer. */
void relay_handle(struct core *core, const struct rpc_request *request);
/* Passes a Transfer on for the Relay requests that wait for it, if any. Call this once, when the
 * Transfer arrives; it is then served as usual. */
void relay_on_transfer(struct core *core, const struct rpc_request *request);

#endif
