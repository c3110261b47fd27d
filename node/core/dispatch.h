/* dispatch: passes each RPC request to the module that serves its method. */
#ifndef TOYSTORE_CORE_DISPATCH_H
#define TOYSTORE_CORE_DISPATCH_H

#include "core/rpc/rpc.h"

/* Serves a request that has just arrived, or that was parked until the view had changed. */
void dispatch_request(struct core *core, const struct rpc_request *received);

#endif
