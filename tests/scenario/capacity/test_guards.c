/* No change of members or copies makes data unreadable (protocol/fault-tolerance.md#rules). */
#include "../warning.h"
#include "chunk_load.h"

#include "../../sim/body_model.h"
#include "../published.h"
#include "../rule.h"
#include "core/members/members.h"
#include "core/view/view.h"

#include <stdio.h>

enum { DETECTED_MS = 12000, KEYS = 40 };

static char chunk_key[PART_KEY_SIZE_MAX];
static node_id ids[CLUSTER_MAX];

static void small_bodies(unsigned node, struct core_config *config)
{
    (void)node;
    config->body_min = 1;
}

static void start(unsigned count)
{
    cluster_configure(small_bodies);
    cluster_start(count);
    for (unsigned node = 0; node < count; node++) {
        ids[node] = cluster_id(node);
        cluster_report_bodies(node);
    }
}

static void kill_and_wait(unsigned node)
{
    cluster_kill(node);
    cluster_run_ms(DETECTED_MS);
}

static enum toystore_status force(unsigned asked, unsigned leaver)
{
    return cluster_change(asked, "remove", ids[leaver], true, false);
}

static bool stop_with(bool held)
{
    cluster_stop();
    return held;
}

static enum toystore_status coded_chunk(enum toystore_request_type type)
{
    static uint8_t bytes[64 << 10];
    struct op_id file = {.sequence = 1}, chunk = {.sequence = 1 | CHUNK_CODED};
    struct toystore_request request = {.type = type,
                                       .key = key_part(chunk_key, KEY_CHUNKS, &file, &chunk),
                                       .value = {bytes, type == TOYSTORE_STORE ? sizeof bytes : 0}};
    return cluster_call(0, &request)->status;
}

/* 4+2 on six nodes, of which two are then removed, one after the other. */
static void start_with_four_shards(bool has_chunk)
{
    start(6);
    assert_int_equal(cluster_want("stripe", 0, "4"), TOYSTORE_OK);
    cluster_run_ms(15000);
    if (has_chunk)
        assert_int_equal(coded_chunk(TOYSTORE_STORE), TOYSTORE_OK);
    for (unsigned node = 5; node >= 4; node--) {
        cluster_run_ms(100);
        kill_and_wait(node);
        assert_int_equal(force(0, node), TOYSTORE_OK);
        cluster_run_ms(10000);
    }
}

/* ---- forced removals ---- */

static bool a_removal_needs_an_answer_from_every_write_quorum(void)
{
    start(3);
    cluster_kill(0);
    assert_int_equal(cluster_put(1, "key", "value"), TOYSTORE_OK);
    cluster_kill(1);
    cluster_kill(2);
    cluster_restart(0);
    cluster_run_ms(DETECTED_MS);
    return stop_with(force(0, 1) == TOYSTORE_CONFLICT);
}

static bool a_recovering_replica_is_no_answer(void)
{
    start(3);
    kill_and_wait(2);
    cluster_kill(1);
    cluster_restart_machine(1);
    cluster_run_ms(DETECTED_MS);
    return stop_with(force(0, 2) == TOYSTORE_CONFLICT);
}

static bool a_removal_needs_k_shards(void)
{
    start_with_four_shards(true);
    kill_and_wait(3);
    if (force(0, 3) != TOYSTORE_CONFLICT)
        return stop_with(false);
    cluster_restart(3);
    cluster_run_ms(5000);
    return stop_with(coded_chunk(TOYSTORE_FETCH) == TOYSTORE_OK);
}

/* Node 0 has missed the chunk, and node 1 does not know yet that its copy is corrupt. */
static bool a_removal_waits_until_the_replicas_are_equal(void)
{
    static const enum wire_method repairs[] = {METHOD_FETCH, METHOD_TRANSFER, METHOD_HINT_PUT};
    start(3);
    chunk_request(TOYSTORE_FETCH, 0, chunk_key);
    publish_chunk(0, chunk_key);
    kill_and_wait(0);
    chunk_load_run(1, TOYSTORE_STORE, 1, 1);
    kill_and_wait(2);
    for (size_t i = 0; i < ARRAY_COUNT(repairs); i++)
        cluster_lose(repairs[i], true);
    cluster_restart(0);
    cluster_run_ms(DETECTED_MS);
    cluster_report_bodies(0);
    cluster_body(1, chunk_key)->state = MODEL_BAD_UNNOTICED;
    if (force(1, 2) != TOYSTORE_BUSY)
        return stop_with(false);
    for (size_t i = 0; i < ARRAY_COUNT(repairs); i++)
        cluster_lose(repairs[i], false);
    cluster_run_ms(90000);
    return stop_with(force(1, 2) == TOYSTORE_CONFLICT);
}

static bool a_head_is_no_copy(void)
{
    start(3);
    chunk_load_run(0, TOYSTORE_STORE, 1, 1);
    chunk_request(TOYSTORE_FETCH, 0, chunk_key);
    cluster_run_ms(100);
    cluster_kill(2);
    for (unsigned node = 0; node < 2; node++) {
        cluster_bodies(node)->disks[cluster_body(node, chunk_key)->disk] = DISK_ABSENT;
        cluster_report_bodies(node);
    }
    cluster_run_ms(DETECTED_MS);
    return stop_with(force(0, 2) == TOYSTORE_CONFLICT);
}

static bool answers_count_only_in_the_same_view(void)
{
    start(3);
    uint32_t before = view_newest(cluster_core(0))->number;
    cluster_cut(0, 1);
    cluster_cut(0, 2);
    cluster_kill(1);
    cluster_restart_weight(1, 200);
    cluster_run_ms(20000);
    cluster_lose(METHOD_LAYOUT, true);
    cluster_kill(2);
    cluster_heal();
    cluster_run_ms(40000);
    assert_true(view_newest(cluster_core(1))->number > before);
    assert_int_equal(view_newest(cluster_core(0))->number, before);
    return stop_with(force(0, 2) == TOYSTORE_BUSY);
}

/* Nodes 0 and 1 cannot reach each other, and node 2 answers both. */
static bool of_two_removals_that_race_one_waits(void)
{
    start(3);
    cluster_cut(0, 1);
    cluster_put(0, "a", "value");
    cluster_put(1, "b", "value");
    while (rpc_reachable(cluster_core(0), ids[1]) || rpc_reachable(cluster_core(1), ids[0]))
        cluster_run_ms(10);
    cluster_run_ms(5000);
    cluster_lose(METHOD_HOLDING, true);
    cluster_stops_itself(0);
    cluster_stops_itself(1);
    assert_int_equal(force(0, 1), TOYSTORE_OK);
    assert_false(gone_is(cluster_core(2), ids[1]));
    return stop_with(force(1, 0) == TOYSTORE_BUSY);
}

static void a_stripe_without_data_needs_no_shards(void **state)
{
    (void)state;
    start_with_four_shards(false);
    kill_and_wait(3);
    assert_int_equal(force(0, 3), TOYSTORE_OK);
    cluster_stop();
}

static void a_dead_node_is_removed_while_clients_write(void **state)
{
    struct chunk_load load = {.type = TOYSTORE_STORE, .count = UINT32_MAX};
    (void)state;
    cluster_partitions(1);
    start(3);
    kill_and_wait(2);
    cluster_delay(5000);
    for (unsigned i = 0; i < 8; i++)
        chunk_load_send(&load);
    cluster_run_ms(50);
    assert_int_equal(force(0, 2), TOYSTORE_OK);
    load.count = load.next;
    cluster_run_until(&load.done, 30000);
    cluster_stop();
    cluster_partitions(16);
}

/* The joint layout cannot finish before the dead node is removed. */
static void one_of_two_copies_is_replaced(void **state)
{
    (void)state;
    cluster_copies(2);
    start(3);
    chunk_load_run(0, TOYSTORE_STORE, KEYS, 1);
    kill_and_wait(2);
    cluster_begin();
    cluster_run_ms(10000);
    assert_int_equal(force(0, 2), TOYSTORE_OK);
    cluster_run_ms(10000);
    chunk_load_run(3, TOYSTORE_FETCH, KEYS, 1);
    cluster_stop();
    cluster_copies(0);
}

static void older_members_are_compared_by_their_trees(void **state)
{
    (void)state;
    for (unsigned version = 4; version <= 5; version++) {
        cluster_speak(version);
        start(4);
        chunk_load_run(0, TOYSTORE_STORE, KEYS, 1);
        kill_and_wait(3);
        cluster_lose(METHOD_TREE, true);
        assert_int_equal(force(0, 3), TOYSTORE_BUSY);
        cluster_lose(METHOD_TREE, false);
        cluster_run_ms(1000);
        assert_int_equal(force(0, 3), TOYSTORE_OK);
        cluster_stop();
        assert_true(a_recovering_replica_is_no_answer());
    }
    assert_true(a_removal_needs_k_shards());
    assert_true(a_removal_waits_until_the_replicas_are_equal());
    cluster_speak(0);
}

/* ---- other changes ---- */

static unsigned count_readable(void)
{
    unsigned readable = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "key%u", i);
        struct toystore_request get = {
            .type = TOYSTORE_GET, .key = bytes_text(key), .strict = 1, .deadline_ms = 200};
        readable += cluster_call(0, &get)->status == TOYSTORE_NOT_FOUND;
    }
    return readable;
}

static bool a_new_weight_waits_for_members_that_are_down(void)
{
    start(5);
    cluster_kill(3);
    kill_and_wait(4);
    unsigned readable = count_readable();
    assert_true(readable > 0);
    cluster_kill(1);
    cluster_restart_weight(1, 1);
    cluster_run_ms(20000);
    if (count_readable() < readable)
        return stop_with(false);
    warning_raised(0, "change_waiting");
    cluster_restart(3);
    cluster_run_ms(20000);
    warning_ended(0, "change_waiting");
    assert_int_equal(layout_find(view_oldest(cluster_core(0)), ids[1])->weight, 1);
    return stop_with(count_readable() == KEYS);
}

static void a_node_may_not_leave_its_share_to_a_dead_one(void **state)
{
    (void)state;
    start(3);
    kill_and_wait(2);
    assert_int_equal(cluster_change(1, "leave", 0, false, false), TOYSTORE_CONFLICT);
    assert_int_equal(cluster_change(0, "remove", ids[1], false, false), TOYSTORE_CONFLICT);
    cluster_stop();
}

static void of_two_nodes_that_leave_beside_a_dead_one_some_stay(void **state)
{
    (void)state;
    start(4);
    kill_and_wait(3);
    cluster_lose(METHOD_HOLDING, true); /* neither hears of the other's request */
    assert_int_equal(cluster_change(1, "leave", 0, false, false), TOYSTORE_OK);
    assert_int_equal(cluster_change(2, "leave", 0, false, false), TOYSTORE_OK);
    cluster_lose(METHOD_HOLDING, false);
    cluster_run_ms(30000);
    assert_true(view_newest(cluster_core(0))->member_count >= 3);
    assert_int_equal(cluster_put(0, "key", "value"), TOYSTORE_OK);
    cluster_restart(3);
    cluster_run_ms(30000);
    assert_int_equal(view_oldest(cluster_core(0))->member_count, 2);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_removal_needs_an_answer_from_every_write_quorum, removal_unanswered),
        RULE_TEST(a_recovering_replica_is_no_answer, recovering_counts),
        RULE_TEST(a_removal_needs_k_shards, shards_uncounted),
        RULE_TEST(a_removal_waits_until_the_replicas_are_equal, removal_uncompared),
        RULE_TEST(a_head_is_no_copy, bodies_uncounted),
        RULE_TEST(answers_count_only_in_the_same_view, removal_viewless),
        RULE_TEST(of_two_removals_that_race_one_waits, removal_unnoted),
        RULE_TEST(a_new_weight_waits_for_members_that_are_down, quorum_unguarded),
        cmocka_unit_test(a_stripe_without_data_needs_no_shards),
        cmocka_unit_test(a_dead_node_is_removed_while_clients_write),
        cmocka_unit_test(one_of_two_copies_is_replaced),
        cmocka_unit_test(older_members_are_compared_by_their_trees),
        cmocka_unit_test(a_node_may_not_leave_its_share_to_a_dead_one),
        cmocka_unit_test(of_two_nodes_that_leave_beside_a_dead_one_some_stay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
