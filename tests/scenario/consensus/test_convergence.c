/* Hinted handoff and anti-entropy make the replicas equal without any get
 * (protocol/sloppy-quorum.md#hints, protocol/anti-entropy.md#comparing-roots). */
#include "key.h"

/* Only the fallback nodes have the put. The replicas return, and lose all hints for `lost_ms`.
 * Comparisons are lost throughout, or the fallback nodes would also hand the put over as they do
 * after a layout change (move_give.c). */
static bool sloppy_put_reaches_replicas(unsigned lost_ms)
{
    struct roles roles = start_cluster(5);
    for (unsigned i = 0; i < 3; i++)
        cluster_kill(roles.replicas[i]);
    cluster_run_ms(DETECT_MS);
    assert_int_equal(cluster_put(roles.fallbacks[0], KEY, "sloppy"), TOYSTORE_OK);
    cluster_kill(roles.fallbacks[0]); /* its session would repeat the put (coord_own.c) */
    cluster_restart(roles.fallbacks[0]);
    lose_repairs(true);
    for (unsigned i = 0; i < 3; i++)
        cluster_restart(roles.replicas[i]);
    cluster_run_ms(lost_ms);
    cluster_lose(METHOD_TRANSFER, false);
    cluster_run_ms(SYNC_TIMEOUT_MS + REPAIR_MS);
    const struct toystore_result *result = quorum_get(roles.replicas[0]);
    if (result->status == TOYSTORE_NOT_FOUND)
        return false;
    assert_true(shows(result, "sloppy"));
    return true;
}

static bool fallback_nodes_hand_off_a_sloppy_put(void)
{
    return sloppy_put_reaches_replicas(0);
}

static bool a_hint_is_sent_until_it_is_acknowledged(void)
{
    return sloppy_put_reaches_replicas(DETECT_MS);
}

/* The leader dies before it has stored a hint for the lost accept. */
static bool anti_entropy_copies_a_put_that_has_no_hint(void)
{
    struct roles roles = start_cluster(3);
    unsigned leader = roles.replicas[0], stale = roles.replicas[2];
    cluster_lose_where(METHOD_PUT, leader, stale, true);
    put_value(leader, "missed");
    cluster_kill(leader);
    assert_false(stores(stale, "missed"));
    cluster_run_ms(REPAIR_MS);
    return stores(stale, "missed");
}

/* Starts a cluster without snapshots, whose sealing would settle the key as well. */
static struct roles start_without_history(void)
{
    cluster_keeps_past(false);
    struct roles roles = start_cluster(3);
    cluster_keeps_past(true);
    put_value(roles.replicas[0], "old");
    cluster_run_ms(DETECT_MS); /* a replica leads only after its first comparison */
    return roles;
}

static bool all_replicas_store(const char *value)
{
    return stores(0, value) && stores(1, value) && stores(2, value);
}

/* Only the leader accepts a put. The others then promise its successor a higher ballot, so they
 * refuse copies of that put. */
static bool anti_entropy_settles_a_refused_register(void)
{
    struct roles roles = start_without_history();
    accept_alone(roles.replicas[0], "new");
    cluster_kill(roles.replicas[0]); /* before it stores hints */
    lose_repairs(false);
    cluster_run_ms(DETECT_MS);
    assert_true(leads_key(roles.replicas[1]));
    cluster_restart(roles.replicas[0]);
    cluster_run_ms(REPAIR_MS);
    return all_replicas_store("new") || all_replicas_store("old");
}

static bool hinted_handoff_settles_a_refused_register(void)
{
    struct roles roles = start_without_history();
    unsigned leader = roles.replicas[0];
    accept_alone(leader, "new");
    cluster_cut(leader, roles.replicas[1]);
    cluster_cut(leader, roles.replicas[2]);
    cluster_run_ms(DETECT_MS);
    assert_true(leads_key(roles.replicas[1]));
    cluster_lose(METHOD_TRANSFER, false); /* comparisons stay lost */
    cluster_heal();
    cluster_run_ms(REPAIR_MS);
    return all_replicas_store("new") || all_replicas_store("old");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(fallback_nodes_hand_off_a_sloppy_put, no_repair),
        RULE_TEST(a_hint_is_sent_until_it_is_acknowledged, hint_early),
        RULE_TEST(anti_entropy_copies_a_put_that_has_no_hint, no_repair),
        RULE_TEST(anti_entropy_settles_a_refused_register, refused_left),
        RULE_TEST(hinted_handoff_settles_a_refused_register, refused_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
