/* Planned work that advances, and a few fresh hints, need no attention. The same work does
 * if it is stuck, or repairs an outage (PROTOCOL 20). */
#include "judged.h"

enum { CHUNKS = 300, STUCK_MS = 90000 };

static bool needs_attention(void)
{
    return field_is(verdict.json, "state", "warning");
}

static void start_with_data(unsigned count)
{
    judged_start(count, 0);
    chunk_load_run(0, TOYSTORE_STORE, CHUNKS, 8);
    cluster_run_ms(DEAD_MS);
    becomes_well();
}

static unsigned begin_node(void)
{
    unsigned node = cluster_begin();
    cluster_report_bodies(node);
    return node;
}

/* Writes go on meanwhile. No verdict needs attention, but some must be unhealthy with the work. */
static void assert_routine_until_well(void)
{
    unsigned at_work = 0;
    for (unsigned quiet = 0, round = 0; quiet < 60; round++) {
        assert_in_range(round, 0, 10000);
        assert_int_equal(cluster_put(0, "key", "value"), TOYSTORE_OK);
        cluster_run_ms(10);
        judge();
        if (needs_attention())
            print_warnings();
        assert_false(needs_attention());
        assert_int_equal(verdict.has_routine_work, verdict.may_recover);
        at_work += !verdict.healthy;
        quiet = verdict.has_routine_work ? 0 : quiet + 1;
    }
    assert_true(at_work > 0);
}

static void assert_stuck_after_a_minute(const char *kind)
{
    assert_false(needs_attention());
    for (unsigned ms = 0; ms < STUCK_MS; ms += 1000) {
        char key[20];
        snprintf(key, sizeof key, "new%u", ms);
        assert_int_equal(cluster_put(0, key, "writes are no progress"), TOYSTORE_OK);
        cluster_run_ms(1000);
    }
    warning_raised(kind, "logs");
    assert_true(needs_attention());
}

static void joins_are_routine(void **state)
{
    (void)state;
    start_with_data(1);
    for (unsigned count = 2; count <= 4; count++) {
        cluster_far(begin_node(), 5000);
        assert_routine_until_well();
    }
}

static void a_leave_and_more_copies_are_routine(void **state)
{
    (void)state;
    start_with_data(5);
    cluster_delay(3000);
    assert_int_equal(cluster_change(4, "leave", 0, false, false), TOYSTORE_OK);
    assert_routine_until_well();
    assert_int_equal(cluster_want_copies(0, "4"), TOYSTORE_OK);
    assert_routine_until_well();
}

static void a_join_that_is_not_admitted_is_stuck(void **state)
{
    (void)state;
    start_with_data(3);
    cluster_lose(METHOD_HOLDING, true);
    begin_node();
    warning_raised("member_not_ready", "its log says why");
    assert_false(needs_attention());
    cluster_run_ms(STUCK_MS);
    judge();
    assert_true(needs_attention());
    cluster_lose(METHOD_HOLDING, false);
    warning_ended("member_not_ready");
    becomes_well();
}

static void a_rebalance_that_cannot_copy_is_stuck(void **state)
{
    (void)state;
    start_with_data(1);
    cluster_lose_comparing(true);
    begin_node();
    warning_raised("rebalance", "ends by itself");
    assert_stuck_after_a_minute("rebalance");
    cluster_lose_comparing(false);
    warning_ended("rebalance");
    becomes_well();
}

static void a_newcomer_that_gets_no_chunks_is_stuck(void **state)
{
    (void)state;
    start_with_data(2);
    cluster_lose(METHOD_BODY, true);
    begin_node();
    warning_raised("fetching_chunks", "ends by itself");
    assert_stuck_after_a_minute("fetching_chunks");
    cluster_lose(METHOD_BODY, false);
    warning_ended("fetching_chunks");
    becomes_well();
}

static void the_work_after_a_forced_removal_is_no_routine(void **state)
{
    (void)state;
    start_with_data(4);
    node_id lost = cluster_id(3);
    cluster_kill(3);
    cluster_run_ms(DEAD_MS);
    cluster_lose(METHOD_BODY, true);
    assert_int_equal(cluster_change(0, "remove", lost, true, false), TOYSTORE_OK);
    warning_raised("fetching_chunks", "ends by itself");
    assert_true(needs_attention());
}

static void catching_up_after_a_crash_is_no_routine(void **state)
{
    (void)state;
    start_with_data(3);
    cluster_power_cut(2);
    cluster_lose_comparing(true);
    judged_restart(2);
    warning_raised("catching_up", "status --wait");
    assert_true(needs_attention());
    cluster_lose_comparing(false);
    warning_ended("catching_up");
    becomes_well();
}

static void writes_are_delayed_for_a_while_after_a_restart(void **state)
{
    (void)state;
    judged_start(1, 0);
    struct mounted *mount = mounted_new(cluster_join_client());
    mounted_create(mount, "/file", "content");
    assert_true(mounted_file_has(mount, "/file", "content"));
    cluster_kill(0);
    judged_restart(0);
    cluster_run_ms(200);
    warning_raised("leases_expiring", "ends by itself");
    assert_true(needs_attention());
    warning_ended("leases_expiring");
    mounted_free(mount);
}

static void fresh_hints_are_routine_until_they_are_stuck(void **state)
{
    (void)state;
    start_with_data(3);
    cluster_fill_disk(2, true);
    assert_int_equal(cluster_put(0, "missed", "value"), TOYSTORE_OK);
    warning_raised("hints_pending", "ends by itself");
    assert_true(verdict.healthy);
    assert_stuck_after_a_minute("hints_pending");
    cluster_fill_disk(2, false);
    warning_ended("hints_pending");
    becomes_well();
}

static void the_hints_of_an_outage_are_no_routine(void **state)
{
    (void)state;
    start_with_data(3);
    cluster_end(2);
    assert_int_equal(cluster_put(0, "missed", "value"), TOYSTORE_OK);
    cluster_run_ms(3000);
    judged_restart(2);
    cluster_fill_disk(2, true);
    warning_raised("hints_pending", "caught up");
    assert_true(needs_attention());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(joins_are_routine),
        TEST(a_leave_and_more_copies_are_routine),
        TEST(a_join_that_is_not_admitted_is_stuck),
        TEST(a_rebalance_that_cannot_copy_is_stuck),
        TEST(a_newcomer_that_gets_no_chunks_is_stuck),
        TEST(the_work_after_a_forced_removal_is_no_routine),
        TEST(catching_up_after_a_crash_is_no_routine),
        TEST(writes_are_delayed_for_a_while_after_a_restart),
        TEST(fresh_hints_are_routine_until_they_are_stuck),
        TEST(the_hints_of_an_outage_are_no_routine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
