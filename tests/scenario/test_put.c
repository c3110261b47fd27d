/* Puts, as protocol/exclusive-put.md#conditions-and-changes tells them. */
#include "cluster.h"

static void a_led_put_takes_one_round(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    cluster_start(3);
    assert_int_equal(cluster_owners("k", owners), 3);
    assert_int_equal(cluster_put(owners[0], "k", "0"), TOYSTORE_OK);
    cluster_sent(METHOD_PREPARE);
    cluster_sent(METHOD_PUT);
    assert_int_equal(cluster_put(owners[0], "k", "1"), TOYSTORE_OK);
    assert_int_equal(cluster_sent(METHOD_PREPARE), 0);
    assert_int_equal(cluster_sent(METHOD_PUT), 2);
    cluster_stop();
}

static void any_node_sees_what_was_put(void **state)
{
    (void)state;
    cluster_start(4);
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(cluster_put(i, "k", &"abcd"[i]), TOYSTORE_OK);
        for (unsigned j = 0; j < 4; j++)
            assert_true(shows(cluster_get(j, "k"), &"abcd"[i]));
    }
    cluster_stop();
}

static void if_absent_has_one_winner(void **state)
{
    (void)state;
    cluster_start(3);
    struct toystore_request put = put_request_of("k", "first");
    put.condition = TOYSTORE_IF_ABSENT;
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
    put.value = bytes_text("second");
    const struct toystore_result *result = cluster_call(1, &put);
    assert_int_equal(result->status, TOYSTORE_CONFLICT);
    assert_int_equal(result->version_count, 1);
    assert_memory_equal(result->versions[0].value.data, "first", 5);
    cluster_stop();
}

static void the_next_owner_coordinates_when_the_first_is_dead(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    cluster_start(3);
    cluster_owners("k", owners);
    assert_int_equal(cluster_put(owners[1], "k", "1"), TOYSTORE_OK);
    cluster_kill(owners[0]);
    uint64_t begun = cluster_now_us();
    assert_int_equal(cluster_put(owners[2], "k", "2"), TOYSTORE_OK);
    assert_true(cluster_now_us() - begun < 1000000);
    assert_true(shows(cluster_get(owners[1], "k"), "2"));
    cluster_stop();
}

static void a_silent_coordinator_is_passed_over(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    cluster_start(3);
    cluster_owners("k", owners);
    cluster_pause(owners[0]);
    uint64_t begun = cluster_now_us();
    assert_int_equal(cluster_put(owners[1], "k", "1"), TOYSTORE_OK);
    assert_true(cluster_now_us() - begun < 1000000);
    cluster_continue(owners[0]);
    cluster_run_ms(3000);
    assert_true(shows(cluster_get(owners[0], "k"), "1"));
    cluster_stop();
}

/* Its accept at another owner takes long, but it is there: a second one would only depose it. */
static void a_slow_coordinator_is_left_alone(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    struct toystore_request put = put_request_of("k", "1");
    put.w = 3;
    cluster_start(3);
    cluster_owners("k", owners);
    assert_int_equal(cluster_call(owners[1], &put)->status, TOYSTORE_OK);
    cluster_slow(METHOD_PUT, owners[0], owners[2], 500);
    cluster_sent(METHOD_FORWARD);
    cluster_sent(METHOD_PREPARE);
    assert_int_equal(cluster_call(owners[1], &put)->status, TOYSTORE_OK);
    assert_int_equal(cluster_sent(METHOD_FORWARD), 1);
    assert_int_equal(cluster_sent(METHOD_PREPARE), 0);
    cluster_stop();
}

static void without_a_majority_nothing_happens(void **state)
{
    (void)state;
    cluster_start(3);
    assert_int_equal(cluster_put(0, "k", "1"), TOYSTORE_OK);
    cluster_kill(1);
    cluster_kill(2);
    cluster_run_ms(5000);
    struct toystore_request put = put_request_of("k", "2");
    put.exclusive = true;
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_NOT_APPLIED);
    assert_int_equal(cluster_get(0, "k")->status, TOYSTORE_UNAVAILABLE);
    cluster_restart(1);
    cluster_run_ms(3000);
    assert_true(shows(cluster_get(0, "k"), "1"));
    assert_int_equal(cluster_put(0, "k", "3"), TOYSTORE_OK);
    cluster_stop();
}

static void an_op_that_is_tried_again_is_applied_once(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    cluster_start(3);
    cluster_owners("k", owners);
    struct toystore_request put = put_request_of("k", "1");
    put.op = op_to_public(core_op_new(cluster_core(0)));
    put.exclusive = true;
    cluster_kill(1);
    cluster_kill(2);
    assert_int_not_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
    cluster_restart(1);
    cluster_restart(2);
    cluster_run_ms(5000);
    assert_int_equal(cluster_put(1, "k", "2"), TOYSTORE_OK);
    enum toystore_status again = cluster_call(0, &put)->status;
    const struct toystore_result *result = cluster_get(2, "k");
    /* Whatever became of it: "2" came later, so either it stands, or "1" was first put now. */
    assert_true(shows(result, "2") || (again == TOYSTORE_OK && shows(result, "1")));
    cluster_stop();
}

static void an_owner_that_was_away_gets_what_it_missed(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    struct entry entry;
    struct record record;
    cluster_start(3);
    cluster_owners("k", owners);
    assert_int_equal(cluster_put(0, "k", "1"), TOYSTORE_OK);
    cluster_kill(owners[2]);
    assert_int_equal(cluster_put(owners[0], "k", "2"), TOYSTORE_OK);
    cluster_restart(owners[2]);
    cluster_run_ms(5000);
    assert_true(cluster_stored(owners[2], "k", &entry, &record));
    assert_memory_equal(record.reg.version.value.data, "2", 1);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_led_put_takes_one_round),
        cmocka_unit_test(any_node_sees_what_was_put),
        cmocka_unit_test(if_absent_has_one_winner),
        cmocka_unit_test(the_next_owner_coordinates_when_the_first_is_dead),
        cmocka_unit_test(a_silent_coordinator_is_passed_over),
        cmocka_unit_test(a_slow_coordinator_is_left_alone),
        cmocka_unit_test(without_a_majority_nothing_happens),
        cmocka_unit_test(an_op_that_is_tried_again_is_applied_once),
        cmocka_unit_test(an_owner_that_was_away_gets_what_it_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
