/* directory_usage_and_quotas: background counts of directory usage, and reports of changes to quota
 * counters. See also coord_sum() and coord_use() in coord.h. */
#ifndef TOYSTORE_CORE_COORD_USAGE_DIRECTORY_USAGE_AND_QUOTAS_H
#define TOYSTORE_CORE_COORD_USAGE_DIRECTORY_USAGE_AND_QUOTAS_H

#include "core/coord/coord.h"
#include "core/state/pace.h"
#include "rules/quota.h"

/* Like coord_sum(), but the replicas pace their scans. Returns the count's handle, or 0 if `done`
 * will get a refusal. */
uint64_t coord_sum_paced(struct core *core, const struct toystore_request *request,
                         enum pace_priority priority, ask_done_fn *done, uint64_t handle);
/* Cancels a usage count without calling its `done`. Does nothing if the count has ended. */
void coord_sum_cancel(struct core *core, uint64_t count);

/* Returns the first reachable replica of the key, or 0 if there is none. */
node_id coord_first_replica(struct core *core, struct slice key);
/* Sends a usage report to the node that tracks the quota `item`, through coord_use(). Fills in the
 * quota's fields of `request`. */
void coord_use_of(struct core *core, const struct quota_item *item, struct use_aged_request request,
                  ask_done_fn *done, uint64_t handle);

/* Records a change of usage below the directory with this prefix. If the directory has a quota, the
 * change is reported within about a second. */
void quota_relay_add(struct core *core, struct slice prefix, const struct quota_report *change);
/* Returns true if the directory had a quota when this node last read the list of quotas. */
bool quota_relay_knows(const struct core *core, struct slice prefix);
/* Makes this node read the list of quotas again soon. */
void quota_relay_refresh(struct core *core);
/* Reads the list of quotas and sends the pending usage reports now. Calls `done` once those reports
 * have ended, never before it returns. */
typedef void quota_flushed_fn(struct core *core, uint64_t handle);
void quota_relay_flush(struct core *core, quota_flushed_fn *done, uint64_t handle);

/* Calls `done` with OK once all members have reported their pending changes of quota usage, or with
 * another status if one is dead or has not answered in time. */
void quota_gather(struct core *core, ask_done_fn *done, uint64_t handle);
/* Serves METHOD_GATHER: sends this member's pending quota usage reports, and then replies. */
void quota_gather_handle(struct core *core, const struct rpc_request *request);

#endif
