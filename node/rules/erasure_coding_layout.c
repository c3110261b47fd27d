/* Checks whether a layout can hold erasure-coded chunks, and assigns points; see
 * erasure_coding_layout.h. */
#include "rules/erasure_coding_layout.h"

#include <stdio.h>

/* A stripe takes the best member of each zone, then the second best, and so on (rank.c). Returns
 * the most shards that one zone can get, and that zone. */
static size_t fullest_zone(const struct layout_member *members, size_t count, size_t width,
                           const char **ret_zone)
{
    size_t taken = 0, turn = 0;
    for (; taken < width; turn++) {
        for (size_t i = 0; i < count; i++) {
            size_t before = 0;
            for (size_t j = 0; j < i; j++)
                before += strcmp(members[j].zone, members[i].zone) == 0;
            if (before == turn) {
                taken++;
                *ret_zone = members[i].zone;
            }
        }
    }
    return turn;
}

bool stripe_has_zones(const struct layout_member *members, size_t count)
{
    for (size_t i = 1; i < count; i++)
        if (strcmp(members[i].zone, members[0].zone) != 0)
            return true;
    return false;
}

static bool has_witness(const struct layout_member *members, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (members[i].witness)
            return true;
    return false;
}

bool stripe_fits(const struct layout_member *members, size_t count, uint32_t copies, uint32_t k,
                 char *error, size_t error_size)
{
    unsigned parity = copies - 1, width = k + parity;
    const char *zone = "";
    if (has_witness(members, count))
        snprintf(error, error_size,
                 "a witness cannot store shards; decommission it first (toystore leave)");
    else if (copies < 2)
        snprintf(error, error_size,
                 "with one copy a stripe has no parity, and any failed node would destroy it; "
                 "erasure coding needs at least 2 copies");
    else if (width > REPLICAS_MAX)
        snprintf(error, error_size, "%u+%u has %u shards, and the most is %d", k, parity, width,
                 REPLICAS_MAX);
    else if (count < width)
        snprintf(error, error_size, "%u+%u needs %u storage nodes, one for each shard, not %zu%s",
                 k, parity, width, count,
                 count <= copies ? "; so few nodes gain nothing from erasure coding" : "");
    else if (count > POINTS_MAX)
        snprintf(error, error_size, "erasure coding works with at most %d storage nodes",
                 POINTS_MAX);
    else if (stripe_has_zones(members, count) &&
             fullest_zone(members, count, width, &zone) > parity)
        snprintf(
            error, error_size,
            "zone \"%s\" would hold %zu shards of a stripe, and %u+%u survives the loss of only "
            "%u; add nodes in other zones",
            zone, fullest_zone(members, count, width, &zone), k, parity, parity);
    else
        return true;
    return false;
}

bool stripe_fits_layout(const struct layout *layout, char *error, size_t error_size)
{
    return stripe_fits(layout->members, layout->member_count, layout->n, layout->stripe, error,
                       error_size);
}

bool stripe_fits_partition(const struct layout *layout, uint32_t partition)
{
    node_id owners[REPLICAS_MAX];
    struct layout_member members[REPLICAS_MAX];
    size_t count = layout_owners(layout, partition, owners);
    for (size_t i = 0; i < count; i++)
        members[i] = *layout_find(layout, owners[i]);
    return stripe_fits(members, count, layout->n, layout->stripe, NULL, 0);
}

void stripe_assign(struct layout *next, const struct layout *previous, uint32_t k)
{
    bool used[POINTS_MAX] = {false}, kept[POINTS_MAX] = {false};
    assert(next->member_count <= POINTS_MAX);
    for (size_t i = 0; previous->stripe != 0 && i < next->member_count; i++) {
        const struct layout_member *before = layout_find(previous, next->members[i].id);
        kept[i] = before != NULL;
        if (kept[i])
            used[next->members[i].point = before->point] = true;
    }
    uint8_t point = previous->next_point;
    for (size_t i = 0; i < next->member_count; i++) {
        if (kept[i])
            continue;
        while (used[point])
            point++;
        used[next->members[i].point = point++] = true;
    }
    layout_set_stripe(next, k, point);
}
