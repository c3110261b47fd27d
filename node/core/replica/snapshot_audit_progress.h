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

/* Returns up to which snapshot time this replica agrees with a majority on the partition's puts
 * (has audited it), as its Paxos promises report; all zero before protocol version 6. */
struct audit_progress audited_progress(struct core *core, uint32_t partition);
/* Returns true while this node is a learner: the partition is moving to it, and it has not caught
 * up. The replicas of the older layout check (audit) the partition for snapshots instead. */
bool audited_is_learner(struct core *core, uint32_t partition);
/* Returns true if this node is a replica of the oldest live layout, but has not caught up since it
 * became one. Comparing it with another replica is as much work as that catch-up. */
bool audited_is_copying(struct core *core, uint32_t partition);
/* audited_raise() records that this replica agrees with a majority on the partition's puts up to
 * the snapshot time `at_us`; audited_skip(), that this audit was skipped. audited_save() stores
 * either. */
void audited_raise(struct core *core, uint32_t partition, uint64_t at_us);
void audited_skip(struct core *core, uint32_t partition, uint64_t at_us);
/* Commits, for the partitions where it has changed, the snapshot time up to which this replica
 * agrees with a majority. Calls `resume` even if none has changed. */
void audited_save(struct core *core, struct resume resume);
/* Resets the snapshot time up to which this replica agrees with a majority, for a partition whose
 * records are about to be deleted or replaced. */
void audited_forget(struct core *core, uint32_t partition);
void audited_on_view_changed(struct core *core);

#endif
