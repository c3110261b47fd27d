/* A rebalance loses no put that was acknowledged or read (protocol/rebalancing.md#catching-up).
 *
 * In each story the key has the replicas A, B and C. C is decommissioned, and D replaces it. */
#include "steps.h"

static unsigned a, b, c, d;

/* A leads, and has the value "old" on all replicas. */
static void start(void)
{
    cluster_partitions(1);
    struct roles roles = start_cluster(4);
    a = roles.replicas[0];
    b = roles.replicas[1];
    c = roles.replicas[2];
    d = roles.fallbacks[0];
    put_value(a, "old");
    cluster_run_ms(DETECT_MS);
    freeze_replicas();
}

static bool survivors_read(const char *value)
{
    cluster_kill(a);
    cluster_run_ms(DETECT_MS);
    return reads(b, value);
}

/* No replica can read from another. If A and B counted as caught up nevertheless, the rebalance
 * would finish, and B and D would be a quorum without the put. */
static bool a_replica_that_stays_catches_up_too(void)
{
    start();
    put_missing(a, b, "new");
    begin_decommission(c, a);
    cluster_run_ms(DETECT_MS);
    return survivors_read("new");
}

/* B and C cannot fetch the new layout. If they served as sources nevertheless, the rebalance would
 * finish while they still form a quorum of the old layout. */
static bool a_source_records_the_era_before_it_serves(void)
{
    start();
    for (unsigned node = 0; node < 4; node++) {
        cluster_lose_where(METHOD_LAYOUT, b, node, true);
        cluster_lose_where(METHOD_LAYOUT, c, node, true);
        allow_source(a, node);
        allow_source(d, node);
    }
    begin_decommission(c, a);
    cluster_run_ms(REPAIR_MS);
    assert_true(view_newest(cluster_core(b))->number < view_newest(cluster_core(a))->number);
    assert_true(view_newest(cluster_core(c))->number < view_newest(cluster_core(a))->number);
    freeze_replicas();
    cluster_cut(a, b);
    cluster_cut(a, c);
    cluster_run_ms(DETECT_MS);
    put_value(b, "new");
    cluster_kill(b);
    cluster_heal();
    for (unsigned node = 0; node < 4; node++)
        cluster_lose_where(METHOD_LAYOUT, c, node, false);
    RUN_UNTIL(view_newest(cluster_core(c))->number == view_newest(cluster_core(a))->number);
    cluster_run_ms(DETECT_MS);
    return reads(a, "new");
}

/* All have caught up, but do not know that of each other. Then only A and C accept a put. That is
 * a quorum of the old layout, and no catch-up will carry it into the new one. */
static bool a_get_returns_only_what_both_layouts_have(void)
{
    start();
    cluster_lose(METHOD_HOLDING, true);
    for (unsigned node = 0; node < 4; node++) {
        allow_source(b, node);
        allow_source(d, node);
    }
    begin_decommission(c, a);
    cluster_run_ms(DETECT_MS);
    assert_true(is_caught_up(b) && is_caught_up(d) && is_rebalancing(a));
    freeze_replicas();
    cluster_lose_where(METHOD_PUT, a, b, true);
    cluster_lose_where(METHOD_PUT, a, d, true);
    put_without_quorum(a, "new");
    assert_true(stores(c, "new"));
    cluster_lose_where(METHOD_PUT, a, b, false);
    cluster_lose_where(METHOD_PUT, a, d, false);
    assert_true(reads(a, "new"));
    cluster_lose(METHOD_HOLDING, false);
    cluster_kill(a);
    RUN_UNTIL(!is_rebalancing(b));
    return reads(b, "new");
}

/* A and C have a put, which D would copy. But D has promised a higher ballot to a round that did
 * not finish. If D skipped the key, B and D would be a quorum without the put. */
static bool a_record_that_a_promise_refuses_is_settled(void)
{
    struct entry entry = {0};
    struct record record;
    start();
    put_missing(a, b, "new");
    begin_decommission(c, a);
    cluster_run_ms(DETECT_MS);
    cluster_lose_where(METHOD_PREPARE, a, b, true);
    cluster_lose_where(METHOD_PREPARE, a, c, true);
    struct toystore_request put = put_request_of(KEY, "never accepted");
    put.exclusive = true;
    put.deadline_ms = SILENT_MS;
    assert_int_not_equal(cluster_call(a, &put)->status, TOYSTORE_OK);
    cluster_run_ms(DETECT_MS);
    cluster_lose_where(METHOD_PREPARE, a, b, false);
    cluster_lose_where(METHOD_PREPARE, a, c, false);
    assert_false(cluster_stored(d, KEY, &entry, &record) || ballot_none(&entry.promised));
    allow_source(a, c);
    allow_source(d, a);
    allow_source(d, c);
    cluster_cut(b, d);
    cluster_cut(a, b);
    RUN_UNTIL(!is_rebalancing(d));
    freeze_replicas();
    cluster_kill(a);
    cluster_heal();
    cluster_run_ms(DETECT_MS);
    return reads(d, "new");
}

/* D has been a replica once before, so its old data is only a starting point. It accepts a put
 * together with A before it has caught up. In the next layout it copies from B first. */
static bool a_new_replica_keeps_what_it_accepted_in_the_previous_layout(void)
{
    start();
    assert_int_not_equal(view_partition(cluster_core(d), 0)->held.layout, 0);
    allow_source(a, b);
    allow_source(b, a);
    begin_decommission(c, a);
    RUN_UNTIL(!is_rebalancing(a));
    cluster_run_ms(DETECT_MS);
    freeze_replicas();
    assert_false(is_caught_up(d));
    put_missing(a, b, "new");
    cluster_kill(b);
    cluster_restart_weight(b, 101);
    RUN_UNTIL(is_rebalancing(d));
    cluster_kill(a);
    allow_source(d, b);
    cluster_run_ms(3 * REPAIR_MS);
    return reads(b, "new");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_replica_that_stays_catches_up_too, hold_unasked),
        RULE_TEST(a_source_records_the_era_before_it_serves, give_unnoted),
        RULE_TEST(a_get_returns_only_what_both_layouts_have, chosen_one_layout),
        RULE_TEST(a_record_that_a_promise_refuses_is_settled, move_drops),
        RULE_TEST(a_new_replica_keeps_what_it_accepted_in_the_previous_layout, hold_forgets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
