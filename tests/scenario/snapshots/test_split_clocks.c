/* If half of the storage nodes have wrong clocks, there is no median
 * (protocol/snapshots.md#cluster-time). All members must still use one time: a node that is ahead
 * of the keeper would seal a minute every second, and these snapshots would displace the older
 * ones. */
#include "take.h"

#include <stdlib.h>

enum { NOBODY = CLUSTER_MAX, MINUTES = 3 };
static const int64_t SECOND = 1000000;
static const int64_t errors_s[] = {-600, -30, 30, 600};
#define ERROR_COUNT (sizeof errors_s / sizeof errors_s[0])

static void assert_close(int64_t time_us, int64_t other_us)
{
    assert_in_range(llabs(time_us - other_us), 0, 2 * SECOND);
}

static int64_t time_at(unsigned node)
{
    return (int64_t)core_cluster_us(cluster_core(node));
}

/* The first `count` nodes have one time, which is the clock of `right` unless that is NOBODY, and
 * take a snapshot per minute. */
static void assert_one_time(unsigned count, unsigned right)
{
    cluster_run_ms(30000);
    size_t before = settings_at(0)->snapshot_count;
    cluster_run_ms(MINUTES * MINUTE_MS);
    assert_in_range(settings_at(0)->snapshot_count, before + 1, before + MINUTES);
    for (unsigned node = 0; node < count; node++)
        assert_close(time_at(node), right != NOBODY ? cluster_core(right)->wall_us : time_at(0));
    cluster_stop();
}

static void start(unsigned count)
{
    cluster_start(count);
    cluster_run_ms(MINUTE_MS);
}

static int stop(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

static void one_of_two_restarts_with_a_wrong_clock(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * ERROR_COUNT; i++) {
        unsigned wrong = i % 2;
        start(2);
        cluster_kill(wrong);
        cluster_run_ms(20000);
        cluster_clock(wrong, errors_s[i / 2] * SECOND);
        cluster_restart(wrong);
        assert_one_time(2, 1 - wrong);
    }
}

static void its_network_comes_up_late(void **state)
{
    (void)state;
    for (unsigned wrong = 0; wrong < 2; wrong++) {
        start(2);
        cluster_kill(wrong);
        cluster_clock(wrong, -600 * SECOND);
        cluster_cut(0, 1);
        cluster_restart(wrong);
        cluster_run_ms(MINUTE_MS);
        cluster_heal();
        assert_one_time(2, 1 - wrong);
    }
}

static void a_second_node_joins_with_a_wrong_clock(void **state)
{
    (void)state;
    for (unsigned i = 0; i < ERROR_COUNT; i++) {
        start(1);
        cluster_clock(1, errors_s[i] * SECOND);
        assert_int_equal(cluster_join(), 1);
        assert_one_time(2, 0);
    }
}

static void a_mount_has_the_same_wrong_clock(void **state)
{
    (void)state;
    for (unsigned wrong = 0; wrong < 2; wrong++) {
        start(2);
        cluster_clock(wrong, 600 * SECOND);
        cluster_clock(2, 600 * SECOND);
        assert_int_equal(cluster_join_client(), 2);
        assert_one_time(3, 1 - wrong);
    }
}

static void a_wrong_clock_is_corrected(void **state)
{
    (void)state;
    for (unsigned wrong = 0; wrong < 2; wrong++) {
        start(2);
        cluster_clock(wrong, 600 * SECOND);
        cluster_run_ms(20000);
        cluster_clock(wrong, 0);
        for (unsigned ms = 0; ms < 10000; ms += 100) {
            cluster_run_ms(100);
            assert_close(time_at(1 - wrong), cluster_core(1 - wrong)->wall_us);
        }
        assert_one_time(2, wrong);
    }
}

/* For a while, only the node with the wrong clock and a mount are running. */
static void the_node_with_the_right_clock_restarts(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4 * ERROR_COUNT; i++) {
        unsigned wrong = i % 2, right = 1 - wrong;
        start(2);
        assert_int_equal(cluster_join_client(), 2);
        cluster_clock(wrong, errors_s[i / 4] * SECOND);
        cluster_run_ms(20000);
        (i % 4 < 2 ? cluster_end : cluster_kill)(right);
        cluster_run_ms(MINUTE_MS);
        assert_close(time_at(wrong), cluster_core(2)->wall_us);
        assert_close(time_at(2), cluster_core(2)->wall_us);
        cluster_restart(right);
        assert_one_time(3, right);
    }
}

static void the_last_node_of_the_ring_uses_its_own_clock(void **state)
{
    (void)state;
    start(2);
    cluster_clock(0, 600 * SECOND);
    cluster_run_ms(20000);
    node_id removed = cluster_id(1);
    cluster_kill(1);
    cluster_run_ms(MINUTE_MS);
    assert_int_equal(cluster_change(0, "remove", removed, true, true), TOYSTORE_OK);
    cluster_run_ms(MINUTE_MS);
    assert_one_time(1, 0);
}

/* In these cases nothing shows which clock is right. */
static void all_restart_and_half_are_wrong(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * ERROR_COUNT; i++) {
        unsigned count = i % 2 == 0 ? 2 : 4;
        start(count);
        for (unsigned node = 0; node < count; node++)
            cluster_kill(node);
        for (unsigned node = 0; node < count; node++) {
            cluster_clock(node, node % 2 == 0 ? 0 : errors_s[i / 2] * SECOND);
            cluster_restart(node);
        }
        assert_one_time(count, NOBODY);
    }
}

static void a_clock_jumps_during_a_partition(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * ERROR_COUNT; i++) {
        start(3);
        cluster_kill(2);
        cluster_cut(0, 1);
        cluster_run_ms(20000);
        cluster_clock(i % 2, errors_s[i / 2] * SECOND);
        cluster_run_ms(5000);
        cluster_heal();
        assert_one_time(2, NOBODY);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(one_of_two_restarts_with_a_wrong_clock, stop),
        cmocka_unit_test_teardown(its_network_comes_up_late, stop),
        cmocka_unit_test_teardown(a_second_node_joins_with_a_wrong_clock, stop),
        cmocka_unit_test_teardown(a_mount_has_the_same_wrong_clock, stop),
        cmocka_unit_test_teardown(a_wrong_clock_is_corrected, stop),
        cmocka_unit_test_teardown(the_node_with_the_right_clock_restarts, stop),
        cmocka_unit_test_teardown(the_last_node_of_the_ring_uses_its_own_clock, stop),
        cmocka_unit_test_teardown(all_restart_and_half_are_wrong, stop),
        cmocka_unit_test_teardown(a_clock_jumps_during_a_partition, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
