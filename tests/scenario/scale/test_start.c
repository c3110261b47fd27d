/* A start after a clean stop reads no index. After a crash, the node serves while it recounts them,
 * and uses no hash tree that may be stale (protocol/anti-entropy.md#starting). */
#include "../rule.h"
#include "../snapshots/take.h"
#include "rows.h"

#include "core/repair/entropy_priv.h"
#include "core/replica/grave.h"
#include "core/replica/index_counter_rebuild.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/tree.h"
#include "core/shutdown_summary.h"
#include "rules/key.h"

enum { PARTITIONS = 16, KEYS = 400, SLOW_MS = 200, PATIENCE_MS = 300000 };

static uint32_t slow_recount_ms;
static bool is_repaired;

static void configure(unsigned node, struct core_config *config)
{
    (void)node;
    config->handoff_interval_ms = 1000;
    config->collect_min = UINT32_MAX;
    config->slow_recount_ms = slow_recount_ms;
    config->store_repaired = is_repaired;
}

static void start(unsigned nodes)
{
    slow_recount_ms = 0;
    is_repaired = false;
    cluster_configure(configure);
    cluster_start(nodes);
}

static bool is_recounting(unsigned node)
{
    return !cluster_says(node, "status", "\"partitions_uncounted\": 0");
}

/* Returns once the node takes requests. */
static void restart(unsigned node, uint32_t pause_ms)
{
    slow_recount_ms = pause_ms;
    cluster_restart(node);
    for (unsigned ms = 0; !core_ready(cluster_core(node)); ms++) {
        assert_in_range(ms, 0, PATIENCE_MS);
        cluster_run_ms(1);
    }
}

static void await_recount(unsigned node)
{
    for (unsigned ms = 0; is_recounting(node); ms += 100) {
        assert_in_range(ms, 0, PATIENCE_MS);
        cluster_run_ms(100);
    }
}

static enum toystore_status delete_key(const char *key)
{
    struct toystore_request request = put_request_of(key, "");
    request.kind = TOYSTORE_TOMBSTONE;
    return cluster_call(0, &request)->status;
}

/* Stores `count` keys, and half as many retained versions and tombstones. */
static void fill(unsigned count)
{
    put_numbered(0, "k", count);
    assert_int_equal(
        snapshot_call(0, (struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str("a")})
            ->status,
        TOYSTORE_OK);
    put_numbered(0, "k", count / 2);
    put_numbered(0, "brief", count / 2);
    for (unsigned i = 0; i < count / 2; i++)
        assert_int_equal(delete_key(numbered("brief", i)), TOYSTORE_OK);
}

/* What node 0 keeps in memory about its indexes. */
struct counts {
    struct hash128 roots[PARTITIONS];
    uint64_t keys, tombstones, retained_bytes;
};

static struct counts counts_now(void)
{
    struct core *core = cluster_core(0);
    struct counts counts = {.retained_bytes = retained_bytes(core)};
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        struct grave_counts tombstones = grave_counts(core, i);
        counts.roots[i] = tree_root(core, i);
        counts.keys += tree_key_count(core, i);
        counts.tombstones += tombstones.old + tombstones.fresh;
    }
    return counts;
}

/* Compares them with a recount that nothing disturbs. */
static bool counts_are_right(void)
{
    struct counts before = counts_now();
    cluster_kill(0);
    is_repaired = false;
    slow_recount_ms = 0;
    cluster_restart(0);
    do
        cluster_run_ms(1);
    while (!cluster_core(0)->greets || is_recounting(0));
    struct counts after = counts_now();
    return memcmp(&before, &after, sizeof before) == 0;
}

static size_t rows_of_clean_start(unsigned keys)
{
    start(1);
    fill(keys);
    cluster_run_ms(5000);
    cluster_end(0);
    rows_watch(0);
    restart(0, SLOW_MS);
    assert_false(is_recounting(0));
    cluster_run_ms(500);
    size_t count = rows.count;
    assert_int_equal(cluster_core(0)->entropy->scrub.keys_read, 0);
    struct counts counts = counts_now();
    assert_true(counts.tombstones >= keys / 2 && counts.retained_bytes >= keys / 2);
    assert_true(counts_are_right());
    cluster_stop();
    return count;
}

static void a_clean_start_costs_the_same_at_any_size(void **state)
{
    (void)state;
    size_t small = rows_of_clean_start(KEYS), large = rows_of_clean_start(10 * KEYS);
    print_message("%zu and %zu rows\n", small, large);
    assert_in_range(large, 1, small + small / 5);
}

static void a_crashed_node_serves_while_it_recounts(void **state)
{
    (void)state;
    unsigned rounds = 0;
    start(1);
    fill(KEYS);
    cluster_kill(0);
    restart(0, SLOW_MS);
    assert_true(shows(cluster_get(0, "k1"), "value"));
    assert_int_not_equal(tree_key_count(cluster_core(0), PARTITIONS - 1), 0);
    for (; is_recounting(0); rounds++) {
        cluster_slow_reads(0, 0, rounds % 3 == 1 ? SLOW_MS : 0); /* writes overtake the scan */
        cluster_fill_disk(0, rounds % 4 == 3);
        cluster_put(0, numbered("refused", rounds), "value");
        cluster_fill_disk(0, false);
        assert_int_equal(cluster_put(0, numbered("k", KEYS - 1 - rounds % KEYS), "new"),
                         TOYSTORE_OK);
        assert_int_equal(cluster_put(0, numbered("brief", rounds), "back"), TOYSTORE_OK);
        if (rounds % 2 == 0)
            assert_int_equal(delete_key(numbered("brief", rounds)), TOYSTORE_OK);
        cluster_run_ms(SLOW_MS);
    }
    cluster_slow_reads(0, 0, 0);
    assert_in_range(rounds, KEYS / 4, 10 * KEYS);
    assert_true(counts_are_right());
    cluster_stop();
}

static struct buf counted;

static void count_row(struct core *core, struct slice row, struct slice value)
{
    (void)core, (void)row;
    buf_append(&counted, value.data, value.size);
}

/* A NULL value removes the row. */
static void write_row(struct core *core, const char *row, const char *value)
{
    struct batch batch = {0};
    struct buf bytes = {0};
    if (value != NULL) {
        buf_append(&bytes, value, strlen(value));
        batch_put(&batch, TOYSTORE_META, slice_str(row), buf_slice(&bytes));
    } else {
        batch_remove(&batch, TOYSTORE_META, slice_str(row));
    }
    if (recount_is_running(core, RECOUNT_TOMBSTONES))
        assert_false(recount_note(recount_of(core, RECOUNT_TOMBSTONES), slice_str(row),
                                  slice_str(row), value != NULL ? &bytes : NULL));
    disk_commit(core, &batch, false, (struct resume){0});
    buf_free(&bytes);
}

static void write_behind_scan(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    static const struct recount_index index = {
        .id = RECOUNT_TOMBSTONES, .space = TOYSTORE_META, .count = count_row};
    (void)event, (void)resume;
    write_row(core, "test/changed", "x");
    write_row(core, "test/kept", "a");
    write_row(core, "test/removed", "y");
    recount_prefix(core, &index, "test/", NULL);
    write_row(core, "test/changed", "b");
    write_row(core, "test/new", "b");
    write_row(core, "test/removed", NULL);
}

static void a_recount_includes_the_writes_that_its_scan_has_missed(void **state)
{
    (void)state;
    start(1);
    cluster_run_ms(5000);
    cluster_resume(0, resume_to(write_behind_scan, 0, 0));
    cluster_run_ms(100);
    buf_append(&counted, "", 1);
    assert_string_equal((const char *)buf_slice(&counted).data, "abb");
    buf_free(&counted);
    cluster_stop();
}

static void a_stop_keeps_the_trees_that_are_rebuilt(void **state)
{
    (void)state;
    start(1);
    put_numbered(0, "k", KEYS);
    cluster_kill(0);
    restart(0, SLOW_MS);
    while (!tree_is_known(cluster_core(0), PARTITIONS / 2))
        cluster_run_ms(SLOW_MS);
    cluster_end(0);
    restart(0, SLOW_MS);
    assert_true(tree_is_known(cluster_core(0), PARTITIONS / 2));
    assert_false(tree_is_known(cluster_core(0), PARTITIONS - 1));
    await_recount(0);
    assert_true(counts_are_right());
    cluster_stop();
}

static void after_a_power_cut_of_all_nodes_requests_choose_the_order(void **state)
{
    (void)state;
    unsigned last = 0;
    start(3);
    put_numbered(0, "k", KEYS);
    while (view_partition_of(cluster_core(0), slice_str(numbered("k", last))) != PARTITIONS - 1)
        last++;
    cluster_run_ms(5000);
    slow_recount_ms = SLOW_MS;
    for (unsigned node = 0; node < 3; node++)
        cluster_power_cut(node);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    while (!shows(cluster_get(0, numbered("k", last)), "value"))
        cluster_run_ms(100);
    assert_false(tree_is_known(cluster_core(0), PARTITIONS - 2));
    cluster_stop();
}

/* ---- stale trees ---- */

static bool keep_row(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    batch_put(arg, TOYSTORE_META, slice_public(key), slice_public(value));
    return true;
}

/* As when an earlier release, which does not remove the summary, has run in between. */
static bool a_summary_serves_only_the_next_start(void)
{
    struct batch summary = {0};
    start(1);
    struct toystore_store *store = cluster_store(0);
    put_numbered(0, "k", KEYS);
    cluster_end(0);
    store->ops->scan(store, TOYSTORE_META, bytes_text(META_SUMMARY), bytes_text(META_SUMMARY "g"),
                     keep_row, &summary);
    assert_int_equal(summary.count, 1);
    restart(0, 0);
    put_numbered(0, "later", KEYS);
    cluster_end(0);
    struct toystore_write write = {.space = TOYSTORE_META,
                                   .key = slice_to_public(blob_slice(summary.writes[0].key)),
                                   .value = slice_to_public(blob_slice(summary.writes[0].value))};
    assert_int_equal(store->ops->write(store, &write, 1), 0);
    batch_free(&summary);
    restart(0, 0);
    return counts_are_right();
}

static void lose_key(const char *key)
{
    struct hash128 token = key_token(slice_str(key));
    struct toystore_write writes[] = {
        {.space = TOYSTORE_RECORDS, .remove = true, .key = bytes_text(key)},
        {.space = TOYSTORE_TOKENS, .remove = true, .key = {token.bytes, sizeof token.bytes}}};
    assert_int_equal(cluster_store(0)->ops->write(cluster_store(0), writes, 2), 0);
}

static bool a_repaired_database_is_recounted(void)
{
    start(1);
    put_numbered(0, "k", KEYS);
    cluster_end(0);
    lose_key("k1");
    is_repaired = true;
    restart(0, 0);
    return counts_are_right();
}

static void verify(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event, (void)resume;
    trees_verify(core);
}

static void verifying_replaces_a_wrong_tree(void **state)
{
    (void)state;
    start(1);
    put_numbered(0, "k", 10 * KEYS);
    lose_key("k1");
    cluster_logged(0, "did not match");
    cluster_resume(0, resume_to(verify, 0, 0));
    put_numbered(0, "later", KEYS);
    assert_false(recount_is_running(cluster_core(0), RECOUNT_TREES));
    assert_int_equal(cluster_logged(0, "did not match"), 1);
    assert_true(counts_are_right());
    cluster_stop();
}

static int fail_scan(struct toystore_store *store, enum toystore_space space,
                     struct toystore_bytes from, struct toystore_bytes to, toystore_entry_fn *entry,
                     void *arg)
{
    (void)store, (void)space, (void)from, (void)to, (void)entry, (void)arg;
    return -EIO;
}

static void verifying_outlasts_a_read_error(void **state)
{
    (void)state;
    start(1);
    put_numbered(0, "k", KEYS);
    lose_key("k1");
    const struct toystore_store_ops *working = cluster_store(0)->ops;
    struct toystore_store_ops failing = *working;
    failing.scan = fail_scan;
    cluster_store(0)->ops = &failing;
    cluster_resume(0, resume_to(verify, 0, 0));
    cluster_run_ms(15000);
    cluster_store(0)->ops = working;
    assert_int_equal(cluster_put(0, "later", "value"), TOYSTORE_OK);
    assert_true(recount_is_running(cluster_core(0), RECOUNT_TREES));
    cluster_run_ms(15000);
    assert_false(recount_is_running(cluster_core(0), RECOUNT_TREES));
    assert_true(counts_are_right());
    cluster_stop();
}

/* The key is only on CRASHED when FORGETFUL recovers. */
static bool a_recovery_waits_for_the_tree_of_its_source(void)
{
    enum { CRASHED, FORGETFUL, ABSENT };
    struct entry entry;
    struct record record;
    unsigned last = 0;
    start(3);
    put_numbered(CRASHED, "k", KEYS);
    while (view_partition_of(cluster_core(0), slice_str(numbered("x", last))) != PARTITIONS - 1)
        last++;
    cluster_run_ms(5000);
    cluster_take_image(FORGETFUL);
    cluster_kill(ABSENT);
    assert_int_equal(cluster_put(CRASHED, numbered("x", last), "value"), TOYSTORE_OK);
    cluster_lose(METHOD_TRANSFER, true);
    cluster_lose(METHOD_LEAD, true);
    cluster_kill(CRASHED);
    cluster_kill(FORGETFUL);
    cluster_restore_image(FORGETFUL);
    cluster_restart_machine(FORGETFUL);
    cluster_restart(ABSENT);
    restart(CRASHED, 5 * SLOW_MS);
    cluster_run_ms(1000);
    for (unsigned ms = 0; view_mute(cluster_core(FORGETFUL), PARTITIONS - 1); ms += 100) {
        assert_in_range(ms, 0, PATIENCE_MS);
        cluster_run_ms(100);
    }
    return cluster_stored(FORGETFUL, numbered("x", last), &entry, &record);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_clean_start_costs_the_same_at_any_size),
        cmocka_unit_test(a_crashed_node_serves_while_it_recounts),
        cmocka_unit_test(a_recount_includes_the_writes_that_its_scan_has_missed),
        cmocka_unit_test(a_stop_keeps_the_trees_that_are_rebuilt),
        cmocka_unit_test(after_a_power_cut_of_all_nodes_requests_choose_the_order),
        cmocka_unit_test(verifying_replaces_a_wrong_tree),
        cmocka_unit_test(verifying_outlasts_a_read_error),
        RULE_TEST(a_summary_serves_only_the_next_start, summary_of_any_start),
        RULE_TEST(a_repaired_database_is_recounted, summary_after_repair),
        RULE_TEST(a_recovery_waits_for_the_tree_of_its_source, unknown_tree_used)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
