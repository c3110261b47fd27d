/* Chunks as heads and bodies (protocol/chunks.md#heads-and-bodies): filling in, handing over and
 * converting. */
#include "rule.h"
#include "snapshots/take.h"
#include "core/repair/chunk_format_conversion.h"
#include "core/repair/chunk_refetch.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/tree.h"
#include "core/view/view.h"
#include "../sim/body_model.h"

#include <stdio.h>

enum { CHUNK_SIZE = 40000, CHUNKS = 30 };

static const char *chunk_key(unsigned number)
{
    static char key[128];
    snprintf(key, sizeof key, ".toystore/chunks/%048u/%024u-%016u", 1, 0, number + 1);
    return key;
}

static struct toystore_bytes chunk_value(unsigned number)
{
    static uint8_t bytes[CHUNK_SIZE];
    struct prng prng;
    prng_seed(&prng, number);
    prng_bytes(&prng, bytes, sizeof bytes);
    return (struct toystore_bytes){bytes, sizeof bytes};
}

static void store_chunks(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct toystore_request store = {
            .type = TOYSTORE_STORE, .key = bytes_text(chunk_key(i)), .value = chunk_value(i)};
        assert_int_equal(cluster_call(0, &store)->status, TOYSTORE_OK);
    }
    cluster_run_ms(500);
}

static enum toystore_status fetch(unsigned node, unsigned number)
{
    struct toystore_request request = {.type = TOYSTORE_FETCH,
                                       .key = bytes_text(chunk_key(number))};
    const struct toystore_result *result = cluster_call(node, &request);
    if (result->status == TOYSTORE_OK) {
        assert_int_equal(result->versions[0].value.size, CHUNK_SIZE);
        assert_memory_equal(result->versions[0].value.data, chunk_value(number).data, CHUNK_SIZE);
    }
    return result->status;
}

static bool has_body(unsigned node, unsigned number)
{
    const struct model_body *body = cluster_body(node, chunk_key(number));
    return body != NULL && body->state == MODEL_INTACT &&
           cluster_bodies(node)->disks[body->disk] == DISK_OK;
}

static unsigned body_count(unsigned node)
{
    unsigned count = 0;
    for (unsigned i = 0; i < CHUNKS; i++)
        count += has_body(node, i);
    return count;
}

static bool has_head(unsigned node, unsigned number)
{
    struct entry entry;
    struct record record;
    return cluster_stored(node, chunk_key(number), &entry, &record) &&
           record.chunk.body_size == CHUNK_SIZE && record.reg.version.value.size == 0;
}

static void a_bad_sector_is_repaired_without_a_recovery(void **state)
{
    (void)state;
    cluster_start(3);
    store_chunks(1);
    uint32_t partition = view_partition_of(cluster_core(1), slice_str(chunk_key(0)));
    uint32_t epoch = view_of(cluster_core(1), partition).epoch;
    assert_true(has_head(1, 0));
    cluster_body(1, chunk_key(0))->state = MODEL_BAD_UNNOTICED;
    assert_int_equal(fetch(1, 0), TOYSTORE_OK);
    cluster_run_ms(200);
    assert_true(has_body(1, 0));
    assert_int_equal(filler_status(cluster_core(1)).filled, 1);
    assert_int_equal(view_of(cluster_core(1), partition).epoch, epoch);
    cluster_stop();
}

static void a_failed_disk_costs_only_its_share(void **state)
{
    (void)state;
    cluster_start(3);
    store_chunks(CHUNKS);
    cluster_bodies(2)->disks[0] = DISK_ABSENT;
    cluster_report_bodies(2);
    unsigned share = CHUNKS - body_count(2);
    assert_int_equal(share, CHUNKS / MODEL_DISKS);
    for (unsigned i = 0; i < CHUNKS; i++)
        assert_int_equal(fetch(2, i), TOYSTORE_OK);
    assert_int_equal(cluster_sent(METHOD_BODY), 0);
    cluster_bodies(2)->disks[0] = DISK_FAILED;
    cluster_report_bodies(2);
    cluster_run_ms(500);
    assert_int_equal(body_count(2), CHUNKS);
    assert_int_equal(cluster_sent(METHOD_BODY), share);
    cluster_stop();
}

static void a_chunk_without_any_body_is_an_error_and_stays(void **state)
{
    (void)state;
    cluster_start(3);
    store_chunks(1);
    for (unsigned node = 0; node < 3; node++)
        cluster_body(node, chunk_key(0))->state = MODEL_BAD_UNNOTICED;
    enum toystore_status status = fetch(0, 0);
    assert_true(status != TOYSTORE_OK && status != TOYSTORE_NOT_FOUND);
    cluster_run_ms(5000);
    assert_int_equal(filler_status(cluster_core(0)).lost, 1);
    assert_true(slice_equal(filler_lost_key(cluster_core(0), 0), slice_str(chunk_key(0))));
    cluster_body(2, chunk_key(0))->state = MODEL_INTACT;
    cluster_run_ms(31000);
    assert_true(has_body(0, 0) && has_body(1, 0));
    assert_int_equal(filler_status(cluster_core(0)).lost, 0);
    cluster_stop();
}

/* With one node down, the second copy can only be that of the node whose body is missing. */
static bool a_sync_fetches_the_bodies_that_it_needs(void)
{
    cluster_start(3);
    store_chunks(1);
    cluster_kill(2);
    cluster_bodies(1)->disks[cluster_body(1, chunk_key(0))->disk] = DISK_ABSENT;
    struct toystore_bytes key = bytes_text(chunk_key(0));
    struct toystore_request sync = {.type = TOYSTORE_SYNC, .keys = &key, .key_count = 1};
    assert_int_equal(cluster_call(0, &sync)->status, TOYSTORE_OK);
    return has_body(1, 0) && cluster_body(1, chunk_key(0))->synced;
}

static bool a_replica_without_a_disk_acknowledges_no_chunk(void)
{
    cluster_start(3);
    for (unsigned node = 1; node < 3; node++)
        for (unsigned disk = 0; disk < MODEL_DISKS; disk++)
            cluster_bodies(node)->disks[disk] = DISK_FAILED;
    struct toystore_request store = {
        .type = TOYSTORE_STORE, .key = bytes_text(chunk_key(0)), .value = chunk_value(0)};
    return cluster_call(0, &store)->status != TOYSTORE_OK && has_body(0, 0);
}

static bool a_former_replica_keeps_bodies_until_all_replicas_have_them(void)
{
    cluster_start(4);
    store_chunks(CHUNKS);
    unsigned before = body_count(3);
    assert_true(before > 0);
    cluster_lose(METHOD_BODY, true);
    assert_int_equal(cluster_change(3, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(10000);
    if (body_count(3) != before)
        return false;
    assert_false(cluster_says(3, "status", "\"left\""));
    cluster_lose(METHOD_BODY, false);
    cluster_run_ms(90000);
    for (unsigned node = 0; node < 3; node++)
        assert_int_equal(body_count(node), CHUNKS);
    assert_int_equal(body_count(3), 0);
    assert_true(cluster_says(3, "status", "\"left\""));
    return true;
}

static void change_place(unsigned node, const char *what)
{
    assert_int_equal(cluster_change(node, what, 0, false, false), TOYSTORE_OK);
    cluster_run_ms(5000);
}

static void set_disks(unsigned node, enum disk_state state)
{
    for (unsigned i = 0; i < MODEL_DISKS; i++)
        cluster_bodies(node)->disks[i] = state;
}

/* The replicas lose their bodies before the new one has fetched its own. */
static bool a_body_is_fetched_from_a_former_replica(void)
{
    unsigned owners[CLUSTER_MAX];
    cluster_start(4);
    store_chunks(1);
    cluster_owners(chunk_key(0), owners);
    cluster_lose(METHOD_BODY, true);
    change_place(owners[0], "leave");
    cluster_run_ms(4 * BODY_TIMEOUT_MS); /* ends the fetches that began under the old layout */
    unsigned former = owners[0];
    assert_int_equal(cluster_owners(chunk_key(0), owners), 3);
    for (unsigned i = 0; i < 3; i++)
        if (has_body(owners[i], 0))
            cluster_body(owners[i], chunk_key(0))->state = MODEL_BAD_UNNOTICED;
    assert_true(has_body(former, 0));
    cluster_lose(METHOD_BODY, false);
    cluster_run_ms(120000);
    return has_body(owners[0], 0) && has_body(owners[1], 0) && has_body(owners[2], 0);
}

static void delete_chunk(unsigned node, unsigned number)
{
    struct toystore_request request = {
        .type = TOYSTORE_STORE, .key = bytes_text(chunk_key(number)), .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(node, &request)->status, TOYSTORE_OK);
}

/* Node 1 fetches a body from node 2, which misses the deletion of the chunk meanwhile. */
static bool a_body_that_arrives_after_the_deletion_is_dropped(void)
{
    cluster_start(3);
    store_chunks(1);
    cluster_lose_comparing(true);
    cluster_lose_where(METHOD_TRANSFER, 0, 2, true);
    cluster_lose_where(METHOD_TRANSFER, 1, 2, true);
    cluster_slow(METHOD_BODY, 1, 2, 500);
    set_disks(0, DISK_ABSENT);
    cluster_body(1, chunk_key(0))->state = MODEL_BAD_UNNOTICED;
    assert_int_equal(fetch(1, 0), TOYSTORE_OK);
    cluster_run_ms(100);
    assert_int_not_equal(cluster_sent(METHOD_BODY), 0);
    delete_chunk(0, 0);
    cluster_run_ms(1000);
    assert_true(has_body(2, 0) && !has_head(1, 0));
    return cluster_body(1, chunk_key(0)) == NULL;
}

/* The only replica of a deleted chunk hands it over while a snapshot needs it. */
static bool the_next_replica_frees_a_chunk_with_its_snapshot(void)
{
    unsigned owners[CLUSTER_MAX];
    cluster_copies(1);
    cluster_start(2);
    cluster_copies(0);
    store_chunks(1);
    cluster_owners(chunk_key(0), owners);
    unsigned next = 1 - owners[0];
    take(next, "keeps");
    delete_chunk(next, 0);
    change_place(owners[0], "leave");
    assert_true(has_body(next, 0) && !has_head(owners[0], 0));
    put_settings(history_turn_off);
    cluster_run_ms(3 * MINUTE_MS);
    return !has_body(next, 0);
}

/* Node 1 has lost one body, and can fetch it only after the deletion. */
static void a_deletion_does_not_check_a_body_that_a_snapshot_keeps(void **state)
{
    (void)state;
    cluster_start(3);
    store_chunks(CHUNKS);
    take(0, "keeps");
    cluster_lose(METHOD_BODY, true);
    cluster_body(1, chunk_key(0))->state = MODEL_BAD_UNNOTICED;
    assert_int_equal(fetch(1, 0), TOYSTORE_OK);
    uint64_t checks = cluster_bodies(2)->checks;
    for (unsigned i = 0; i < CHUNKS; i++)
        delete_chunk(0, i);
    cluster_run_ms(100);
    assert_int_equal(retained_chunk_count(cluster_core(2)), CHUNKS);
    assert_int_equal(cluster_bodies(2)->checks, checks);
    assert_false(has_body(1, 0));

    cluster_lose(METHOD_BODY, false);
    cluster_run_ms(MINUTE_MS);
    for (unsigned node = 0; node < 3; node++)
        assert_int_equal(body_count(node), CHUNKS);
    put_settings(history_turn_off);
    cluster_run_ms(3 * MINUTE_MS);
    for (unsigned node = 0; node < 3; node++)
        assert_int_equal(body_count(node), 0);
    cluster_stop();
}

/* Node a asks b and c whether they keep a chunk. While the request to c is delayed, b hands the
 * chunk back to a, and then becomes a replica again, without a body. Returns whether a still has
 * its body after c has answered. */
static bool keeps_its_body_after_late_answers(void)
{
    unsigned owners[CLUSTER_MAX];
    cluster_copies(2);
    cluster_start(3);
    store_chunks(1);
    cluster_owners(chunk_key(0), owners);
    unsigned a = owners[0], c = owners[1], b = 3 - a - c;
    set_disks(b, DISK_ABSENT);
    change_place(a, "leave");
    set_disks(b, DISK_OK);
    for (unsigned ms = 0; !has_body(b, 0) && ms < 30000; ms++)
        cluster_run_ms(1);
    cluster_slow(METHOD_KEEPS, a, c, 20000);
    cluster_run_ms(2000);
    assert_true(has_body(a, 0) && has_body(b, 0));
    change_place(a, "join");
    assert_false(has_head(b, 0));
    cluster_lose(METHOD_BODY, true);
    change_place(a, "leave");
    cluster_run_ms(15000);
    assert_true(has_head(b, 0) && !has_body(b, 0));
    bool keeps = has_body(a, 0);
    cluster_stop();
    cluster_copies(0);
    return keeps;
}

static struct hash128 root_of(unsigned node, unsigned number)
{
    struct core *core = cluster_core(node);
    return tree_root(core, view_partition_of(core, slice_str(chunk_key(number))));
}

static void chunks_are_converted_once_all_members_are_upgraded(void **state)
{
    (void)state;
    cluster_speak(4);
    cluster_start(3);
    store_chunks(CHUNKS);
    struct hash128 before = root_of(0, 0);
    cluster_speak(0);
    for (unsigned node = 0; node < 3; node++) {
        assert_int_equal(convert_status(cluster_core(0)).state, CONVERT_WAITING);
        assert_false(has_head(0, 0));
        cluster_end(node);
        cluster_restart(node);
        cluster_run_ms(20000);
    }
    for (unsigned node = 0; node < 3; node++) {
        assert_int_equal(convert_status(cluster_core(node)).state, CONVERT_DONE);
        for (unsigned i = 0; i < CHUNKS; i++) {
            assert_true(has_head(node, i) && cluster_body(node, chunk_key(i))->synced);
            assert_int_equal(fetch(node, i), TOYSTORE_OK);
        }
        assert_memory_equal(root_of(node, 0).bytes, before.bytes, sizeof before.bytes);
    }
    assert_int_equal(cluster_sent(METHOD_BODY), 0);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bad_sector_is_repaired_without_a_recovery),
        cmocka_unit_test(a_failed_disk_costs_only_its_share),
        cmocka_unit_test(a_chunk_without_any_body_is_an_error_and_stays),
        RULE_TEST(a_sync_fetches_the_bodies_that_it_needs, sync_head_only),
        RULE_TEST(a_replica_without_a_disk_acknowledges_no_chunk, store_head_only),
        RULE_TEST(a_former_replica_keeps_bodies_until_all_replicas_have_them, give_unconfirmed),
        RULE_TEST(a_body_is_fetched_from_a_former_replica, fill_replicas_only),
        RULE_TEST(a_body_that_arrives_after_the_deletion_is_dropped, fill_headless),
        RULE_TEST(the_next_replica_frees_a_chunk_with_its_snapshot, deletion_local),
        RULE_TEST(keeps_its_body_after_late_answers, give_viewless),
        cmocka_unit_test(a_deletion_does_not_check_a_body_that_a_snapshot_keeps),
        cmocka_unit_test(chunks_are_converted_once_all_members_are_upgraded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
