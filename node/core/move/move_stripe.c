/* move_stripe: switches erasure coding on, and refuses the changes that would weaken it
 * (PROTOCOL 8). The stripe is part of the layout, and never changes once it is set. The node that
 * was asked keeps the request in memory and proposes the layout; the caller repeats the request
 * until a layout has it. */
#include "core/members/protocol.h"
#include "core/move/move_priv.h"
#include "rules/stripe.h"

#include <stdio.h>
#include <stdlib.h>

/* Checks the members that would stay without `leaver`. */
static bool fits(const struct core *core, node_id leaver, uint32_t copies, uint32_t k, char *error,
                 size_t error_size)
{
    const struct layout *newest = view_newest(core);
    struct layout_member *members = base_alloc(newest->member_count * sizeof *members);
    size_t count = 0;
    for (size_t i = 0; i < newest->member_count; i++)
        if (newest->members[i].id != leaver && !move_unwanted(core, newest->members[i].id))
            members[count++] = newest->members[i];
    bool good = stripe_fits(members, count, copies, k, error, error_size);
    free(members);
    return good;
}

enum toystore_status move_stripe_request(struct core *core, struct slice word, char *message,
                                         size_t message_size)
{
    const struct layout *newest = view_newest(core);
    uint32_t k = 0;
    for (size_t i = 0; i < word.size && k <= STRIPE_MAX; i++)
        k = word.data[i] >= '0' && word.data[i] <= '9' ? k * 10 + (word.data[i] - '0') : UINT8_MAX;
    message[0] = 0;
    if (k < STRIPE_MIN || k > STRIPE_MAX) {
        snprintf(message, message_size, "a stripe has from %d to %d data shards", STRIPE_MIN,
                 STRIPE_MAX);
        return TOYSTORE_INVALID;
    }
    if (newest == NULL || layout_find(newest, core->id) == NULL) {
        snprintf(message, message_size, "this node is not in the ring; use another one");
        return TOYSTORE_UNAVAILABLE;
    }
    if (newest->stripe == k)
        return TOYSTORE_OK;
    if (newest->stripe != 0)
        snprintf(message, message_size, "the stripe is %u, and cannot be changed", newest->stripe);
    else if (!protocol_allows(core, PROTOCOL_FRAMES))
        snprintf(message, message_size,
                 "an older toystore is still in the cluster; upgrade all nodes and mounts first");
    else if (fits(core, 0, newest->n, k, message, message_size))
        core->move->stripe = k;
    return message[0] == 0 ? TOYSTORE_OK : TOYSTORE_CONFLICT;
}

bool move_stripe_allows(const struct core *core, node_id leaver, uint32_t copies, char *error,
                        size_t error_size)
{
    const struct layout *newest = view_newest(core);
    if (newest == NULL || newest->stripe == 0)
        return true;
    return fits(core, leaver, copies != 0 ? copies : newest->n, newest->stripe, error, error_size);
}

uint32_t move_stripe_next(const struct core *core, const struct layout_member *members,
                          size_t count, uint32_t copies)
{
    char error[1];
    uint32_t now = view_newest(core)->stripe, wanted = core->move->stripe;
    if (now != 0 || wanted == 0)
        return now;
    return stripe_fits(members, count, copies, wanted, error, sizeof error) ? wanted : 0;
}
