/* Commits that are not fsynced: a power cut takes them, and a failed sync leaves them in the store
 * (protocol/replica-operations.md#durability-of-promises, protocol/recovery.md#lost-state). */
#include "key.h"
#include "rules/key.h"

static enum toystore_status put_durably(unsigned node, const char *key, const char *value)
{
    struct toystore_request put = put_request_of(key, value);
    put.durable = put.exclusive = true;
    return cluster_call(node, &put)->status;
}

static bool survives_power_cut_of_all_nodes(const char *value)
{
    for (unsigned node = 0; node < 3; node++)
        cluster_power_cut(node);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    cluster_run_ms(REPAIR_MS);
    const struct toystore_result *result = quorum_get(0);
    if (result->status == TOYSTORE_NOT_FOUND)
        return false;
    assert_true(shows(result, value));
    return true;
}

static bool a_durable_put_survives_a_power_cut(void)
{
    struct roles roles = start_cluster(3);
    assert_int_equal(put_durably(roles.replicas[0], KEY, "durable"), TOYSTORE_OK);
    return survives_power_cut_of_all_nodes("durable");
}

/* All replicas accept the put, and their syncs fail. The retry finds the put chosen. */
static bool a_retried_durable_put_survives_a_power_cut(void)
{
    struct roles roles = start_cluster(3);
    struct toystore_request put = put_request_of(KEY, "durable");
    put.durable = put.exclusive = true;
    for (unsigned node = 0; node < 3; node++)
        cluster_fail_syncs(node, true);
    cluster_ask(roles.replicas[0], &put);
    cluster_run_ms(ARRIVE_MS);
    for (unsigned node = 0; node < 3; node++) {
        assert_true(stores(node, "durable"));
        cluster_fail_syncs(node, false);
    }
    assert_int_equal(cluster_answer()->status, TOYSTORE_OK);
    return survives_power_cut_of_all_nodes("durable");
}

/* A sloppy put that is not durable has replaced the put, and the key has no register to sync. */
static bool a_retried_durable_put_is_not_acknowledged_for_its_unsynced_successor(void)
{
    struct entry entry;
    struct record record;
    cluster_speak(5); /* in version 6, the key soon gets a register for its snapshots */
    struct roles roles = start_cluster(5);
    for (unsigned i = 1; i < 3; i++)
        cluster_kill(roles.replicas[i]);
    cluster_run_ms(DETECT_MS);
    struct toystore_request put = put_request_of(KEY, "replaced");
    put.op = cluster_call(roles.fallbacks[0], &put)->op;
    assert_int_equal(cluster_put(roles.fallbacks[1], KEY, "successor"), TOYSTORE_OK);
    for (unsigned i = 1; i < 3; i++)
        cluster_restart(roles.replicas[i]);
    cluster_speak(0);
    cluster_run_ms(REPAIR_MS);
    assert_true(cluster_stored(roles.replicas[0], KEY, &entry, &record) && !record.has_register);
    put.retry = true;
    assert_int_equal(cluster_call(roles.fallbacks[0], &put)->status, TOYSTORE_OK);
    put.durable = true;
    return cluster_call(roles.fallbacks[0], &put)->status == TOYSTORE_INDETERMINATE;
}

/* Two replicas acknowledge a put. One loses it in a power cut, and the other is down. */
static bool a_replica_that_lost_an_accept_counts_in_no_quorum(void)
{
    struct roles roles = start_cluster(3);
    unsigned leader = roles.replicas[0], forgetful = roles.replicas[1], stale = roles.replicas[2];
    assert_int_equal(put_durably(leader, KEY, "old"), TOYSTORE_OK);
    cluster_lose_where(METHOD_PUT, leader, stale, true);
    put_value(leader, "new");
    cluster_kill(leader);
    cluster_lose_where(METHOD_PUT, leader, stale, false);
    cluster_power_cut(forgetful);
    assert_true(stores(forgetful, "old"));
    cluster_restart(forgetful);
    cluster_run_ms(DETECT_MS);
    const struct toystore_result *result = quorum_get(stale);
    if (shows(result, "old"))
        return false;
    assert_int_equal(result->status, TOYSTORE_UNAVAILABLE);
    cluster_restart(leader);
    cluster_run_ms(REPAIR_MS);
    assert_true(shows(quorum_get(stale), "new"));
    return true;
}

/* IO would tell the caller that the put has left no trace. */
static bool failed_sync_is_indeterminate(const char *key)
{
    cluster_start(1);
    cluster_fail_syncs(0, true);
    enum toystore_status status = put_durably(0, key, "unsynced");
    cluster_fail_syncs(0, false);
    assert_true(shows(cluster_get(0, key), "unsynced"));
    assert_int_not_equal(status, TOYSTORE_OK);
    return status == TOYSTORE_INDETERMINATE;
}

static bool a_put_whose_separate_sync_fails_is_indeterminate(void)
{
    return failed_sync_is_indeterminate(KEY);
}

/* The coordinator syncs such a key together with its own accept. */
static bool a_put_whose_synced_commit_fails_is_indeterminate(void)
{
    return failed_sync_is_indeterminate(KEY_SESSIONS "unused");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_durable_put_survives_a_power_cut, durable_unsynced),
        RULE_TEST(a_retried_durable_put_survives_a_power_cut, retry_unsynced),
        RULE_TEST(a_retried_durable_put_is_not_acknowledged_for_its_unsynced_successor,
                  retry_unsynced),
        RULE_TEST(a_replica_that_lost_an_accept_counts_in_no_quorum, never_mute),
        RULE_TEST(a_put_whose_separate_sync_fails_is_indeterminate, written_undone),
        RULE_TEST(a_put_whose_synced_commit_fails_is_indeterminate, written_undone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
