/* The estimate of a rebalance, at a size that no other test reaches: 100 million files, 50 TB. */
#include "verdict/rebalance_estimate.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

static const double partitions = 1024, records = 2e8, chunks = 5e7, chunk_bytes = 1e6;

#define assert_near(got, wanted) assert_in_range((got) * 1000 / (wanted), 990, 1010)
#define assert_unknown(value)    assert_true((value) < 0)

/* A node that owns `owned` of all partitions, and has `with_records` and `with_bodies` of those. No
 * partition is complete before the last record, as when many are copied at once. */
static struct estimate_node receiver(double owned, double with_records, double with_bodies)
{
    double has = owned * with_records * records, bodies = owned * with_bodies * chunks;
    double complete = with_records < 1 ? 0 : owned * partitions;
    return (struct estimate_node){.is_working = true,
                                  .shares = {{.owned = owned * partitions,
                                              .owned_records = has,
                                              .complete = complete,
                                              .complete_records = complete > 0 ? has : 0}},
                                  .records = has,
                                  .unheld = owned * partitions - complete,
                                  .chunks = bodies,
                                  .chunk_bytes = bodies * chunk_bytes,
                                  .chunks_to_fetch = owned * with_records * chunks - bodies,
                                  .done_records = has,
                                  .done_chunks = bodies,
                                  .per_s = {.records = with_records < 1 ? 2000 : 0, .chunks = 100},
                                  .copying_records_per_s = 2000};
}

static struct estimate_node source(void)
{
    struct estimate_node node = receiver(1, 1, 1);
    node.done_records = node.done_chunks = node.per_s.records = node.per_s.chunks = 0;
    return node;
}

static struct estimate beside_source(struct estimate_node node)
{
    return estimate_rebalance((struct estimate_node[]){source(), node}, 2);
}

static void the_bodies_of_records_that_have_not_arrived_count(void **state)
{
    (void)state;
    struct estimate estimate = beside_source(receiver(1, 0.01, 0.002));
    assert_near(estimate.records_left, 0.99 * records);
    assert_near(estimate.bytes_left, 0.998 * chunks * chunk_bytes);
    assert_near(estimate.bytes_per_s, 100 * chunk_bytes);
    assert_near(estimate.seconds_left, 0.998 * chunks / 100);
}

static void chunks_may_come_first_or_last_in_key_order(void **state)
{
    (void)state;
    struct estimate_node node = receiver(1, 0.3, 0.1);
    node.chunks_to_fetch = 0.9 * chunks;
    assert_near(beside_source(node).bytes_left, 0.9 * chunks * chunk_bytes);
    node = receiver(1, 0.3, 0);
    node.chunks_to_fetch = 0;
    assert_near(beside_source(node).bytes_left, chunks * chunk_bytes);
}

static void progress_grows_through_both_parts(void **state)
{
    (void)state;
    double before = -1;
    for (int step = 0; step <= 1000; step++) {
        double done = beside_source(receiver(1, step < 200 ? step / 200.0 : 1, step / 1000.0)).done;
        assert_true(done > before && done < before + (step == 0 ? 1.001 : 0.002));
        before = done;
    }
    assert_near(before, 1);
}

static void the_slowest_node_and_part_decide(void **state)
{
    (void)state;
    struct estimate_node nodes[] = {source(), receiver(1, 1, 0.5), receiver(1, 0.5, 0.5)};
    nodes[2].per_s.records = 10;
    assert_near(estimate_rebalance(nodes, 3).seconds_left, 0.5 * records / 10);
    nodes[1].per_s.chunks = 1;
    assert_near(estimate_rebalance(nodes, 3).seconds_left, 0.5 * chunks);
}

static void a_part_without_a_rate_has_no_end(void **state)
{
    (void)state;
    struct estimate_node node = receiver(1, 0.5, 0.1);
    node.per_s.chunks = 0;
    assert_unknown(beside_source(node).seconds_left);
    node = receiver(1, 0.5, 0.1);
    node.per_s.records = 0;
    assert_unknown(beside_source(node).seconds_left);
    assert_unknown(beside_source(source()).seconds_left);
    assert_unknown(estimate_rebalance(&node, 0).done);
}

static void a_chunk_that_the_source_has_missed_hides_no_end(void **state)
{
    (void)state;
    struct estimate_node nodes[] = {source(), receiver(1, 1, 0.5)};
    nodes[0].chunks_to_fetch = 1;
    assert_near(estimate_rebalance(nodes, 2).seconds_left, 0.5 * chunks / 100);
}

static void both_steps_of_a_replacement_count(void **state)
{
    (void)state;
    struct estimate_node nodes[] = {receiver(0.75, 1, 1), receiver(0.75, 1, 0.5)};
    nodes[0].done_records = nodes[0].done_chunks = 0;
    nodes[0].records = records; /* it still has the partitions that it no longer owns */
    nodes[0].chunks = chunks;
    nodes[0].chunk_bytes = chunks * chunk_bytes;
    nodes[0].shares[0].planned = nodes[1].shares[0].planned = partitions;
    struct estimate first = estimate_rebalance(nodes, 2);
    struct estimate second = beside_source(receiver(1, 0.75, 0.375));
    assert_near(first.records_left, 0.25 * records);
    assert_near(first.done, second.done);
    assert_near(first.seconds_left, second.seconds_left);
}

static void a_recovery_is_measured_in_partitions(void **state)
{
    (void)state;
    struct estimate_node node = receiver(1, 0.999, 0.999);
    node.recovering = node.unheld = 0.75 * partitions;
    node.per_s.partitions = 0.01;
    assert_near(beside_source(node).done, 0.25);
    assert_near(beside_source(node).seconds_left, 75 * partitions);
}

static void one_early_partition_does_not_delay_the_end_of_a_copy(void **state)
{
    (void)state;
    struct estimate_node node = receiver(1, 0.99, 0.99);
    node.per_s.partitions = 0.001;
    assert_near(beside_source(node).seconds_left, 0.01 * chunks / 100);
}

static void the_handover_comes_last(void **state)
{
    (void)state;
    struct estimate_node leaver = {.is_working = true, .records = 1e6, .records_to_give = 1e6};
    assert_unknown(beside_source(leaver).seconds_left);
    leaver.per_s.given = 1000;
    assert_near(beside_source(leaver).seconds_left, 1000);
}

static void a_witness_fetches_no_bodies(void **state)
{
    (void)state;
    struct estimate_node witness = receiver(1, 0.5, 0);
    witness.is_witness = true;
    witness.chunks_to_fetch = witness.per_s.chunks = 0;
    assert_true(beside_source(witness).bytes_left <= 0);
    assert_near(beside_source(witness).seconds_left, 0.5 * records / 2000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_bodies_of_records_that_have_not_arrived_count),
        cmocka_unit_test(chunks_may_come_first_or_last_in_key_order),
        cmocka_unit_test(progress_grows_through_both_parts),
        cmocka_unit_test(the_slowest_node_and_part_decide),
        cmocka_unit_test(a_part_without_a_rate_has_no_end),
        cmocka_unit_test(a_chunk_that_the_source_has_missed_hides_no_end),
        cmocka_unit_test(both_steps_of_a_replacement_count),
        cmocka_unit_test(a_recovery_is_measured_in_partitions),
        cmocka_unit_test(one_early_partition_does_not_delay_the_end_of_a_copy),
        cmocka_unit_test(the_handover_comes_last),
        cmocka_unit_test(a_witness_fetches_no_bodies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
