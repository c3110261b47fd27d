/* counter: tracks the usage of a quota (PROTOCOL 15), on the first reachable replica of the quota's
 * name. The state is only in memory; a node that takes over counts again. */
#ifndef TOYSTORE_CORE_COUNTER_H
#define TOYSTORE_CORE_COUNTER_H

#include "core/rpc/rpc.h"

struct counters;
struct counters *counters_new(void);
void counters_free(struct counters *counters);
/* Serves METHOD_USE: adds a mount's reported change to the quota's usage, and replies with the
 * usage. The reply waits for the first count of the directory. */
void counter_handle(struct core *core, const struct rpc_request *request);

#endif
