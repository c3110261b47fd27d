/* report_cluster: collects the status reports of all members, as the report "cluster". */
#ifndef TOYSTORE_CORE_REPORT_REPORT_CLUSTER_H
#define TOYSTORE_CORE_REPORT_REPORT_CLUSTER_H

#include "base/pool.h"
#include "core/coord/coord.h"

void report_cluster_init(struct pool *collections);
/* Releases what one entry of the pool `collections` owns. `object` may be NULL. */
void report_cluster_clear(void *object);

/* Replies with the report "cluster". `argument` is empty, or the milliseconds to wait for each
 * member. */
void report_cluster_handle(struct core *core, const struct rpc_origin *origin,
                           struct slice argument);
/* Like report_cluster_handle(), for this process: the report is the value of the result. Returns
 * false, and never calls `done`, if too many reports are in progress. */
bool report_cluster_ask(struct core *core, ask_done_fn *done, uint64_t handle);

#endif
