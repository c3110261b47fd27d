/* check_lead: some seconds after the last fault each partition has one leader
 * (protocol/exclusive-put.md#becoming-the-leader). */
#include <stdio.h>

#include "core/coord/lead.h"
#include "core/members/members.h"
#include "core/view/view.h"
#include "sim/client.h"
#include "sim/sim.h"
#include "wire/record.h"
#include "rules/version.h"

/* A suspicion from the time of the faults may still end as a death. */
const char *check_alive(struct sim *sim)
{
    static char words[60];
    for (unsigned i = 0; i < sim->node_count; i++)
        for (unsigned j = 0; j < sim->node_count; j++) {
            const struct sim_node *node = &sim->nodes[i], *other = &sim->nodes[j];
            if (node->state != NODE_UP || other->state != NODE_UP || check_has_left(other))
                continue;
            const struct member *member = members_find(node->core, core_id(other->core));
            if (member == NULL || member->state == TOYSTORE_ALIVE)
                continue;
            snprintf(words, sizeof words, "node %u does not take node %u for alive", i, j);
            return words;
        }
    return NULL;
}

static unsigned count_leaders(const struct sim *sim, uint32_t partition)
{
    struct ballot ballot;
    unsigned leaders = 0;
    for (unsigned i = 0; i < sim->node_count; i++)
        leaders +=
            sim->nodes[i].state == NODE_UP && lead_leads(sim->nodes[i].core, partition, &ballot);
    return leaders;
}

const char *check_leaders(struct sim *sim)
{
    static char words[60];
    for (uint32_t p = 0; p < sim->plan.partitions; p++) {
        unsigned leaders = count_leaders(sim, p);
        if (leaders == 1)
            continue;
        snprintf(words, sizeof words, "partition %u has %u leaders", p, leaders);
        return words;
    }
    return NULL;
}

struct ballot check_last_ballot(const struct sim *sim)
{
    struct ballot newest = {0};
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct blob *stored =
            disk_get(&sim->nodes[i].disk, TOYSTORE_RECORDS, slice_str(client_key(LAST_KEY)));
        struct arena arena = {0};
        struct entry entry;
        struct record record;
        if (stored != NULL && entry_decode(blob_slice(stored), &entry) == 0 &&
            record_decode(&arena, entry.record, &record) == 0 && record.has_register &&
            ballot_compare(&record.reg.ballot, &newest) > 0)
            newest = record.reg.ballot;
        arena_free(&arena);
    }
    return newest;
}
