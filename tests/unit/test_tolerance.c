/* tolerance: `writable` is the number of nodes that can fail, whichever they are, while every
 * partition keeps its quorums. Each layout is compared with every set of failures. */
#include "rules/fault_tolerance.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { NODES_MAX = 6, PARTITIONS = 8 };

/* Bit i of a set of nodes is the node with the id i + 1. */
struct condition {
    uint32_t down, recovering, full;
};

struct shape {
    uint32_t nodes, copies, w, r, zones, stripe;
    bool has_witness;
};

static struct layout *make(uint32_t number, struct shape shape)
{
    static const uint8_t cluster[CLUSTER_ID_SIZE] = {1};
    struct layout_member members[NODES_MAX] = {{0}};
    for (uint32_t i = 0; i < shape.nodes; i++) {
        members[i] = (struct layout_member){.id = i + 1, .weight = 100, .point = (uint8_t)i};
        members[i].witness = shape.has_witness && i == shape.nodes - 1;
        if (shape.zones > 0)
            members[i].zone[0] = (char)(members[i].witness ? 'w' : 'a' + i % shape.zones);
    }
    struct layout *layout = layout_new(number, cluster, PARTITIONS, shape.copies, shape.w, shape.r,
                                       members, shape.nodes);
    if (shape.stripe != 0)
        layout_set_stripe(layout, shape.stripe, (uint8_t)shape.nodes);
    return layout;
}

static uint32_t replicas_among(const struct electorate *electorate, uint32_t nodes)
{
    uint32_t mask = 0;
    for (unsigned i = 0; i < electorate->member_count; i++)
        mask |= (nodes >> (electorate->members[i] - 1) & 1) << i;
    return mask;
}

static struct replica_evidence evidence_of(const void *arg, uint32_t partition,
                                           const struct electorate *electorate)
{
    const struct condition *condition = arg;
    (void)partition;
    return (struct replica_evidence){.answering = replicas_among(electorate, ~condition->down),
                                     .recovering =
                                         replicas_among(electorate, condition->recovering),
                                     .full = replicas_among(electorate, condition->full)};
}

static bool serves(const struct layout *oldest, const struct layout *newest, uint32_t up,
                   uint32_t full)
{
    for (uint32_t partition = 0; partition < layout_partition_count(oldest); partition++) {
        struct electorate electorate;
        electorate_init(&electorate, oldest, newest, partition, 0, 0);
        if (!electorate_has(&electorate, replicas_among(&electorate, up), QUORUM_READ) ||
            !electorate_has(&electorate, replicas_among(&electorate, up & ~full), QUORUM_ACCEPT))
            return false;
    }
    return true;
}

static void compare(const struct layout *oldest, const struct layout *newest)
{
    static const struct condition conditions[] = {
        {0}, {.down = 1}, {.recovering = 2}, {.full = 1}, {.down = 2, .full = 4}};
    for (size_t i = 0; i < ARRAY_COUNT(conditions); i++) {
        const struct condition *condition = &conditions[i];
        int fewest = NODES_MAX;
        for (uint32_t failed = 0; failed < 1U << NODES_MAX; failed++)
            if (__builtin_popcount(failed) < fewest &&
                !serves(oldest, newest, ~(failed | condition->down | condition->recovering),
                        condition->full))
                fewest = __builtin_popcount(failed);
        int writable = tolerance_of(oldest, newest, evidence_of, condition).writable;
        assert_int_equal(writable < 0 ? -1 : writable, fewest - 1);
    }
}

static void compare_shape(struct shape shape)
{
    struct layout *layout = make(1, shape);
    compare(layout, layout);
    layout_free(layout);
}

static void every_number_of_copies_and_quorums(void **state)
{
    (void)state;
    for (uint32_t nodes = 1; nodes <= NODES_MAX; nodes++)
        for (uint32_t copies = 1; copies <= 5; copies++)
            for (uint32_t w = 1; w <= copies; w++)
                for (uint32_t r = 1; r <= copies; r++)
                    compare_shape((struct shape){.nodes = nodes, .copies = copies, .w = w, .r = r});
}

static void witnesses_zones_and_stripes(void **state)
{
    (void)state;
    for (uint32_t nodes = 2; nodes <= NODES_MAX; nodes++)
        for (uint32_t zones = 0; zones <= 3; zones++) {
            compare_shape((struct shape){nodes, 3, 2, 2, zones, 0, true});
            compare_shape((struct shape){nodes, 5, 3, 3, zones, 0, true});
            compare_shape((struct shape){nodes, 3, 2, 2, zones, nodes > 3 ? nodes - 2 : 0, false});
        }
}

static void a_rebalance_needs_both_layouts(void **state)
{
    (void)state;
    for (uint32_t before = 1; before <= NODES_MAX; before++)
        for (uint32_t after = 1; after <= NODES_MAX; after++) {
            struct layout *oldest = make(1, (struct shape){before, 3, 2, 2, 0, 0, false});
            struct layout *newest = make(2, (struct shape){after, 3, 2, 2, 0, 0, false});
            compare(oldest, newest);
            layout_free(oldest);
            layout_free(newest);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_number_of_copies_and_quorums),
        cmocka_unit_test(witnesses_zones_and_stripes),
        cmocka_unit_test(a_rebalance_needs_both_layouts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
