/* cluster: the verdict about the whole cluster, for the route .toystore/cluster and the metrics.
 * All requests of one server share one collection of evidence at a time. */
#ifndef TOYSTORE_FS_HTTP_CLUSTER_H
#define TOYSTORE_FS_HTTP_CLUSTER_H

#include "http/exchange.h"
#include "verdict/verdict.h"

/* What is known now. Whatever is too old to count as current is left out. */
struct cluster_view {
    struct verdict_report *verdict; /* NULL: unknown */
    double age_s;                   /* of its evidence */
    const struct verdict_records *records;
};

typedef void cluster_reply_fn(struct exchange *exchange, const struct cluster_view *view);

/* `node` is where the server keeps its node, and NULL once that has been freed. */
struct cluster_cache *cluster_cache_new(struct toystore **node);
void cluster_cache_free(struct cluster_cache *cache);
struct cluster_cache *http_cluster_cache(struct http *http);

/* Serves .toystore/cluster, which waits for current evidence. */
void cluster_serve(struct exchange *exchange);
/* Calls `reply` within half a second, perhaps before returning, unless the client has gone. If the
 * other members are slow, it gets the evidence that has arrived, or the previous verdict. */
void cluster_peek(struct exchange *exchange, cluster_reply_fn *reply);

struct metrics_page;
/* Appends the metrics of the whole cluster (metrics_cluster.c). */
void metrics_add_cluster(struct metrics_page *page, const struct cluster_view *view);

#endif
