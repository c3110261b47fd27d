/* node_transfers: the queues of chunk transfers that all file systems on a node share. */
#ifndef TOYSTORE_NODE_TRANSFERS_H
#define TOYSTORE_NODE_TRANSFERS_H

struct toystore;
struct transfer_queues;

/* Returns the chunk transfer queues that the node's file systems share. Use them on its thread. */
struct transfer_queues *node_transfers(struct toystore *node);

#endif
