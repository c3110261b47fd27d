/* shared_chunk_transfer_queues: the queues of chunk transfers that all file systems on a node
 * share. */
#ifndef TOYSTORE_FS_EMBED_SHARED_CHUNK_TRANSFER_QUEUES_H
#define TOYSTORE_FS_EMBED_SHARED_CHUNK_TRANSFER_QUEUES_H

struct toystore;
struct transfer_queues;

/* Returns the chunk transfer queues that the node's file systems share. Use them on its thread. */
struct transfer_queues *node_transfers(struct toystore *node);

#endif
