/* snapshot_audit_progress: up to which snapshot time this replica has audited each partition
 * (protocol/snapshot-sealing.md#audit).
 *
 * A replica that has audited up to T has every put that was chosen before it fenced T, and no put
 * stamped up to T that was not chosen. Its promise is then the evidence that decides a late put. */
#ifndef TOYSTORE_CORE_REPLICA_SNAPSHOT_AUDIT_PROGRESS_H
#define TOYSTORE_CORE_REPLICA_SNAPSHOT_AUDIT_PROGRESS_H

#include "core/replica/replica.h"
#include "rules/snapshot_late_put.h"

#define META_AUDITED "audited"

struct audited;
struct audited *audited_new(void);
void audited_free(struct audited *audited);
void audited_restore(struct core *core, struct slice value);

/* Returns the partition's audit progress, as this replica's promises report it; all zero before
 * protocol version 6. */
struct audit_progress audited_progress(struct core *core, uint32_t partition);
/* Returns true while this node is a learner: the partition is moving to it, and it has not caught
 * up. The replicas of the older layout audit the partition instead. */
bool audited_is_learner(struct core *core, uint32_t partition);
/* Returns true if this node is a replica of the oldest live layout, but has not caught up since it
 * became one. Comparing it with another replica is as much work as that catch-up. */
bool audited_is_copying(struct core *core, uint32_t partition);
/* These record that the partition's snapshot audit is done, or skipped, up to the snapshot time
 * `at_us`. audited_save() stores that. */
void audited_raise(struct core *core, uint32_t partition, uint64_t at_us);
void audited_skip(struct core *core, uint32_t partition, uint64_t at_us);
/* Commits the changed audit times of the partitions. Calls `resume` even if none has changed. */
void audited_save(struct core *core, struct resume resume);
/* Withdraws the audit of a partition whose records are about to be deleted or replaced. */
void audited_forget(struct core *core, uint32_t partition);
void audited_on_view_changed(struct core *core);

#endif
