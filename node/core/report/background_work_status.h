/* background_work_status: why this node has data to fetch or to hand over, and when that work last
 * advanced. The verdict needs both to tell routine work from a repair, and from work that is stuck
 * (protocol/health.md#rules-of-the-verdict). */
#ifndef TOYSTORE_CORE_REPORT_BACKGROUND_WORK_STATUS_H
#define TOYSTORE_CORE_REPORT_BACKGROUND_WORK_STATUS_H

#include "core/report/report.h"

/* Allocates the module's state, which the caller releases with free(). */
struct workload *workload_new(void);
/* Samples a storage node's rebalance and repair backlog, to detect stalls. Call it periodically. */
void workload_observe(struct core *core);
struct status_report;
/* Reports a storage node's rebalance or repair work, its progress, and the node's uptime. */
void workload_report(struct core *core, struct arena *arena, struct status_report *status);

#endif
