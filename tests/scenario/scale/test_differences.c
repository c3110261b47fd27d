/* A node that has missed a few writes catches up at a cost that does not grow with the store
 * (protocol/anti-entropy.md#comparing-trees). One partition stands for each of a much larger
 * node's. */
#include "rows.h"

#include "core/replica/tree.h"

enum { ABSENT = 2, MISSED = 20, MANY_KEYS = 16000, SETTLE_MS = 6000 };

struct cost {
    size_t bytes, rows;
};

static void configure(unsigned node, struct core_config *config)
{
    (void)node;
    config->handoff_interval_ms = 1000;
    config->keeps_past = false;
}

static bool keep_hint(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    (void)value;
    batch_remove(arg, TOYSTORE_HINTS, slice_public(key));
    return true;
}

static void lose_hints(unsigned node)
{
    struct toystore_store *store = cluster_store(node);
    struct batch hints = {0};
    store->ops->scan(store, TOYSTORE_HINTS, bytes_text(""), bytes_text(""), keep_hint, &hints);
    for (size_t i = 0; i < hints.count; i++) {
        struct toystore_write write = {.space = TOYSTORE_HINTS,
                                       .remove = true,
                                       .key = slice_to_public(blob_slice(hints.writes[i].key))};
        assert_int_equal(store->ops->write(store, &write, 1), 0);
    }
    batch_free(&hints);
}

static struct cost catch_up(const char *prefix, bool has_hints)
{
    cluster_run_ms(SETTLE_MS);
    cluster_end(ABSENT);
    put_numbered(0, prefix, MISSED);
    cluster_run_ms(SETTLE_MS);
    for (unsigned node = 0; node < 3; node++) {
        if (!has_hints)
            lose_hints(node);
        rows_watch(node);
    }
    cluster_traffic_bytes();
    cluster_restart(ABSENT);
    cluster_run_ms(SETTLE_MS);
    struct hash128 theirs = tree_root(cluster_core(0), 0), own = tree_root(cluster_core(ABSENT), 0);
    assert_memory_equal(&own, &theirs, sizeof own);
    struct cost cost = {cluster_traffic_bytes(), rows.count};
    print_message("%s: %zu bytes, %zu rows\n", prefix, cost.bytes, cost.rows);
    return cost;
}

static void catching_up_costs_at_most_twice_as_much_as_in_an_empty_store(void **state)
{
    (void)state;
    cluster_configure(configure);
    cluster_partitions(1);
    cluster_start(3);
    put_numbered(0, "few", 100); /* as many as a scrub reads meanwhile */
    struct cost hinted = catch_up("small, hinted", true);
    struct cost compared = catch_up("small, compared", false);
    put_numbered(0, "k", MANY_KEYS);
    struct cost cost = catch_up("large, hinted", true);
    assert_in_range(cost.bytes, 1, 2 * hinted.bytes);
    assert_in_range(cost.rows, 1, 2 * hinted.rows);
    cost = catch_up("large, compared", false);
    assert_in_range(cost.bytes, 1, 2 * compared.bytes);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(catching_up_costs_at_most_twice_as_much_as_in_an_empty_store)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
