/* workload: why this node has data to fetch or to hand over, and when that work last advanced. The
 * verdict needs both to tell routine work from a repair, and from work that is stuck (PROTOCOL 20).
 */
#ifndef TOYSTORE_CORE_REPORT_WORKLOAD_H
#define TOYSTORE_CORE_REPORT_WORKLOAD_H

#include "core/report/report.h"

struct workload *workload_new(void); /* free() releases it */
/* Samples a storage node's rebalance and repair backlog, to detect stalls. Call it periodically. */
void workload_observe(struct core *core);
struct status_report;
/* Reports a storage node's rebalance or repair work, its progress, and the node's uptime. */
void workload_report(struct core *core, struct arena *arena, struct status_report *status);

#endif
