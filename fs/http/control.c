/* control: .toystore/ as a mount has it: what the node knows, as JSON; and health, for programs
 * that watch it. */
#include "http/exchange.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- health: would a put and a get find their quorums? ---- */

/* "well", and below it what is the matter all the same. */
static void reply_well(struct exchange *exchange)
{
    char *text = toystore_report(http_node(exchange->http), "status");
    json_t *status = text ? json_loads(text, 0, NULL) : NULL, *trouble;
    struct buf out = {0};
    size_t index;
    buf_append(&out, "well\n", 5);
    json_array_foreach(json_object_get(status, "troubles"), index, trouble)
    {
        struct slice line = slice_str(json_string_value(json_object_get(trouble, "text")));
        buf_append(&out, line.data, line.size);
        buf_append(&out, "\n", 1);
    }
    reply_text(exchange, 200, "text/plain; charset=utf-8", buf_slice(&out));
    buf_free(&out);
    json_decref(status);
    free(text);
}

static void health_known(void *arg, const struct toystore_result *result)
{
    struct exchange *exchange = arg;
    bool well = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    exchange_asked(exchange);
    if (!exchange->gone && well)
        reply_well(exchange);
    else if (!exchange->gone)
        reply_problem(exchange, 503, "%s", toystore_status_meaning(result->status));
    exchange_wake(exchange);
}

/* How many owners of a key must answer, for a get and for a put. */
static unsigned owners_wanted(const json_t *ring)
{
    const json_t *layouts = json_object_get(ring, "layouts");
    const json_t *newest = json_array_get(layouts, json_array_size(layouts) - 1);
    size_t count = json_array_size(json_object_get(newest, "members"));
    json_int_t replicas = json_integer_value(json_object_get(newest, "replicas"));
    json_int_t write_quorum = json_integer_value(json_object_get(newest, "write_quorum"));
    json_int_t read_quorum = json_integer_value(json_object_get(newest, "read_quorum"));
    size_t majority = min_size((size_t)replicas, count) / 2 + 1;
    if (count < (size_t)replicas) /* then reads wait for those alone that meet all writes */
        read_quorum = 0;
    return (unsigned)max_size(majority, max_size((size_t)write_quorum, (size_t)read_quorum));
}

/* A get that names how many owners it waits for is not answered from what this node remembers. */
static void serve_health(struct exchange *exchange)
{
    char *text = toystore_report(http_node(exchange->http), "ring");
    json_t *ring = text ? json_loads(text, 0, NULL) : NULL;
    struct toystore_request request = {.type = TOYSTORE_GET,
                                       .key = {"health", 6},
                                       .r = owners_wanted(ring),
                                       .strict = 1,
                                       .deadline_ms = 2000};
    json_decref(ring);
    free(text);
    if (!toystore_majority(http_node(exchange->http)))
        reply_problem(exchange, 503,
                      "no majority of the storage nodes is alive; see toystore status");
    else
        exchange_ask(exchange, &request, health_known);
}

void control_serve(struct exchange *exchange)
{
    static const char *const reports[] = {"members", "ring", "status"};
    const char *what = exchange->path + strlen(".toystore/");
    char *text = NULL;
    if (exchange->method != HTTP_GET && exchange->method != HTTP_HEAD) {
        reply_error(exchange, -EPERM);
        return;
    }
    if (strcmp(what, "metrics") == 0) {
        metrics_serve(exchange);
        return;
    }
    if (strcmp(what, "health") == 0) {
        serve_health(exchange);
        return;
    }
    for (size_t i = 0; i < ARRAY_COUNT(reports); i++)
        if (strcmp(what, reports[i]) == 0)
            text = toystore_report(http_node(exchange->http), what);
    if (text)
        reply_text(exchange, 200, "application/json", slice_str(text));
    else
        reply_problem(exchange, 404,
                      "no such report; try members, ring, status, metrics or health");
    free(text);
}
