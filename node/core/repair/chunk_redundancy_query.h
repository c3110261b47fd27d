/* chunk_redundancy_query: finds out whether a chunk whose body this node lacks can lose another
 * copy. A refetch that would make snapshots expire goes on only if it cannot
 * (protocol/snapshot-expiry.md#early-expiry). */
#ifndef TOYSTORE_CORE_REPAIR_CHUNK_REDUNDANCY_QUERY_H
#define TOYSTORE_CORE_REPAIR_CHUNK_REDUNDANCY_QUERY_H

#include "core/rpc/rpc.h"

/* Asks the chunk's other replicas whether they keep its body, and calls `done` with their answers.
 * Returns false, and does not call `done`, if none of them is alive. */
bool spare_copies_ask(struct core *core, struct slice key, members_done_fn *done, uint64_t handle);
/* Returns true if the answers to spare_copies_ask() confirm more copies or shards than are needed
 * to read the chunk with the encoded metadata `head`. A node that has not answered counts as having
 * none. */
bool spare_copies_exist(struct slice head, const struct rpc_answer *answers, size_t count);
/* Returns true if a replica that spare_copies_ask() queried was busy, or has a newer view, which
 * this call adopts. That replica may well have the body, so the question must be repeated before
 * snapshots are given up. */
bool spare_copies_are_undecided(struct core *core, struct slice key,
                                const struct rpc_answer *answers, size_t count);

#endif
