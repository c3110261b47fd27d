/* Describes the storage nodes that a mount's slow request may be waiting for. */
#ifndef TOYSTORE_FS_EMBED_NODE_UNRESPONSIVE_PEERS_H
#define TOYSTORE_FS_EMBED_NODE_UNRESPONSIVE_PEERS_H

#include <stddef.h>
#include <stdint.h>

struct toystore;

/* Writes to `ret` a text that names the unresponsive storage nodes, and the last failure within the
 * last `waited_ms`. Thread-safe. */
void node_describe_waits(struct toystore *node, uint64_t waited_ms, char *ret, size_t size);

#endif
