/* report_top: the report "top", which has the report "load" of every member
 * (protocol/health.md#load-counters). */
#ifndef TOYSTORE_CORE_REPORT_TOP_H
#define TOYSTORE_CORE_REPORT_TOP_H

#include "base/pool.h"
#include "core/rpc/rpc.h"

void report_top_init(struct pool *tops);
/* Replies with the report "top", which has every member's load, exactly once and within about a
 * second. */
void report_top_handle(struct core *core, const struct rpc_origin *origin);

#endif
