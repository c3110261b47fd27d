/* After a tombstone collection, a member learns the views of all partitions from a few STALE
 * replies, and so sends each further put once (protocol/terms.md#learning-epochs). */
#include <stdio.h>

#include "../cluster.h"

#include "core/view/view.h"

enum { PARTITIONS = 64, KEYS = 6 * PARTITIONS, WAIT_MS = 120000 };

static unsigned nodes, next_name;

static void start(unsigned count)
{
    nodes = count;
    cluster_partitions(PARTITIONS);
    cluster_start(nodes);
}

static int teardown(void **state)
{
    (void)state;
    cluster_stop();
    cluster_speak(0);
    return 0;
}

static unsigned join_client(void)
{
    unsigned client = cluster_join_client();
    cluster_run_ms(3000);
    return client;
}

/* Whether every replica has collected each of its partitions in `epoch`. */
static bool is_collected(uint32_t epoch)
{
    for (unsigned node = 0; node < nodes; node++)
        for (uint32_t partition = 0; partition < PARTITIONS; partition++)
            if (view_owner(cluster_core(node), partition, cluster_id(node)) &&
                view_of(cluster_core(node), partition).collected.epoch < epoch)
                return false;
    return true;
}

/* Leaves tombstones in all partitions, and has them collected. */
static void collect(void)
{
    char key[24];
    uint32_t epoch = view_of(cluster_core(0), 0).epoch + 1;
    for (unsigned i = 0; i < 2 * KEYS; i++) {
        snprintf(key, sizeof key, "gone%u", i);
        struct toystore_request request = put_request_of(key, "");
        request.change = TOYSTORE_DELETE;
        assert_int_equal(cluster_call(0, &request)->status, TOYSTORE_OK);
    }
    uint32_t usual = cluster_core(0)->config.collect_min;
    for (unsigned node = 0; node < nodes; node++)
        cluster_core(node)->config.collect_min = 1;
    for (unsigned ms = 0; !is_collected(epoch); ms += 100) {
        assert_true(ms < WAIT_MS);
        cluster_run_ms(100);
    }
    for (unsigned node = 0; node < nodes; node++)
        cluster_core(node)->config.collect_min = usual;
    cluster_run_ms(3000);
}

/* Puts KEYS new keys, and returns how often the node has found its view outdated. */
static unsigned stale_puts(unsigned node)
{
    char key[24];
    cluster_logged(node, "-> STALE");
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "new%u", next_name++);
        assert_int_equal(cluster_put(node, key, "x"), TOYSTORE_OK);
    }
    return cluster_logged(node, "-> STALE");
}

static void new_client_asks_once(void **state)
{
    (void)state;
    start(3);
    collect();
    cluster_sent(METHOD_EPOCHS);
    assert_in_range(stale_puts(join_client()), 0, 1);
    assert_int_equal(cluster_sent(METHOD_EPOCHS), 1);
}

static void running_client_asks_once_for_each_collection(void **state)
{
    (void)state;
    start(3);
    unsigned client = join_client();
    assert_int_equal(stale_puts(client), 0);
    assert_int_equal(cluster_sent(METHOD_EPOCHS), 0);
    for (unsigned round = 0; round < 2; round++) {
        collect();
        assert_in_range(stale_puts(client), 0, 1);
        assert_int_equal(cluster_sent(METHOD_EPOCHS), 1);
    }
}

/* A storage node is not notified of collections in the partitions that it does not replicate. */
static void each_replica_is_asked_at_most_once(void **state)
{
    (void)state;
    start(7);
    collect();
    assert_in_range(stale_puts(join_client()), 1, nodes);
    assert_in_range(stale_puts(nodes - 1), 1, nodes);
}

static void lost_request_is_repeated_after_the_next_stale_reply(void **state)
{
    (void)state;
    start(3);
    unsigned client = join_client();
    collect();
    cluster_lose(METHOD_EPOCHS, true);
    assert_int_equal(cluster_put(client, "first", "x"), TOYSTORE_OK);
    cluster_run_ms(3000);
    cluster_lose(METHOD_EPOCHS, false);
    assert_int_equal(stale_puts(client), 1);
}

static void older_members_are_not_asked(void **state)
{
    (void)state;
    cluster_speak(8);
    start(3);
    collect();
    assert_in_range(stale_puts(join_client()), PARTITIONS / 2, PARTITIONS);
    assert_int_equal(cluster_sent(METHOD_EPOCHS), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, teardown)
    const struct CMUnitTest tests[] = {TEST(new_client_asks_once),
                                       TEST(running_client_asks_once_for_each_collection),
                                       TEST(each_replica_is_asked_at_most_once),
                                       TEST(lost_request_is_repeated_after_the_next_stale_reply),
                                       TEST(older_members_are_not_asked)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
