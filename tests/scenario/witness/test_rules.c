/* The rules of witnesses (protocol/witnesses.md#rules), each with the story that needs it. */
#include "witnessed.h"

#include "../published.h"
#include "../rule.h"
#include "../snapshots/take.h"
#include "core/move/fault_tolerance_survey.h"
#include "core/view/view.h"
#include "rules/request_flags.h"

static enum toystore_status sync_chunk(unsigned node, const char *key)
{
    struct toystore_bytes name = bytes_text(key);
    struct toystore_request request = {
        .type = TOYSTORE_SYNC, .key = name, .keys = &name, .key_count = 1, .deadline_ms = 25000};
    return cluster_call(node, &request)->status;
}

static enum toystore_status force(unsigned asked, unsigned leaver)
{
    return cluster_change(asked, "remove", ids[leaver], true, false);
}

/* ---- acknowledging a chunk ---- */

static bool a_put_waits_for_a_slow_data_node(void)
{
    start_witnessed();
    cluster_slow(METHOD_TRANSFER, A, B, 3000);
    assert_int_equal(store(A, chunk_key(1)), TOYSTORE_OK);
    return cluster_body(B, chunk_key(1)) != NULL;
}

static bool a_sync_waits_for_a_slow_data_node(void)
{
    start_witnessed();
    assert_int_equal(store(A, chunk_key(1)), TOYSTORE_OK);
    cluster_slow(METHOD_SYNC, A, B, 3000);
    assert_int_equal(sync_chunk(A, chunk_key(1)), TOYSTORE_OK);
    return cluster_body(B, chunk_key(1))->synced;
}

static bool writes_go_on_without_a_data_node(void)
{
    start_witnessed();
    cluster_kill(B);
    uint64_t begun_us = cluster_now_us();
    struct toystore_request strict = store_of(chunk_key(1));
    strict.strict = 1;
    return cluster_call(A, &strict)->status == TOYSTORE_OK &&
           sync_chunk(A, chunk_key(1)) == TOYSTORE_OK && ms_since(begun_us) < 1000;
}

/* B answers pings and gossip. Only the first chunk waits for it. */
static bool a_stalled_data_node_is_down_after_ten_seconds(void)
{
    start_witnessed();
    cluster_lose_where(METHOD_TRANSFER, A, B, true);
    uint64_t begun_us = cluster_now_us();
    if (store(A, chunk_key(1)) != TOYSTORE_OK || ms_since(begun_us) > 11500)
        return false;
    assert_true(ms_since(begun_us) >= 10000);
    assert_int_equal(store(A, chunk_key(2)), TOYSTORE_OK);
    return ms_since(begun_us) < 12000;
}

static bool a_chunk_with_one_body_has_two_heads(void)
{
    start_witnessed();
    kill_and_wait(B);
    cluster_lose_where(METHOD_TRANSFER, A, W, true);
    return store(A, chunk_key(1)) != TOYSTORE_OK;
}

static bool a_full_data_node_fails_the_put(void)
{
    start_witnessed();
    cluster_fill_disk(B, true);
    cluster_slow(METHOD_TRANSFER, A, B, 100);
    return store(A, chunk_key(1)) == TOYSTORE_NO_SPACE;
}

static bool two_witnesses_acknowledge_nothing(void)
{
    start_witnessed();
    witnesses |= 1U << 3;
    cluster_join();
    cluster_kill(A);
    kill_and_wait(B);
    return store(W, chunk_key(1)) != TOYSTORE_OK;
}

static bool a_rewritten_chunk_needs_two_bodies(void)
{
    start_witnessed();
    kill_and_wait(B);
    struct toystore_request rewrite = store_of(chunk_key(1));
    rewrite.attributes.flags = STORE_REWRITES;
    return cluster_call(A, &rewrite)->status == TOYSTORE_UNAVAILABLE;
}

/* ---- a full witness; its gossip still shows free space ---- */

static enum toystore_status put_small_file(const char *key)
{
    struct toystore_request put = put_request_of(key, "");
    put.value = noise(30 << 10);
    put.exclusive = true;
    return cluster_call(A, &put)->status;
}

static void a_full_witness_finishes_a_put_from_its_reserve(void **state)
{
    (void)state;
    start_witnessed();
    kill_and_wait(B);
    assert_int_equal(put_small_file("file"), TOYSTORE_OK);
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(W, "file", &entry, &record));
    struct op_id first = record.reg.version.op;

    cluster_fill_disk(W, true);
    assert_int_equal(put_small_file("file"), TOYSTORE_OK);
    assert_int_equal(cluster_reserve_commits(W), 1);
    assert_true(cluster_stored(W, "file", &entry, &record));
    assert_false(op_id_equal(&record.reg.version.op, &first));
    cluster_stop();
}

static void a_refusal_of_the_witness_stops_the_puts_that_need_it(void **state)
{
    (void)state;
    start_witnessed();
    assert_int_equal(put_small_file("file"), TOYSTORE_OK);
    cluster_fill_disk(W, true);
    for (char key[] = "a"; key[0] <= 'h'; key[0]++) /* A coordinates some of them */
        assert_int_equal(put_small_file(key), TOYSTORE_OK);
    cluster_kill(B);
    cluster_run_ms(1000);
    assert_int_equal(put_small_file("file"), TOYSTORE_NO_SPACE);
    cluster_fill_disk(W, false);
    cluster_run_ms(DETECTED_MS);
    assert_int_equal(put_small_file("file"), TOYSTORE_OK);
    cluster_stop();
}

/* ---- what a witness stores ---- */

static void swap_data_nodes(void)
{
    cluster_kill(A);
    cluster_restart(B);
    cluster_run_ms(DETECTED_MS);
}

static bool a_witness_has_extent_pages(void)
{
    start_witnessed();
    kill_and_wait(B);
    assert_int_equal(store(A, part_key(KEY_PAGES, 1)), TOYSTORE_OK);
    swap_data_nodes();
    return fetch(B, part_key(KEY_PAGES, 1)) == TOYSTORE_OK;
}

static void put_large_record(size_t size)
{
    struct toystore_request put = put_request_of("record", "");
    put.value = noise(size);
    assert_int_equal(cluster_call(A, &put)->status, TOYSTORE_OK);
}

static bool a_witness_has_old_versions(void)
{
    cluster_keeps_past(true);
    start_witnessed();
    cluster_keeps_past(false);
    put_large_record(CHUNK_BYTES);
    uint64_t time_us = take(A, "before");
    kill_and_wait(B);
    put_large_record(CHUNK_BYTES + 1);
    swap_data_nodes();
    const struct toystore_result *result = get_at(B, "record", time_us);
    return result->status == TOYSTORE_OK && result->versions[0].value.size == CHUNK_BYTES;
}

static void a_chunk_on_a_dead_node_fails_at_once_and_returns_with_it(void **state)
{
    (void)state;
    start_witnessed();
    publish_chunk(A, chunk_key(1));
    kill_and_wait(B);
    assert_int_equal(store(A, chunk_key(1)), TOYSTORE_OK);
    cluster_kill(A);
    cluster_run_ms(DETECTED_MS);
    assert_int_equal(force(W, A), TOYSTORE_CONFLICT);
    cluster_restart(B);
    cluster_report_bodies(B);
    cluster_run_ms(100);
    assert_int_not_equal(force(B, A), TOYSTORE_OK);
    cluster_run_ms(DETECTED_MS);
    cluster_report_bodies(B);
    assert_int_equal(force(B, A), TOYSTORE_CONFLICT);
    uint64_t begun_us = cluster_now_us();
    assert_int_equal(fetch(B, chunk_key(1)), TOYSTORE_IO);
    assert_true(ms_since(begun_us) < 1000);
    cluster_restart(A);
    cluster_run_ms(DETECTED_MS);
    assert_int_equal(fetch(B, chunk_key(1)), TOYSTORE_OK);
    assert_null(cluster_body(W, chunk_key(1)));
    cluster_stop();
}

/* ---- changes of members ---- */

/* Returns the third data node, beside which W is on standby. */
static unsigned start_with_three_data_nodes(void)
{
    start_witnessed();
    assert_int_equal(store(A, chunk_key(1)), TOYSTORE_OK);
    unsigned third = cluster_join();
    cluster_run_ms(5000);
    return third;
}

static bool has_left(unsigned node)
{
    return cluster_says(node, "status", "\"left\"");
}

static bool a_data_node_hands_over_to_a_witness(void)
{
    start_with_three_data_nodes();
    assert_int_equal(cluster_change(B, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(30000);
    return has_left(B);
}

static bool a_node_with_the_second_body_has_not_left(void)
{
    unsigned third = start_with_three_data_nodes();
    kill_and_wait(third);
    assert_int_equal(cluster_change(B, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(30000);
    assert_int_equal(view_oldest(cluster_core(B))->member_count, 3);
    return !has_left(B);
}

static bool the_last_data_node_is_not_removed(void)
{
    start_witnessed();
    assert_int_equal(store(A, chunk_key(1)), TOYSTORE_OK);
    kill_and_wait(B);
    assert_int_equal(force(A, B), TOYSTORE_OK);
    cluster_run_ms(DETECTED_MS);
    kill_and_wait(A);
    return force(W, A) == TOYSTORE_CONFLICT;
}

static bool names_keep_two_copies_beside_one_data_node(void)
{
    struct entry entry;
    struct record record;
    start_witnessed();
    assert_int_equal(cluster_put(A, "name", "value"), TOYSTORE_OK);
    kill_and_wait(B);
    assert_int_equal(force(A, B), TOYSTORE_OK);
    cluster_run_ms(30000);
    assert_int_equal(view_oldest(cluster_core(A))->member_count, 2);
    return cluster_stored(W, "name", &entry, &record);
}

static void the_witness_outlives_both_data_nodes(void **state)
{
    (void)state;
    start_witnessed();
    assert_int_equal(cluster_put(A, "name", "value"), TOYSTORE_OK);
    cluster_run_ms(1000);
    cluster_kill(A);
    kill_and_wait(B);
    assert_int_equal(cluster_change(W, "remove", ids[A], true, true), TOYSTORE_OK);
    assert_int_equal(cluster_change(W, "remove", ids[B], true, true), TOYSTORE_OK);
    cluster_run_ms(30000);
    assert_int_equal(view_oldest(cluster_core(W))->member_count, 1);
    assert_true(shows(cluster_get(W, "name"), "value"));
    assert_int_not_equal(store(W, chunk_key(1)), TOYSTORE_OK);
    cluster_stop();
}

static bool a_data_directory_keeps_its_role(void)
{
    start_witnessed();
    cluster_kill(B);
    witnesses |= 1U << B;
    cluster_stops_itself(B);
    cluster_restart(B);
    cluster_run_ms(1000);
    return cluster_stops_itself(B);
}

static void a_witness_waits_for_protocol_7(void **state)
{
    (void)state;
    witnesses = 1U << W;
    cluster_configure(give_role);
    cluster_speak(PROTOCOL_WITNESSES - 1);
    cluster_start(2);
    cluster_speak(0);
    assert_int_equal(cluster_begin(), W);
    cluster_run_ms(20000);
    assert_int_equal(view_newest(cluster_core(A))->member_count, 2);
    assert_true(cluster_says(W, "status", "a witness needs protocol version 7"));
    for (unsigned node = A; node <= B; node++) {
        cluster_end(node);
        cluster_restart(node);
        cluster_run_ms(5000);
    }
    cluster_run_ms(120000);
    assert_true(view_oldest(cluster_core(A))->witnessed);
    cluster_stop();
}

/* ---- the reported tolerance ---- */

static bool is_surveyed;
static int reported;

static void on_surveyed(struct core *core, uint64_t handle, const struct survey_result *result)
{
    (void)core, (void)handle;
    reported = result->now.replicated;
    is_surveyed = true;
}

static void survey_in_core(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    (void)resume;
    assert_true(survey_start(core, SURVEY_QUICK, 0, on_surveyed, 0));
}

static int can_lose(unsigned node)
{
    is_surveyed = false;
    cluster_resume(node, resume_to(survey_in_core, 0, 0));
    cluster_run_until(&is_surveyed, 5000);
    return reported;
}

static bool a_data_node_that_missed_a_chunk_is_no_copy(void)
{
    start_witnessed();
    cluster_run_ms(61000); /* until then, a node that has not compared counts as behind */
    assert_int_equal(can_lose(A), 1);
    cluster_lose_where(METHOD_TRANSFER, A, B, true);
    cluster_lose_comparing(true);
    assert_int_equal(store(A, chunk_key(1)), TOYSTORE_OK);
    return can_lose(A) == 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_put_waits_for_a_slow_data_node, witness_unawaited),
        RULE_TEST(a_sync_waits_for_a_slow_data_node, witness_sync_unawaited),
        RULE_TEST(writes_go_on_without_a_data_node, witness_uncounted),
        RULE_TEST(a_stalled_data_node_is_down_after_ten_seconds, witness_impatient),
        RULE_TEST(a_chunk_with_one_body_has_two_heads, witness_headless),
        RULE_TEST(a_full_data_node_fails_the_put, witness_for_full),
        RULE_TEST(two_witnesses_acknowledge_nothing, witness_fallback),
        RULE_TEST(a_rewritten_chunk_needs_two_bodies, witness_for_rewrite),
        RULE_TEST(a_witness_has_extent_pages, witness_without_pages),
        RULE_TEST(a_witness_has_old_versions, witness_without_versions),
        RULE_TEST(a_data_node_hands_over_to_a_witness, witness_keeps_body),
        RULE_TEST(a_node_with_the_second_body_has_not_left, witness_lets_leave),
        RULE_TEST(the_last_data_node_is_not_removed, witness_is_copy),
        RULE_TEST(a_data_node_that_missed_a_chunk_is_no_copy, witness_unhinted),
        RULE_TEST(a_data_directory_keeps_its_role, witness_role_changes),
        RULE_TEST(names_keep_two_copies_beside_one_data_node, witness_idles),
        cmocka_unit_test(a_chunk_on_a_dead_node_fails_at_once_and_returns_with_it),
        cmocka_unit_test(a_full_witness_finishes_a_put_from_its_reserve),
        cmocka_unit_test(a_refusal_of_the_witness_stops_the_puts_that_need_it),
        cmocka_unit_test(the_witness_outlives_both_data_nodes),
        cmocka_unit_test(a_witness_waits_for_protocol_7),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
