/* counter: tracks the usage of a quota (protocol/quotas.md#the-usage), on the first reachable
 * replica of the record in which it stores that usage. A node that takes over continues from the
 * record. */
#ifndef TOYSTORE_CORE_COUNTER_H
#define TOYSTORE_CORE_COUNTER_H

#include "core/rpc/rpc.h"

struct counters;
struct counters *counters_new(void);
void counters_start(struct core *core);
void counters_free(struct counters *counters);
/* Serves METHOD_USE: adds the reported changes to the quota's usage, and replies with the usage.
 * The reply may wait for a read of the record, but never for a recount of the directory. */
void counter_handle(struct core *core, const struct rpc_request *request);

struct arena;
struct observed_info;
/* Lists some of the quotas whose usage this node tracks, and that have reached a limit. */
void counters_report_full(struct core *core, struct arena *arena, struct observed_info *observed);

#endif
