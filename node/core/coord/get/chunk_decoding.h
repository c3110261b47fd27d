/* chunk_decoding: decodes the shards of a large chunk, and decompresses it, on a worker thread. The
 * reply that completes the chunk is held back meanwhile, as if the network had delayed it. */
#ifndef TOYSTORE_CORE_COORD_GET_CHUNK_DECODING_H
#define TOYSTORE_CORE_COORD_GET_CHUNK_DECODING_H

#include "core/rpc/rpc.h"
#include "rules/reed_solomon_shards.h"

/* Receives the held-back Get reply, and the chunk's contents, or NULL if they could not be
 * decoded. */
typedef void fetch_decoded_fn(struct core *core, uint64_t handle, uint64_t index,
                              const struct rpc_answer *answer, const struct blob *contents);

/* If a Get reply, with the earlier `shards`, completes a large coded or compressed chunk, decodes
 * it on a worker thread and returns true. `decoded` then gets the reply later. */
bool fetch_decode(struct core *core, const struct shard_set *shards,
                  const struct rpc_answer *answer, fetch_decoded_fn *decoded, uint64_t handle,
                  uint64_t index);

#endif
