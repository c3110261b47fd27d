/* A snapshot is listed only when its contents are as durable as after fsync, and missing nodes or
 * lost data do not stop it (protocol/snapshot-durability.md#the-barrier). The bodies of a scenario
 * are never synced unasked. */
#include "../../sim/body_model.h"
#include "../rule.h"

#include "core/history/cluster_snapshots_priv.h"
#include "rules/key.h"

enum { MINUTE_MS = 60000, VALUE_SIZE = 6000 };

static unsigned node_count;

static void with_small_bodies(unsigned node, struct core_config *config)
{
    (void)node;
    config->body_min = 8;
}

static void start(unsigned count)
{
    node_count = count;
    cluster_configure(with_small_bodies);
    cluster_start(count);
    cluster_run_ms(MINUTE_MS);
}

static int begin(void **state)
{
    (void)state;
    start(3);
    return 0;
}

static int end(void **state)
{
    (void)state;
    cluster_stop();
    cluster_speak(0);
    return 0;
}

/* ---- chunks ---- */

static const char *value_text(void)
{
    static char text[VALUE_SIZE + 1];
    for (size_t i = 0; i < VALUE_SIZE; i++)
        text[i] = (char)('a' + i * i % 23);
    return text;
}

/* Returns the chunk's key, which is valid until the next call. */
static const char *store_chunk(unsigned node, uint64_t sequence)
{
    static char key[PART_KEY_SIZE_MAX + 1];
    struct op_id file = {.sequence = 1}, chunk = {.sequence = sequence};
    struct toystore_request store = {.type = TOYSTORE_STORE,
                                     .key = key_part(key, KEY_CHUNKS, &file, &chunk),
                                     .value = bytes_text(value_text())};
    key[store.key.size] = '\0';
    assert_int_equal(cluster_call(node, &store)->status, TOYSTORE_OK);
    cluster_run_ms(10);
    return key;
}

static unsigned synced_bodies(const char *key)
{
    unsigned count = 0;
    for (unsigned node = 0; node < node_count; node++) {
        const struct model_body *body = cluster_body(node, key);
        count += body != NULL && body->synced && body->state == MODEL_INTACT;
    }
    return count;
}

/* Node 2 misses a chunk, and only node 1, the coordinator, knows that. */
static const char *store_chunk_without_node_2(uint64_t sequence)
{
    cluster_lose_comparing(true);
    cluster_cut(1, 2);
    cluster_run_ms(100);
    const char *key = store_chunk(1, sequence);
    assert_null(cluster_body(2, key));
    return key;
}

/* ---- snapshots ---- */

static void ask_for(struct snapshot_request message)
{
    struct buf value = {0};
    snapshot_request_encode(&value, &message);
    cluster_ask(0, &(struct toystore_request){.type = TOYSTORE_SNAPSHOT,
                                              .value = slice_to_public(buf_slice(&value))});
    buf_free(&value);
}

static const struct history_settings *settings(void)
{
    ask_for((struct snapshot_request){.action = SNAPSHOT_LIST});
    assert_int_equal(cluster_answer()->status, TOYSTORE_OK);
    return &cluster_core(0)->history->cache.settings;
}

static void ask_to_take(const char *name)
{
    ask_for((struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str(name)});
}

/* Returns the logical time of a snapshot that was taken, and may not be listed yet. */
static uint64_t time_of(const struct toystore_result *result)
{
    struct snapshot_reply reply;
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(snapshot_reply_decode(slice_public(result->versions[0].value), &reply));
    return reply.at_us;
}

static uint64_t take(const char *name)
{
    ask_to_take(name);
    return time_of(cluster_answer());
}

static bool is_listed_within(uint64_t at_us, unsigned seconds)
{
    for (; history_find_at(settings(), at_us)->state != SNAPSHOT_SEALED; seconds--) {
        if (seconds == 0)
            return false;
        cluster_run_ms(1000);
    }
    return true;
}

/* ---- the tests ---- */

static bool a_healthy_cluster_only_flushes(void)
{
    start(3);
    const char *key = store_chunk(1, 1);
    assert_int_equal(synced_bodies(key), 0);
    cluster_sent(METHOD_DURABLE);
    assert_true(is_listed_within(take("s"), 0));
    assert_int_equal(cluster_sent(METHOD_DURABLE), 0);
    return synced_bodies(key) == 3;
}

static void an_automatic_snapshot_is_durable(void **state)
{
    (void)state;
    const char *key = store_chunk(1, 1);
    size_t before = settings()->snapshot_count;
    while (settings()->snapshot_count == before)
        cluster_run_ms(100);
    assert_int_equal(synced_bodies(key), 3);
}

static bool a_chunk_is_copied_when_one_of_its_two_nodes_stops(void)
{
    start(3);
    const char *key = store_chunk_without_node_2(1);
    cluster_kill(1);
    cluster_kill(0); /* its journal outlives it */
    cluster_restart(0);
    cluster_run_ms(3000);
    /* Anti-entropy must not copy the body before the barrier has asked for it. */
    cluster_lose(METHOD_BODY, true);
    cluster_lose_comparing(false);
    cluster_sent(METHOD_DURABLE);
    uint64_t at_us = take("s");
    for (unsigned second = 0; cluster_sent(METHOD_DURABLE) == 0 && !is_listed_within(at_us, 1);)
        assert_in_range(++second, 0, 75);
    cluster_lose(METHOD_BODY, false);
    assert_true(is_listed_within(at_us, 75));
    return synced_bodies(key) == 2;
}

static bool a_body_on_an_absent_disk_does_not_count(void)
{
    start(3);
    const char *key = store_chunk_without_node_2(1);
    cluster_bodies(1)->disks[cluster_body(1, key)->disk] = DISK_ABSENT;
    cluster_report_bodies(1);
    assert_true(is_listed_within(take("s"), 0));
    return synced_bodies(key) >= 2;
}

static bool coded_data_gets_a_spare_shard(void)
{
    start(6);
    assert_int_equal(cluster_want("stripe", 0, "4"), TOYSTORE_OK);
    cluster_run_ms(MINUTE_MS);
    const char *key = store_chunk_without_node_2(CHUNK_CODED | 1);
    cluster_kill(1);
    assert_true(is_listed_within(take("s"), 75));
    return synced_bodies(key) == 5;
}

static bool the_copy_of_a_replaced_version_is_durable(void)
{
    start(3);
    static char large[OLD_VERSIONS_CARRIED_MAX];
    unsigned synced = 0;
    memset(large, 'x', sizeof large - 1);
    assert_int_equal(cluster_put(0, "file", large), TOYSTORE_OK);
    assert_true(is_listed_within(take("s"), 0));
    assert_int_equal(cluster_put(0, "file", "replaced"), TOYSTORE_OK);
    for (unsigned node = 0; node < node_count; node++)
        synced += cluster_bodies(node)->count > 0 && cluster_bodies(node)->bodies[0].synced;
    return synced >= 2;
}

static void nothing_is_listed_without_confirmation(void **state)
{
    (void)state;
    const char *key = store_chunk(1, 1);
    cluster_kill(1);
    cluster_lose(METHOD_DURABLE, true);
    uint64_t at_us = take("s");
    assert_false(is_listed_within(at_us, 120));
    cluster_lose(METHOD_DURABLE, false);
    assert_true(is_listed_within(at_us, 75));
    assert_int_equal(synced_bodies(key), 2);
}

static bool lost_data_does_not_delay_a_snapshot(void)
{
    start(3);
    const char *key = store_chunk(1, 1);
    for (unsigned node = 0; node < node_count; node++)
        cluster_body(node, key)->state = MODEL_BAD;
    ask_to_take("s");
    cluster_run_ms(1000);
    return cluster_answered() && is_listed_within(time_of(cluster_answer()), 0);
}

static void data_that_is_lost_during_the_barrier_does_not_delay_it(void **state)
{
    (void)state;
    const char *key = store_chunk(1, 1);
    cluster_body(0, key)->state = cluster_body(2, key)->state = MODEL_BAD;
    cluster_lose(METHOD_BODY, true);
    ask_to_take("s");
    cluster_run_ms(1000);
    assert_false(cluster_answered());
    cluster_body(1, key)->state = MODEL_BAD;
    cluster_lose(METHOD_BODY, false);
    cluster_run_ms(2000);
    assert_true(cluster_answered());
    assert_true(is_listed_within(time_of(cluster_answer()), 0));
}

/* The stopped node may have the body, so the snapshot waits, but not for ever. */
static void lost_data_and_a_stopped_node_do_not_stop_snapshots(void **state)
{
    (void)state;
    const char *key = store_chunk(1, 1);
    cluster_kill(1);
    cluster_body(0, key)->state = cluster_body(2, key)->state = MODEL_BAD;
    assert_true(is_listed_within(take("s"), 180));
}

static bool older_data_costs_nothing(void)
{
    start(3);
    enum { CHUNKS = 100 };
    for (unsigned i = 1; i <= CHUNKS; i++)
        store_chunk(1, i);
    cluster_run_ms(3 * MINUTE_MS);
    cluster_lose(METHOD_BODY, true); /* the new replica gets none of the bodies */
    node_count = cluster_join() + 1;
    cluster_sent(METHOD_DURABLE);
    ask_to_take("s");
    cluster_run_ms(1000);
    if (!cluster_answered() || !is_listed_within(time_of(cluster_answer()), 0))
        return false;
    cluster_kill(1);
    assert_true(is_listed_within(take("t"), 75));
    return cluster_sent(METHOD_DURABLE) == 0;
}

static void older_members_are_not_asked(void **state)
{
    (void)state;
    cluster_speak(5);
    start(3);
    cluster_speak(0);
    cluster_kill(0);
    cluster_restart(0);
    cluster_run_ms(5000);
    store_chunk(0, 1);
    assert_true(is_listed_within(take("s"), 0));
    assert_int_equal(cluster_sent(METHOD_BARRIER), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_healthy_cluster_only_flushes, barrier_unflushed),
        TEST(an_automatic_snapshot_is_durable),
        RULE_TEST(a_chunk_is_copied_when_one_of_its_two_nodes_stops, barrier_unverified),
        RULE_TEST(a_body_on_an_absent_disk_does_not_count, barrier_trusts),
        RULE_TEST(coded_data_gets_a_spare_shard, barrier_shards),
        RULE_TEST(the_copy_of_a_replaced_version_is_durable, copy_unsynced),
        TEST(nothing_is_listed_without_confirmation),
        RULE_TEST(lost_data_does_not_delay_a_snapshot, lost_blocks),
        TEST(data_that_is_lost_during_the_barrier_does_not_delay_it),
        TEST(lost_data_and_a_stopped_node_do_not_stop_snapshots),
        RULE_TEST(older_data_costs_nothing, journal_copies),
        cmocka_unit_test_teardown(older_members_are_not_asked, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
