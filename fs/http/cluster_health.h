/* The health verdict of the whole cluster, for the route .toystore/cluster and the metrics. The
 * verdict is computed from *evidence*, the members' status reports. All requests of one server
 * share one collection of evidence at a time. */
#ifndef TOYSTORE_FS_HTTP_CLUSTER_HEALTH_H
#define TOYSTORE_FS_HTTP_CLUSTER_HEALTH_H

#include "http/request_state.h"
#include "verdict/verdict.h"

/* The cluster's health as currently known. Data that is too old to count as current is left out. */
struct cluster_view {
    /* The cluster's overall health, judged from the members' status reports; NULL: unknown. */
    struct verdict_report *verdict;
    double age_s; /* age in seconds of the status reports behind `verdict` */
    const struct verdict_records *records;
};

typedef void cluster_reply_fn(struct exchange *exchange, const struct cluster_view *view);

/* Creates the cache of the cluster's overall health. `node` points to the server's node pointer,
 * which must become NULL when the node is freed. */
struct cluster_cache *cluster_cache_new(struct toystore **node);
void cluster_cache_free(struct cluster_cache *cache);
struct cluster_cache *http_cluster_cache(struct http *http);

/* Serves .toystore/cluster, the report on the cluster's overall health. Waits for current status
 * reports from the members. */
void cluster_serve(struct exchange *exchange);
/* Passes the cluster's health to `reply` within half a second, perhaps before returning, unless the
 * client has disconnected. If other members are slow, the health is judged from the status reports
 * that have arrived, or is the previous result. */
void cluster_peek(struct exchange *exchange, cluster_reply_fn *reply);

struct metrics_page;
/* Appends the metrics of the whole cluster (metrics_cluster.c). */
void metrics_add_cluster(struct metrics_page *page, const struct cluster_view *view);

#endif
