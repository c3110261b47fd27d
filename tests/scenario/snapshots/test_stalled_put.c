/* A put whose first coordinator stalls is sent to a second one. If the partition's era has advanced
 * meanwhile, the second one refuses the op as too old. The put must succeed all the same, and must
 * never be applied twice (protocol/exclusive-put.md#retries). */
#include "../rule.h"

#include "core/view/view.h"

enum { NODES = 3, DEADLINE_MS = 10000, CLUSTER_WAIT_MS = 20000 };

static unsigned owners[CLUSTER_MAX], client;

static void start_cluster(void)
{
    cluster_partitions(1);
    cluster_start(NODES);
    client = cluster_join_client();
    assert_int_equal(cluster_owners("k", owners), NODES);
    for (unsigned i = 0; i < NODES; i++)
        cluster_core(i)->config.collect_min = 1;
    assert_int_equal(cluster_put(client, "other", "connects"), TOYSTORE_OK);
}

static void on_result(void *arg, const struct toystore_result *result)
{
    *(enum toystore_status *)arg = result->status;
}

/* Deletes a key without the client, whose view therefore misses the collection that follows. */
static void delete_and_collect(const char *key)
{
    struct entry entry;
    struct record record;
    struct toystore_request delete = {
        .type = TOYSTORE_PUT, .key = bytes_text(key), .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(owners[1], &delete)->status, TOYSTORE_OK);
    for (unsigned i = 0; i < NODES; i++)
        for (unsigned ms = 0; cluster_stored(i, key, &entry, &record); ms += 10) {
            assert_true(ms < CLUSTER_WAIT_MS);
            cluster_run_ms(10);
        }
}

static struct toystore_request create_request(bool exclusive)
{
    struct toystore_request put = put_request_of("k", "new");
    put.condition = exclusive ? TOYSTORE_IF_ABSENT : TOYSTORE_IF_MATCH;
    put.exclusive = exclusive;
    put.deadline_ms = DEADLINE_MS;
    return put;
}

/* The FORWARD to the first replica takes `stall_ms`; the replica stays a live member. */
static void put_after_collection(struct toystore_request put, unsigned stall_ms)
{
    cluster_slow(METHOD_FORWARD, client, owners[0], stall_ms);
    uint64_t began_us = cluster_now_us();
    cluster_ask(client, &put);
    cluster_run_ms(1);
    cluster_slow(METHOD_FORWARD, client, owners[0], 0);
    assert_int_equal(cluster_answer()->status, TOYSTORE_OK);
    assert_in_range(cluster_now_us() - began_us, 0, 1000ULL * (stall_ms + 500));
    assert_true(shows(cluster_get(owners[2], "k"), "new"));
    cluster_stop();
}

/* The longest stall outlasts the time that a put which may become sloppy gives to a coordinator. */
static void a_create_succeeds_when_the_stall_ends(void **state)
{
    (void)state;
    static const unsigned stalls_ms[] = {500, 1500, 4500};
    for (size_t i = 0; i < 2 * ARRAY_COUNT(stalls_ms); i++) {
        start_cluster();
        delete_and_collect("other");
        put_after_collection(create_request(i % 2 == 0), stalls_ms[i / 2]);
    }
}

/* The key's chain began in an era that the client has not heard of. */
static void a_put_of_an_existing_key_succeeds_when_the_stall_ends(void **state)
{
    (void)state;
    start_cluster();
    delete_and_collect("other");
    assert_int_equal(cluster_put(owners[1], "k", "old"), TOYSTORE_OK);
    struct toystore_request put = put_request_of("k", "new");
    put.exclusive = true;
    put.deadline_ms = DEADLINE_MS;
    put_after_collection(put, 1500);
}

/* A join begins a new era without a collection. The first coordinator never replies. */
static void a_create_succeeds_when_its_coordinator_dies_during_a_join(void **state)
{
    (void)state;
    start_cluster();
    enum toystore_status status = TOYSTORE_TIMEOUT;
    struct toystore_request put = create_request(true);
    cluster_lose(METHOD_FORWARD, true);
    cluster_submit(client, &put, on_result, &status);
    cluster_run_ms(1);
    cluster_lose(METHOD_FORWARD, false);
    cluster_begin();
    while (view_newest(cluster_core(owners[1]))->member_count == NODES) {
        assert_int_equal(status, TOYSTORE_TIMEOUT);
        cluster_run_ms(1);
    }
    cluster_kill(owners[0]);
    cluster_run_ms(3000);
    assert_int_equal(status, TOYSTORE_OK);
    assert_true(shows(cluster_get(owners[2], "k"), "new"));
    cluster_stop();
}

/* The create is applied and its reply is lost. The key is deleted and its tombstone collected.
 * Returns true if the key exists again afterwards. */
static bool a_collected_create_returns(bool exclusive)
{
    start_cluster();
    enum toystore_status status = TOYSTORE_TIMEOUT;
    struct toystore_request put = create_request(exclusive);
    cluster_far(client, 50000);
    cluster_submit(client, &put, on_result, &status);
    cluster_run_ms(75); /* the request has arrived, and its reply has not */
    for (unsigned i = 0; i < NODES; i++)
        cluster_cut(client, i);
    cluster_far(client, 0);
    assert_true(shows(cluster_get(owners[1], "k"), "new"));
    delete_and_collect("k");
    assert_int_equal(status, TOYSTORE_TIMEOUT);
    cluster_heal();
    cluster_run_ms(DEADLINE_MS);
    bool returns = cluster_get(owners[2], "k")->status != TOYSTORE_NOT_FOUND;
    assert_int_equal(status, returns ? TOYSTORE_OK : TOYSTORE_INDETERMINATE);
    cluster_stop();
    return returns;
}

static void a_create_that_was_applied_and_collected_is_not_repeated(void **state)
{
    (void)state;
    assert_false(a_collected_create_returns(false));
}

static bool nor_is_it_repeated_in_a_later_era(void)
{
    return !a_collected_create_returns(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_create_succeeds_when_the_stall_ends),
        cmocka_unit_test(a_put_of_an_existing_key_succeeds_when_the_stall_ends),
        cmocka_unit_test(a_create_succeeds_when_its_coordinator_dies_during_a_join),
        cmocka_unit_test(a_create_that_was_applied_and_collected_is_not_repeated),
        RULE_TEST(nor_is_it_repeated_in_a_later_era, era_advanced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
