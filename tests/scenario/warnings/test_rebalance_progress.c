/* The verdict's progress of a rebalance whose bodies take minutes: it does not fall back, and the
 * expected end comes true (protocol/health.md#rules-of-the-verdict). */
#include "judged.h"

#include "core/repair/chunk_format_conversion.h"

enum {
    CHUNKS = 1200,
    BODY_MS = 3000,
    OLD_CHUNK_MS = 144000, /* a snapshot would hurry the copying of younger ones */
    STEP_MS = 4000,
    STEPS_MAX = 1000,
    PERCENT_NOISE = 3 /* so few keys are not spread evenly */
};

static node_id to_remove; /* by force, as soon as the cluster accepts that */

static const json_t *rebalance(void)
{
    return json_object_get(report_source(verdict.report), "rebalance");
}

static bool has_end(void)
{
    return json_is_integer(json_object_get(rebalance(), "seconds_left"));
}

static void start_with_slow_bodies(unsigned count)
{
    judged_start(count, 0);
    chunk_load_run(0, TOYSTORE_STORE, CHUNKS, 8);
    cluster_run_ms(OLD_CHUNK_MS);
    becomes_well();
    assert_null(rebalance());
    cluster_slow(METHOD_BODY, CLUSTER_ANY_NODE, CLUSTER_ANY_NODE, BODY_MS);
}

static unsigned begin_node(void)
{
    unsigned node = cluster_begin();
    cluster_report_bodies(node);
    return node;
}

/* Follows the rebalance until `percent` is reached, or to its end. The percentage must not fall
 * below `reached`. Returns the highest one. */
static long long follow_until(long long percent, long long reached)
{
    for (unsigned step = 0; reached < percent; step++) {
        assert_in_range(step, 0, STEPS_MAX);
        cluster_run_ms(STEP_MS);
        if (to_remove != 0 && cluster_change(0, "remove", to_remove, true, false) == TOYSTORE_OK)
            to_remove = 0;
        judge();
        if (rebalance() == NULL && to_remove == 0)
            break;
        if (!json_is_integer(json_object_get(rebalance(), "percent_done")))
            continue;
        long long now = field_number(rebalance(), "percent_done");
        assert_in_range(now + PERCENT_NOISE, reached, 99 + PERCENT_NOISE);
        assert_true(field_is_true(rebalance(), "advancing"));
        reached = now > reached ? now : reached;
    }
    return reached;
}

static void assert_expected_end_comes_true(long long reached)
{
    reached = follow_until(75, reached);
    assert_in_range(reached, 75, 85);
    assert_true(has_end());
    long long expected_s = field_number(rebalance(), "seconds_left");
    uint64_t since_us = cluster_now_us();
    assert_in_range(follow_until(100, reached), 90, 99);
    assert_in_range((cluster_now_us() - since_us) / 1000000, expected_s * 2 / 3,
                    expected_s * 3 / 2);
}

static void one_node_grows_to_three(void **state)
{
    (void)state;
    start_with_slow_bodies(1);
    begin_node();
    begin_node();
    assert_expected_end_comes_true(0);
}

static void a_dead_node_is_replaced(void **state)
{
    (void)state;
    start_with_slow_bodies(3);
    to_remove = cluster_id(2);
    cluster_kill(2);
    cluster_run_ms(DEAD_MS);
    begin_node();
    assert_expected_end_comes_true(0);
    assert_int_equal(to_remove, 0);
}

static void a_node_leaves(void **state)
{
    (void)state;
    start_with_slow_bodies(4);
    assert_int_equal(cluster_change(3, "leave", 0, false, false), TOYSTORE_OK);
    assert_expected_end_comes_true(0);
}

static void the_copies_are_raised(void **state)
{
    (void)state;
    start_with_slow_bodies(4);
    assert_int_equal(cluster_want_copies(0, "4"), TOYSTORE_OK);
    assert_expected_end_comes_true(0);
}

static void a_receiver_that_restarts_keeps_its_progress(void **state)
{
    (void)state;
    start_with_slow_bodies(2);
    unsigned node = begin_node();
    long long reached = follow_until(65, 0);
    cluster_end(node);
    cluster_run_ms(DEAD_MS);
    judge();
    assert_false(has_end());
    judged_restart(node);
    assert_expected_end_comes_true(reached);
}

static void a_stuck_rebalance_has_no_end_but_a_cause(void **state)
{
    (void)state;
    start_with_slow_bodies(2);
    begin_node();
    follow_until(65, 0);
    cluster_lose(METHOD_BODY, true);
    cluster_run_ms(70000);
    warning_raised("fetching_chunks", "has received no chunks for over a minute, although all");
    assert_false(has_end());
    assert_true(json_is_false(json_object_get(rebalance(), "advancing")));
}

/* They have partitions that they never catch up on, and wait for the receiver. */
static void nodes_that_give_partitions_away_are_not_stuck(void **state)
{
    (void)state;
    static char key[16], value[30000];
    judged_start(3, 0);
    memset(value, 'v', sizeof value - 1);
    for (unsigned i = 0; i < 1500; i++) {
        snprintf(key, sizeof key, "k%u", i);
        assert_int_equal(cluster_put(0, key, value), TOYSTORE_OK);
    }
    cluster_slow(METHOD_COPY, CLUSTER_ANY_NODE, CLUSTER_ANY_NODE, BODY_MS);
    unsigned node = begin_node();
    cluster_run_ms(1000);
    assert_int_equal(convert_status(cluster_core(node)).state, CONVERT_DONE);
    cluster_run_ms(80000);
    judge();
    assert_in_range(field_number(rebalance(), "percent_done"), 10, 90);
    assert_true(field_is_true(rebalance(), "advancing"));
    assert_true(has_end());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(one_node_grows_to_three),
        TEST(a_dead_node_is_replaced),
        TEST(a_node_leaves),
        TEST(the_copies_are_raised),
        TEST(a_receiver_that_restarts_keeps_its_progress),
        TEST(nodes_that_give_partitions_away_are_not_stuck),
        TEST(a_stuck_rebalance_has_no_end_but_a_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
