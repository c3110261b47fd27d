/* Snapshots go on beside a full disk and a stopped node. When they do stop, every storage node
 * warns, and otherwise none does (protocol/snapshot-durability.md#keys-that-cannot-be-repaired). */
#include "../../sim/body_model.h"
#include "../capacity/chunk_load.h"
#include "../warning.h"
#include "take.h"

#include "rules/health_warning_text.h"

#include <stdio.h>

#define HOUR_US (60 * HISTORY_MINUTE_US)

static void with_small_bodies(unsigned node, struct core_config *config)
{
    (void)node;
    config->body_min = 4;
}

static void start(unsigned count)
{
    cluster_configure(with_small_bodies);
    cluster_start(count);
    cluster_run_ms(2 * MINUTE_MS);
}

static int end(void **state)
{
    (void)state;
    cluster_stop();
    cluster_speak(0);
    return 0;
}

static bool warns(unsigned node)
{
    return cluster_says(node, "status", "\"snapshots_overdue\"");
}

static void assert_quiet_for(unsigned minutes)
{
    for (unsigned second = 0; second < minutes * 60; second += 5) {
        assert_false(warns(0));
        cluster_run_ms(5000);
    }
}

/* Catches a warning that would last only until the next snapshot. */
static void assert_quiet_at_once(void)
{
    for (unsigned ms = 0; ms < 3000; ms++) {
        cluster_run_ms(1);
        assert_false(warns(0));
    }
}

/* ---- a full disk and a stopped node ---- */

static void store_chunk(unsigned number)
{
    char key[PART_KEY_SIZE_MAX];
    struct toystore_request store = chunk_request(TOYSTORE_STORE, number, key);
    assert_int_equal(cluster_call(0, &store)->status, TOYSTORE_OK);
}

static void take_disks_away(unsigned node)
{
    for (unsigned disk = 0; disk < MODEL_DISKS; disk++)
        cluster_bodies(node)->disks[disk] = DISK_FAILED;
    cluster_report_bodies(node);
}

static void snapshots_go_on_while_chunks_are_written(void **state)
{
    (void)state;
    unsigned chunks = 0;
    start(5);
    take_disks_away(1);
    while (chunks < 30)
        store_chunk(chunks++);
    cluster_kill(2);
    for (unsigned minute = 0; minute < 3; minute++) {
        uint64_t before_us = newest_time(0);
        for (unsigned second = 0; second < 75; second++) {
            store_chunk(chunks++);
            cluster_run_ms(1000);
        }
        assert_true(newest_time(0) > before_us);
    }
}

/* ---- the warning ---- */

static void assert_names(const char *step, const char *cause, const char *remedy)
{
    struct warning_line line;
    assert_true(history_describe_overdue(cluster_core(0), &line));
    if (strstr(line.text, step) == NULL || strstr(line.text, cause) == NULL ||
        strstr(warning_line_remedy(&line), remedy) != warning_line_remedy(&line))
        fail_msg("%s", line.text);
    assert_true(cluster_says(0, "moments", cause));
}

static void assert_warning_comes_and_goes(enum wire_method lost, const char *step)
{
    start(3);
    cluster_lose(lost, true);
    assert_quiet_for(3);
    cluster_run_ms(90000);
    for (unsigned node = 0; node < 3; node++)
        warning_raised(node, "snapshots_overdue");
    assert_names(step, " does not answer", "check that node's log");
    cluster_lose(lost, false);
    cluster_run_ms(45000);
    for (unsigned node = 0; node < 3; node++)
        warning_ended(node, "snapshots_overdue");
}

static void a_failing_barrier_is_reported(void **state)
{
    (void)state;
    assert_warning_comes_and_goes(METHOD_BARRIER, "cannot be made durable");
}

static void a_failing_fence_is_reported(void **state)
{
    (void)state;
    assert_warning_comes_and_goes(METHOD_SEAL, "cannot be sealed");
}

static void a_failing_audit_is_reported(void **state)
{
    (void)state;
    assert_warning_comes_and_goes(METHOD_AUDIT, "too few replicas have compared");
}

/* All nodes answer the node that seals, but not each other. */
static void a_failing_comparison_is_reported(void **state)
{
    (void)state;
    assert_warning_comes_and_goes(METHOD_AUDIT_ROOTS, "too few replicas have compared");
}

/* A read does not say why it has failed, and both replicas answer. */
static void an_unknown_cause_is_not_guessed(void **state)
{
    (void)state;
    start(2);
    cluster_fail_syncs(1, true);
    cluster_run_ms(5 * MINUTE_MS);
    assert_names("cannot be read", "the cause is unknown", "read the logs");
}

/* Node 1 is down, but the snapshot waits for node 2, to which a recent chunk is being copied. */
static void the_replica_that_a_write_waits_for_is_named(void **state)
{
    (void)state;
    start(3);
    cluster_lose(METHOD_BODY, true);
    cluster_lose_where(METHOD_TRANSFER, 0, 2, true);
    store_chunk(0);
    cluster_kill(1);
    cluster_lose_where(METHOD_TRANSFER, 0, 2, false);
    cluster_run_ms(5 * MINUTE_MS);
    assert_names("cannot be made durable", "n2 is still fetching", "this ends by itself");
}

static void the_node_that_is_down_is_named(void **state)
{
    (void)state;
    start(2);
    cluster_kill(1);
    cluster_run_ms(5 * MINUTE_MS);
    assert_names("cannot be read", "n1 is down", "start that node");
}

static void assert_delayed_because(const char *cause)
{
    struct snapshot_reply reply;
    char text[STOPPAGE_TEXT_SIZE];
    const struct toystore_result *result = snapshot_call(
        0, (struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str("s")});
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(snapshot_reply_decode(slice_public(result->versions[0].value), &reply));
    snprintf(text, sizeof text, "%.*s", (int)reply.delayed.size, (const char *)reply.delayed.data);
    assert_string_equal(text, cause);
}

/* Only before protocol version 9 does one node delay a snapshot until the next minute. */
static void a_named_snapshot_names_a_stopped_node(void **state)
{
    (void)state;
    cluster_speak(PROTOCOL_HORIZONS - 1);
    start(3);
    cluster_kill(2);
    cluster_run_ms(MINUTE_MS);
    assert_delayed_because("not all storage nodes have confirmed the snapshot: n2 is down");
}

static void a_named_snapshot_names_a_failing_disk(void **state)
{
    (void)state;
    cluster_speak(PROTOCOL_HORIZONS - 1);
    start(3);
    cluster_fail_syncs(2, true);
    assert_delayed_because(
        "not all storage nodes have confirmed the snapshot: n2 reports a disk error");
}

static void unknown_settings_are_not_off(void **state)
{
    (void)state;
    start(3);
    for (unsigned node = 0; node < 3; node++)
        cluster_kill(node);
    cluster_restart(0);
    assert_quiet_for(3);
    cluster_run_ms(90000);
    assert_true(cluster_says(0, "status", "overdue, because the list of snapshots cannot be read"));
}

static void a_long_outage_of_all_nodes_is_no_warning(void **state)
{
    (void)state;
    start(3);
    for (unsigned node = 0; node < 3; node++)
        cluster_kill(node);
    cluster_run_ms(30 * MINUTE_MS);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    assert_quiet_at_once();
    assert_quiet_for(5);
}

static void a_suspended_node_does_not_warn(void **state)
{
    (void)state;
    start(1);
    cluster_pause(0);
    cluster_run_ms(10 * MINUTE_MS);
    cluster_continue(0);
    assert_quiet_at_once();
}

static void shift_clocks(int64_t ahead_us)
{
    for (unsigned node = 0; node < 3; node++)
        cluster_clock(node, ahead_us);
}

static void wrong_clocks_neither_raise_nor_hide_it(void **state)
{
    (void)state;
    start(3);
    shift_clocks((int64_t)(24 * HOUR_US));
    assert_quiet_for(5);
    shift_clocks(0);
    assert_quiet_for(5);
    cluster_lose(METHOD_BARRIER, true);
    shift_clocks(-(int64_t)(24 * HOUR_US));
    cluster_run_ms(5 * MINUTE_MS);
    assert_true(warns(0));
}

static void keep_none(struct history_settings *settings)
{
    settings->schedule.count = 0;
}

static void keep_one_in_twenty_minutes(struct history_settings *settings)
{
    assert_null(schedule_parse("20m:1d", &settings->schedule));
}

static void nothing_is_overdue_without_automatic_snapshots(void **state)
{
    (void)state;
    start(3);
    cluster_lose(METHOD_BARRIER, true);
    put_settings(keep_none);
    assert_quiet_for(5);
    put_settings(history_turn_off);
    assert_quiet_for(5);
}

static void the_schedule_says_when_one_is_due(void **state)
{
    (void)state;
    start(3);
    put_settings(keep_one_in_twenty_minutes);
    while (core_cluster_us(cluster_core(0)) / HISTORY_MINUTE_US % 20 != 10)
        cluster_run_ms(10000);
    cluster_lose(METHOD_BARRIER, true);
    assert_quiet_for(12);
    cluster_run_ms(2 * MINUTE_MS);
    assert_true(warns(0));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, end)
    const struct CMUnitTest tests[] = {
        TEST(snapshots_go_on_while_chunks_are_written),
        TEST(a_failing_barrier_is_reported),
        TEST(a_failing_fence_is_reported),
        TEST(a_failing_audit_is_reported),
        TEST(a_failing_comparison_is_reported),
        TEST(an_unknown_cause_is_not_guessed),
        TEST(the_replica_that_a_write_waits_for_is_named),
        TEST(the_node_that_is_down_is_named),
        TEST(a_named_snapshot_names_a_stopped_node),
        TEST(a_named_snapshot_names_a_failing_disk),
        TEST(unknown_settings_are_not_off),
        TEST(a_long_outage_of_all_nodes_is_no_warning),
        TEST(a_suspended_node_does_not_warn),
        TEST(wrong_clocks_neither_raise_nor_hide_it),
        TEST(nothing_is_overdue_without_automatic_snapshots),
        TEST(the_schedule_says_when_one_is_due),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
