/* audit: the step of sealing that makes a snapshot complete and unchanging, from protocol version 6
 * (protocol/snapshot-sealing.md#audit). */
#ifndef TOYSTORE_CORE_AUDIT_H
#define TOYSTORE_CORE_AUDIT_H

#include "core/history/snapshot_delay_cause.h"
#include "core/rpc/rpc.h"

struct audit;
struct audit *audit_new(void);
void audit_free(struct audit *audit);

/* These serve METHOD_AUDIT, which audits this node's partitions for a snapshot, and
 * METHOD_AUDIT_ROOTS, which compares a peer's Merkle roots with this node's. */
void audit_handle(struct core *core, const struct rpc_request *request);
void audit_handle_roots(struct core *core, const struct rpc_request *request);

/* Asks all storage nodes to fence and audit the snapshot time `at_us`. Once a majority of every
 * partition has done so, or the wait is given up, runs the Seal round `step`, which calls
 * `done`. */
void audit_round(struct core *core, enum seal_step step, uint64_t at_us, members_done_fn *done,
                 uint64_t handle);
/* Returns true if a snapshot at `at_us` has the audit that it needs to be listed. */
bool audit_covers(const struct core *core, uint64_t at_us);
/* Returns the reason why too few replicas had finished at the last poll of this node's audit
 * round. */
struct obstacle audit_obstacle(const struct core *core);
/* Returns true, and the reason in *ret_obstacle, if a running audit round has lasted for several
 * seconds. */
bool audit_is_delayed(const struct core *core, struct obstacle *ret_obstacle);

/* Starts the Paxos rounds that are due for the keys of replica/unsettled_keys.h. */
void settler_run(struct core *core);
/* Returns true if this replica has sloppy puts that a snapshot taken now would lack, and then
 * merges them into their registers without the usual delay. */
bool settler_hurry(struct core *core);
/* Returns true if the automatic snapshot at `at_us` may lack a sloppy put of this replica that was
 * made before it. */
bool settler_spans(struct core *core, uint64_t at_us);

#endif
