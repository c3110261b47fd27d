/* chunk_encoding: compresses, checksums and codes the value of an immutable key, before it is
 * stored. A large value is encoded on a worker thread (state/large_value_computation.h), so that
 * the event loop does not read it. */
#ifndef TOYSTORE_CORE_COORD_PUT_CHUNK_ENCODING_H
#define TOYSTORE_CORE_COORD_PUT_CHUNK_ENCODING_H

#include "core/coord/quorum_call.h"

struct encoded_value {
    struct slice stored; /* bytes to store: the value itself, or its compressed frames */
    struct slice table;  /* index of the compressed frames; empty: the value is not framed */
    /* The erasure-coding stripe, and the shards for the current replicas, if any were made. */
    unsigned stripe;
    struct blob *shards[ELECTORATE_MAX];
};

/* Receives the result of store_encode(). `request` and `value` are valid only during the call. */
typedef void store_encoded_fn(struct core *core, const struct toystore_request *request,
                              struct op_id op, const struct encoded_value *value, ask_done_fn *done,
                              uint64_t handle);

/* Compresses, checksums and erasure-codes an immutable key's value, as needed. Calls `encoded` with
 * it and the other arguments: at once for a small or empty value, otherwise later. */
void store_encode(struct core *core, const struct toystore_request *request, struct op_id op,
                  store_encoded_fn *encoded, ask_done_fn *done, uint64_t handle);

#endif
