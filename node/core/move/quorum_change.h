/* quorum_change: carries out `toystore config quorum` at any member
 * (protocol/sloppy-quorum.md#strict-quorums). */
#ifndef TOYSTORE_CORE_MOVE_QUORUM_CHANGE_H
#define TOYSTORE_CORE_MOVE_QUORUM_CHANGE_H

#include "base/pool.h"
#include "core/rpc/rpc.h"

typedef void quorum_change_done_fn(struct core *core, uint64_t handle, enum toystore_status status,
                                   const char *message);

void quorum_changes_init(struct pool *changes);
/* Sets the cluster's quorums to strict or sloppy. Calls `done` exactly once, and not before it
 * returns, with:
 *   OK             a majority of the storage nodes has stored the setting;
 *   UNAVAILABLE    no majority answers, and nothing was changed;
 *   CONFLICT       a concurrent change to the other value has won;
 *   INDETERMINATE  some members follow the setting, but no majority has stored it.
 * The node must have a layout, and the caller limits the open changes to CHANGES_MAX. */
void quorum_change_start(struct core *core, bool is_strict, quorum_change_done_fn *done,
                         uint64_t handle);
/* Serves METHOD_QUORUM: adopts the sender's revision of the quorum setting if it is higher, and
 * replies with its own. */
void quorum_change_handle(struct core *core, const struct rpc_request *request);

#endif
