/* See quorum_probe.h. */
#include "http/quorum_probe.h"

#include "base/base.h"

#include <jansson.h>
#include <stdlib.h>

enum { DEADLINE_MS = 2000 };

/* Returns the number of replicas that must answer for both a get and a put to succeed. */
static unsigned replicas_needed(const json_t *ring)
{
    const json_t *layouts = json_object_get(ring, "layouts");
    const json_t *newest = json_array_get(layouts, json_array_size(layouts) - 1);
    size_t count = json_array_size(json_object_get(newest, "members"));
    json_int_t replicas = json_integer_value(json_object_get(newest, "replicas"));
    json_int_t write_quorum = json_integer_value(json_object_get(newest, "write_quorum"));
    json_int_t read_quorum = json_integer_value(json_object_get(newest, "read_quorum"));
    size_t majority = min_size((size_t)replicas, count) / 2 + 1;
    if (count < (size_t)replicas) /* reads then need only overlap every write */
        read_quorum = 0;
    return (unsigned)max_size(majority, max_size((size_t)write_quorum, (size_t)read_quorum));
}

bool quorum_probe_prepare(struct toystore *node, struct toystore_request *ret)
{
    char *text = toystore_report(node, "ring");
    json_t *ring = text ? json_loads(text, 0, NULL) : NULL;
    *ret = (struct toystore_request){.type = TOYSTORE_GET,
                                     .key = {"health", strlen("health")},
                                     .r = replicas_needed(ring),
                                     .strict = 1,
                                     .deadline_ms = DEADLINE_MS};
    json_decref(ring);
    free(text);
    return toystore_majority(node);
}
