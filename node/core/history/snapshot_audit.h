/* snapshot_audit: the step of sealing that makes a snapshot complete and unchanging, from protocol
 * version 6 (protocol/snapshot-sealing.md#audit). */
#ifndef TOYSTORE_CORE_HISTORY_SNAPSHOT_AUDIT_H
#define TOYSTORE_CORE_HISTORY_SNAPSHOT_AUDIT_H

#include "core/history/snapshot_delay_cause.h"
#include "core/rpc/rpc.h"

struct audit;
struct audit *audit_new(void);
void audit_free(struct audit *audit);

/* audit_handle() serves METHOD_AUDIT: makes this node's partitions agree with a majority on which
 * puts a snapshot shows. audit_handle_roots() serves METHOD_AUDIT_ROOTS, which compares a peer's
 * Merkle roots with this node's. */
void audit_handle(struct core *core, const struct rpc_request *request);
void audit_handle_roots(struct core *core, const struct rpc_request *request);

/* Asks all storage nodes to refuse further puts up to the snapshot time `at_us` (fence), and to
 * agree on the earlier ones (audit). Once a majority of every partition has done so, or the wait is
 * given up, sends all storage nodes the Seal request `step`, which calls `done`. */
void audit_round(struct core *core, enum seal_step step, uint64_t at_us, members_done_fn *done,
                 uint64_t handle);
/* Returns true if enough replicas have agreed on the puts up to `at_us` (the audit) to list a
 * snapshot there, or if the protocol version has no audits. */
bool audit_covers(const struct core *core, uint64_t at_us);
/* Returns the reason why too few replicas had agreed on a snapshot's contents (the audit) when this
 * node last polled them. */
struct obstacle audit_obstacle(const struct core *core);
/* Returns true, and the reason in *ret_obstacle, if this node has waited several seconds for the
 * replicas to agree on a snapshot's contents (the audit). */
bool audit_is_delayed(const struct core *core, struct obstacle *ret_obstacle);

/* Starts the due Paxos rounds that decide the keys with undecided or sloppy puts, for snapshots
 * (replica/keys_awaiting_consensus.h). */
void settler_run(struct core *core);
/* Returns true if this replica has sloppy puts that a snapshot taken now would lack, and then
 * merges them into their keys' Paxos registers without the usual delay. */
bool settler_hurry(struct core *core);
/* Returns true if the automatic snapshot at `at_us` may lack a sloppy put of this replica that was
 * made before it. */
bool settler_spans(struct core *core, uint64_t at_us);

#endif
