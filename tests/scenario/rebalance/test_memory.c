/* A node that is restored together with its machine's memory is noticed, even after its counters
 * have passed those that a peer remembers (protocol/rollbacks.md#restored-memory).
 *
 * To the process, such a restore is a long pause. The stories differ in what KNOWING has heard of
 * it meanwhile. */
#include "../keys.h"
#include "../rule.h"

#include "core/members/rollback_detection.h"
#include "core/move/move.h"

enum { RESTORED, KNOWING, IGNORANT, LOST_SYNCS = 5, PAUSE_MS = 60000, SETTLE_MS = 30000 };

static void start_and_pause(void)
{
    cluster_start(3);
    put_all(RESTORED);
    cluster_run_ms(4000);
    cluster_pause(RESTORED);
    cluster_run_ms(PAUSE_MS);
}

static void serve_without_the_knowing_node(void)
{
    cluster_pause(KNOWING);
    cluster_continue(RESTORED);
    cluster_run_ms(SETTLE_MS);
    put_all(RESTORED);
    cluster_run_ms(SETTLE_MS);
}

static bool restored_memory_is_a_fork(void)
{
    start_and_pause();
    struct node_progress later = progress_own(cluster_core(RESTORED));
    later.syncs += LOST_SYNCS;
    later.writes = 0;
    progress_hear(cluster_core(KNOWING), cluster_id(RESTORED), later, (struct node_progress){0});
    serve_without_the_knowing_node();
    assert_true(progress_own(cluster_core(RESTORED)).syncs > later.syncs);
    cluster_continue(KNOWING);
    cluster_run_ms(SETTLE_MS);
    check_all(KNOWING);
    return cluster_core(RESTORED)->forgot && move_merges_ended(cluster_core(RESTORED)) > 0;
}

static void assert_no_rollback(void)
{
    cluster_run_ms(SETTLE_MS);
    for (unsigned node = 0; node < 3; node++)
        assert_int_equal(move_merges_ended(cluster_core(node)), 0);
    assert_false(progress_is_behind(cluster_core(RESTORED)));
    assert_int_equal(progress_of(cluster_core(KNOWING), cluster_id(RESTORED)).start,
                     progress_own(cluster_core(RESTORED)).start);
    cluster_stop();
}

static void a_pause_is_no_rollback(void **state)
{
    (void)state;
    start_and_pause();
    serve_without_the_knowing_node();
    cluster_continue(KNOWING);
    assert_no_rollback();
}

static void a_power_cut_after_a_pause_is_no_rollback(void **state)
{
    (void)state;
    for (unsigned run_ms = 0; run_ms < 5000; run_ms = 4 * run_ms + 1) {
        start_and_pause();
        cluster_continue(RESTORED);
        cluster_run_ms(run_ms);
        cluster_power_cut(RESTORED);
        cluster_restart(RESTORED);
        assert_no_rollback();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {RULE_TEST(restored_memory_is_a_fork, memory_unnoticed),
                                       cmocka_unit_test(a_pause_is_no_rollback),
                                       cmocka_unit_test(a_power_cut_after_a_pause_is_no_rollback)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
