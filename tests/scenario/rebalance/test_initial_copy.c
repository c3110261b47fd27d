/* A new replica takes its partitions in large batches (protocol/rebalancing.md#the-initial-copy),
 * and behind the clients (protocol/pacing.md#the-pacer). */
#include "steps.h"

#include "core/move/move.h"
#include "core/replica/tree.h"

#include <stdio.h>

enum { KEYS = 4000, VALUE_SIZE = 1000, PAGES_MAX = 16 };

static void put_keys(unsigned node, unsigned count)
{
    char key[16], value[VALUE_SIZE + 1] = {0};
    memset(value, 'v', VALUE_SIZE);
    for (unsigned i = 0; i < count; i++) {
        snprintf(key, sizeof key, "k%u", i);
        assert_int_equal(cluster_put(node, key, value), TOYSTORE_OK);
    }
    cluster_run_ms(DETECT_MS);
    cluster_sent(METHOD_COPY);
    cluster_sent(METHOD_FETCH);
}

static uint64_t key_count(unsigned node)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < view_partition_count(cluster_core(node)); i++)
        count += tree_key_count(cluster_core(node), i);
    return count;
}

static bool has_caught_up(unsigned node)
{
    struct core *core = cluster_core(node);
    if (view_newest(core) == NULL || layout_find(view_newest(core), core->id) == NULL)
        return false;
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (view_owner(core, i, core->id) && !view_holds(core, i))
            return false;
    return true;
}

/* A comparison would fetch the few keys of each leaf with a request of their own. */
static void assert_copied_in_batches(unsigned node)
{
    RUN_UNTIL(has_caught_up(node));
    assert_in_range(cluster_sent(METHOD_COPY), 1, PAGES_MAX);
    assert_in_range(cluster_sent(METHOD_FETCH), 0, 8);
}

static void a_join_needs_few_requests(void **state)
{
    (void)state;
    cluster_start(1);
    put_keys(0, KEYS);
    unsigned node = cluster_begin();
    assert_copied_in_batches(node);
    assert_int_equal(key_count(node), key_count(0));
}

/* The two other replicas finish the rebalance at once, and then find that their trees differ. */
static void anti_entropy_leaves_a_new_replica_alone(void **state)
{
    (void)state;
    cluster_start(2);
    put_keys(0, 200);
    cluster_lose(METHOD_COPY, true);
    unsigned node = cluster_begin();
    cluster_run_ms(2 * REPAIR_MS);
    assert_false(is_rebalancing(0));
    assert_in_range(key_count(node), 0, 10);
    cluster_lose(METHOD_COPY, false);
    assert_copied_in_batches(node);
}

/* With one node down, only the new replica could make a leader's majority. */
static void a_new_replica_follows_no_leader_before_it_has_caught_up(void **state)
{
    (void)state;
    cluster_start(2);
    put_keys(0, 200);
    cluster_lose(METHOD_COPY, true);
    unsigned node = cluster_begin();
    cluster_run_ms(DETECT_MS);
    assert_false(is_rebalancing(0));
    cluster_kill(1);
    cluster_run_ms(2 * REPAIR_MS);
    for (uint32_t i = 0; i < view_partition_count(cluster_core(node)); i++)
        assert_true(ballot_none(&view_partition(cluster_core(node), i)->promised));
    put_value(0, "without a leader");
}

static void weigh_little(unsigned node, struct core_config *config)
{
    if (node == 3)
        config->weight = 1;
}

/* The source looks the records up, instead of reading all. */
static void so_does_a_small_share(void **state)
{
    (void)state;
    cluster_partitions(256);
    cluster_configure(weigh_little);
    cluster_start(3);
    put_keys(0, KEYS);
    unsigned node = cluster_begin();
    assert_copied_in_batches(node);
    assert_in_range(key_count(node), 20, KEYS / 17);
}

/* The restart leaves a promise to a new leader, which is above the ballots of all records. */
static void a_partition_that_returns_needs_no_rounds(void **state)
{
    (void)state;
    cluster_start(3);
    put_keys(0, KEYS);
    cluster_end(0);
    cluster_run_ms(DETECT_MS);
    cluster_restart(0);
    cluster_run_ms(REPAIR_MS);
    unsigned node = cluster_join();
    RUN_UNTIL(key_count(0) + key_count(1) + key_count(2) + key_count(node) < 3 * KEYS + 100);
    cluster_sent(METHOD_PREPARE);
    begin_decommission(node, 0);
    RUN_UNTIL(has_caught_up(0) && has_caught_up(1) && has_caught_up(2));
    assert_in_range(cluster_sent(METHOD_PREPARE), 0, 100);
}

static unsigned interrupt_join(unsigned nodes)
{
    cluster_start(nodes);
    put_keys(0, KEYS);
    cluster_far(nodes, 5000);
    unsigned node = cluster_begin();
    RUN_UNTIL(key_count(node) > KEYS * 3 / 5);
    assert_false(has_caught_up(node));
    return node;
}

static void assert_rest_is_copied(unsigned node)
{
    cluster_received_bytes(node);
    assert_copied_in_batches(node);
    assert_true(cluster_received_bytes(node) < (size_t)KEYS * VALUE_SIZE * 3 / 4);
}

static void assert_has_its_keys(unsigned node)
{
    RUN_UNTIL(has_caught_up(node) && !is_rebalancing(node));
    for (unsigned i = 0; i < KEYS; i++) {
        char key[16];
        struct entry entry;
        struct record record;
        snprintf(key, sizeof key, "k%u", i);
        struct core *core = cluster_core(node);
        if (view_owner(core, view_partition_of(core, slice_str(key)), core->id))
            assert_true(cluster_stored(node, key, &entry, &record) && record.has_register);
    }
}

static void it_resumes_after_a_crash_of_the_receiver(void **state)
{
    (void)state;
    unsigned node = interrupt_join(1);
    cluster_kill(node);
    cluster_restart(node);
    assert_rest_is_copied(node);
    assert_int_equal(key_count(node), key_count(0));
}

static void it_resumes_after_a_power_cut(void **state)
{
    (void)state;
    unsigned node = interrupt_join(2);
    cluster_power_cut(node);
    cluster_restart(node);
    assert_has_its_keys(node);
}

/* The image has an earlier position, and lacks the records behind it. */
static void a_receiver_that_is_rolled_back_gets_everything(void **state)
{
    (void)state;
    unsigned node = interrupt_join(2);
    cluster_take_image(node);
    RUN_UNTIL(key_count(node) > KEYS * 9 / 10);
    cluster_kill(node);
    cluster_restore_image(node);
    cluster_restart_machine(node);
    assert_has_its_keys(node);
}

static void it_resumes_after_a_crash_of_the_source(void **state)
{
    (void)state;
    unsigned node = interrupt_join(1);
    cluster_kill(0);
    cluster_run_ms(REPAIR_MS);
    cluster_restart(0);
    assert_rest_is_copied(node);
    assert_int_equal(key_count(node), key_count(0));
}

static void a_catch_up_follows_a_copy_that_keeps_failing(void **state)
{
    (void)state;
    cluster_start(1);
    put_keys(0, 100);
    cluster_lose(METHOD_COPY, true);
    unsigned node = cluster_begin();
    cluster_run_ms(6 * TELL_TIMEOUT_MS);
    assert_true(has_caught_up(node));
    assert_int_equal(key_count(node), key_count(0));
}

/* Only A has the value, and nobody has been told of it. Had D kept A's copy as its own, the two
 * would look like a majority. */
static void a_copy_is_no_acceptance(void **state)
{
    (void)state;
    cluster_partitions(1);
    struct roles roles = start_cluster(4);
    unsigned a = roles.replicas[0], b = roles.replicas[1], c = roles.replicas[2];
    unsigned d = roles.fallbacks[0];
    put_keys(a, 10);
    put_value(a, "old");
    cluster_run_ms(DETECT_MS);
    freeze_replicas();
    cluster_lose(METHOD_PUT, true);
    struct toystore_request put = put_request_of(KEY, "unchosen");
    put.exclusive = true;
    assert_int_not_equal(cluster_call(a, &put)->status, TOYSTORE_OK);
    cluster_lose(METHOD_PUT, false);
    cluster_lose_where(METHOD_COPY, d, a, false);
    cluster_cut(d, b);
    cluster_cut(d, c);
    begin_decommission(c, a);
    RUN_UNTIL(stores(d, "unchosen"));
    assert_false(is_caught_up(d));
    cluster_kill(a);
    cluster_heal();
    allow_source(d, b);
    allow_source(d, c);
    RUN_UNTIL(is_caught_up(d));
    assert_true(stores(d, "old"));
}

/* ---- pacing ---- */

enum { STEP_US = 100, SYNC_MS = 50 };

static bool client_runs;

/* The client always waits for a sync, so the nodes are busy with it, but need little CPU time. */
static void client_on_result(void *arg, const struct toystore_result *result)
{
    struct toystore_request put = put_request_of("written", "by the client");
    put.durable = true;
    assert_int_equal(result->status, TOYSTORE_OK);
    if (client_runs)
        cluster_submit(0, &put, client_on_result, arg);
}

/* Returns how long a third node takes to copy records. All nodes share one processor. */
static uint64_t copy_duration_us(bool has_client, bool has_lost_copy)
{
    cluster_start(has_lost_copy ? 3 : 2);
    put_keys(0, KEYS);
    if (has_lost_copy) {
        node_id lost = cluster_id(2);
        cluster_kill(2);
        cluster_run_ms(DETECT_MS);
        assert_int_equal(cluster_change(0, "remove", lost, true, false), TOYSTORE_OK);
    }
    cluster_busy(STEP_US);
    client_runs = has_client;
    client_on_result(NULL, &(struct toystore_result){.status = TOYSTORE_OK});
    unsigned node = cluster_begin();
    for (unsigned i = 0; i <= node; i++)
        cluster_disk(i, SYNC_MS);
    RUN_UNTIL(move_records_taken(cluster_core(node)) > KEYS / 3);
    uint64_t began_us = cluster_now_us();
    RUN_UNTIL(move_records_taken(cluster_core(node)) > KEYS * 2 / 3);
    uint64_t took_us = cluster_now_us() - began_us;
    client_runs = false;
    cluster_busy(0);
    cluster_run_ms(DETECT_MS);
    cluster_stop();
    return took_us;
}

static void a_copy_yields_to_clients_and_less_so_for_a_lost_copy(void **state)
{
    (void)state;
    uint64_t alone_us = copy_duration_us(false, false);
    uint64_t moving_us = copy_duration_us(true, false);
    uint64_t restoring_us = copy_duration_us(true, true);
    assert_in_range(moving_us, 4 * alone_us, 15 * alone_us);
    assert_in_range(restoring_us, 2 * alone_us, moving_us * 3 / 4);
}

/* An idle cluster's own requests must not slow background work down. */
static void housekeeping_is_no_client(void **state)
{
    (void)state;
    cluster_keeps_past(true);
    cluster_start(3);
    cluster_join_client();
    put_value(0, "value");
    assert_true(cluster_core(0)->pacer.clients_until_us > cluster_now_us());
    cluster_run_ms(180000);
    for (unsigned node = 0; node < 3; node++)
        assert_true(cluster_core(node)->pacer.clients_until_us + 170000000 < cluster_now_us());
}

static int stop(void **state)
{
    (void)state;
    cluster_stop();
    cluster_partitions(16);
    cluster_configure(NULL);
    cluster_busy(0);
    cluster_keeps_past(false);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_join_needs_few_requests, stop),
        cmocka_unit_test_teardown(anti_entropy_leaves_a_new_replica_alone, stop),
        cmocka_unit_test_teardown(a_new_replica_follows_no_leader_before_it_has_caught_up, stop),
        cmocka_unit_test_teardown(so_does_a_small_share, stop),
        cmocka_unit_test_teardown(a_partition_that_returns_needs_no_rounds, stop),
        cmocka_unit_test_teardown(it_resumes_after_a_crash_of_the_receiver, stop),
        cmocka_unit_test_teardown(it_resumes_after_a_power_cut, stop),
        cmocka_unit_test_teardown(a_receiver_that_is_rolled_back_gets_everything, stop),
        cmocka_unit_test_teardown(it_resumes_after_a_crash_of_the_source, stop),
        cmocka_unit_test_teardown(a_catch_up_follows_a_copy_that_keeps_failing, stop),
        cmocka_unit_test_teardown(a_copy_is_no_acceptance, stop),
        cmocka_unit_test_teardown(a_copy_yields_to_clients_and_less_so_for_a_lost_copy, stop),
        cmocka_unit_test_teardown(housekeeping_is_no_client, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
