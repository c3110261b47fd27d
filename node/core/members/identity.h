/* identity: an id, an incarnation, the cluster and the last starts of a data directory. */
#ifndef TOYSTORE_CORE_IDENTITY_H
#define TOYSTORE_CORE_IDENTITY_H

#include "core/state/state.h"

#define META_IDENTITY "identity"
#define META_RESET    "begin-empty" /* an earlier release has begun to empty the directory */

/* How many starts, or refutations, is `kept` later than `stored`? INT64_MIN: it is of another node, or
 * cannot be read; INT64_MAX: the other cannot. */
int64_t identity_compare(struct slice kept, struct slice stored);
/* The protocol version that a stored identity requires, if this build does not speak it; else 0. */
uint64_t identity_newer_protocol(const struct core *core, struct slice value);
/* Sets core->self.witness to the directory's role, among the rest. */
bool identity_restore(struct core *core, struct slice value);
/* Draws the id of a new member. A witness's id is above that of every new data node, so that a data
 * node creates the cluster, proposes layouts and seals snapshots. */
void identity_draw(struct core *core);
void identity_put(const struct core *core, struct batch *batch);
/* Every start appends a nonce, so that copies of a directory can be told from each other. */
void identity_new_start(struct core *core);
/* A start that others know of, and this directory does not. */
void identity_add_start(struct core *core, uint64_t nonce);
/* Makes a client that has not started yet continue the member `id`, whose process has ended without
 * leaving, and has used no incarnation above `incarnation`. The session is new. */
void identity_inherit(struct core *core, node_id id, uint64_t incarnation);
/* Again, after the incarnation or the cluster changed. */
void identity_save(struct core *core);
/* Stops the node with -ESTALE, because a process at `other` has its identity
 * (protocol/rollbacks.md#detecting-a-rollback). Either directory may have the only copy of a write,
 * so nothing is changed, and an administrator decides. */
void identity_stop_duplicate(struct core *core, const struct address *other);

#endif
