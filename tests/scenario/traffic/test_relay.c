/* A client sends a large chunk through one replica (protocol/chunks.md#relays). */
#include "../witness/witnessed.h"

#include "../rule.h"
#include "core/coord/relay/chunk_relay.h"
#include "core/rpc/send_record_to_member.h"

enum { C = 2, LARGE = 256 << 10, PATIENCE_MS = 800 /* before the first measurement */ };

static unsigned client, chunks; /* stored so far, and numbered from 1 */

static void add_client(void)
{
    client = cluster_join_client();
    chunks = 0;
    cluster_run_ms(5000);
    cluster_lose_comparing(true); /* only hints can bring a replica what it has missed */
    cluster_sent(METHOD_RELAY);
    cluster_sent(METHOD_TRANSFER);
    cluster_sent(METHOD_HINT_PUT);
}

static void start(unsigned nodes)
{
    cluster_configure(NULL);
    cluster_start(nodes);
    add_client();
}

static struct toystore_request next_chunk(void)
{
    struct toystore_request request = store_of(chunk_key(++chunks));
    request.value = noise(LARGE);
    return request;
}

/* Returns the milliseconds that the store has taken. */
static unsigned store_next(void)
{
    struct toystore_request request = next_chunk();
    uint64_t begun_us = cluster_now_us();
    const struct toystore_result *result = cluster_call(client, &request);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_false(result->sloppy);
    return ms_since(begun_us);
}

static unsigned store_many(unsigned count)
{
    unsigned took_ms = 0;
    while (count-- > 0)
        took_ms += store_next();
    return took_ms;
}

struct burst {
    unsigned open;
    bool done;
};

static void burst_on_result(void *arg, const struct toystore_result *result)
{
    struct burst *burst = arg;
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_false(result->sloppy);
    burst->done = --burst->open == 0;
}

static void burst_begin(struct burst *burst, unsigned count)
{
    *burst = (struct burst){.open = count};
    while (count-- > 0) {
        struct toystore_request request = next_chunk();
        cluster_submit(client, &request, burst_on_result, burst);
    }
}

static unsigned bodies_at(unsigned node)
{
    unsigned count = 0;
    for (unsigned number = 1; number <= chunks; number++)
        count += cluster_body(node, chunk_key(number)) != NULL;
    return count;
}

static void expect_all_bodies_at(unsigned node)
{
    for (unsigned waited_ms = 0; bodies_at(node) < chunks && waited_ms < 60000; waited_ms += 100)
        cluster_run_ms(100);
    assert_int_equal(bodies_at(node), chunks);
}

/* Makes `node` the relay of the next chunk, by a round in which it is the first. */
static void give_turn_to(unsigned node)
{
    for (unsigned tries = 0; tries < 3; tries++) {
        cluster_logged(node, "relays a chunk");
        store_next();
        if (cluster_logged(node, "relays a chunk") > 0) {
            store_many(2);
            cluster_run_ms(10);
            cluster_sent(METHOD_TRANSFER);
            return;
        }
    }
    fail_msg("node %u never relays", node);
}

static unsigned relayed_by(unsigned node, unsigned count)
{
    cluster_logged(node, "relays a chunk");
    store_many(count);
    return cluster_logged(node, "relays a chunk");
}

/* ---- healthy nodes ---- */

static void replicas_take_turns_and_get_each_chunk_once(void **state)
{
    (void)state;
    start(3);
    for (unsigned node = 0; node < 3; node++)
        assert_int_equal(relayed_by(node, 6), 2);
    cluster_run_ms(3000);
    assert_int_equal(cluster_sent(METHOD_RELAY), 2 * chunks);
    assert_int_equal(cluster_sent(METHOD_TRANSFER), 3 * chunks);
    assert_int_equal(cluster_sent(METHOD_HINT_PUT), 0);
    for (unsigned node = 0; node < 3; node++)
        assert_int_equal(bodies_at(node), chunks);
    cluster_stop();
}

static void small_chunks_and_storage_nodes_use_no_relay(void **state)
{
    (void)state;
    start(3);
    struct toystore_request request = next_chunk();
    request.value = noise(100000);
    assert_int_equal(cluster_call(client, &request)->status, TOYSTORE_OK);
    request = next_chunk();
    assert_int_equal(cluster_call(A, &request)->status, TOYSTORE_OK);
    assert_int_equal(cluster_sent(METHOD_RELAY), 0);
    cluster_stop();
}

static void a_cluster_of_protocol_7_uses_no_relay(void **state)
{
    (void)state;
    cluster_configure(NULL);
    cluster_speak(PROTOCOL_RELAYS - 1);
    cluster_start(3);
    cluster_speak(0);
    add_client();
    store_next();
    assert_int_equal(cluster_sent(METHOD_RELAY), 0);
    cluster_stop();
}

static void a_durable_chunk_is_synced_at_a_quorum(void **state)
{
    (void)state;
    start(3);
    cluster_disk(B, 100);
    cluster_disk(C, 100);
    for (unsigned turn = 0; turn < 3; turn++) {
        struct toystore_request request = next_chunk();
        uint64_t begun_us = cluster_now_us();
        unsigned synced = 0;
        request.durable = true;
        assert_int_equal(cluster_call(client, &request)->status, TOYSTORE_OK);
        assert_true(ms_since(begun_us) >= 100);
        for (unsigned node = 0; node < 3; node++) {
            const struct model_body *body = cluster_body(node, chunk_key(chunks));
            synced += body != NULL && body->synced;
        }
        assert_true(synced >= 2);
    }
    assert_int_equal(cluster_sent(METHOD_RELAY), 2 * 3);
    cluster_stop();
}

/* ---- a relay that fails ---- */

static void a_relay_that_is_killed_fails_no_store(void **state)
{
    (void)state;
    struct burst burst;
    start(3);
    store_many(3);
    cluster_pause(A);
    burst_begin(&burst, 9);
    cluster_run_ms(10);
    assert_int_equal(burst.open, 3);
    cluster_kill(A);
    cluster_run_until(&burst.done, 20);
    cluster_restart(A);
    expect_all_bodies_at(A);
    cluster_stop();
}

static void a_stalled_relay_delays_one_chunk(void **state)
{
    (void)state;
    start(3);
    store_many(30);
    cluster_pause(A);
    assert_in_range(store_many(30), 250, 400);
    cluster_continue(A);
    expect_all_bodies_at(A);
    assert_int_equal(relayed_by(A, 6), 0);
    cluster_run_ms(30000);
    assert_int_equal(relayed_by(A, 6), 2);
    cluster_stop();
}

static void a_stalled_relay_holds_only_its_share_of_a_stream(void **state)
{
    (void)state;
    struct burst stuck, later;
    start(3);
    cluster_pause(A);
    burst_begin(&stuck, 3);
    cluster_run_ms(10);
    assert_int_equal(stuck.open, 1);
    assert_in_range(store_many(10), 0, 30);
    burst_begin(&later, 2);
    cluster_run_until(&later.done, 10);
    cluster_run_until(&stuck.done, PATIENCE_MS);
    cluster_stop();
}

static void a_relay_that_reaches_no_replica_is_bypassed(void **state)
{
    (void)state;
    for (unsigned silently = 0; silently < 2; silently++) {
        start(3);
        for (unsigned other = B; other <= C; other++) {
            if (silently)
                cluster_lose_where(METHOD_TRANSFER, A, other, true);
            else
                cluster_cut(A, other);
        }
        assert_in_range(store_many(30), 0, silently ? PATIENCE_MS + 100 : 100);
        cluster_run_ms(10);
        assert_true(bodies_at(B) + bodies_at(C) >= chunks);
        assert_int_equal(relayed_by(A, 6), 0);
        cluster_stop();
    }
}

static void relays_that_are_all_cut_off_fail_no_store(void **state)
{
    (void)state;
    struct burst burst;
    start(3);
    for (unsigned from = 0; from < 3; from++)
        for (unsigned to = 0; to < 3; to++)
            cluster_lose_where(METHOD_TRANSFER, from, to, true);
    burst_begin(&burst, 3);
    cluster_run_until(&burst.done, 13000);
    assert_in_range(store_many(6), 0, 20);
    cluster_stop();
}

static void a_relay_with_a_thin_link_loses_its_turn(void **state)
{
    (void)state;
    start(3);
    cluster_slow(METHOD_TRANSFER, A, CLUSTER_ANY_NODE, 150);
    assert_in_range(store_many(30), 150, 250);
    cluster_run_ms(200);
    assert_int_equal(cluster_sent(METHOD_TRANSFER), 3 * chunks);
    cluster_stop();
}

static void a_distant_replica_is_no_relay(void **state)
{
    (void)state;
    cluster_configure(NULL);
    cluster_start(3);
    cluster_far(A, 4000);
    cluster_run_ms(20000);
    add_client();
    assert_int_equal(relayed_by(A, 30), 0);
    assert_int_equal(cluster_sent(METHOD_RELAY), 2 * chunks);
    expect_all_bodies_at(A);
    cluster_stop();
}

static void a_full_relay_passes_chunks_on(void **state)
{
    (void)state;
    start(3);
    cluster_fill_disk(A, true);
    assert_int_equal(relayed_by(A, 3), 1);
    assert_int_equal(bodies_at(B) + bodies_at(C), 2 * chunks);
    assert_int_equal(cluster_sent(METHOD_TRANSFER), 3 * chunks);
    cluster_fill_disk(B, true);
    for (unsigned turn = 0; turn < 3; turn++) {
        struct toystore_request request = next_chunk();
        assert_int_equal(cluster_call(client, &request)->status, TOYSTORE_NO_SPACE);
    }
    cluster_stop();
}

/* ---- the writer's own link ---- */

static void a_slow_writer_sends_no_further_copies(void **state)
{
    (void)state;
    struct burst burst;
    start(3);
    store_many(30);
    cluster_run_ms(10);
    cluster_slow(METHOD_TRANSFER, client, CLUSTER_ANY_NODE, 14000);
    burst_begin(&burst, 4);
    cluster_run_until(&burst.done, 14100);
    store_many(3); /* alone, each of these has only the measurement of the burst */
    cluster_run_ms(10);
    assert_int_equal(cluster_sent(METHOD_TRANSFER), 3 * chunks);
    cluster_stop();
}

/* ---- the third replica ---- */

static void a_replica_that_the_relay_misses_gets_a_hint(void **state)
{
    (void)state;
    start(3);
    cluster_cut(A, C);
    store_many(6);
    assert_int_equal(bodies_at(B), chunks);
    assert_true(bodies_at(C) < chunks);
    cluster_heal();
    expect_all_bodies_at(A);
    expect_all_bodies_at(C);
    cluster_stop();
}

static void the_hint_outlives_a_relay_that_dies_after_the_quorum(void **state)
{
    (void)state;
    for (unsigned relay = 0; relay < 3; relay++) {
        unsigned third = (relay + 1) % 3;
        start(3);
        give_turn_to(relay);
        cluster_lose_where(METHOD_TRANSFER, relay, third, true);
        store_next();
        cluster_kill(relay);
        assert_null(cluster_body(third, chunk_key(chunks)));
        expect_all_bodies_at(third);
        cluster_stop();
    }
}

/* Each relay keeps at most 64 MiB for a peer. This test's network queues what it has sent. */
static void a_stalled_third_replica_is_sent_a_bounded_amount(void **state)
{
    (void)state;
    start(3);
    cluster_lose_where(METHOD_TRANSFER, A, C, true);
    cluster_lose_where(METHOD_TRANSFER, B, C, true);
    cluster_lose_where(METHOD_TRANSFER, client, C, true);
    cluster_received_bytes(C);
    assert_in_range(store_many(700), 0, PATIENCE_MS + 700 * 2);
    assert_in_range(cluster_received_bytes(C), 2 * (64 << 20), 2 * (66 << 20));
    cluster_stop();
}

static bool a_sync_follows_the_relayed_copy(void)
{
    start(3);
    give_turn_to(A);
    cluster_slow(METHOD_TRANSFER, A, C, 100);
    store_next();
    struct toystore_bytes key = bytes_text(chunk_key(chunks));
    struct toystore_request sync = {
        .type = TOYSTORE_SYNC, .key = key, .keys = &key, .key_count = 1};
    uint64_t begun_us = cluster_now_us();
    assert_int_equal(cluster_call(client, &sync)->status, TOYSTORE_OK);
    assert_in_range(ms_since(begun_us), 0, 20);
    cluster_run_ms(120);
    return cluster_body(C, chunk_key(chunks))->synced;
}

static void a_sync_survives_a_relay_that_stalls_after_the_quorum(void **state)
{
    (void)state;
    start(3);
    give_turn_to(A);
    cluster_lose_where(METHOD_TRANSFER, A, C, true);
    store_next();
    cluster_pause(A);
    struct toystore_bytes key = bytes_text(chunk_key(chunks));
    struct toystore_request sync = {
        .type = TOYSTORE_SYNC, .key = key, .keys = &key, .key_count = 1, .deadline_ms = 2000};
    assert_int_equal(cluster_call(client, &sync)->status, TOYSTORE_OK);
    assert_true(cluster_body(C, chunk_key(chunks))->synced);
    cluster_stop();
}

/* ---- late copies, and other views ---- */

static bool has_record(unsigned node, const char *key)
{
    struct entry entry;
    struct record record;
    return cluster_stored(node, key, &entry, &record);
}

static bool a_late_copy_does_not_outlive_the_deletion(void)
{
    enum { LATE_MS = 20000 };
    start(3);
    give_turn_to(A);
    cluster_lose_comparing(false);
    for (unsigned node = 0; node < 3; node++)
        cluster_core(node)->config.collect_min = 1;
    cluster_slow(METHOD_TRANSFER, client, A, LATE_MS);
    uint64_t begun_us = cluster_now_us();
    store_next();
    cluster_slow(METHOD_TRANSFER, client, A, 0);
    struct toystore_request deletion = {
        .type = TOYSTORE_STORE, .key = bytes_text(chunk_key(chunks)), .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(client, &deletion)->status, TOYSTORE_OK);
    assert_true(ms_since(begun_us) < LATE_MS / 2);
    cluster_run_ms(LATE_MS - 100 - ms_since(begun_us));
    for (unsigned node = 0; node < 3; node++)
        assert_false(has_record(node, chunk_key(chunks)));
    cluster_logged(A, "relays a chunk");
    cluster_run_ms(200);
    assert_int_equal(cluster_logged(A, "relays a chunk"), 1);
    return !has_record(B, chunk_key(chunks)) && !has_record(C, chunk_key(chunks));
}

static void chunks_reach_the_replicas_of_a_new_layout(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    start(3);
    cluster_lose_comparing(false);
    cluster_begin();
    for (unsigned i = 0; i < 200; i++) {
        assert_in_range(store_next(), 0, 200);
        cluster_run_ms(i < 100 ? 5 : 100);
    }
    cluster_run_ms(20000);
    assert_true(bodies_at(client + 1) > 0);
    for (unsigned number = 1; number <= chunks; number++)
        for (unsigned i = cluster_owners(chunk_key(number), owners); i-- > 0;)
            assert_non_null(cluster_body(owners[i], chunk_key(number)));
    cluster_stop();
}

/* ---- two data nodes and a witness ---- */

static void a_witness_gets_heads_and_relays_nothing(void **state)
{
    (void)state;
    start_witnessed();
    add_client();
    cluster_received_bytes(W);
    assert_int_equal(relayed_by(A, 6), 3);
    assert_int_equal(bodies_at(A) + bodies_at(B), 2 * chunks);
    assert_int_equal(cluster_sent(METHOD_RELAY), chunks);
    assert_in_range(cluster_received_bytes(W), 1, LARGE / 4);
    assert_true(has_record(W, chunk_key(chunks)));
    cluster_stop();
}

static bool a_failed_relay_does_not_make_a_replica_down(void)
{
    start_witnessed();
    add_client();
    cluster_cut(A, B);
    store_many(2);
    return bodies_at(A) + bodies_at(B) == 2 * chunks;
}

/* Both relays are silent, as if the writer's link were slow. */
static bool a_witness_waits_for_the_direct_copy(void)
{
    struct burst burst;
    start_witnessed();
    add_client();
    cluster_lose_where(METHOD_TRANSFER, A, B, true);
    cluster_lose_where(METHOD_TRANSFER, B, A, true);
    cluster_slow(METHOD_TRANSFER, client, CLUSTER_ANY_NODE, 1500);
    burst_begin(&burst, 2);
    cluster_run_until(&burst.done, 25000);
    return bodies_at(A) + bodies_at(B) == 2 * chunks;
}

/* ---- bad requests ---- */

static enum toystore_status relay_status;
static bool relay_is_answered;
static struct relay_request relay_to_send;

static void relay_on_answer(struct core *core, uint64_t handle, uint64_t index,
                            const struct rpc_answer *answer)
{
    (void)core, (void)handle, (void)index;
    relay_status = answer->status;
    relay_is_answered = true;
}

static void relay_send(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event, (void)resume;
    rpc_call(core, cluster_id(A), METHOD_RELAY, rpc_pack_relay_request(&relay_to_send), 100000,
             relay_on_answer, 0, 0);
}

static enum toystore_status relay_alone(const char *key, unsigned to, unsigned limit_ms)
{
    relay_to_send = (struct relay_request){.key = slice_str(key), .size = 1, .to = cluster_id(to)};
    relay_is_answered = false;
    cluster_resume(client, resume_to(relay_send, 0, 0));
    cluster_run_until(&relay_is_answered, limit_ms);
    return relay_status;
}

static void a_relay_request_without_a_chunk_fails(void **state)
{
    (void)state;
    start(3);
    assert_int_equal(relay_alone("name", B, 10), TOYSTORE_INVALID);
    assert_int_equal(relay_alone(chunk_key(1), A, 10), TOYSTORE_INVALID);
    assert_int_equal(relay_alone(chunk_key(1), B, 61000), TOYSTORE_TIMEOUT);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replicas_take_turns_and_get_each_chunk_once),
        cmocka_unit_test(small_chunks_and_storage_nodes_use_no_relay),
        cmocka_unit_test(a_cluster_of_protocol_7_uses_no_relay),
        cmocka_unit_test(a_durable_chunk_is_synced_at_a_quorum),
        cmocka_unit_test(a_relay_that_is_killed_fails_no_store),
        cmocka_unit_test(a_stalled_relay_delays_one_chunk),
        cmocka_unit_test(a_stalled_relay_holds_only_its_share_of_a_stream),
        cmocka_unit_test(a_relay_that_reaches_no_replica_is_bypassed),
        cmocka_unit_test(relays_that_are_all_cut_off_fail_no_store),
        cmocka_unit_test(a_relay_with_a_thin_link_loses_its_turn),
        cmocka_unit_test(a_distant_replica_is_no_relay),
        cmocka_unit_test(a_full_relay_passes_chunks_on),
        cmocka_unit_test(a_slow_writer_sends_no_further_copies),
        cmocka_unit_test(a_replica_that_the_relay_misses_gets_a_hint),
        cmocka_unit_test(the_hint_outlives_a_relay_that_dies_after_the_quorum),
        cmocka_unit_test(a_stalled_third_replica_is_sent_a_bounded_amount),
        RULE_TEST(a_sync_follows_the_relayed_copy, relay_sync_overtakes),
        cmocka_unit_test(a_sync_survives_a_relay_that_stalls_after_the_quorum),
        RULE_TEST(a_late_copy_does_not_outlive_the_deletion, relay_own_view),
        cmocka_unit_test(chunks_reach_the_replicas_of_a_new_layout),
        cmocka_unit_test(a_witness_gets_heads_and_relays_nothing),
        RULE_TEST(a_failed_relay_does_not_make_a_replica_down, relay_failure_counts),
        RULE_TEST(a_witness_waits_for_the_direct_copy, relay_outlasts_patience),
        cmocka_unit_test(a_relay_request_without_a_chunk_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
