/* The verdict names the member whose clock is wrong, and only that one, through any node. */
#include "judged.h"

#define SECOND_US INT64_C(1000000)
#define HOUR_US   (3600 * SECOND_US)

static void assert_only_wrong(const char *name, const char *offset)
{
    const json_t *warning = warning_raised("clock_wrong", "toystore clock");
    assert_int_equal(count_warnings("clock_wrong", &warning), 1);
    assert_string_equal(field_text(warning, "node"), name);
    assert_non_null(strstr(field_text(warning, "text"), offset));
    assert_true(field_is_true(warning, "advisory"));
    assert_true(verdict.healthy);
}

static void assert_none_wrong(void)
{
    const json_t *warning = NULL;
    judge();
    assert_int_equal(count_warnings("clock_wrong", &warning), 0);
}

static void a_node_is_ahead_or_behind(void **state)
{
    (void)state;
    judged_start(3, 0);
    becomes_well();
    for (unsigned node = 0; node < 3; node++) { /* node 0 collects the reports */
        const char *name = (const char *[]){"n0", "n1", "n2"}[node];
        cluster_clock(node, 3 * HOUR_US);
        assert_only_wrong(name, "is 3 h 0 min ahead of");
        cluster_clock(node, -20 * SECOND_US);
        assert_only_wrong(name, "is 20.0 s behind");
        cluster_clock(node, 4 * SECOND_US);
        assert_none_wrong();
        cluster_clock(node, 0);
    }
    warning_ended("clock_wrong");
}

static void mounts_do_not_outvote_the_nodes(void **state)
{
    (void)state;
    const json_t *warning = NULL;
    judged_start(1, 0);
    unsigned first = cluster_join_client(), second = cluster_join_client();
    becomes_well();
    cluster_clock(first, -HOUR_US);
    assert_only_wrong("n1", "is 1 h 0 min behind");
    cluster_clock(second, -HOUR_US);
    judge();
    assert_int_equal(count_warnings("clock_wrong", &warning), 2);
    assert_string_equal(field_text(warning, "node"), "n2");
}

static void of_two_nodes_the_one_that_has_jumped_is_wrong(void **state)
{
    (void)state;
    judged_start(2, 0);
    cluster_run_ms(DEAD_MS);
    for (unsigned node = 0; node < 2; node++) {
        cluster_clock(node, 72 * HOUR_US);
        cluster_run_ms(DEAD_MS);
        assert_only_wrong(node == 0 ? "n0" : "n1", "is 3 days ahead");
        cluster_clock(node, 0);
        cluster_run_ms(10 * DEAD_MS);
    }
}

static void delays_are_no_wrong_clocks(void **state)
{
    (void)state;
    judged_start(3, 0);
    for (unsigned node = 0; node < 2; node++) {
        cluster_pause(node);
        cluster_run_ms(10 * DEAD_MS);
        cluster_continue(node);
        for (unsigned i = 0; i < 30; i++) {
            assert_none_wrong();
            cluster_run_ms(JUDGE_EVERY_MS);
        }
    }
    cluster_clock(2, 4 * SECOND_US);
    cluster_slow(METHOD_REPORT, 0, 2, 4000);
    assert_none_wrong();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_node_is_ahead_or_behind),
        TEST(mounts_do_not_outvote_the_nodes),
        TEST(of_two_nodes_the_one_that_has_jumped_is_wrong),
        TEST(delays_are_no_wrong_clocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
