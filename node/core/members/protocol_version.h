/* protocol_version: the lowest protocol version that this node accepts (`lets_in`) and the
 * cluster's active version (`agreed`). Both are stored with the identity of the data directory, and
 * neither ever decreases. core/version/negotiate.h describes the negotiation. */
#ifndef TOYSTORE_CORE_MEMBERS_PROTOCOL_VERSION_H
#define TOYSTORE_CORE_MEMBERS_PROTOCOL_VERSION_H

#include "core/state/state.h"
#include "wire/messages.h"

void protocol_init(struct core *core);
/* Sets the lowest accepted and the active protocol version, as loaded from the data directory. */
void protocol_restore(struct core *core, uint32_t lets_in, uint32_t agreed);
/* Whether the cluster's active protocol version has the feature `what`, so all members support
 * it. */
static inline bool protocol_allows(const struct core *core, enum protocol_allows what)
{
    return core->protocol.agreed >= (uint32_t)what;
}
/* Whether directories may have been renamed, as far as this node knows. From then on its requests
 * allow for that; no directory is renamed before this is true on all members. */
static inline bool protocol_may_have_dir_renames(const struct core *core)
{
    return core->protocol.lets_in >= PROTOCOL_MOVES;
}
/* Rejects peers below `version` from now on. Returns false if nothing changed. */
bool protocol_raise_minimum(struct core *core, uint32_t version);
/* Makes `version` the active version. Older peers are rejected at once, but the version is
 * announced only once it is on disk. Returns false if nothing changed. */
bool protocol_activate(struct core *core, uint32_t version);

#endif
