/* A copy counts once it is on disk (protocol/fault-tolerance.md#surveys). In each story B has
 * missed something that A and the witness have fsynced. */
#include "witnessed.h"

#include "core/move/fault_tolerance_survey.h"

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
    (void)event, (void)resume;
    assert_true(survey_start(core, SURVEY_QUICK, 0, on_surveyed, 0));
}

static int can_lose(void)
{
    is_surveyed = false;
    cluster_resume(A, resume_to(survey_in_core, 0, 0));
    cluster_run_until(&is_surveyed, 5000);
    return reported;
}

static void run_until_a_node_can_fail(void)
{
    for (unsigned i = 0; can_lose() < 1; i++) {
        assert_true(i < 3000);
        cluster_run_ms(10);
    }
}

static void sync_chunk(const char *key)
{
    struct toystore_bytes name = bytes_text(key);
    struct toystore_request request = {
        .type = TOYSTORE_SYNC, .key = name, .keys = &name, .key_count = 1, .deadline_ms = 25000};
    assert_int_equal(cluster_call(A, &request)->status, TOYSTORE_OK);
}

static void put_durably(const char *key)
{
    struct toystore_request put = put_request_of(key, "text");
    put.durable = true;
    assert_int_equal(cluster_call(A, &put)->status, TOYSTORE_OK);
}

static bool b_has(const char *key)
{
    struct entry entry;
    struct record record;
    return cluster_stored(B, key, &entry, &record);
}

static void run_until_b_has(const char *key)
{
    for (unsigned i = 0; !b_has(key); i++) {
        assert_true(i < 3000);
        cluster_run_ms(10);
    }
}

static void cut_off_b(void)
{
    start_witnessed();
    cluster_run_ms(61000); /* until then, a node that has not compared counts as behind */
    cluster_cut(A, B);
    cluster_cut(W, B);
    cluster_run_ms(DETECTED_MS);
}

static void what_a_survey_counts_survives_a_power_cut(void **state)
{
    (void)state;
    cut_off_b();
    assert_int_equal(store(A, chunk_key(1)), TOYSTORE_OK);
    sync_chunk(chunk_key(1));
    put_durably("inline");
    cluster_heal();
    run_until_b_has("inline");
    run_until_a_node_can_fail();
    cluster_power_cut(B);
    assert_true(b_has("inline"));
    assert_non_null(cluster_body(B, chunk_key(1)));
    assert_true(cluster_body(B, chunk_key(1))->synced);
}

static void received_data_is_fsynced_without_a_survey(void **state)
{
    (void)state;
    cut_off_b();
    assert_int_equal(store(A, chunk_key(1)), TOYSTORE_OK);
    cluster_heal();
    for (unsigned i = 0; cluster_body(B, chunk_key(1)) == NULL; i++) {
        assert_true(i < 3000);
        cluster_run_ms(10);
    }
    assert_true(cluster_body(B, chunk_key(1))->synced);
    cluster_run_ms(1100);
    cluster_power_cut(B);
    assert_non_null(cluster_body(B, chunk_key(1)));
}

static void a_node_that_cannot_fsync_a_hint_is_no_copy(void **state)
{
    (void)state;
    cut_off_b();
    put_durably("inline");
    cluster_fail_syncs(B, true);
    cluster_heal();
    run_until_b_has("inline");
    cluster_run_ms(5000);
    assert_int_equal(can_lose(), 0);
    cluster_fail_syncs(B, false);
    run_until_a_node_can_fail();
}

static void a_removal_waits_until_a_hint_is_on_disk(void **state)
{
    (void)state;
    cut_off_b();
    put_durably("inline");
    cluster_fail_syncs(B, true);
    cluster_heal();
    run_until_b_has("inline");
    cluster_run_ms(5000);
    kill_and_wait(A);
    assert_int_equal(cluster_change(W, "remove", ids[A], true, false), TOYSTORE_BUSY);
    cluster_fail_syncs(B, false);
    assert_int_equal(cluster_change(W, "remove", ids[A], true, false), TOYSTORE_OK);
}

static void a_survey_makes_up_for_a_missed_fsync(void **state)
{
    (void)state;
    start_witnessed();
    cluster_run_ms(61000);
    assert_int_equal(store(A, chunk_key(1)), TOYSTORE_OK);
    cluster_lose_where(METHOD_SYNC, A, B, true);
    sync_chunk(chunk_key(1));
    assert_false(cluster_body(B, chunk_key(1))->synced);
    assert_int_equal(can_lose(), 1);
    assert_true(cluster_body(B, chunk_key(1))->synced);
}

static void a_slow_disk_that_has_missed_nothing_is_a_copy(void **state)
{
    (void)state;
    start_witnessed();
    cluster_run_ms(61000);
    cluster_disk(B, 3000);
    assert_int_equal(cluster_put(A, "inline", "text"), TOYSTORE_OK);
    assert_int_equal(can_lose(), 1);
}

static int stop_cluster(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(what_a_survey_counts_survives_a_power_cut, stop_cluster),
        cmocka_unit_test_teardown(received_data_is_fsynced_without_a_survey, stop_cluster),
        cmocka_unit_test_teardown(a_node_that_cannot_fsync_a_hint_is_no_copy, stop_cluster),
        cmocka_unit_test_teardown(a_removal_waits_until_a_hint_is_on_disk, stop_cluster),
        cmocka_unit_test_teardown(a_survey_makes_up_for_a_missed_fsync, stop_cluster),
        cmocka_unit_test_teardown(a_slow_disk_that_has_missed_nothing_is_a_copy, stop_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
