/* A listed snapshot never changes, whatever happens to nodes and clocks; instant snapshots; holds
 * (protocol/snapshot-sealing.md#sealing). The clusters start as in production: the founder turns
 * history on, and minutes have 60 seconds. */
#include <stdio.h>

#include "rule.h"
#include "snapshots/take.h"

#include "core/replica/snapshot_only_data.h"

#define HOUR_US 3600000000ll

static int begin(void **state)
{
    (void)state;
    cluster_start(3);
    return 0;
}

static int end(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

enum { KEYS = 24 };

static void put_all(unsigned node, const char *value)
{
    char key[8];
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "k%u", i);
        struct toystore_request put = put_request_of(key, value);
        put.exclusive = true;
        assert_int_equal(cluster_call(node, &put)->status, TOYSTORE_OK);
    }
}

static void assert_all_show(unsigned node, uint64_t time_us, const char *value)
{
    char key[8];
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "k%u", i);
        const struct toystore_result *result = get_at(node, key, time_us);
        assert_int_equal(result->status, TOYSTORE_OK);
        assert_true(shows(result, value));
    }
}

static void a_new_cluster_lists_its_first_full_minute(void **state)
{
    (void)state;
    uint64_t from_us = settings_at(0)->from_us;
    cluster_run_ms(MINUTE_MS + 10000);
    assert_int_not_equal(settings_at(1)->snapshot_count, 0);
    assert_in_range(settings_at(1)->snapshots[0].time_us, from_us, from_us + HISTORY_MINUTE_US);
    assert_true(from_us <= core_cluster_us(cluster_core(0)) - 1000ull * (MINUTE_MS + 10000));
}

static void a_snapshot_is_instant_and_exact(void **state)
{
    (void)state;
    cluster_clock(1, 3000000); /* within the tolerance */
    cluster_clock(2, -3000000);
    cluster_run_ms(5000);
    put_all(1, "before");
    uint64_t began_us = cluster_now_us(), time_us = take(2, "s");
    assert_true(cluster_now_us() - began_us < 2000000);
    put_all(2, "after");
    assert_all_show(0, time_us, "before");
}

static void a_node_that_is_down_or_far_ahead_means_a_later_time(void **state)
{
    (void)state;
    put_all(0, "one");
    cluster_clock(1, 60000000);
    uint64_t first_us = take_expecting(0, "ahead", DUE_AT_A_MINUTE);
    cluster_clock(1, 0);
    put_all(0, "two");
    cluster_kill(2);
    uint64_t second_us = take_expecting(0, "down", DUE_AT_A_SECOND);
    put_all(0, "three");
    assert_all_show(1, first_us, "one");
    assert_all_show(1, second_us, "two");
}

static void a_joining_node_keeps_the_snapshots(void **state)
{
    (void)state;
    put_all(0, "named");
    uint64_t time_us = take(0, "s");
    cluster_begin();
    for (unsigned round = 0; round < 60; round++) {
        put_all(round % 3, "later");
        cluster_run_ms(40);
    }
    cluster_run_ms(2 * MINUTE_MS);
    assert_all_show(3, time_us, "named");
}

static void a_staggered_restart_keeps_the_snapshots(void **state)
{
    (void)state;
    put_all(0, "named");
    uint64_t time_us = take(0, "s");
    put_all(0, "later");
    cluster_run_ms(80 * MINUTE_MS);
    for (unsigned node = 0; node < 3; node++)
        cluster_kill(node);
    cluster_restart(0);
    cluster_run_ms(10000);
    cluster_restart(1);
    cluster_restart(2);
    cluster_run_ms(3000);
    put_all(0, "last");
    cluster_run_ms(MINUTE_MS);
    assert_all_show(2, time_us, "named");
}

static void set_all_clocks(int64_t ahead_us)
{
    for (unsigned node = 0; node < 3; node++)
        cluster_clock(node, ahead_us);
}

/* Each phase writes while the clocks have just jumped, and takes one snapshot of each kind. */
static void wrong_clocks_change_no_snapshot(void **state)
{
    static const int64_t clocks_us[] = {0, -2 * HOUR_US, 0, 48 * HOUR_US, 0};
    static const char *const values[] = {"a", "b", "c", "d", "e"};
    uint64_t named_us[ARRAY_COUNT(values)];
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(values); i++) {
        set_all_clocks(clocks_us[i]);
        put_all((unsigned)i % 3, values[i]);
        cluster_run_ms(3 * MINUTE_MS);
        uint64_t automatic_us = newest_time(0), wall_us = core_cluster_us(cluster_core(0));
        assert_in_range(automatic_us, wall_us - 2 * HISTORY_MINUTE_US, wall_us);
        assert_all_show(1, automatic_us, values[i]);
        named_us[i] = take(0, values[i]);
    }
    for (size_t i = 0; i < ARRAY_COUNT(values); i++)
        assert_all_show(2, named_us[i], values[i]);
}

static void a_node_that_missed_a_snapshot_returns_with_an_old_clock(void **state)
{
    (void)state;
    put_all(0, "named");
    cluster_kill(2);
    uint64_t time_us = take_expecting(0, "s", DUE_AT_A_SECOND);
    cluster_kill(1);
    cluster_clock(2, -2 * HOUR_US);
    cluster_restart(2);
    cluster_run_ms(2500);
    put_all(2, "later");
    assert_all_show(0, time_us, "named");
}

/* One node at a time is away, and the first has not caught up when the second goes. */
static void a_put_that_one_replica_missed_stays_in_the_snapshot(void **state)
{
    (void)state;
    cluster_kill(1);
    put_all(0, "acknowledged");
    uint64_t time_us = take_expecting(0, "s", DUE_AT_A_SECOND);
    cluster_kill(2);
    cluster_restart(1);
    cluster_run_ms(5000);
    assert_all_show(1, time_us, "acknowledged");
}

static bool a_held_snapshot_stays_and_an_expired_one_is_an_error(void)
{
    cluster_start(3);
    unsigned reader = cluster_join_client();
    put_all(0, "old");
    do
        cluster_run_ms(MINUTE_MS);
    while (settings_at(0)->snapshot_count == 0 || newest_time(0) % (5 * HISTORY_MINUTE_US) == 0);
    struct snapshot_request hold = {.action = SNAPSHOT_HOLD, .time_us = newest_time(0)};
    assert_int_equal(snapshot_call(reader, hold)->status, TOYSTORE_OK);
    put_all(0, "new");
    cluster_run_ms(45 * MINUTE_MS);
    if (get_at(reader, "k0", hold.time_us)->status == TOYSTORE_EXPIRED)
        return false;
    assert_all_show(reader, hold.time_us, "old");

    cluster_kill(reader);
    cluster_run_ms(12 * MINUTE_MS);
    assert_int_equal(get_at(0, "k0", hold.time_us)->status, TOYSTORE_EXPIRED);
    assert_int_equal(snapshot_call(0, hold)->status, TOYSTORE_EXPIRED);
    return true;
}

static void keep_status(void *arg, const struct toystore_result *result)
{
    *(enum toystore_status *)arg = result->status;
}

/* The requests of a reader are lost for a while. History is turned off meanwhile, and the replicas
 * free the version. Their replies must not pass for the content of the snapshot. */
static bool a_read_that_outlasts_its_snapshot_is_an_error(void)
{
    enum toystore_status status = TOYSTORE_INVALID;
    cluster_start(3);
    unsigned reader = cluster_join_client();
    put_all(0, "old");
    uint64_t time_us = take(0, "s");
    put_all(0, "new");
    assert_all_show(reader, time_us, "old");
    for (unsigned node = 0; node < 3; node++)
        cluster_lose_where(METHOD_GET, reader, node, true);
    struct toystore_request get = {.type = TOYSTORE_GET_AT,
                                   .key = bytes_text("k0"),
                                   .op.sequence = time_us,
                                   .deadline_ms = 5 * MINUTE_MS};
    cluster_submit(reader, &get, keep_status, &status);
    put_settings(history_turn_off);
    cluster_run_ms(MINUTE_MS);
    assert_int_equal(status, TOYSTORE_INVALID);
    for (unsigned node = 0; node < 3; node++)
        cluster_lose_where(METHOD_GET, reader, node, false);
    cluster_run_ms(MINUTE_MS);
    assert_int_not_equal(status, TOYSTORE_INVALID);
    return status == TOYSTORE_EXPIRED;
}

static void ending_a_hold_frees_its_versions(void **state)
{
    (void)state;
    cluster_run_ms(MINUTE_MS - (unsigned)(core_cluster_us(cluster_core(0)) / 1000 % MINUTE_MS) +
                   10000);
    put_all(0, "old");
    uint64_t time_us = take(0, "");
    put_all(0, "new");
    assert_true(retained_bytes(cluster_core(1)) > KEYS);
    snapshot_call(0, (struct snapshot_request){.action = SNAPSHOT_UNHOLD, .time_us = time_us});
    cluster_run_ms(20000);
    for (unsigned node = 0; node < 3; node++)
        assert_int_equal(retained_bytes(cluster_core(node)), 0);
}

/* No replica can repair the record. Its note must not stay due, or no purge would ever start. */
static void a_corrupt_only_copy_keeps_no_versions(void **state)
{
    (void)state;
    cluster_start(1);
    cluster_run_ms(MINUTE_MS - (unsigned)(core_cluster_us(cluster_core(0)) / 1000 % MINUTE_MS) +
                   10000);
    put_all(0, "old");
    uint64_t time_us = take(0, "");
    put_all(0, "new");
    cluster_run_ms(1000);
    cluster_corrupt(0, "k0");
    snapshot_call(0, (struct snapshot_request){.action = SNAPSHOT_UNHOLD, .time_us = time_us});
    cluster_run_ms(30000);
    assert_int_not_equal(cluster_get(0, "k0")->status, TOYSTORE_OK);
    assert_int_equal(retained_bytes(cluster_core(0)), 0);
    assert_true(retained_is_swept(cluster_core(0)));
}

static void a_node_that_hears_nothing_stops_believing_that_history_is_off(void **state)
{
    (void)state;
    cluster_keeps_past(false);
    cluster_start(3);
    cluster_keeps_past(true);
    cluster_run_ms(11000);
    assert_true(retention_is_off(&cluster_core(2)->retention));
    cluster_cut(2, 0);
    cluster_cut(2, 1);
    cluster_run_ms(HISTORY_OFF_TERM_US / 1000);
    assert_false(retention_is_off(&cluster_core(2)->retention));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_new_cluster_lists_its_first_full_minute),
        TEST(a_snapshot_is_instant_and_exact),
        TEST(a_node_that_is_down_or_far_ahead_means_a_later_time),
        TEST(a_joining_node_keeps_the_snapshots),
        TEST(a_staggered_restart_keeps_the_snapshots),
        TEST(wrong_clocks_change_no_snapshot),
        TEST(a_node_that_missed_a_snapshot_returns_with_an_old_clock),
        TEST(a_put_that_one_replica_missed_stays_in_the_snapshot),
        RULE_TEST(a_held_snapshot_stays_and_an_expired_one_is_an_error, hold_expires),
        RULE_TEST(a_read_that_outlasts_its_snapshot_is_an_error, expired_read),
        TEST(ending_a_hold_frees_its_versions),
        cmocka_unit_test_teardown(a_corrupt_only_copy_keeps_no_versions, end),
        cmocka_unit_test_teardown(a_node_that_hears_nothing_stops_believing_that_history_is_off,
                                  end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
