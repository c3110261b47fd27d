/* node_waits: tells a mount which storage nodes its late call may be waiting for. */
#ifndef TOYSTORE_NODE_WAITS_H
#define TOYSTORE_NODE_WAITS_H

#include <stddef.h>
#include <stdint.h>

struct toystore;

/* Describes the unresponsive storage nodes, and the last failure in `waited_ms`. Thread-safe. */
void node_describe_waits(struct toystore *node, uint64_t waited_ms, char *ret, size_t size);

#endif
