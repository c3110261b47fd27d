/* An automatic check that kills its node is repeated at growing intervals, whichever node is first
 * then, and the cluster still gets its check (protocol/checks.md#back-off). The clocks jump to let
 * time pass. */
#include "../cluster.h"

#include "core/check/check.h"
#include "core/move/fault_tolerance_survey.h"

enum { NODES = 3, NOBODY = NODES, MINUTE_S = 60, DAY_S = 86400, WEEK_S = 7 * DAY_S };

#define STARTING "starting an automatic check"

static int64_t ahead_s;

/* All nodes are stopped meanwhile, so nothing that is only in memory holds a check back. */
static void move_clocks(int64_t seconds)
{
    ahead_s += seconds;
    for (unsigned node = 0; node < NODES; node++)
        cluster_kill(node);
    for (unsigned node = 0; node < NODES; node++) {
        cluster_clock(node, ahead_s * 1000000);
        cluster_restart(node);
        cluster_logged(node, STARTING);
    }
}

/* Returns the node that begins a check within `seconds`, or NOBODY. */
static unsigned await_check(unsigned seconds, unsigned dead)
{
    for (unsigned ms = 0; ms < seconds * 1000; ms += 100) {
        cluster_run_ms(100);
        for (unsigned node = 0; node < NODES; node++)
            if (node != dead && cluster_logged(node, STARTING) > 0)
                return node;
    }
    return NOBODY;
}

/* The check that begins never ends: its scans are lost, and its node loses power. */
static void expect_fatal_check(void)
{
    unsigned node = await_check(40, NOBODY);
    assert_int_not_equal(node, NOBODY);
    cluster_power_cut(node);
    assert_int_equal(await_check(25, node), NOBODY);
    cluster_restart(node);
}

static void start_with_a_check_due(void)
{
    ahead_s = 0;
    cluster_start(NODES);
    cluster_run_ms(10000);
    cluster_lose(METHOD_SCAN, true);
    move_clocks(2 * (int64_t)DAY_S);
}

static void the_interval_doubles_up_to_a_week(void **state)
{
    (void)state;
    start_with_a_check_due();
    for (int64_t wait_s = 10 * (int64_t)MINUTE_S; wait_s < 2 * (int64_t)WEEK_S; wait_s *= 2) {
        expect_fatal_check();
        move_clocks((wait_s < WEEK_S ? wait_s : WEEK_S) - 2 * (int64_t)MINUTE_S);
        assert_int_equal(await_check(25, NOBODY), NOBODY);
        move_clocks(2 * (int64_t)MINUTE_S);
    }
    cluster_lose(METHOD_SCAN, false);
    cluster_run_ms(5000);
    assert_true(check_is_overdue(cluster_core(0)));
    assert_int_not_equal(await_check(40, NOBODY), NOBODY);
    cluster_run_ms(20000);
    assert_int_not_equal(last_check(cluster_core(0))->summary.time_s, 0);
    assert_false(check_is_overdue(cluster_core(0)));

    /* The success has ended the series. */
    cluster_lose(METHOD_SCAN, true);
    move_clocks(WEEK_S);
    expect_fatal_check();
    move_clocks(10 * (int64_t)MINUTE_S);
    expect_fatal_check();
    cluster_stop();
}

static void an_attempt_dated_in_the_future_does_not_block_checks(void **state)
{
    (void)state;
    start_with_a_check_due();
    move_clocks(365 * (int64_t)DAY_S);
    expect_fatal_check();
    move_clocks(-365 * (int64_t)DAY_S);
    expect_fatal_check();
    cluster_stop();
}

/* ---- chunks that a node has yet to fetch ---- */

static uint64_t chunks_to_fetch;
static survey_done_fn *on_surveyed;

static void add_chunks_to_fetch(struct core *core, uint64_t handle,
                                const struct survey_result *result)
{
    struct survey_result changed = *result;
    if (chunks_to_fetch > 0)
        changed.fetching = (struct survey_finding){cluster_id(1), chunks_to_fetch};
    on_surveyed(core, handle, &changed);
}

/* NOLINTBEGIN(*-reserved-identifier): the linker's --wrap defines these names. */
typeof(survey_start) __real_survey_start, __wrap_survey_start;

bool __wrap_survey_start(struct core *core, enum survey_depth depth, node_id leaver,
                         survey_done_fn *done, uint64_t handle)
{
    on_surveyed = done;
    return __real_survey_start(core, depth, leaver, add_chunks_to_fetch, handle);
}
/* NOLINTEND(*-reserved-identifier) */

static void a_check_waits_while_a_node_fetches_chunks(void **state)
{
    (void)state;
    chunks_to_fetch = 25;
    start_with_a_check_due();
    for (; chunks_to_fetch > 0; chunks_to_fetch--)
        assert_int_equal(await_check(MINUTE_S, NOBODY), NOBODY);
    assert_int_not_equal(await_check(20, NOBODY), NOBODY);
    cluster_stop();
}

static void a_check_does_not_wait_for_a_stalled_fetch(void **state)
{
    (void)state;
    chunks_to_fetch = 25;
    start_with_a_check_due();
    assert_int_equal(await_check(10 * MINUTE_S, NOBODY), NOBODY);
    assert_int_not_equal(await_check(MINUTE_S, NOBODY), NOBODY);
    chunks_to_fetch = 0;
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_interval_doubles_up_to_a_week),
        cmocka_unit_test(an_attempt_dated_in_the_future_does_not_block_checks),
        cmocka_unit_test(a_check_waits_while_a_node_fetches_chunks),
        cmocka_unit_test(a_check_does_not_wait_for_a_stalled_fetch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
