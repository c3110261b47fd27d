/* replica_read_load: this node's estimate of how busy each storage node is with chunk reads. It
 * decides which replica gets a read, and whether a second replica would answer sooner. */
#ifndef TOYSTORE_CORE_COORD_GET_REPLICA_READ_LOAD_H
#define TOYSTORE_CORE_COORD_GET_REPLICA_READ_LOAD_H

#include "core/state/state.h"

/* Counts a chunk read sent to storage node `id` as pending. Call read_load_end() exactly once for
 * it, which ends the read and records its latency. `latency_us` is 0 if the reply carried no data,
 * since such a reply has not waited for a disk. */
void read_load_begin(struct core *core, node_id id);
void read_load_end(struct core *core, node_id id, uint64_t latency_us);

/* Returns the number of this node's chunk reads that the storage node has not answered. */
unsigned read_load_pending(const struct core *core, node_id id);
/* Returns an estimate of how long a chunk read from storage node `id` would take now. */
uint64_t read_load_latency_us(const struct core *core, node_id id);

void read_load_free(struct map *loads);

#endif
