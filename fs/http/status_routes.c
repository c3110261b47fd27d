/* status_routes: serves .toystore/: the node's reports as JSON, as in a mount, and a health check
 * for monitoring programs. */
#include "base/name_quoting.h"
#include "http/cluster_health.h"
#include "http/quorum_probe.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- health: whether a put and a get would reach their quorums ---- */

/* Replies "well", followed by one line for each health warning. */
static void reply_well(struct exchange *exchange)
{
    struct status_report *status =
        REPORT_TAKE(status_report, toystore_report(http_node(exchange->http), "status"));
    struct buf out = {0};
    buf_append(&out, "well\n", 5);
    for (size_t i = 0; status != NULL && i < status->troubles.count; i++) {
        const char *line = quote_text(status->troubles.items[i].text);
        buf_append(&out, line, strlen(line));
        buf_append(&out, "\n", 1);
    }
    reply_text(exchange, 200, "text/plain; charset=utf-8", buf_slice(&out));
    buf_free(&out);
    report_free(status);
}

static void reply_report(struct exchange *exchange)
{
    char *text = toystore_report(http_node(exchange->http), exchange->path + strlen(".toystore/"));
    if (text)
        reply_text(exchange, 200, "application/json", slice_str(text));
    else
        reply_problem(exchange, 503, "the node is still starting");
    free(text);
}

/* The node has noted the record of losses, if the verdict has read it in time. */
static void reply_status(struct exchange *exchange, const struct cluster_view *cluster)
{
    char *local = toystore_report(http_node(exchange->http), "status");
    json_t *status = local ? json_loads(local, JSON_ALLOW_NUL, NULL) : NULL;
    json_t *health = verdict_for_status(cluster->verdict);
    json_object_set_new(health, FIELD_KEY(verdict_report, age_seconds),
                        json_integer((json_int_t)cluster->age_s));
    json_object_set_new(status, "health", health);
    char *text = status ? json_dumps(status, 0) : NULL;
    struct buf out = {0};
    if (text != NULL) {
        quote_append_json(&out, slice_str(text));
        buf_append(&out, "\n", 1);
        reply_text(exchange, 200, "application/json", buf_slice(&out));
    } else {
        reply_problem(exchange, 503, "the node is still starting");
    }
    buf_free(&out);
    free(text);
    json_decref(status);
    free(local);
}

static void health_on_get(void *arg, const struct toystore_result *result)
{
    struct exchange *exchange = arg;
    bool well = quorum_probe_succeeded(result);
    exchange_submit_done(exchange);
    if (!exchange->gone && well)
        reply_well(exchange);
    else if (!exchange->gone)
        reply_problem(exchange, 503, "%s", toystore_status_meaning(result->status));
    exchange_wake(exchange);
}

/* Serves the health check: makes a test get, and replies 200 if it reaches its quorum, or else 503.
 * The get has an explicit read quorum, so that it bypasses this node's cache. */
static void serve_health(struct exchange *exchange)
{
    struct toystore_request request;
    if (!quorum_probe_prepare(http_node(exchange->http), &request))
        reply_problem(exchange, 503,
                      "no majority of the storage nodes is alive; see toystore status");
    else
        exchange_submit(exchange, &request, health_on_get);
}

void control_serve(struct exchange *exchange)
{
    const char *name = exchange->path + strlen(".toystore/");
    if (exchange->method != HTTP_GET && exchange->method != HTTP_HEAD) {
        reply_error(exchange, -EPERM);
        return;
    }
    if (strcmp(name, "metrics") == 0) {
        metrics_serve(exchange);
        return;
    }
    if (strcmp(name, "health") == 0) {
        serve_health(exchange);
        return;
    }
    if (strcmp(name, "cluster") == 0)
        cluster_serve(exchange);
    else if (strcmp(name, "status") == 0)
        cluster_peek(exchange, reply_status);
    else if (strcmp(name, "members") == 0 || strcmp(name, "ring") == 0)
        reply_report(exchange);
    else
        reply_problem(exchange, 404,
                      "no such report; try cluster, members, ring, status, metrics or health");
}
