/* A suggested command names the member that is meant, and works when it is pasted. */
#include "judged.h"

static unsigned namesake; /* the node that has the name of node 2 */

static void configure_namesake(unsigned node, struct core_config *config)
{
    judged_configure(node, config);
    if (node == namesake)
        snprintf(config->name, sizeof config->name, "n2");
}

static void start_with_namesake(unsigned node, uint32_t witnesses)
{
    namesake = node;
    judged_witnesses = witnesses;
    cluster_configure(configure_namesake);
    cluster_start(3);
    cluster_run_ms(DEAD_MS);
}

static void assert_replace_suggested(const char *kind, node_id lost, node_id successor)
{
    char command[80], word[20] = "NEW";
    if (successor != 0)
        snprintf(word, sizeof word, "%016llx", (unsigned long long)successor);
    snprintf(command, sizeof command, " replace %016llx %s --force", (unsigned long long)lost,
             word);
    warning_raised(kind, command);
}

static node_id lose_node(unsigned node)
{
    node_id lost = cluster_id(node);
    cluster_kill(node);
    cluster_run_ms(DEAD_MS);
    return lost;
}

static unsigned add_node(void)
{
    unsigned node = cluster_begin();
    cluster_run_ms(DEAD_MS);
    return node;
}

static void an_earlier_member_with_the_name_is_no_successor(void **state)
{
    (void)state;
    start_with_namesake(1, 0);
    assert_replace_suggested("member_absent", lose_node(2), 0);
}

static void a_later_member_with_the_name_is_the_successor(void **state)
{
    (void)state;
    start_with_namesake(3, 0);
    node_id lost = lose_node(2);
    assert_replace_suggested("member_absent", lost, cluster_id(add_node()));
}

static void the_only_newcomer_is_suggested(void **state)
{
    (void)state;
    judged_start(3, 0);
    cluster_run_ms(DEAD_MS);
    lose_node(2);
    warning_raised("member_absent", " replace n2 NEW --force");
    add_node();
    warning_raised("member_absent", " replace n2 n3 --force");
    add_node();
    warning_raised("member_absent", " replace n2 NEW --force");
}

static void assert_down_since(uint64_t since_us, bool is_exact)
{
    judge();
    const struct down_info *down = verdict.report->members.items[2].down;
    assert_non_null(down);
    assert_null(verdict.report->members.items[1].down);
    int64_t now_s = (int64_t)(core_cluster_us(cluster_core(0)) / 1000000);
    uint64_t age_s = (cluster_now_us() - since_us) / 1000000;
    assert_in_range(now_s - down->since_s, age_s - DEAD_MS / 1000, age_s + 1);
    assert_int_equal(down->exact, is_exact);
}

static void the_start_of_an_outage_outlasts_a_restart(void **state)
{
    (void)state;
    judged_start(3, 0);
    uint64_t since_us = cluster_now_us();
    lose_node(2);
    for (unsigned node = 0; node < 2; node++) {
        cluster_run_ms(10 * DEAD_MS);
        assert_down_since(since_us, true);
        cluster_kill(node);
        judged_restart(node);
    }
    cluster_run_ms(DEAD_MS);
    assert_down_since(cluster_now_us() - 11 * DEAD_MS * UINT64_C(1000), false);
}

static void a_witness_returns_as_a_data_node(void **state)
{
    (void)state;
    start_with_namesake(3, 1U << 2);
    node_id lost = lose_node(2);
    assert_replace_suggested("role_changed", lost, cluster_id(add_node()));
    warning_raised("role_changed", "with witness = yes");
    assert_replace_suggested("member_absent", lost, 0);
    assert_int_equal(cluster_change(3, "leave", 0, false, false), TOYSTORE_OK);
    warning_ended("role_changed");
}

static void a_data_node_returns_as_a_witness(void **state)
{
    (void)state;
    start_with_namesake(3, 1U << 3);
    node_id lost = lose_node(2);
    add_node();
    warning_raised("role_changed", "without witness = yes");
    assert_replace_suggested("member_absent", lost, 0);
}

static void a_node_that_has_just_failed_can_be_forced_out(void **state)
{
    (void)state;
    judged_start(4, 0);
    node_id id = cluster_id(3);
    assert_int_equal(cluster_change(0, "remove", id, true, false), TOYSTORE_CONFLICT);
    cluster_pause(3); /* like a machine without power, it closes no connection */
    assert_int_equal(cluster_change(0, "remove", id, true, false), TOYSTORE_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_earlier_member_with_the_name_is_no_successor),
        TEST(a_later_member_with_the_name_is_the_successor),
        TEST(the_only_newcomer_is_suggested),
        TEST(the_start_of_an_outage_outlasts_a_restart),
        TEST(a_witness_returns_as_a_data_node),
        TEST(a_data_node_returns_as_a_witness),
        TEST(a_node_that_has_just_failed_can_be_forced_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
