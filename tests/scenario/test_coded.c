/* Compressed, erasure-coded and cloned chunks (PROTOCOL 8). */
#include "../sim/body_model.h"
#include "cluster.h"
#include "core/view/view.h"
#include "rules/frames.h"
#include "rules/key.h"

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

/* Returns the clone's sequence. */
static uint64_t link_to(uint64_t source, uint64_t counter)
{
    char key[PART_KEY_SIZE_MAX], source_key[PART_KEY_SIZE_MAX];
    struct toystore_request request = {.type = TOYSTORE_LINK,
                                       .key = key_of(counter, key),
                                       .op = op_to_public(name_of(counter)),
                                       .value = key_of(source, source_key)};
    const struct toystore_result *result = cluster_call(0, &request);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_read_costs_one_frame_and_survives_a_bad_one),
        cmocka_unit_test(chunks_are_compressed_unless_their_name_forbids_it),
        cmocka_unit_test(four_plus_two_takes_half_again_and_reads_from_any_four),
        cmocka_unit_test(a_node_that_missed_a_write_computes_its_shard),
        cmocka_unit_test(changes_that_would_weaken_the_stripe_are_refused),
        cmocka_unit_test(a_clone_shares_its_body_also_on_a_new_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
