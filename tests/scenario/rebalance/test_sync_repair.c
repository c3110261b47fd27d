/* No request waits for background work (protocol/exclusive-put.md#durable-puts). In these stories
 * no catch-up, anti-entropy or filler ever advances, as if they took days. */
#include "../mounted.h"
#include "../rule.h"
#include "../../sim/body_model.h"
#include "rules/key.h"
#include "steps.h"

#include <stdio.h>

enum { CHUNK_SIZE = 50000, CHUNKS = 300, DEADLINE_MS = 28000, LONGEST_WAIT_MS = 10000 };
enum { FIRST, SECOND, LOST, CLIENT, NEW };

static uint64_t chunk_format;

static struct toystore_bytes chunk_key(unsigned number)
{
    static char keys[CHUNKS][PART_KEY_SIZE_MAX + 1];
    struct op_id file = {.session.bytes = {9}, .sequence = 1}, name = file;
    name.sequence = (number + 1) | chunk_format;
    return key_part(keys[number], KEY_CHUNKS, &file, &name);
}

static struct slice contents(unsigned number)
{
    static uint8_t bytes[CHUNK_SIZE];
    struct prng prng;
    prng_seed(&prng, number);
    prng_bytes(&prng, bytes, sizeof bytes);
    return slice_of(bytes, sizeof bytes);
}

static void store_chunks(unsigned node, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct toystore_request store = {
            .type = TOYSTORE_STORE, .key = chunk_key(i), .value = slice_to_public(contents(i))};
        assert_int_equal(cluster_call(node, &store)->status, TOYSTORE_OK);
    }
}

static bool succeeds_in_time(unsigned node, struct toystore_request request)
{
    uint64_t began_us = cluster_now_us();
    request.deadline_ms = DEADLINE_MS;
    return cluster_call(node, &request)->status == TOYSTORE_OK &&
           cluster_now_us() - began_us < LONGEST_WAIT_MS * 1000ULL;
}

static bool syncs(unsigned node, const struct toystore_bytes *keys, const struct toystore_op *ops,
                  size_t count)
{
    return succeeds_in_time(
        node, (struct toystore_request){
                  .type = TOYSTORE_SYNC, .keys = keys, .key_ops = ops, .key_count = count});
}

static bool syncs_chunks(unsigned node, unsigned count)
{
    struct toystore_bytes keys[CHUNKS];
    for (unsigned i = 0; i < count; i++)
        keys[i] = chunk_key(i);
    return syncs(node, keys, NULL, count);
}

static unsigned count_bodies(struct toystore_bytes key, unsigned nodes)
{
    unsigned count = 0;
    for (unsigned node = 0; node < nodes; node++) {
        const struct model_body *body = cluster_body(node, key.data);
        count += body != NULL && body->state == MODEL_INTACT && body->synced;
    }
    return count;
}

static void stop_background_work(void)
{
    cluster_lose_comparing(true);
    cluster_lose(METHOD_BODY, true);
}

static void start_three_and_a_client(void)
{
    cluster_start(3);
    assert_int_equal(cluster_join_client(), CLIENT);
}

static void lose_a_node(void)
{
    cluster_kill(LOST);
    RUN_UNTIL(members_alive_count(cluster_core(FIRST)) == 3);
}

/* If `joins_first`, the new node enters a layout that still has the lost one. */
static void begin_replacement(bool joins_first)
{
    node_id lost = cluster_id(LOST);
    lose_a_node();
    stop_background_work();
    assert_int_equal(cluster_begin(), NEW);
    if (joins_first)
        RUN_UNTIL(is_rebalancing(CLIENT));
    assert_int_equal(cluster_change(FIRST, "remove", lost, true, true), TOYSTORE_OK);
    RUN_UNTIL(is_rebalancing(CLIENT));
    cluster_run_ms(3000);
}

static void break_connections(void *arg)
{
    (void)arg;
    cluster_cut(CLIENT, SECOND);
    cluster_heal();
    cluster_lose_where(METHOD_TRANSFER, CLIENT, SECOND, false);
}

static bool writes_and_fsyncs(struct mounted *mount, const char *directory, unsigned number,
                              bool is_published_first)
{
    char path[96];
    uint64_t handle, began_us = cluster_now_us();
    snprintf(path, sizeof path, "%s/%u", directory, number);
    assert_int_equal(mounted_open(mount, path, O_CREAT | O_WRONLY, &handle), 0);
    assert_int_equal(mounted_pwrite(mount, handle, 0, contents(number)), 0);
    if (is_published_first)
        assert_int_equal(mounted_close_copy(mount, handle), 0);
    int error = mounted_fsync(mount, handle);
    bool is_in_time = cluster_now_us() - began_us < LONGEST_WAIT_MS * 1000ULL;
    mounted_close(mount, handle);
    return error == 0 && is_in_time;
}

/* The first and the new node acknowledge the chunk as a sloppy store. The fsync then needs the
 * second node too, because the old layout has no other replica left. */
static bool an_fsync_survives_a_broken_connection_in_a_replacement(void)
{
    bool holds = true;
    start_three_and_a_client();
    struct mounted *mount = mounted_new(CLIENT);
    assert_int_equal(mounted_mkdir(mount, "/live"), 0);
    begin_replacement(false);
    for (unsigned number = 0; number < 8 && holds; number++) {
        cluster_lose_where(METHOD_TRANSFER, CLIENT, SECOND, true);
        cluster_after(100000, break_connections, NULL);
        holds = writes_and_fsyncs(mount, "/live", number, false);
        cluster_run_ms(1000);
    }
    assert_true(is_rebalancing(CLIENT));
    mounted_free(mount);
    return holds;
}

/* The new node is needed for some ancestors of the file, and no get brings it the others. */
static void an_fsync_goes_on_when_the_new_node_joins_before_the_lost_one_is_removed(void **state)
{
    (void)state;
    char path[64] = "";
    start_three_and_a_client();
    struct mounted *mount = mounted_new(CLIENT);
    for (unsigned depth = 0; depth < 12; depth++) {
        snprintf(path + strlen(path), sizeof path - strlen(path), "/%u", depth);
        assert_int_equal(mounted_mkdir(mount, path), 0);
    }
    begin_replacement(true);
    for (unsigned number = 0; number < 20; number++)
        assert_true(writes_and_fsyncs(mount, path, number, number % 2 == 0));
    assert_true(is_rebalancing(CLIENT));
    mounted_free(mount);
    cluster_stop();
}

static void grow_to_three(void)
{
    cluster_begin();
    cluster_begin();
    RUN_UNTIL(view_newest(cluster_core(FIRST))->member_count == 3);
}

static bool chunks_from_before_a_join_are_synced_during_the_catch_up(void)
{
    cluster_start(1);
    store_chunks(FIRST, CHUNKS);
    stop_background_work();
    grow_to_three();
    if (!syncs_chunks(FIRST, CHUNKS))
        return false;
    for (unsigned i = 0; i < CHUNKS; i++)
        assert_true(count_bodies(chunk_key(i), 3) >= 2);
    return true;
}

static bool chunks_are_synced_while_the_new_replicas_have_only_heads(void)
{
    cluster_start(1);
    store_chunks(FIRST, CHUNKS);
    cluster_lose(METHOD_BODY, true);
    grow_to_three();
    RUN_UNTIL(!is_rebalancing(FIRST));
    if (!syncs_chunks(FIRST, CHUNKS))
        return false;
    for (unsigned i = 0; i < CHUNKS; i++)
        assert_true(count_bodies(chunk_key(i), 3) >= 2);
    return true;
}

static bool chunks_are_synced_during_a_decommission_with_a_node_down(void)
{
    cluster_start(4);
    store_chunks(0, 50);
    cluster_run_ms(500);
    stop_background_work();
    begin_decommission(3, 0);
    cluster_kill(2);
    return syncs_chunks(0, 50);
}

static void a_clone_is_synced_during_a_catch_up(void **state)
{
    (void)state;
    char name[128];
    cluster_start(1);
    store_chunks(FIRST, 1);
    struct toystore_request link = {
        .type = TOYSTORE_LINK, .key = chunk_key(1), .value = chunk_key(0)};
    const struct toystore_result *linked = cluster_call(FIRST, &link);
    assert_int_equal(linked->status, TOYSTORE_OK);
    snprintf(name, sizeof name, "%.*s%016llx", (int)link.key.size - 16, (const char *)link.key.data,
             (unsigned long long)linked->op.sequence);
    stop_background_work();
    grow_to_three();
    struct toystore_bytes key = bytes_text(name);
    assert_true(syncs(FIRST, &key, NULL, 1));
    for (unsigned node = 0; node < 3; node++) {
        struct entry entry;
        struct record record;
        assert_true(cluster_stored(node, name, &entry, &record));
        assert_true(slice_equal(record.chunk.origin, slice_public(chunk_key(0))));
    }
    cluster_kill(FIRST);
    assert_true(succeeds_in_time(1, (struct toystore_request){.type = TOYSTORE_FETCH, .key = key}));
    cluster_stop();
}

/* Only the filler can compute a shard, and the Sync makes it do so. */
static void coded_chunks_are_synced_during_a_catch_up(void **state)
{
    (void)state;
    cluster_start(6);
    assert_int_equal(cluster_want("stripe", 0, "4"), TOYSTORE_OK);
    RUN_UNTIL(view_oldest(cluster_core(0))->stripe == 4);
    cluster_run_ms(5000);
    chunk_format = CHUNK_CODED;
    store_chunks(0, 20);
    cluster_lose_comparing(true);
    cluster_begin();
    RUN_UNTIL(is_rebalancing(0));
    cluster_kill(1);
    bool is_synced = syncs_chunks(0, 20);
    chunk_format = 0;
    assert_true(is_synced);
    cluster_stop();
}

static void a_chunk_that_no_node_has_is_not_confirmed(void **state)
{
    (void)state;
    cluster_start(3);
    store_chunks(FIRST, 1);
    cluster_sent(METHOD_HEAD);
    assert_false(syncs_chunks(FIRST, 2));
    assert_in_range(cluster_sent(METHOD_HEAD), 1, 8 * DEADLINE_MS / 1000);
    cluster_stop();
}

/* Puts a key whose last replica is `missing`, and which that replica misses. No get reads it. */
static struct toystore_op put_unseen_by(unsigned missing, char key[16])
{
    unsigned owners[CLUSTER_MAX], number = 0;
    do
        snprintf(key, 16, "key%u", number++);
    while (cluster_owners(key, owners) != 3 || owners[2] != missing);
    cluster_cut(owners[0], missing);
    struct toystore_request put = put_request_of(key, "value");
    const struct toystore_result *result = cluster_call(CLIENT, &put);
    struct toystore_op op = result->op;
    assert_int_equal(result->status, TOYSTORE_OK);
    cluster_heal();
    return op;
}

/* Each key has a quorum, but only one replica has both. */
static bool replicas_that_lack_different_keys_confirm_the_others(void)
{
    char first[16], second[16];
    start_three_and_a_client();
    freeze_replicas();
    struct toystore_op ops[] = {put_unseen_by(1, first), put_unseen_by(2, second)};
    cluster_run_ms(3000);
    struct toystore_bytes keys[] = {bytes_text(first), bytes_text(second)};
    return syncs(CLIENT, keys, ops, 2);
}

static void write_to_all(unsigned node, struct core_config *config)
{
    (void)node;
    config->write_quorum = 3;
    config->read_quorum = 1;
}

static void a_new_replica_gets_a_record_that_no_get_reads_from_it(void **state)
{
    (void)state;
    char name[16];
    struct toystore_op ops[16];
    cluster_configure(write_to_all);
    cluster_start(3);
    for (unsigned i = 0; i < ARRAY_COUNT(ops); i++) {
        snprintf(name, sizeof name, "key%u", i);
        struct toystore_request put = put_request_of(name, "value");
        ops[i] = cluster_call(FIRST, &put)->op;
    }
    stop_background_work();
    cluster_begin();
    RUN_UNTIL(is_rebalancing(FIRST));
    cluster_configure(NULL);
    for (unsigned i = 0; i < ARRAY_COUNT(ops); i++) {
        snprintf(name, sizeof name, "key%u", i);
        struct toystore_bytes key = bytes_text(name);
        assert_true(syncs(FIRST, &key, &ops[i], 1));
    }
    cluster_stop();
}

/* With a node lost, every quorum needs a replica that answers after the usual timeout. */
static void a_slow_replica_is_waited_for(void **state)
{
    (void)state;
    struct toystore_request put = put_request_of("new", "value");
    put.exclusive = true;
    start_three_and_a_client();
    assert_int_equal(cluster_put(FIRST, "old", "value"), TOYSTORE_OK);
    lose_a_node();
    cluster_far(SECOND, 600000);
    assert_true(succeeds_in_time(
        CLIENT, (struct toystore_request){.type = TOYSTORE_GET, .key = bytes_text("old")}));
    assert_true(succeeds_in_time(CLIENT, (struct toystore_request){.type = TOYSTORE_LIST}));
    assert_true(succeeds_in_time(CLIENT, put));
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(an_fsync_survives_a_broken_connection_in_a_replacement, sync_copyless),
        cmocka_unit_test(an_fsync_goes_on_when_the_new_node_joins_before_the_lost_one_is_removed),
        RULE_TEST(chunks_from_before_a_join_are_synced_during_the_catch_up, sync_copyless),
        RULE_TEST(chunks_are_synced_while_the_new_replicas_have_only_heads, sync_copyless),
        RULE_TEST(chunks_are_synced_during_a_decommission_with_a_node_down, sync_copyless),
        cmocka_unit_test(a_clone_is_synced_during_a_catch_up),
        cmocka_unit_test(coded_chunks_are_synced_during_a_catch_up),
        cmocka_unit_test(a_chunk_that_no_node_has_is_not_confirmed),
        RULE_TEST(replicas_that_lack_different_keys_confirm_the_others, sync_partless),
        cmocka_unit_test(a_new_replica_gets_a_record_that_no_get_reads_from_it),
        cmocka_unit_test(a_slow_replica_is_waited_for)};
    mounted_timeout(LONGEST_WAIT_MS);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
