/* known_clients: a storage node stores the addresses of the running clients, such as mounts, and
 * greets them at its next start. A client may be the only member that remembers a later state of
 * the node (protocol/rollbacks.md#detecting-a-rollback). */
#ifndef TOYSTORE_CORE_SWIM_KNOWN_CLIENTS_H
#define TOYSTORE_CORE_SWIM_KNOWN_CLIENTS_H

#include "core/state/state.h"
#include "wire/cursor.h"

#define META_CLIENTS "clients"

/* Adds the addresses of the running clients to `batch`, as the row META_CLIENTS. */
void known_clients_put(const struct core *core, struct batch *batch);
/* Reads the next address from the value of META_CLIENTS. Returns false at its end, and where it
 * cannot be decoded. */
bool known_clients_next(struct cursor *cursor, struct address *ret);

#endif
