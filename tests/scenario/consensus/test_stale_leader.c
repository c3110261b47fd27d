/* A leader evaluates a put against its own copy alone
 * (protocol/exclusive-put.md#a-put-by-the-leader). In these stories that copy has missed an
 * acknowledged put, which an if-match put of the older version must not overwrite. */
#include "key.h"

static bool rejects_put_over(unsigned node, struct toystore_op replaced)
{
    struct toystore_request put = put_request_of(KEY, "based on the replaced version");
    put.condition = TOYSTORE_IF_MATCH;
    put.match = &replaced;
    put.match_count = 1;
    put.exclusive = true;
    assert_true(stores(node, "old"));
    enum toystore_status status = cluster_call(node, &put)->status;
    if (status == TOYSTORE_OK)
        return false;
    assert_int_equal(status, TOYSTORE_CONFLICT);
    assert_true(shows(quorum_get(node), "new"));
    return true;
}

/* The leader dies after a put that its successor has missed. Requests of the method are lost. */
static bool successor_rejects_stale_put(enum wire_method lost)
{
    struct roles roles = start_cluster(3);
    unsigned leader = roles.replicas[0], successor = roles.replicas[1];
    struct toystore_op old = put_value(leader, "old");
    lose_repairs(true);
    cluster_lose_where(METHOD_PUT, leader, successor, true);
    put_value(leader, "new");
    cluster_lose(lost, true);
    cluster_kill(leader);
    cluster_run_ms(DETECT_MS);
    return rejects_put_over(successor, old);
}

static bool a_replica_leads_only_after_a_majority_has_promised(void)
{
    return successor_rejects_stale_put(METHOD_LEAD);
}

static bool a_replica_leads_only_after_it_has_compared(void)
{
    return successor_rejects_stale_put(METHOD_COMPARE);
}

/* The second replica runs a round whose accept misses the leader. */
static void put_behind_leader(const struct roles *roles)
{
    unsigned leader = roles->replicas[0], second = roles->replicas[1];
    lose_repairs(true);
    cluster_lose(METHOD_LEAD, true);
    cluster_lose_where(METHOD_FORWARD, second, leader, true);
    cluster_lose_where(METHOD_PUT, second, leader, true);
    put_value(second, "new");
    assert_true(leads_key(leader));
}

static bool a_leader_does_not_pass_over_a_ballot_between_its_turns(void)
{
    struct roles roles = start_cluster(3);
    struct toystore_op old = put_value(roles.replicas[0], "old");
    put_behind_leader(&roles);
    return rejects_put_over(roles.replicas[0], old);
}

/* The leader misses the prepare too. Every ballot of the next era is above that of the round. */
static bool a_leadership_ends_with_its_view(void)
{
    struct roles roles = start_cluster(3);
    unsigned leader = roles.replicas[0];
    struct toystore_op old = put_value(leader, "old");
    cluster_lose_where(METHOD_PREPARE, roles.replicas[1], leader, true);
    put_behind_leader(&roles);
    cluster_kill(roles.replicas[2]);
    cluster_restart_machine(roles.replicas[2]); /* raises the epoch */
    struct era era = view_era(view_of(cluster_core(leader), key_partition(leader)));
    cluster_run_ms(DETECT_MS);
    struct view view = view_of(cluster_core(leader), key_partition(leader));
    assert_true(era_compare(view_era(view), era) > 0);
    return rejects_put_over(leader, old);
}

/* The second replica takes over during a network partition, and its only Lead request reaches the
 * third. The first replica would lead for ever, and each of its puts would be rejected once. */
static bool a_deposed_leader_learns_of_its_successor(void)
{
    struct roles roles = start_cluster(3);
    unsigned first = roles.replicas[0], second = roles.replicas[1];
    cluster_cut(first, second);
    cluster_cut(first, roles.replicas[2]);
    cluster_run_ms(DETECT_MS);
    assert_true(leads_key(first) && leads_key(second));
    cluster_heal();
    cluster_run_ms(REPAIR_MS);
    cluster_sent(METHOD_PREPARE);
    put_value(first, "new");
    return cluster_sent(METHOD_PREPARE) == 0 && !leads_key(second);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_replica_leads_only_after_a_majority_has_promised, lead_alone),
        RULE_TEST(a_replica_leads_only_after_it_has_compared, lead_uncompared),
        RULE_TEST(a_leader_does_not_pass_over_a_ballot_between_its_turns, leader_again),
        RULE_TEST(a_leadership_ends_with_its_view, lead_over_view),
        RULE_TEST(a_deposed_leader_learns_of_its_successor, lead_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
