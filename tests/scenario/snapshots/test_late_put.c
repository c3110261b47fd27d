/* A put that is in flight when a snapshot is sealed is either in it or not, for good, whichever
 * replicas answer later (protocol/snapshot-sealing.md#late-puts). A, B and C are the replicas of
 * "k" by rank; A leads. */
#include "story.h"
#include "take.h"

#include "core/replica/snapshot_audit_progress.h"
#include "core/replica/keys_awaiting_consensus.h"

static unsigned owners[CLUSTER_MAX];
#define A owners[0]
#define B owners[1]
#define C owners[2]

static void start(unsigned nodes)
{
    cluster_start(nodes);
    cluster_owners("k", owners);
    assert_int_equal(cluster_put(A, "k", "early"), TOYSTORE_OK);
    cluster_run_ms(3000);
}

static void ignore_result(void *arg, const struct toystore_result *result)
{
    (void)arg, (void)result;
}

static void submit(unsigned node, const char *value)
{
    struct toystore_request put = put_request_of("k", value);
    put.exclusive = true;
    cluster_submit(node, &put, ignore_result, NULL);
}

static void run_until_second(unsigned second)
{
    unsigned now_ms = (unsigned)(core_cluster_us(cluster_core(A)) / 1000 % MINUTE_MS);
    cluster_run_ms(MINUTE_MS - now_ms + 1000 * second);
}

/* A put then stays on its coordinator. */
static void hide_puts(bool hidden)
{
    cluster_lose(METHOD_PUT, hidden);
    cluster_lose(METHOD_TRANSFER, hidden);
    cluster_lose_comparing(hidden);
}

/* Leaves "late" on A alone, which is killed. Returns a snapshot that B and C have sealed. */
static uint64_t strand_a_put(void)
{
    cluster_lose(METHOD_PUT, true);
    submit(A, "late");
    cluster_run_ms(10);
    cluster_kill(A);
    cluster_lose(METHOD_PUT, false);
    bool has_horizons = protocol_allows(cluster_core(B), PROTOCOL_HORIZONS);
    uint64_t time_us = take_expecting(B, "s", has_horizons ? DUE_AT_A_SECOND : DUE_AT_A_MINUTE);
    EXPECT(shows(get_at(B, "k", time_us), "early"));
    return time_us;
}

static void expect_stays_out(unsigned node, uint64_t time_us)
{
    EXPECT(shows(get_at(node, "k", time_us), "early"));
    EXPECT(shows(cluster_get(node, "k"), "late"));
    cluster_run_ms(MINUTE_MS);
    EXPECT(shows(get_at(node, "k", time_us), "early"));
}

static void a_put_that_surfaces_late_stays_out(void)
{
    start(3);
    uint64_t time_us = strand_a_put();
    cluster_restart(A);
    cluster_run_ms(10000);
    expect_stays_out(A, time_us);
}

/* To A and B, C might have accepted the put. */
static void it_stays_out_while_a_replica_is_down(void)
{
    start(3);
    uint64_t time_us = strand_a_put();
    cluster_kill(C);
    cluster_kill(B);
    cluster_restart(B);
    cluster_restart(A);
    cluster_run_ms(10000);
    expect_stays_out(A, time_us);
}

static void it_stays_out_when_a_replica_recovers(void)
{
    start(3);
    uint64_t time_us = strand_a_put();
    cluster_kill(C);
    cluster_lose(METHOD_PREPARE, true);
    cluster_restart_machine(C);
    cluster_restart(A);
    cluster_run_ms(10000);
    cluster_lose(METHOD_PREPARE, false);
    cluster_cut(A, B);
    cluster_run_ms(20000);
    cluster_heal();
    cluster_run_ms(20000);
    expect_stays_out(C, time_us);
}

static void it_stays_out_after_a_power_cut_everywhere(void)
{
    start(3);
    uint64_t time_us = strand_a_put();
    cluster_kill(B);
    cluster_kill(C);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart_machine(node);
    cluster_run_ms(30000);
    expect_stays_out(A, time_us);
}

static void it_stays_out_when_nodes_join(void)
{
    start(3);
    uint64_t time_us = strand_a_put();
    for (unsigned i = 0; i < 3; i++)
        cluster_begin();
    cluster_restart(A);
    cluster_run_ms(MINUTE_MS);
    EXPECT(shows(get_at(4, "k", time_us), "early"));
}

static void repair_seldom(unsigned node, struct core_config *config)
{
    (void)node;
    config->handoff_interval_ms = 10 * MINUTE_MS;
}

/* A and B show the same records as above, but C has accepted the put, and has acknowledged it. */
static void an_acknowledged_put_stays_in_while_a_replica_is_down(void)
{
    cluster_configure(repair_seldom);
    start(3);
    cluster_lose(METHOD_LEAD, true);
    cluster_lose(METHOD_TRANSFER, true);
    cluster_slow(METHOD_PUT, A, B, 10 * MINUTE_MS);
    assert_int_equal(cluster_put(C, "k", "acknowledged"), TOYSTORE_OK);
    cluster_kill(A);
    cluster_slow(METHOD_PUT, A, B, 0);
    /* C stops between the audit and the barrier, which would copy the put to B too. */
    struct snapshot_reply reply;
    cluster_lose(METHOD_BARRIER, true);
    const struct toystore_result *taken = snapshot_call(
        B, (struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str("s")});
    assert_true(snapshot_reply_decode(slice_public(taken->versions[0].value), &reply));
    uint32_t partition = view_partition_of(cluster_core(B), slice_str("k"));
    for (unsigned ms = 0; audited_progress(cluster_core(B), partition).audited_us < reply.at_us;) {
        assert_in_range(ms += 100, 0, 2 * MINUTE_MS);
        cluster_run_ms(100);
    }
    cluster_run_ms(100); /* a second later, C would begin a barrier of its own */
    cluster_lose(METHOD_AUDIT_ROOTS, true);
    cluster_kill(C);
    cluster_restart(A);
    cluster_run_ms(10000);
    EXPECT(shows(cluster_get(B, "k"), "acknowledged"));
    cluster_lose(METHOD_AUDIT_ROOTS, false);
    cluster_lose(METHOD_BARRIER, false);
    cluster_run_ms(2 * MINUTE_MS);
    const struct snapshot *snapshot = history_find_at(settings_at(B), reply.at_us);
    assert_non_null(snapshot);
    EXPECT(shows(get_at(B, "k", snapshot->time_us), "acknowledged"));
    cluster_configure(NULL);
}

/* C misses a put, and two snapshots follow before it is repaired. A later put is stranded on A at
 * the second one. A round without B cannot decide that put, and the newest version that C shows it
 * is older than the first snapshot. */
static void a_stranded_put_leaves_an_earlier_snapshot_alone(void)
{
    start(3);
    cluster_kill(C);
    assert_int_equal(cluster_put(A, "k", "acknowledged"), TOYSTORE_OK);
    cluster_run_ms(2500);
    cluster_lose(METHOD_TRANSFER, true);
    cluster_lose(METHOD_ROOTS, true);
    cluster_lose(METHOD_COMPARE, true);
    cluster_restart(C);
    cluster_run_ms(100);
    uint64_t time_us = take(C, "first");
    cluster_slow(METHOD_PUT, A, B, 10 * MINUTE_MS);
    cluster_slow(METHOD_PUT, A, C, 10 * MINUTE_MS);
    submit(A, "late");
    cluster_run_ms(5);
    snapshot_call(C, (struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str("next")});
    cluster_slow(METHOD_PUT, A, B, 0);
    cluster_slow(METHOD_PUT, A, C, 0);
    cluster_kill(A);
    cluster_kill(B);
    cluster_restart(A);
    cluster_run_ms(100);
    cluster_put(A, "k", "next");
    hide_puts(false);
    cluster_restart(B);
    cluster_run_ms(10000);
    EXPECT(shows(get_at(A, "k", time_us), "acknowledged"));
}

static void a_delayed_accept_changes_nothing(void)
{
    start(3);
    cluster_cut(A, C);
    cluster_slow(METHOD_PUT, A, B, 200);
    submit(A, "late");
    cluster_run_ms(5);
    cluster_slow(METHOD_PUT, A, B, 0);
    uint64_t time_us = take(B, "s");
    const struct toystore_result *first = get_at(C, "k", time_us);
    const char *served = shows(first, "early") ? "early" : "late";
    EXPECT(shows(first, served));
    cluster_run_ms(2000);
    cluster_heal();
    cluster_run_ms(10000);
    for (unsigned node = 0; node < 3; node++)
        EXPECT(shows(get_at(node, "k", time_us), served));
}

/* B promises A's round before its audit ends, and gets the accept afterwards. */
static void an_accept_behind_the_audit_is_refused(void)
{
    struct entry entry;
    struct record record;
    start(3);
    run_until_second(59);
    hide_puts(true);
    cluster_lose(METHOD_AUDIT_ROOTS, true);
    submit(A, "late");
    cluster_run_ms(7000);
    cluster_cut(A, C);
    cluster_lose(METHOD_PUT, false);
    cluster_slow(METHOD_PUT, A, B, 200);
    cluster_sent(METHOD_PUT);
    struct toystore_request get = {.type = TOYSTORE_GET, .key = bytes_text("k"), .strict = 1};
    cluster_submit(A, &get, ignore_result, NULL); /* finds the difference, and starts the round */
    for (unsigned ms = 0; cluster_sent(METHOD_PUT) == 0; ms += 10) {
        assert_in_range(ms, 0, 10000);
        cluster_run_ms(10);
    }
    uint64_t fence_us = cluster_core(B)->snapshot_clock.marks.fence_us;
    audited_raise(cluster_core(B), view_partition_of(cluster_core(B), slice_str("k")), fence_us);
    cluster_run_ms(3000);
    assert_true(cluster_stored(B, "k", &entry, &record));
    EXPECT(record.reg.since_us > fence_us);
}

/* A builds a second put on the one that it alone has. Its clock stamps that after the snapshot. */
static void nothing_is_built_on_a_put_that_was_not_chosen(void)
{
    start(3);
    run_until_second(57);
    hide_puts(true);
    submit(A, "first");
    cluster_run_ms(10);
    cluster_kill(A);
    cluster_restart(A);
    cluster_run_ms(4000);
    submit(A, "second");
    cluster_run_ms(2000);
    cluster_kill(A);
    hide_puts(false);
    cluster_run_ms(30000);
    uint64_t time_us = newest_time(B);
    EXPECT(shows(get_at(B, "k", time_us), "early"));
    cluster_kill(C);
    cluster_restart(A);
    cluster_run_ms(10000);
    EXPECT(shows(get_at(A, "k", time_us), "early"));
}

static void no_snapshot_is_listed_without_an_audit(void)
{
    start(3);
    cluster_lose(METHOD_AUDIT_ROOTS, true);
    size_t listed = settings_at(A)->snapshot_count;
    cluster_run_ms(2 * MINUTE_MS);
    EXPECT(settings_at(A)->snapshot_count == listed);
    cluster_lose(METHOD_AUDIT_ROOTS, false);
    EXPECT(shows(get_at(B, "k", take(A, "s")), "early"));
}

/* No new replica can catch up, so both layouts stay live. */
static void snapshots_go_on_during_a_rebalance(void)
{
    start(3);
    cluster_lose_copying(true);
    for (unsigned i = 0; i < 4; i++)
        cluster_begin();
    cluster_run_ms(20000);
    assert_true(view_oldest(cluster_core(A)) != view_newest(cluster_core(A)));
    assert_int_equal(cluster_put(A, "k", "moving"), TOYSTORE_OK);
    uint64_t time_us = take(A, "s");
    cluster_lose_copying(false);
    cluster_run_ms(MINUTE_MS);
    assert_true(view_oldest(cluster_core(A)) == view_newest(cluster_core(A)));
    for (unsigned node = 0; node < 7; node++) {
        EXPECT(shows(get_at(node, "k", time_us), "moving"));
        assert_int_equal(cluster_core(node)->unsettled->keys.count, 0);
    }
}

static void protocol_5_still_takes_snapshots(void)
{
    cluster_speak(5);
    start(3);
    uint64_t time_us = strand_a_put();
    assert_int_equal(cluster_sent(METHOD_AUDIT), 0);
    cluster_restart(A);
    cluster_run_ms(10000);
    expect_stays_out(A, time_us);
}

/* Nobody has audited the snapshot, so only the answer of every replica can decide. */
static void a_snapshot_of_protocol_5_survives_the_upgrade(void)
{
    cluster_speak(5);
    start(3);
    uint64_t time_us = strand_a_put();
    cluster_speak(0);
    cluster_lose(METHOD_AUDIT_ROOTS, true);
    cluster_lose(METHOD_PREPARE, true);
    cluster_kill(B);
    cluster_kill(C);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    cluster_run_ms(MINUTE_MS);
    assert_int_equal(core_protocol(cluster_core(A)), PROTOCOL_HIGH);
    cluster_lose(METHOD_PREPARE, false);
    cluster_run_ms(10000);
    expect_stays_out(A, time_us);
}

/* The one gap that protocol 5 leaves is found by a read, after the upgrade. */
static void a_gap_is_named_and_its_directory_is_listed(void)
{
    cluster_speak(5);
    start(3);
    assert_int_equal(cluster_put(A, "other", "whole"), TOYSTORE_OK);
    uint64_t time_us = strand_a_put();
    cluster_kill(C);
    cluster_restart(A);
    cluster_run_ms(10000);
    assert_int_equal(get_at(A, "k", time_us)->status, TOYSTORE_IO);
    struct toystore_request list = {.type = TOYSTORE_LIST_AT, .op.sequence = time_us};
    const struct toystore_result *listed = cluster_call(A, &list);
    assert_int_equal(listed->status, TOYSTORE_OK);
    assert_int_equal(listed->entry_count, 2);

    cluster_speak(0);
    cluster_kill(A);
    cluster_kill(B);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    cluster_run_ms(MINUTE_MS);
    assert_int_equal(get_at(A, "k", time_us)->status, TOYSTORE_IO);
    cluster_run_ms(15000);
    for (unsigned node = 0; node < 3; node++) {
        EXPECT(cluster_says(node, "status", "lost the version of a file (s"));
        EXPECT(cluster_says(node, "moments", "\"gaps\": true"));
    }
    EXPECT(history_find_time(settings_at(B), take(B, "later"))->gaps == GAPS_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_put_that_surfaces_late_stays_out, 0),
        STORY(it_stays_out_while_a_replica_is_down, WITHOUT(audit_ignored)),
        STORY(it_stays_out_when_a_replica_recovers, WITHOUT(recovery_takes_late)),
        STORY(it_stays_out_after_a_power_cut_everywhere, WITHOUT(salvage_takes_late)),
        STORY(it_stays_out_when_nodes_join, 0),
        STORY(an_acknowledged_put_stays_in_while_a_replica_is_down, WITHOUT(audit_uncompared)),
        STORY(a_stranded_put_leaves_an_earlier_snapshot_alone, 0),
        STORY(a_delayed_accept_changes_nothing, 0),
        STORY(an_accept_behind_the_audit_is_refused, WITHOUT(audit_accepts)),
        STORY(nothing_is_built_on_a_put_that_was_not_chosen, WITHOUT(built_on_unchosen)),
        STORY(no_snapshot_is_listed_without_an_audit, WITHOUT(audit_skipped)),
        STORY(snapshots_go_on_during_a_rebalance, 0),
        STORY(protocol_5_still_takes_snapshots, WITHOUT(late_keeps_stamp)),
        STORY(a_snapshot_of_protocol_5_survives_the_upgrade, WITHOUT(unaudited_kept)),
        STORY(a_gap_is_named_and_its_directory_is_listed, 0),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
