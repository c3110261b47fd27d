/* chunk_relay_serve: a storage node passes a writer's chunk on to other replicas (chunk_relay.h).
 */
#ifndef TOYSTORE_CORE_COORD_RELAY_CHUNK_RELAY_SERVE_H
#define TOYSTORE_CORE_COORD_RELAY_CHUNK_RELAY_SERVE_H

#include "core/rpc/rpc.h"

/* Serves a Relay request, which asks this node to forward the chunk of a following Transfer. */
void relay_handle(struct core *core, const struct rpc_request *request);
/* Forwards the chunk of a Transfer to each replica that a waiting Relay request names. Call it
 * once, when the Transfer arrives; the Transfer is then served as usual. */
void relay_on_transfer(struct core *core, const struct rpc_request *request);

#endif
