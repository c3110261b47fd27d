/* client_traffic: distinguishes requests that serve clients from internal traffic, so that
 * background work can yield to them (core/state/pace.h). */
#ifndef TOYSTORE_CORE_CLIENT_TRAFFIC_H
#define TOYSTORE_CORE_CLIENT_TRAFFIC_H

#include "core/rpc/rpc.h"

bool is_client_traffic(const struct rpc_request *request);

#endif
