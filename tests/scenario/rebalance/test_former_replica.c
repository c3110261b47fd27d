/* A register is taken only from a replica (protocol/replica-operations.md#store). */
#include "steps.h"

static void allow_sources_among(unsigned x, unsigned y, unsigned z)
{
    const unsigned nodes[] = {x, y, z};
    for (size_t i = 0; i < ARRAY_COUNT(nodes); i++)
        for (size_t j = 0; j < ARRAY_COUNT(nodes); j++)
            allow_source(nodes[i], nodes[j]);
}

/* C alone accepts "early", and D replaces C without reading from it. B alone accepts "late", with a
 * higher ballot that A has promised. E replaces A while B lags. D and E have promised nothing, so
 * copies from C would make "early" look chosen, although "late" wins the next round. */
static bool a_former_replica_hands_over_no_register(void)
{
    cluster_partitions(1);
    cluster_keeps_past(false);
    struct roles roles = start_cluster(5);
    unsigned c = roles.replicas[0], b = roles.replicas[1], a = roles.replicas[2];
    freeze_replicas();
    cluster_lose(METHOD_PUT, true);
    put_without_quorum(c, "early");
    cluster_lose(METHOD_PUT, false);
    begin_decommission(c, a);
    unsigned d = roles.fallbacks[0], e = roles.fallbacks[1];
    if (!view_owner(cluster_core(a), 0, cluster_id(d)))
        d = roles.fallbacks[1], e = roles.fallbacks[0];
    cluster_run_ms(ARRIVE_MS);
    cluster_kill(c);
    allow_sources_among(a, b, d);
    cluster_run_ms(3 * REPAIR_MS);
    assert_false(is_rebalancing(a));
    freeze_replicas();

    cluster_lose_where(METHOD_PREPARE, b, d, true);
    cluster_lose(METHOD_PUT, true);
    put_without_quorum(b, "late");
    cluster_lose(METHOD_PUT, false);
    cluster_lose_where(METHOD_PREPARE, b, d, false);
    allow_sources_among(a, d, e);
    begin_decommission(a, d);
    RUN_UNTIL(!is_rebalancing(d));

    cluster_cut(b, c); /* so that C hands over without waiting for B */
    cluster_restart(c);
    for (unsigned node = 0; node < 5; node++)
        cluster_lose_where(METHOD_TRANSFER, b, node, true);
    allow_source(c, d);
    allow_source(c, e);
    cluster_lose(METHOD_TRANSFER, false);
    cluster_run_ms(REPAIR_MS);
    cluster_lose_where(METHOD_GET, d, b, true);
    bool early_was_read = shows(quorum_get(d), "early");
    cluster_kill(e);
    cluster_lose_where(METHOD_GET, d, b, false);
    cluster_run_ms(DETECT_MS);
    return !early_was_read || reads(d, "early");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_former_replica_hands_over_no_register, store_from_anyone)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
