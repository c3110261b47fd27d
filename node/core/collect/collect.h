/* collect: tombstones, and promises without a record, leave the disks
 * (protocol/tombstones.md#the-tombstone-index), under an era that every storing member has
 * noted. */
#ifndef TOYSTORE_CORE_COLLECT_H
#define TOYSTORE_CORE_COLLECT_H

#include "core/rpc/rpc.h"

struct collect;
struct collect *collect_new(void);
void collect_free(struct collect *collect);
void collect_start(struct core *core);
/* Returns true if collected tombstones may still be on the disk. A start looks for them, unless
 * collect_skip_drops() tells it that the last process has left none. */
bool collect_has_drops(const struct core *core);
void collect_skip_drops(struct core *core);
/* COLLECT. */
void collect_handle(struct core *core, const struct rpc_request *request);
/* Another owner says that the partition was collected in `era`. */
void collect_heard(struct core *core, uint32_t partition, struct era era);
/* A person asked for it: every partition of the cluster that has anything to collect. */
void collect_asked(struct core *core);
struct status_report;
/* For "status": how many tombstones this node keeps, and whom their collection waits for. */
void collect_report(struct core *core, struct arena *arena, struct status_report *status);

#endif
