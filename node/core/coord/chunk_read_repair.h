/* chunk_read_repair: read repair for an immutable key. Copies it to a replica whose confirmation a
 * Sync needs, so that the Sync does not wait for hints, a catch-up or the filler
 * (protocol/exclusive-put.md#durable-puts). */
#ifndef TOYSTORE_CORE_COORD_CHUNK_READ_REPAIR_H
#define TOYSTORE_CORE_COORD_CHUNK_READ_REPAIR_H

#include "core/coord/coord_priv.h"

enum { CHUNK_COPIES_MAX = 32 }; /* in progress at one node; each holds a chunk in memory */

typedef void chunk_copy_done_fn(struct core *core, uint64_t handle);

/* Starts to copy `key` to `target`. Calls `done` once, later, whether or not the copy has
 * succeeded. Returns false, and never calls `done`, if too many copies are in progress or no other
 * storage node is reachable. */
bool chunk_copy(struct core *core, struct slice key, node_id target, chunk_copy_done_fn *done,
                uint64_t handle);

#endif
