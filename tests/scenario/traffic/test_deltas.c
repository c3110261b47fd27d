/* Requests as deltas (protocol/exclusive-put.md#deltas): they save bytes, and a receiver that lacks
 * the base still gets the right value. */
#include "../rule.h"

#include "base/prng.h"

#define KEY "file"

enum { VALUE_SIZE = 20000, CHANGE_SIZE = 100 };

static struct prng prng;
static uint8_t value[VALUE_SIZE];
static struct toystore_op version;
static unsigned owners[CLUSTER_MAX], client;

/* Changes a few bytes of the value, and puts it over the last version. */
static enum toystore_status change(void)
{
    prng_bytes(&prng, value + prng_below(&prng, VALUE_SIZE - CHANGE_SIZE), CHANGE_SIZE);
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = bytes_text(KEY),
                                   .kind = TOYSTORE_FILE,
                                   .value = {value, sizeof value},
                                   .exclusive = true,
                                   .condition = TOYSTORE_IF_MATCH,
                                   .match = &version,
                                   .match_count = version.sequence != 0};
    const struct toystore_result *result = cluster_call(client, &put);
    version = result->op;
    return result->status;
}

static bool is_stored_at(unsigned node)
{
    struct entry entry;
    struct record record;
    return cluster_stored(node, KEY, &entry, &record) &&
           slice_equal(record.reg.version.value, slice_of(value, sizeof value));
}

/* Starts a cluster whose client has replaced the value once, and resets the counters. */
static void start(void)
{
    prng_seed(&prng, 1);
    prng_bytes(&prng, value, sizeof value);
    version = (struct toystore_op){0};
    cluster_start(3);
    client = cluster_join_client();
    cluster_run_ms(3000);
    cluster_owners(KEY, owners);
    assert_int_equal(change(), TOYSTORE_OK);
    assert_int_equal(change(), TOYSTORE_OK);
    cluster_run_ms(10);
    cluster_traffic_bytes();
    cluster_sent(METHOD_DELTA);
    cluster_sent(METHOD_PUT);
}

static void miss_one_change(unsigned replica)
{
    cluster_lose_comparing(true);
    cluster_slow(METHOD_PUT, owners[0], replica, 60000);
    assert_int_equal(change(), TOYSTORE_OK);
    cluster_slow(METHOD_PUT, owners[0], replica, 0);
    assert_false(is_stored_at(replica));
}

static void a_small_change_sends_little(void **state)
{
    (void)state;
    start();
    assert_int_equal(change(), TOYSTORE_OK);
    cluster_run_ms(10);
    assert_int_equal(cluster_sent(METHOD_DELTA), 3);
    assert_in_range(cluster_traffic_bytes(), 3 * CHANGE_SIZE, 3000);
    for (unsigned i = 0; i < 3; i++)
        assert_true(is_stored_at(owners[i]));
    cluster_stop();
}

static void an_older_member_gets_no_delta(void **state)
{
    (void)state;
    cluster_speak(PROTOCOL_DELTAS - 1);
    start();
    cluster_speak(0);
    assert_int_equal(change(), TOYSTORE_OK);
    assert_int_equal(cluster_sent(METHOD_DELTA), 0);
    cluster_stop();
}

static void a_corrupt_base_does_not_fail_the_put(void **state)
{
    (void)state;
    start();
    cluster_corrupt(owners[0], KEY);
    assert_int_equal(change(), TOYSTORE_OK);
    cluster_run_ms(5000);
    for (unsigned i = 0; i < 3; i++)
        assert_true(is_stored_at(owners[i]));
    cluster_stop();
}

/* Many puts are under way to it at once, each building on the one before. */
static void a_distant_replica_gets_back_to_deltas(void **state)
{
    (void)state;
    start();
    cluster_far(owners[2], 5000);
    miss_one_change(owners[2]);
    for (unsigned i = 0; i < 60; i++)
        assert_int_equal(change(), TOYSTORE_OK);
    cluster_traffic_bytes();
    for (unsigned i = 0; i < 20; i++)
        assert_int_equal(change(), TOYSTORE_OK);
    assert_in_range(cluster_traffic_bytes(), 0, 20 * 3000);
    cluster_run_ms(20);
    assert_true(is_stored_at(owners[2]));
    cluster_stop();
}

static void deltas_that_arrive_together_find_their_bases(void **state)
{
    (void)state;
    start();
    uint64_t arrival_us = cluster_now_us() + 20000;
    for (unsigned i = 0; i < 8; i++) {
        cluster_far(owners[2], (unsigned)(arrival_us + i - cluster_now_us()));
        assert_int_equal(change(), TOYSTORE_OK);
    }
    cluster_far(owners[2], 0);
    cluster_run_ms(40);
    assert_true(is_stored_at(owners[2]));
    assert_int_equal(cluster_sent(METHOD_PUT), 2 * 8);
    cluster_stop();
}

/* The other follower is paused, so the put depends on the one that lacks the base. */
static bool a_replica_without_the_base_gets_the_whole_record(void)
{
    start();
    miss_one_change(owners[2]);
    cluster_pause(owners[1]);
    uint64_t begun_us = cluster_now_us();
    return change() == TOYSTORE_OK && is_stored_at(owners[2]) &&
           cluster_now_us() - begun_us < 7ULL * CLUSTER_WAY_US;
}

/* The new coordinator has an older version of the same size, to which the steps would apply. */
static bool a_coordinator_with_another_base_puts_the_right_value(void)
{
    start();
    miss_one_change(owners[1]);
    cluster_kill(owners[0]);
    return change() == TOYSTORE_OK && is_stored_at(owners[1]) && is_stored_at(owners[2]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_change_sends_little),
        cmocka_unit_test(an_older_member_gets_no_delta),
        cmocka_unit_test(a_corrupt_base_does_not_fail_the_put),
        cmocka_unit_test(a_distant_replica_gets_back_to_deltas),
        cmocka_unit_test(deltas_that_arrive_together_find_their_bases),
        RULE_TEST(a_replica_without_the_base_gets_the_whole_record, delta_unrepeated),
        RULE_TEST(a_coordinator_with_another_base_puts_the_right_value, delta_unchecked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
