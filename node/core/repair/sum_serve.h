/* sum_serve: a replica's side of directory usage counts (PROTOCOL 14). */
#ifndef TOYSTORE_CORE_SUM_SERVE_H
#define TOYSTORE_CORE_SUM_SERVE_H

#include "base/pool.h"
#include "core/rpc/rpc.h"

/* Requests that are being served. */
struct sum_serves {
    struct pool sums, stored;
};
struct sum_serves *sum_serves_new(void);
void sum_serves_free(struct sum_serves *serves);
/* Initialize and free the pool of METHOD_STORED requests (file_sizes_serve.c). */
void stored_serves_init(struct pool *pool);
void stored_serves_free(struct pool *pool);

/* Whether this node is a replica of the partition and, as far as it knows, has all of its data. */
bool sum_can_count(struct core *core, uint32_t partition);

void sum_handle(struct core *core, const struct rpc_request *request);
void stored_handle(struct core *core, const struct rpc_request *request); /* file_sizes_serve.c */

#endif
