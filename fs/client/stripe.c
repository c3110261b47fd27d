/* Reads the stripe from the report "ring"; see stripe.h. */
#include "client/stripe.h"

#include <jansson.h>

static unsigned number_in(const json_t *object, const char *name)
{
    return (unsigned)json_integer_value(json_object_get(object, name));
}

bool stripe_read(struct store_client *client, struct stripe *ret)
{
    json_t *ring = client_report(client, "ring", "");
    if (ring == NULL)
        return false;
    const json_t *layouts = json_object_get(ring, "layouts");
    const json_t *newest = json_array_get(layouts, json_array_size(layouts) - 1);
    const json_t *members = json_object_get(newest, "members");
    *ret = (struct stripe){.data = number_in(newest, "stripe"),
                           .copies = number_in(newest, "replicas"),
                           .write_quorum = number_in(newest, "write_quorum"),
                           .members = (unsigned)json_array_size(members)};
    size_t data_nodes = 0;
    bool has_witness = false;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const char *role = json_string_value(json_object_get(json_array_get(members, i), "role"));
        data_nodes += role == NULL || strcmp(role, "data") == 0;
        has_witness = has_witness || (role != NULL && strcmp(role, "witness") == 0);
    }
    ret->places = (unsigned)min_size(ret->copies, data_nodes + has_witness);
    for (size_t i = 1; i < json_array_size(members); i++)
        if (!json_equal(json_object_get(json_array_get(members, 0), "zone"),
                        json_object_get(json_array_get(members, i), "zone")))
            ret->has_zones = true;
    json_decref(ring);
    if (ret->copies == 0)
        client->exit_status = client_complain(client->node, "this node is not in a cluster yet");
    return ret->copies != 0;
}
