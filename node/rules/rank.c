/* rank: weighted rendezvous hashing, zones first.
 *
 * Members are ranked by score; then the best of each zone come first, in that order, then the
 * second best of each, and so on: the first owners stand in as many zones as there are.
 * Witnesses are ranked apart, by score alone. The best active one takes the last owner's place. */
#include "rules/rank.h"

#include <stdlib.h>

#include "base/byte_order.h"
#include "base/hash.h"
#include "rules/witness_roles.h"

enum rank_group { GROUP_DATA, GROUP_WITNESS, GROUP_STANDBY };

struct ranked {
    uint64_t cost; /* -log2(u), 32 bits of fraction */
    uint32_t weight;
    uint16_t index, zone;
    uint16_t turn; /* members of its zone that rank before it */
    enum rank_group group;
};

struct ranker {
    const struct layout *layout;
    struct roles roles;
    size_t count, zone_count;
    uint16_t *zones; /* of each member, as a number */
    uint16_t *taken; /* per zone */
    struct ranked *ranked;
};

struct ranker *ranker_new(const struct layout *layout)
{
    struct ranker *ranker = base_alloc(sizeof *ranker);
    ranker->layout = layout;
    ranker->roles = roles_of(layout->members, layout->member_count, layout->n);
    ranker->count = layout->member_count;
    ranker->zones = base_alloc(ranker->count * sizeof *ranker->zones);
    ranker->taken = base_alloc(ranker->count * sizeof *ranker->taken);
    ranker->ranked = base_alloc(ranker->count * sizeof *ranker->ranked);
    for (size_t i = 0; i < ranker->count; i++) {
        size_t same = 0;
        while (strcmp(layout->members[same].zone, layout->members[i].zone) != 0)
            same++;
        ranker->zones[i] = same < i ? ranker->zones[same] : (uint16_t)ranker->zone_count++;
    }
    return ranker;
}

void ranker_free(struct ranker *ranker)
{
    free(ranker->zones);
    free(ranker->taken);
    free(ranker->ranked);
    free(ranker);
}

/* log2(x) with 32 bits of fraction, x > 0: squaring a mantissa in [1, 2) gives a bit at a time. */
static uint64_t log2_fixed(uint64_t x)
{
    unsigned whole = 63u - (unsigned)__builtin_clzll(x);
    uint64_t mantissa = x << (63 - whole); /* 1.63 */
    uint64_t result = whole;
    for (int bit = 0; bit < 32; bit++) {
        __extension__ unsigned __int128 square = (unsigned __int128)mantissa * mantissa;
        bool above = (square >> 127) != 0; /* 2.126: two or more */
        mantissa = (uint64_t)(square >> (above ? 64 : 63));
        result = result << 1 | above;
    }
    return result;
}

static uint64_t draw_cost(uint32_t partition, node_id id)
{
    uint8_t bytes[12];
    store_be(bytes, partition, 4);
    store_be(bytes + 4, id, 8);
    uint64_t drawn = hash64(slice_of(bytes, sizeof bytes)) | 1; /* never 0 */
    return ((uint64_t)64 << 32) - log2_fixed(drawn);
}

/* cost / weight as fractions: a cost has 39 bits, a weight 14. */
static int score_compare(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    int order = x->group != y->group ? compare_u64(x->group, y->group)
                                     : compare_u64(x->cost * y->weight, y->cost * x->weight);
    return order ? order : (x->index > y->index) - (x->index < y->index);
}

static int turn_compare(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    int order = (x->turn > y->turn) - (x->turn < y->turn);
    return order ? order : score_compare(a, b);
}

static enum rank_group group_of(const struct ranker *ranker, const struct layout_member *member)
{
    if (!member->witness)
        return GROUP_DATA;
    return roles_is_active_witness(&ranker->roles, member) ? GROUP_WITNESS : GROUP_STANDBY;
}

/* Moves the first witness from behind the data nodes to the last owner's place. */
static void place_witness(struct ranker *ranker)
{
    size_t from = ranker->roles.data_count, to = layout_data_owner_count(ranker->layout);
    struct ranked witness = ranker->ranked[from];
    memmove(&ranker->ranked[to + 1], &ranker->ranked[to], (from - to) * sizeof witness);
    ranker->ranked[to] = witness;
}

void ranker_walk(struct ranker *ranker, uint32_t partition, uint16_t *ret_ranked, size_t count)
{
    assert(count <= ranker->count);
    for (size_t i = 0; i < ranker->count; i++) {
        const struct layout_member *member = &ranker->layout->members[i];
        ranker->ranked[i] = (struct ranked){.cost = draw_cost(partition, member->id),
                                            .weight = member->weight,
                                            .index = (uint16_t)i,
                                            .zone = ranker->zones[i],
                                            .group = group_of(ranker, member)};
    }
    qsort(ranker->ranked, ranker->count, sizeof *ranker->ranked, score_compare);
    if (ranker->zone_count > 1) {
        memset(ranker->taken, 0, ranker->zone_count * sizeof *ranker->taken);
        for (size_t i = 0; i < ranker->roles.data_count; i++)
            ranker->ranked[i].turn = ranker->taken[ranker->ranked[i].zone]++;
        qsort(ranker->ranked, ranker->roles.data_count, sizeof *ranker->ranked, turn_compare);
    }
    if (ranker->layout->witnessed)
        place_witness(ranker);
    for (size_t i = 0; i < count; i++)
        ret_ranked[i] = ranker->ranked[i].index;
}
