/* directory_usage_serve: a replica's side of directory usage counts
 * (protocol/directory-usage.md#counting-a-tree). */
#ifndef TOYSTORE_CORE_REPAIR_DIRECTORY_USAGE_SERVE_H
#define TOYSTORE_CORE_REPAIR_DIRECTORY_USAGE_SERVE_H

#include "base/pool.h"
#include "core/rpc/rpc.h"
#include "core/state/pace.h"

/* The directory usage requests (METHOD_SUM, METHOD_STORED) that this replica is serving. */
struct sum_serves {
    struct pool sums, stored;
};
struct sum_serves *sum_serves_new(void);
void sum_serves_free(struct sum_serves *serves);
/* These initialize and free the pool of requests for file sizes (METHOD_STORED,
 * file_sizes_serve.c). */
void stored_serves_init(struct pool *pool);
void stored_serves_free(struct pool *pool);

/* The pacing state of one directory usage request. */
struct sum_pacing {
    struct pace_step step;
    enum pace_priority priority;
    /* Time at which a partial reply is sent, so that the request does not time out. */
    uint64_t reply_us;
};
void sum_pacing_init(const struct core *core, struct sum_pacing *pacing, uint32_t priority);
/* Calls `scan` when the pacer lets the request continue, possibly before returning. */
void sum_pacing_next(struct core *core, struct sum_pacing *pacing, pace_run_fn *scan);

/* Returns true if this node is a replica of the partition and, as far as it knows, has all of its
 * data. */
bool sum_can_count(struct core *core, uint32_t partition);

void sum_handle(struct core *core, const struct rpc_request *request);
/* Serves METHOD_STORED, which returns the sizes of files (file_sizes_serve.c). */
void stored_handle(struct core *core, const struct rpc_request *request);

#endif
