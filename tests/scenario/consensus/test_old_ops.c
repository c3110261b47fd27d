/* A register forgets the ops of its chain after a collection, and those of all but the last
 * RECENT_MAX sessions. An op that it may have forgotten is never applied
 * (protocol/exclusive-put.md#retries). */
#include "key.h"

static void delete_key(unsigned node)
{
    struct toystore_request request = {
        .type = TOYSTORE_PUT, .key = bytes_text(KEY), .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(node, &request)->status, TOYSTORE_OK);
}

static bool a_retry_does_not_bring_back_a_collected_key(void)
{
    struct entry entry;
    struct record record;
    cluster_keeps_past(false); /* snapshots would keep the tombstone */
    struct roles roles = start_cluster(3);
    cluster_keeps_past(true);
    struct toystore_request retry = put_request_of(KEY, "deleted");
    retry.op = put_value(roles.replicas[1], "deleted");
    retry.retry = true;
    delete_key(roles.replicas[0]);
    for (unsigned node = 0; node < 3; node++)
        cluster_core(node)->config.collect_min = 1;
    cluster_run_ms(REPAIR_MS);
    for (unsigned node = 0; node < 3; node++)
        assert_false(cluster_stored(node, KEY, &entry, &record));

    enum toystore_status status = cluster_call(roles.replicas[1], &retry)->status;
    if (shows(quorum_get(roles.replicas[0]), "deleted"))
        return false;
    assert_int_equal(status, TOYSTORE_INDETERMINATE);
    return true;
}

/* The request to the leader is delayed, and the next coordinator answers CONFLICT. When the request
 * arrives, the key is absent and the register has evicted the recorded refusal. */
static bool a_delayed_request_does_not_apply_a_refused_put(void)
{
    enum { DELAY_MS = 3000 };
    struct roles roles = start_cluster(3);
    unsigned leader = roles.replicas[0], caller = roles.replicas[2];
    put_value(leader, "existing");
    cluster_slow(METHOD_FORWARD, caller, leader, DELAY_MS);
    uint64_t arrival_us = cluster_now_us() + 1000ULL * DELAY_MS;
    struct toystore_request create = put_request_of(KEY, "refused");
    create.condition = TOYSTORE_IF_ABSENT;
    assert_int_equal(cluster_call(caller, &create)->status, TOYSTORE_CONFLICT);

    for (unsigned i = 0; i < RECENT_MAX; i++) {
        struct toystore_request put = put_request_of(KEY, "from another session");
        put.op = (struct toystore_op){.session = {1, (uint8_t)i}, .sequence = 1};
        assert_int_equal(cluster_call(leader, &put)->status, TOYSTORE_OK);
    }
    delete_key(leader);
    assert_true(cluster_now_us() < arrival_us);
    cluster_run_ms(DELAY_MS);
    return !shows(quorum_get(leader), "refused");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_retry_does_not_bring_back_a_collected_key, floor_ignored),
        RULE_TEST(a_delayed_request_does_not_apply_a_refused_put, floor_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
