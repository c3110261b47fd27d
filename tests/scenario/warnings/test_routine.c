/* Planned work that advances, and a few fresh hints, need no attention. The same work does
 * if it is stuck, or repairs an outage (protocol/health.md#rules-of-the-verdict). */
#include "judged.h"

#include "../published.h"

enum { CHUNKS = 300, STUCK_MS = 90000 };

static bool needs_attention(void)
{
    return key_is(report_source(verdict.report), "state", "warning");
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

/* Node 1 runs all the time, and cannot fetch the body of a chunk that it should have. */
static void miss_one_body(void)
{
    char key[PART_KEY_SIZE_MAX];
    chunk_load_run(0, TOYSTORE_STORE, 1, 1);
    chunk_request(TOYSTORE_FETCH, 0, key);
    publish_chunk(0, key);
    cluster_run_ms(DEAD_MS);
    becomes_well();
    cluster_lose(METHOD_BODY, true);
    cluster_body(1, key)->state = MODEL_BAD;
    cluster_report_bodies(1);
}

static void assert_unhealthy_until_fetched(const char *kind)
{
    warning_raised(kind, "ends by itself");
    assert_true(cluster_says(1, "status", "minor"));
    assert_true(needs_attention() && !verdict.healthy);
    cluster_lose(METHOD_BODY, false);
    becomes_well();
}

static void a_missing_chunk_is_routine_among_three_copies(void **state)
{
    (void)state;
    judged_start(3, 0);
    miss_one_body();
    warning_raised("fetching_chunks", "ends by itself");
    assert_true(verdict.healthy);
}

static void a_missing_chunk_is_no_routine_beside_a_witness(void **state)
{
    (void)state;
    judged_start(3, 1U << 2);
    miss_one_body();
    assert_unhealthy_until_fetched("still_fetching");
}

static void a_missing_chunk_is_no_routine_with_two_nodes(void **state)
{
    (void)state;
    judged_start(2, 0);
    miss_one_body();
    assert_unhealthy_until_fetched("fetching_chunks");
}

static void fresh_hints_are_routine_only_for_the_witness(void **state)
{
    (void)state;
    for (unsigned behind = 1; behind <= 2; behind++) {
        judged_start(3, 1U << 2);
        cluster_run_ms(DEAD_MS);
        cluster_fill_disk(behind, true);
        assert_int_equal(cluster_put(0, "missed", "value"), TOYSTORE_OK);
        warning_raised(behind == 2 ? "hints_pending" : "still_fetching", "ends by itself");
        assert_int_equal(verdict.healthy, behind == 2);
        cluster_stop();
    }
}

static void a_witness_is_surveyed_again_after_the_reports(void **state)
{
    (void)state;
    judged_start(3, 1U << 2);
    becomes_well();
    cluster_sent(METHOD_MISSING);
    judge();
    assert_int_equal(cluster_sent(METHOD_MISSING), 2 * 2);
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
        TEST(a_missing_chunk_is_routine_among_three_copies),
        TEST(a_missing_chunk_is_no_routine_beside_a_witness),
        TEST(a_missing_chunk_is_no_routine_with_two_nodes),
        TEST(fresh_hints_are_routine_only_for_the_witness),
        TEST(a_witness_is_surveyed_again_after_the_reports),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
