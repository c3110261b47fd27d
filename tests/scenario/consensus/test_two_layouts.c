/* A key moves to a node that joins (protocol/terms.md#eras-views-and-ballots,
 * protocol/rebalancing.md#catching-up). With N = 1, the old and the new layout have no replica of
 * the key in common, so no quorum of one intersects a quorum of the other. */
#include <stdio.h>

#include "key.h"

enum { OLD = 0 /* the first node */, OTHER_KEYS = 40 };

static void start_with_one_copy(void)
{
    cluster_copies(1);
    cluster_start(1);
}

static bool has_two_layouts(unsigned node)
{
    return view_oldest(cluster_core(node)) != view_newest(cluster_core(node));
}

/* Starts a node that becomes a replica of the key, and returns its number. It cannot catch up on
 * partitions that have keys. */
static unsigned begin_join(void)
{
    cluster_lose_copying(true);
    unsigned node = cluster_begin();
    cluster_run_ms(6 * TELL_TIMEOUT_MS); /* until it has given up the initial copy */
    assert_true(has_two_layouts(OLD) && has_two_layouts(node));
    assert_true(layout_owns(view_newest(cluster_core(OLD)), key_partition(OLD), cluster_id(node)));
    return node;
}

static bool a_get_reads_the_old_layout_too(void)
{
    start_with_one_copy();
    put_value(OLD, "value");
    const struct toystore_result *result = quorum_get(begin_join());
    if (result->status == TOYSTORE_NOT_FOUND)
        return false;
    assert_true(shows(result, "value"));
    return true;
}

/* The new replica catches up on the key's partition, which is empty, but not on the others. Then
 * all replicas of the old layout accept a put that the new replica misses. A get returns the put,
 * and the join finishes. */
static bool put_that_was_read_survives_join(unsigned coordinator)
{
    char other[16];
    for (unsigned i = 0; i < OTHER_KEYS; i++) {
        snprintf(other, sizeof other, "other%u", i);
        if (view_partition_of(cluster_core(OLD), slice_str(other)) != key_partition(OLD))
            assert_int_equal(cluster_put(OLD, other, "delays the join"), TOYSTORE_OK);
    }
    unsigned joined = begin_join();
    assert_true(view_holds(cluster_core(joined), key_partition(joined)));
    cluster_lose(METHOD_FORWARD, true);
    cluster_lose(METHOD_TRANSFER, true);
    cluster_lose_where(METHOD_PUT, coordinator, joined, true);
    put_without_quorum(coordinator, "value");
    cluster_lose_where(METHOD_PUT, coordinator, joined, false);
    assert_true(stores(OLD, "value"));
    assert_true(shows(quorum_get(OLD), "value"));

    cluster_lose_copying(false);
    for (unsigned waited_ms = 0; has_two_layouts(joined); waited_ms++) {
        assert_true(waited_ms < SYNC_TIMEOUT_MS + REPAIR_MS);
        cluster_run_ms(1);
    }
    return quorum_get(joined)->status != TOYSTORE_NOT_FOUND;
}

static bool the_accept_of_the_only_old_replica_does_not_settle_a_put(void)
{
    start_with_one_copy();
    return put_that_was_read_survives_join(OLD);
}

static void configure_two_copies(unsigned node, struct core_config *config)
{
    (void)node;
    config->replicas = config->write_quorum = 2;
    config->read_quorum = 1;
}

static bool the_accepts_of_both_old_replicas_do_not_settle_a_put(void)
{
    cluster_configure(configure_two_copies);
    cluster_start(2);
    bool survives = put_that_was_read_survives_join(1);
    cluster_configure(NULL);
    return survives;
}

/* A client misses the whole join, and asks the former replica. */
static bool a_former_replica_rejects_a_get_of_an_older_view(void)
{
    start_with_one_copy();
    put_value(OLD, "old");
    unsigned client = cluster_join_client();
    assert_true(shows(quorum_get(client), "old"));
    cluster_pause(client);
    unsigned joined = cluster_begin();
    cluster_run_ms(DETECT_MS);
    assert_false(has_two_layouts(OLD));
    put_value(joined, "new");
    assert_false(stores(OLD, "new"));
    cluster_continue(client);
    const struct toystore_result *result = quorum_get(client);
    if (shows(result, "old") || result->status == TOYSTORE_NOT_FOUND)
        return false;
    assert_true(shows(result, "new"));
    return true;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_get_reads_the_old_layout_too, get_one_layout),
        RULE_TEST(the_accept_of_the_only_old_replica_does_not_settle_a_put, settles_joint),
        RULE_TEST(the_accepts_of_both_old_replicas_do_not_settle_a_put, settles_joint),
        RULE_TEST(a_former_replica_rejects_a_get_of_an_older_view, views_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
