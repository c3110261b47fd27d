/* delta_base_cache: a cache of the values that this node has recently written over older versions.
 * They are the bases of its Deltas (protocol/exclusive-put.md#deltas): the next version of a key
 * repeats most of its value, and a new chunk repeats the patches in its file record.
 *
 * This is only a guess at what the replicas have. Nothing invalidates it. */
#ifndef TOYSTORE_CORE_COORD_PUT_DELTA_BASE_CACHE_H
#define TOYSTORE_CORE_COORD_PUT_DELTA_BASE_CACHE_H

#include "core/coord/quorum_call.h"

/* Remembers the value of a successful put, as the version `op`, if a Delta may build on it. */
void sent_values_note(struct core *core, const struct toystore_request *put, struct op_id op);
/* Returns the Forward `params` of `put` as a Delta against the version that it replaces, or NULL.
 * The caller owns the result. */
struct blob *sent_values_forward_delta(const struct core *core, const struct toystore_request *put,
                                       const struct blob *params);
/* Makes `call` send its current request, the Transfer of a chunk, as a Delta to the replicas that
 * also store the chunk's file record. Does nothing if that would save little. */
void sent_values_use_for_chunk(const struct core *core, struct quorum_call *call);

#endif
