/* Snapshots keep their schedule during a rebalance or a recovery that never ends, and stay durable
 * (protocol/snapshot-durability.md#during-a-rebalance). The stories hold back the catch-up of
 * records, the fetching of bodies, or both. */
#include "../../sim/body_model.h"
#include "../warning.h"
#include "story.h"
#include "take.h"

#include "core/move/move_priv.h"
#include "core/replica/replica_priv.h"
#include "core/replica/tree.h"
#include "rules/key.h"

#include <stdio.h>

enum { RECENT = 40, OLD_KEYS = 2000, PATIENCE_MS = 2000 };

static unsigned witness, zones; /* of the next cluster; node 0 is never a witness */
static uint64_t sequence;       /* of the last chunk or key */
static uint64_t chunk_class;

static void configure(unsigned node, struct core_config *config)
{
    config->body_min = 8;
    config->witness = witness != 0 && node == witness;
    if (zones != 0)
        snprintf(config->zone, sizeof config->zone, "zone%u", node % zones);
}

static void start_with(unsigned count, unsigned witness_node, unsigned zone_count)
{
    witness = witness_node;
    zones = zone_count;
    sequence = chunk_class = 0;
    cluster_configure(configure);
    cluster_start(count);
    cluster_run_ms(MINUTE_MS);
}

static void start(unsigned count)
{
    start_with(count, 0, 0);
}

/* ---- data ---- */

/* Returns the key of a chunk, which is valid until the next call. */
static const char *chunk_key(uint64_t number)
{
    static char key[PART_KEY_SIZE_MAX + 1];
    struct op_id file = {.sequence = 1}, chunk = {.sequence = chunk_class | number};
    key[key_part(key, KEY_CHUNKS, &file, &chunk).size] = '\0';
    return key;
}

static void store_chunk(void)
{
    static char value[6000];
    for (size_t i = 0; i + 1 < sizeof value; i++)
        value[i] = (char)('a' + i * i % 23);
    struct toystore_request store = {.type = TOYSTORE_STORE,
                                     .key = bytes_text(chunk_key(++sequence)),
                                     .value = bytes_text(value)};
    assert_int_equal(cluster_call(0, &store)->status, TOYSTORE_OK);
}

/* Deletes the first RECENT chunks. */
static void delete_chunks(void)
{
    for (unsigned i = 1; i <= RECENT; i++) {
        struct toystore_request request = {
            .type = TOYSTORE_STORE, .change = TOYSTORE_DELETE, .key = bytes_text(chunk_key(i))};
        assert_int_equal(cluster_call(0, &request)->status, TOYSTORE_OK);
    }
}

static void put_keys(unsigned count)
{
    for (char key[32]; count > 0; count--) {
        snprintf(key, sizeof key, "k%llu", (unsigned long long)++sequence);
        assert_int_equal(cluster_put(0, key, "value"), TOYSTORE_OK);
    }
}

/* From then on, no replica gets a body that it has missed. */
static void write_and_withhold_bodies(void)
{
    for (unsigned i = 0; i < RECENT; i++)
        store_chunk();
    put_keys(RECENT);
    cluster_run_ms(10);
    cluster_lose(METHOD_BODY, true);
}

static unsigned synced_bodies(const char *key, unsigned node_count)
{
    unsigned count = 0;
    for (unsigned node = 0; node < node_count; node++) {
        const struct model_body *body = cluster_body(node, key);
        count += body != NULL && body->synced && body->state == MODEL_INTACT;
    }
    return count;
}

static uint64_t key_count(unsigned node)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < view_ring_size(cluster_core(node)); i++)
        count += tree_key_count(cluster_core(node), i);
    return count;
}

/* ---- catch-ups ---- */

/* The node begins no further catch-up or recovery of the partitions in the bit mask. */
static void hold_back(unsigned node, uint32_t partitions)
{
    const struct core *core = cluster_core(node);
    for (unsigned ms = 0; core->move->not_before_us == NULL; ms++, cluster_run_ms(1))
        assert_true(ms < MINUTE_MS);
    for (uint32_t i = 0; i < view_partition_slots(core); i++)
        core->move->not_before_us[i] = (partitions >> i & 1) != 0 ? UINT64_MAX : 0;
}

static unsigned begin_held_back(void)
{
    unsigned node = cluster_begin();
    hold_back(node, UINT32_MAX);
    return node;
}

static void await_layouts(size_t members, bool is_finished)
{
    const struct core *core = cluster_core(0);
    for (unsigned ms = 0; view_newest(core)->member_count != members ||
                          (view_oldest(core) == view_newest(core)) != is_finished;
         ms++, cluster_run_ms(1))
        assert_true(ms < MINUTE_MS);
}

/* ---- snapshots ---- */

static bool is_taken_at_once(void)
{
    static unsigned taken;
    char name[32];
    struct buf value = {0};
    struct snapshot_reply reply;
    snprintf(name, sizeof name, "s%u", taken++);
    snapshot_request_encode(
        &value, &(struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str(name)});
    cluster_ask(0, &(struct toystore_request){.type = TOYSTORE_SNAPSHOT,
                                              .value = slice_to_public(buf_slice(&value))});
    buf_free(&value);
    cluster_run_ms(PATIENCE_MS);
    if (!cluster_answered())
        return false;
    const struct toystore_result *result = cluster_answer();
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(snapshot_reply_decode(slice_public(result->versions[0].value), &reply));
    return reply.delayed.size == 0;
}

/* A named snapshot is taken at once, and each of the next minutes is listed while a client writes.
 */
static bool snapshots_go_on(void)
{
    if (!is_taken_at_once())
        return false;
    for (unsigned minute = 0; minute < 4; minute++) {
        uint64_t before_us = newest_time(0);
        store_chunk();
        put_keys(5);
        cluster_run_ms(MINUTE_MS + 10000);
        if (newest_time(0) == before_us)
            return false;
    }
    warning_ended(0, "snapshots_overdue");
    return is_taken_at_once();
}

/* ---- recent writes ---- */

static bool a_join_that_copies_nothing(void)
{
    start(1);
    write_and_withhold_bodies();
    unsigned first = cluster_begin(), second = cluster_begin();
    hold_back(first, UINT32_MAX);
    hold_back(second, UINT32_MAX);
    cluster_run_ms(10000);
    assert_ptr_not_equal(view_oldest(cluster_core(0)), view_newest(cluster_core(0)));
    return snapshots_go_on() && synced_bodies(chunk_key(1), 3) == 1;
}

/* The last two nodes never learn the layout in which the chunks were written. */
static bool three_joins_that_copy_only_heads(void)
{
    start(1);
    write_and_withhold_bodies();
    for (unsigned i = 0; i < 3; i++)
        cluster_join();
    return snapshots_go_on();
}

static bool has_journaled(unsigned node)
{
    return cluster_core(node)->replica->journal.written_ms != 0;
}

static void a_new_replica_does_not_verify_the_registers_that_it_copies(void)
{
    start(1);
    put_keys(RECENT);
    unsigned second = cluster_join();
    EXPECT(key_count(second) >= RECENT);
    EXPECT(!has_journaled(second));
    put_keys(1);
    EXPECT(has_journaled(second));
    EXPECT(snapshots_go_on());
}

static bool recent_chunks_are_deleted_during_a_join(void)
{
    start(1);
    write_and_withhold_bodies();
    assert_true(is_taken_at_once());
    cluster_join();
    delete_chunks();
    return snapshots_go_on();
}

static bool more_copies(void)
{
    start(3);
    assert_int_equal(cluster_want_copies(0, "1"), TOYSTORE_OK);
    cluster_run_ms(MINUTE_MS);
    write_and_withhold_bodies();
    assert_int_equal(cluster_want_copies(0, "3"), TOYSTORE_OK);
    cluster_run_ms(20000);
    assert_int_equal(view_newest(cluster_core(0))->n, 3);
    return snapshots_go_on();
}

static bool a_data_node_and_a_witness_join(void)
{
    start_with(1, 2, 0);
    write_and_withhold_bodies();
    cluster_join();
    cluster_join();
    return snapshots_go_on();
}

static bool two_nodes_join_a_stripe(void)
{
    start(6);
    assert_int_equal(cluster_want("stripe", 0, "4"), TOYSTORE_OK);
    cluster_run_ms(MINUTE_MS);
    chunk_class = CHUNK_CODED;
    write_and_withhold_bodies();
    cluster_join();
    cluster_join();
    return snapshots_go_on() && synced_bodies(chunk_key(1), 8) >= 5;
}

static void a_fourth_node_joins_and_another_leaves(void)
{
    start(3);
    write_and_withhold_bodies();
    begin_held_back();
    await_layouts(4, true);
    assert_int_equal(cluster_change(1, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(10000);
    EXPECT(snapshots_go_on());
}

static void a_dead_node_is_replaced(void)
{
    start(3);
    node_id dead = cluster_id(2);
    cluster_kill(2);
    cluster_run_ms(20000);
    write_and_withhold_bodies();
    begin_held_back();
    cluster_run_ms(5000);
    assert_int_equal(cluster_change(0, "remove", dead, true, true), TOYSTORE_OK);
    cluster_run_ms(10000);
    EXPECT(snapshots_go_on());
}

/* ---- what a snapshot still waits for ---- */

/* Node 0 alone is a quorum of the older layout. */
static bool a_write_during_a_join_needs_both_layouts(void)
{
    start(1);
    unsigned second = begin_held_back();
    await_layouts(2, false);
    cluster_run_ms(1000);
    cluster_lose(METHOD_BODY, true);
    store_chunk();
    cluster_body(second, chunk_key(1))->state = MODEL_BAD;
    return !is_taken_at_once();
}

/* The copy at node 2 stands for the write that node 1 has acknowledged. That node 0 was once the
 * only node must not let its one body count as a quorum. */
static bool a_copy_stands_for_a_stopped_node(void)
{
    start(1);
    cluster_join();
    cluster_join();
    cluster_run_ms(3 * MINUTE_MS);
    cluster_lose(METHOD_BODY, true);
    cluster_lose_where(METHOD_TRANSFER, 0, 2, true);
    store_chunk();
    cluster_kill(1);
    cluster_lose_where(METHOD_TRANSFER, 0, 2, false);
    cluster_run_ms(2 * MINUTE_MS);
    assert_null(cluster_body(2, chunk_key(1)));
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(2, chunk_key(1), &entry, &record));
    return cluster_core(2)->history->verify.is_walking;
}

/* ---- the audit ---- */

/* Returns the fourth node, which has copied nothing although its layout is the only live one. */
static unsigned grow_to_four(void)
{
    start(3);
    put_keys(OLD_KEYS);
    cluster_run_ms(3 * MINUTE_MS);
    cluster_lose(METHOD_ROOTS, true); /* no anti-entropy */
    unsigned node = begin_held_back();
    await_layouts(4, true);
    return node;
}

/* Until the other replicas have caught up in the new era, every audit is urgent. */
static bool an_audit_copies_no_partition(void)
{
    unsigned fourth = grow_to_four();
    for (unsigned node = 0; node < fourth; node++)
        hold_back(node, UINT32_MAX);
    begin_held_back();
    await_layouts(5, false);
    return snapshots_go_on() && key_count(fourth) < OLD_KEYS / 10;
}

static void a_new_replica_audits_when_a_node_is_down(void)
{
    grow_to_four();
    cluster_kill(1);
    cluster_run_ms(MINUTE_MS);
    uint64_t before_us = newest_time(0);
    cluster_run_ms(MINUTE_MS + 10000);
    EXPECT(newest_time(0) > before_us);
}

static bool a_long_comparison_ends_when_the_node_returns(void)
{
    unsigned fourth = grow_to_four();
    put_keys(OLD_KEYS); /* an empty bucket would need no request */
    cluster_slow(METHOD_TREE, 0, fourth, 900);
    cluster_lose(METHOD_FETCH, true);
    for (unsigned node = 0; node < fourth; node++) /* no leader repairs it either */
        cluster_lose_where(METHOD_TRANSFER, node, fourth, true);
    while (core_cluster_us(cluster_core(0)) % HISTORY_MINUTE_US < 55 * SECOND_US)
        cluster_run_ms(100);
    cluster_kill(1);
    cluster_run_ms(20000);
    cluster_restart(1);
    cluster_run_ms(5000);
    return snapshots_go_on();
}

/* ---- recovery ---- */

/* Nodes 1 and 4 share a zone, and so no partition. */
static void cut_power_of_a_zone(void)
{
    start_with(6, 0, 3);
    put_keys(RECENT);
    for (unsigned node = 1; node < 6; node += 3)
        cluster_power_cut(node);
    for (unsigned node = 1; node < 6; node += 3) {
        cluster_restart(node);
        hold_back(node, 0xFF);
    }
    cluster_run_ms(20000);
}

static bool a_zone_recovers(void)
{
    cut_power_of_a_zone();
    return snapshots_go_on();
}

static bool a_recovering_node_empties_its_journal(void)
{
    cut_power_of_a_zone();
    put_keys(RECENT);
    cluster_lose_where(METHOD_DURABLE, 1, 0, true);
    cluster_lose_where(METHOD_DURABLE, 1, 2, true);
    cluster_lose_where(METHOD_DURABLE, 1, 3, true);
    cluster_lose_where(METHOD_DURABLE, 1, 5, true);
    assert_true(is_taken_at_once());
    return cluster_core(1)->history->verify.is_walking;
}

/* ---- expiry ---- */

static void keep_deleted_chunks(void)
{
    for (unsigned i = 0; i < RECENT; i++)
        store_chunk();
    cluster_run_ms(2 * MINUTE_MS);
    delete_chunks();
    cluster_run_ms(MINUTE_MS);
}

static void keep_three_minutes(struct history_settings *settings)
{
    assert_null(schedule_parse("1m:3m", &settings->schedule));
}

static void snapshots_expire_during_a_join(void)
{
    start(1);
    keep_deleted_chunks();
    begin_held_back();
    await_layouts(2, false);
    assert_non_null(cluster_body(0, chunk_key(1)));
    put_settings(keep_three_minutes);
    cluster_run_ms(5 * MINUTE_MS);
    EXPECT(settings_at(0)->snapshot_count <= 4);
    EXPECT(cluster_body(0, chunk_key(1)) == NULL);
}

static void set_small_limit(struct history_settings *settings)
{
    settings->limit_bytes = 1;
}

/* The node without data has the lower id. */
static void the_history_limit_holds_during_a_join(void)
{
    start(1);
    keep_deleted_chunks();
    unsigned second = begin_held_back();
    await_layouts(2, false);
    cluster_run_ms(1000);
    assert_true(keeper_is_first(cluster_core(second)));
    put_settings(set_small_limit);
    EXPECT(cluster_body(0, chunk_key(1)) == NULL);
}

static void a_former_replica_estimates_from_all_that_it_keeps(void)
{
    grow_to_four();
    for (unsigned node = 0; node < 3; node++)
        EXPECT(space_cluster_bytes(cluster_core(node), 1000) == 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_join_that_copies_nothing, barrier_new_layout),
        RULE_TEST(three_joins_that_copy_only_heads, copy_new_layout),
        STORY(a_new_replica_does_not_verify_the_registers_that_it_copies, 0),
        RULE_TEST(recent_chunks_are_deleted_during_a_join, barrier_new_layout),
        RULE_TEST(more_copies, barrier_new_layout),
        RULE_TEST(a_data_node_and_a_witness_join, barrier_new_layout),
        RULE_TEST(two_nodes_join_a_stripe, barrier_new_layout),
        STORY(a_fourth_node_joins_and_another_leaves, 0),
        STORY(a_dead_node_is_replaced, 0),
        RULE_TEST(a_write_during_a_join_needs_both_layouts, barrier_old_layout),
        RULE_TEST(a_copy_stands_for_a_stopped_node, copy_any_layout),
        RULE_TEST(an_audit_copies_no_partition, audit_copies),
        STORY(a_new_replica_audits_when_a_node_is_down, 0),
        RULE_TEST(a_long_comparison_ends_when_the_node_returns, audit_persists),
        RULE_TEST(a_zone_recovers, recovering_blocks),
        RULE_TEST(a_recovering_node_empties_its_journal, recovering_hoards),
        STORY(snapshots_expire_during_a_join, 0),
        STORY(the_history_limit_holds_during_a_join, 0),
        STORY(a_former_replica_estimates_from_all_that_it_keeps, 0),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
