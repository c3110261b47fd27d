/* Reads the stripe from the report "ring"; see erasure_stripe.h. */
#include "client/settings/erasure_stripe.h"

#include "fs/core/store/json_report_decode.h"

static struct stripe stripe_of(const struct layout_info *layout)
{
    struct stripe stripe = {.data = (unsigned)field_or(layout->stripe, 0),
                            .copies = (unsigned)layout->replicas,
                            .write_quorum = (unsigned)layout->write_quorum,
                            .members = (unsigned)layout->members.count};
    size_t data_nodes = 0;
    bool has_witness = false;
    FOR_ITEMS (member, layout->members) {
        data_nodes += !member->role.is_known || field_is(member->role, "data");
        has_witness |= field_is(member->role, "witness");
        stripe.has_zones |= !field_is(member->zone, layout->members.items[0].zone);
    }
    stripe.places = (unsigned)min_size(stripe.copies, data_nodes + has_witness);
    return stripe;
}

bool stripe_read(struct store_client *client, struct stripe *ret)
{
    struct ring_report *ring = CLIENT_FETCH(ring_report, client, "ring", "");
    if (ring == NULL)
        return false;
    *ret = ring_newest(ring) != NULL ? stripe_of(ring_newest(ring)) : (struct stripe){0};
    report_free(ring);
    if (ret->copies == 0)
        client->exit_status = client_complain(client->node, "this node is not in a cluster yet");
    return ret->copies != 0;
}
