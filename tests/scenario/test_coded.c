/* Compressed, erasure-coded and cloned chunks (protocol/chunks.md#compression,
 * protocol/erasure-coding.md#shards, protocol/chunks.md#clones). */
#include "../sim/body_model.h"
#include "core/view/view.h"
#include "rule.h"
#include "rules/compression_frames.h"
#include "rules/key.h"
#include "warning.h"

#include <stdio.h>

enum { CHUNK_SIZE = 256 << 10, CHUNKS = 12 };

static struct op_id name_of(uint64_t sequence)
{
    return (struct op_id){.session.bytes = {9}, .sequence = sequence};
}

static struct toystore_bytes key_of(uint64_t sequence, char text[PART_KEY_SIZE_MAX])
{
    struct op_id file = name_of(1), name = name_of(sequence);
    return key_part(text, KEY_CHUNKS, &file, &name);
}

static struct toystore_bytes value_of(uint64_t number)
{
    static uint8_t bytes[CHUNK_SIZE];
    struct prng prng;
    prng_seed(&prng, number);
    prng_bytes(&prng, bytes, sizeof bytes);
    return (struct toystore_bytes){bytes, sizeof bytes};
}

static enum toystore_status store(uint64_t sequence, struct toystore_bytes value)
{
    char key[PART_KEY_SIZE_MAX];
    struct toystore_request request = {
        .type = TOYSTORE_STORE, .key = key_of(sequence, key), .value = value};
    request.change = value.size == 0 ? TOYSTORE_DELETE : TOYSTORE_SET;
    return cluster_call(0, &request)->status;
}

static const struct toystore_result *try_link(uint64_t source, uint64_t counter)
{
    char key[PART_KEY_SIZE_MAX], source_key[PART_KEY_SIZE_MAX];
    struct toystore_request request = {.type = TOYSTORE_LINK,
                                       .key = key_of(counter, key),
                                       .op = op_to_public(name_of(counter)),
                                       .value = key_of(source, source_key)};
    return cluster_call(0, &request);
}

/* Returns the clone's sequence. */
static uint64_t link_to(uint64_t source, uint64_t counter)
{
    const struct toystore_result *result = try_link(source, counter);
    assert_int_equal(result->status, TOYSTORE_OK);
    return result->op.sequence;
}

static void assert_reads(unsigned node, uint64_t sequence, struct toystore_bytes value,
                         size_t offset, unsigned size)
{
    char key[PART_KEY_SIZE_MAX];
    struct toystore_request request = {.type = size != 0 ? TOYSTORE_PART : TOYSTORE_FETCH,
                                       .key = key_of(sequence, key),
                                       .after = offset,
                                       .limit = size};
    const struct toystore_result *result = cluster_call(node, &request);
    size_t wanted = size != 0 ? size : value.size;
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_int_equal(result->versions[0].value.size, wanted);
    assert_memory_equal(result->versions[0].value.data, (const uint8_t *)value.data + offset,
                        wanted);
}

static struct model_body *body_of(unsigned node, uint64_t sequence)
{
    char key[PART_KEY_SIZE_MAX];
    key_of(sequence, key);
    return cluster_body(node, key);
}

static size_t stored_bytes(unsigned node_count, uint64_t sequence)
{
    size_t bytes = 0;
    for (unsigned node = 0; node < node_count; node++)
        bytes += body_of(node, sequence) != NULL ? body_of(node, sequence)->bytes->size : 0;
    return bytes;
}

static void a_small_read_costs_one_frame_and_survives_a_bad_one(void **state)
{
    (void)state;
    cluster_start(3);
    assert_int_equal(store(1, value_of(1)), TOYSTORE_OK);
    cluster_run_ms(100);
    assert_reads(0, 1, value_of(1), 100000, 4096);
    assert_int_equal(cluster_bodies(0)->bytes_read, FRAME_SIZE);
    body_of(0, 1)->state = MODEL_BAD_UNNOTICED;
    assert_reads(0, 1, value_of(1), 100000, 4096);
    cluster_run_ms(200);
    assert_int_equal(cluster_bodies(0)->corrupt, 1);
    assert_int_equal(body_of(0, 1)->state, MODEL_INTACT);
    cluster_stop();
}

static void chunks_are_compressed_unless_their_name_forbids_it(void **state)
{
    static uint8_t text[CHUNK_SIZE];
    struct toystore_bytes value = {text, sizeof text}, noise = value_of(1);
    (void)state;
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = ((const uint8_t *)noise.data)[i] & 1;
    cluster_start(1);
    assert_int_equal(store(1, value), TOYSTORE_OK);
    assert_int_equal(store(2 | CHUNK_UNCOMPRESSED, value), TOYSTORE_OK);
    assert_in_range(stored_bytes(1, 1), 1, CHUNK_SIZE / 3);
    assert_int_equal(stored_bytes(1, 2 | CHUNK_UNCOMPRESSED), CHUNK_SIZE);
    assert_reads(0, 1, value, 0, 0);
    assert_reads(0, 1, value, FRAME_SIZE - 10, 20);
    cluster_stop();
}

static void start_with_coded_chunks(void)
{
    cluster_start(6);
    assert_int_equal(store(1 | CHUNK_CODED, value_of(1)), TOYSTORE_UNAVAILABLE);
    assert_int_equal(cluster_want("stripe", 3, "5"), TOYSTORE_CONFLICT);
    assert_int_equal(cluster_want("stripe", 3, "4"), TOYSTORE_OK);
    cluster_run_ms(15000);
    assert_int_equal(view_oldest(cluster_core(0))->stripe, 4);
    for (uint64_t i = 1; i <= CHUNKS; i++)
        assert_int_equal(store(i | CHUNK_CODED, value_of(i)), TOYSTORE_OK);
    cluster_run_ms(100);
}

static void assert_all_read(unsigned node)
{
    for (uint64_t i = 1; i <= CHUNKS; i++)
        assert_reads(node, i | CHUNK_CODED, value_of(i), 0, 0);
}

static void four_plus_two_takes_half_again_and_reads_from_any_four(void **state)
{
    (void)state;
    start_with_coded_chunks();
    assert_in_range(stored_bytes(6, 1 | CHUNK_CODED), CHUNK_SIZE * 3 / 2, CHUNK_SIZE * 151 / 100);
    assert_reads(0, 1 | CHUNK_CODED, value_of(1), 70000, 4096);
    for (unsigned a = 0; a < 6; a++)
        for (unsigned b = a + 1; b < 6; b++) {
            for (unsigned disk = 0; disk < MODEL_DISKS; disk++)
                cluster_bodies(a)->disks[disk] = cluster_bodies(b)->disks[disk] = DISK_ABSENT;
            assert_all_read(a);
            for (unsigned disk = 0; disk < MODEL_DISKS; disk++)
                cluster_bodies(a)->disks[disk] = cluster_bodies(b)->disks[disk] = DISK_OK;
        }
    cluster_stop();
}

static uint64_t bytes_read(void)
{
    uint64_t bytes = 0;
    for (unsigned node = 0; node < 6; node++)
        bytes += cluster_bodies(node)->bytes_read;
    return bytes;
}

static void a_small_read_of_shards_costs_one_frame_and_survives_a_bad_one(void **state)
{
    static uint8_t text[CHUNK_SIZE - 1001];
    struct toystore_bytes value = {text, sizeof text};
    (void)state;
    start_with_coded_chunks();
    assert_reads(0, 1 | CHUNK_CODED, value_of(1), 70000, 4096);
    assert_int_equal(bytes_read(), FRAME_SIZE);

    const uint8_t *noise = value_of(1).data;
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = noise[i] & 15;
    assert_int_equal(store(20 | CHUNK_CODED, value), TOYSTORE_OK);
    for (size_t offset = 0; offset + 4096 <= sizeof text; offset += 3967) {
        uint64_t before = bytes_read();
        assert_reads(0, 20 | CHUNK_CODED, value, offset, 4096);
        assert_in_range(bytes_read() - before, 1, offset % FRAME_SIZE > 60000 ? 90000 : 50000);
    }
    assert_reads(0, 20 | CHUNK_CODED, value, sizeof text - 1, 1);
    assert_reads(0, 20 | CHUNK_CODED, value, 1, sizeof text - 1);

    body_of(0, 1 | CHUNK_CODED)->state = MODEL_BAD_UNNOTICED;
    assert_reads(0, 1 | CHUNK_CODED, value_of(1), 70000, 4096);
    cluster_run_ms(200);
    assert_int_equal(cluster_bodies(0)->corrupt, 1);
    assert_int_equal(body_of(0, 1 | CHUNK_CODED)->state, MODEL_INTACT);
    cluster_stop();
}

static void a_node_that_missed_a_write_computes_its_shard(void **state)
{
    (void)state;
    start_with_coded_chunks();
    cluster_kill(5);
    assert_int_equal(store(20 | CHUNK_CODED, value_of(20)), TOYSTORE_OK);
    cluster_kill(4);
    cluster_run_ms(3000);
    assert_int_equal(store(21 | CHUNK_CODED, value_of(21)), TOYSTORE_UNAVAILABLE);
    cluster_restart(4);
    cluster_restart(5);
    cluster_run_ms(10000);
    assert_non_null(body_of(5, 20 | CHUNK_CODED));
    cluster_kill(1);
    cluster_kill(2);
    assert_reads(0, 20 | CHUNK_CODED, value_of(20), 0, 0);
    cluster_stop();
}

static void changes_that_would_weaken_the_stripe_are_refused(void **state)
{
    (void)state;
    start_with_coded_chunks();
    assert_int_equal(cluster_change(2, "leave", 0, false, false), TOYSTORE_CONFLICT);
    assert_int_equal(cluster_want("copies", 0, "4"), TOYSTORE_CONFLICT);
    assert_int_equal(cluster_want("stripe", 0, "2"), TOYSTORE_CONFLICT);
    cluster_join();
    assert_int_equal(cluster_change(2, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(20000);
    assert_true(cluster_says(2, "status", "\"left\""));
    cluster_kill(2);
    cluster_kill(3);
    cluster_kill(4);
    assert_all_read(0);
    cluster_stop();
}

static size_t member_count(void)
{
    return view_newest(cluster_core(0))->member_count;
}

static void of_two_nodes_that_leave_at_once_one_waits_for_a_newcomer(void **state)
{
    (void)state;
    start_with_coded_chunks();
    cluster_join();
    cluster_lose(METHOD_HOLDING, true); /* neither hears of the other's request */
    assert_int_equal(cluster_change(2, "leave", 0, false, false), TOYSTORE_OK);
    assert_int_equal(cluster_change(3, "leave", 0, false, false), TOYSTORE_OK);
    cluster_lose(METHOD_HOLDING, false);
    cluster_run_ms(30000);
    assert_int_equal(member_count(), 6);
    warning_raised(0, "change_postponed");
    cluster_begin();
    cluster_run_ms(30000);
    assert_int_equal(member_count(), 6);
    assert_true(cluster_says(2, "status", "\"left\"") && cluster_says(3, "status", "\"left\""));
    warning_ended(0, "change_postponed");
    assert_all_read(0);
    cluster_stop();
}

static const char *zones;

static void set_zone(unsigned node, struct core_config *config)
{
    snprintf(config->zone, sizeof config->zone, "%c", zones[node]);
}

static void restart_in_zone(unsigned node, const char *all_zones)
{
    zones = all_zones;
    cluster_kill(node);
    cluster_restart(node);
    cluster_run_ms(10000);
}

static const char *zone_of(unsigned node)
{
    return layout_find(view_newest(cluster_core(0)), cluster_id(node))->zone;
}

static void zones_take_effect_only_when_the_stripe_survives_one(void **state)
{
    (void)state;
    start_with_coded_chunks();
    cluster_configure(set_zone);
    for (unsigned node = 0; node < 3; node++)
        restart_in_zone(node, "aabbcc");
    assert_string_equal(zone_of(0), "");
    assert_true(cluster_says(5, "status", "would hold 3 shards"));
    for (unsigned node = 3; node < 6; node++)
        restart_in_zone(node, "aabbcc");
    assert_string_equal(zone_of(0), "a");
    assert_string_equal(zone_of(5), "c");
    assert_false(cluster_says(5, "status", "change_postponed"));
    restart_in_zone(5, "aabbca");
    assert_string_equal(zone_of(5), "c");
    assert_true(cluster_says(0, "status", "change_postponed"));
    restart_in_zone(5, "aabbcca");
    cluster_join();
    assert_int_equal(cluster_change(4, "leave", 0, false, false), TOYSTORE_CONFLICT);
    assert_int_equal(cluster_want("copies", 0, "2"), TOYSTORE_CONFLICT);
    assert_int_equal(cluster_change(1, "leave", 0, false, false), TOYSTORE_OK);
    assert_all_read(0);
    cluster_configure(NULL);
    cluster_stop();
}

static void a_stripe_that_a_forced_removal_has_weakened_takes_no_new_data(void **state)
{
    (void)state;
    start_with_coded_chunks();
    node_id dead = cluster_id(5);
    cluster_kill(5);
    cluster_run_ms(10000);
    assert_int_equal(cluster_change(0, "remove", dead, false, false), TOYSTORE_CONFLICT);
    assert_int_equal(cluster_change(0, "remove", dead, true, false), TOYSTORE_OK);
    cluster_run_ms(20000);
    warning_raised(1, "stripe_weak");
    cluster_logged(0, "stored as copies");
    assert_int_equal(store(20 | CHUNK_CODED, value_of(20)), TOYSTORE_UNAVAILABLE);
    assert_int_equal(cluster_logged(0, "stored as copies"), 1);
    assert_all_read(0);
    cluster_begin();
    cluster_run_ms(20000);
    warning_ended(1, "stripe_weak");
    assert_int_equal(store(21 | CHUNK_CODED, value_of(21)), TOYSTORE_OK);
    cluster_stop();
}

static void set_disks(unsigned node, enum disk_state disk_state)
{
    for (unsigned disk = 0; disk < MODEL_DISKS; disk++)
        cluster_bodies(node)->disks[disk] = disk_state;
    cluster_report_bodies(node);
}

/* Leaves a deleted chunk that a snapshot keeps, with shards on only the first `shards` nodes. The
 * disks of node `absent`, if there is one, are unplugged. */
static void start_with_leftover(unsigned shards, unsigned absent)
{
    cluster_keeps_past(true);
    cluster_start(6);
    assert_int_equal(cluster_want("stripe", 0, "4"), TOYSTORE_OK);
    cluster_run_ms(15000);
    assert_int_equal(store(1 | CHUNK_CODED, value_of(1)), TOYSTORE_OK);
    cluster_run_ms(70000);
    assert_int_equal(store(1 | CHUNK_CODED, (struct toystore_bytes){0}), TOYSTORE_OK);
    cluster_run_ms(1000);
    for (unsigned node = shards; node < 6; node++)
        body_of(node, 1 | CHUNK_CODED)->state = MODEL_BAD;
    if (absent < 6)
        set_disks(absent, DISK_ABSENT);
    for (unsigned node = shards; node < 6; node++)
        cluster_report_bodies(node);
}

static void a_deleted_chunk_with_too_few_shards_does_not_hold_up_a_decommission(void **state)
{
    (void)state;
    start_with_leftover(3, CLUSTER_MAX);
    cluster_begin();
    cluster_run_ms(10000);
    assert_int_equal(cluster_change(0, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(60000);
    assert_true(cluster_says(0, "status", "\"left\""));
    cluster_stop();
}

static void a_shard_on_an_absent_disk_holds_up_a_decommission(void **state)
{
    (void)state;
    start_with_leftover(4, 0);
    unsigned newcomer = cluster_begin();
    cluster_run_ms(10000);
    assert_int_equal(cluster_change(0, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(60000);
    assert_false(cluster_says(0, "status", "\"left\""));
    set_disks(0, DISK_OK);
    cluster_report_bodies(newcomer); /* as its driver does every few seconds */
    cluster_run_ms(60000);
    assert_true(cluster_says(0, "status", "\"left\""));
    assert_reads(newcomer, 1 | CHUNK_CODED, value_of(1), 0, 0);
    cluster_stop();
}

/* Destroys each pair of the six nodes at another stage of a join, which a slow network draws out.
 */
static void any_two_nodes_may_be_destroyed_during_a_join(void **state)
{
    unsigned stage = 0;
    unsigned while_moving = 0;
    (void)state;
    for (unsigned a = 0; a < 6; a++)
        for (unsigned b = a + 1; b < 6; b++) {
            start_with_coded_chunks();
            uint64_t clone = link_to(1 | CHUNK_CODED, 30);
            cluster_run_ms(100);
            cluster_delay(5000);
            unsigned newcomer = cluster_begin();
            while (view_newest(cluster_core(a))->member_count == 6)
                cluster_run_ms(5);
            cluster_run_ms(stage * stage * 5);
            stage++;
            while_moving += view_oldest(cluster_core(a)) != view_newest(cluster_core(a));
            node_id dead[] = {cluster_id(a), cluster_id(b)};
            cluster_kill(a);
            cluster_kill(b);
            cluster_delay(CLUSTER_WAY_US);
            cluster_run_ms(10000);
            for (size_t i = 0; i < ARRAY_COUNT(dead); i++)
                assert_int_equal(cluster_change(newcomer, "remove", dead[i], true, true),
                                 TOYSTORE_OK);
            cluster_run_ms(20000);
            assert_all_read(newcomer);
            assert_reads(newcomer, clone, value_of(1), 0, 0);
            assert_non_null(body_of(newcomer, clone));
            cluster_stop();
        }
    assert_true(while_moving >= 3);
}

static void a_clone_shares_its_body_also_on_a_new_replica(void **state)
{
    (void)state;
    cluster_keeps_past(false);
    cluster_start(3);
    assert_int_equal(store(1, value_of(1)), TOYSTORE_OK);
    cluster_run_ms(100);
    uint64_t clone = link_to(1, 2), second = link_to(clone, 3);
    cluster_run_ms(100);
    assert_int_equal(cluster_bodies(1)->count, 1);
    assert_int_equal(store(1, (struct toystore_bytes){0}), TOYSTORE_OK);
    unsigned newcomer = cluster_join();
    assert_int_equal(cluster_change(1, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(20000);
    assert_non_null(body_of(newcomer, clone));
    assert_ptr_equal(body_of(newcomer, clone), body_of(newcomer, second));
    assert_int_equal(store(clone, (struct toystore_bytes){0}), TOYSTORE_OK);
    assert_reads(newcomer, second, value_of(1), 0, 0);
    assert_int_equal(store(second, (struct toystore_bytes){0}), TOYSTORE_OK);
    cluster_run_ms(30000); /* a new replica keeps everything until it knows that history is off */
    assert_int_equal(stored_bytes(4, 1) + stored_bytes(4, clone) + stored_bytes(4, second), 0);
    cluster_stop();
}

/* Four shards are a majority, but the loss of any one of them would lose the chunk. */
static bool a_put_needs_a_spare_shard(void)
{
    start_with_coded_chunks();
    cluster_lose_comparing(true);
    cluster_lose_where(METHOD_TRANSFER, 0, 4, true);
    cluster_lose_where(METHOD_TRANSFER, 0, 5, true);
    enum toystore_status status = store(20 | CHUNK_CODED, value_of(20));
    assert_true(body_of(3, 20 | CHUNK_CODED) != NULL && body_of(4, 20 | CHUNK_CODED) == NULL);
    return status != TOYSTORE_OK;
}

/* Two of three replicas have only the head of the source. */
static bool a_clone_needs_a_quorum_of_bodies(void)
{
    cluster_start(3);
    assert_int_equal(store(1, value_of(1)), TOYSTORE_OK);
    cluster_run_ms(100);
    cluster_lose(METHOD_BODY, true);
    for (unsigned node = 1; node < 3; node++) {
        cluster_bodies(node)->disks[body_of(node, 1)->disk] = DISK_FAILED;
        cluster_report_bodies(node);
    }
    cluster_run_ms(100);
    return try_link(1, 2)->status != TOYSTORE_OK;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_read_costs_one_frame_and_survives_a_bad_one),
        cmocka_unit_test(chunks_are_compressed_unless_their_name_forbids_it),
        cmocka_unit_test(four_plus_two_takes_half_again_and_reads_from_any_four),
        cmocka_unit_test(a_small_read_of_shards_costs_one_frame_and_survives_a_bad_one),
        cmocka_unit_test(a_node_that_missed_a_write_computes_its_shard),
        cmocka_unit_test(changes_that_would_weaken_the_stripe_are_refused),
        cmocka_unit_test(of_two_nodes_that_leave_at_once_one_waits_for_a_newcomer),
        cmocka_unit_test(zones_take_effect_only_when_the_stripe_survives_one),
        cmocka_unit_test(a_stripe_that_a_forced_removal_has_weakened_takes_no_new_data),
        cmocka_unit_test(any_two_nodes_may_be_destroyed_during_a_join),
        cmocka_unit_test(a_deleted_chunk_with_too_few_shards_does_not_hold_up_a_decommission),
        cmocka_unit_test(a_shard_on_an_absent_disk_holds_up_a_decommission),
        RULE_TEST(a_put_needs_a_spare_shard, shards_majority),
        RULE_TEST(a_clone_needs_a_quorum_of_bodies, link_unverified),
        cmocka_unit_test(a_clone_shares_its_body_also_on_a_new_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
