/* orphan_sweep_pass: one pass of the sweep over this node's chunk and page keys
 * (protocol/orphaned-chunks.md#the-sweep). */
#ifndef TOYSTORE_CORE_SWEEP_ORPHAN_SWEEP_PASS_H
#define TOYSTORE_CORE_SWEEP_ORPHAN_SWEEP_PASS_H

#include "core/retire/retire_priv.h"

/* Starts a pass that frees the orphaned chunks of retired sessions. No other may be running. */
void sweep_pass_begin(struct core *core, enum sweep_kind kind);
/* Resumes a sweep pass that has waited for a storage node, or ends one that has become obsolete.
 * Call it periodically while a pass runs. */
void sweep_pass_check(struct core *core);
/* Returns true if this node can reach every storage node. */
bool sweep_reaches_all(const struct core *core);
/* Returns true if a recovery may be adding keys that a sweep pass has already gone by. */
bool sweep_is_recovering(const struct core *core);
void sweep_pass_free(struct sweep *sweep);

#endif
