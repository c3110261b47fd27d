/* The stamps of versions agree with the times of snapshots, whatever the wall clocks and the
 * network do (protocol/snapshots.md#stamps). A, B and C are the replicas of "k" by rank; A leads.
 *
 * From protocol version 6 the audit fences every node too, and an audited replica refuses an old
 * stamp. Only under protocol 5 do the clock and the fence alone protect a snapshot. */
#include "../rule.h"
#include "take.h"

static unsigned owners[CLUSTER_MAX];
#define A owners[0]
#define B owners[1]
#define C owners[2]

/* Ends ten seconds into a minute, so that no automatic snapshot keeps a version. */
static void start(unsigned protocol)
{
    cluster_speak(protocol);
    cluster_start(3);
    cluster_owners("k", owners);
    unsigned now_ms = (unsigned)(core_cluster_us(cluster_core(A)) / 1000 % MINUTE_MS);
    cluster_run_ms(MINUTE_MS - now_ms + 10000);
    assert_int_equal(cluster_put(A, "k", "before"), TOYSTORE_OK);
    cluster_run_ms(3000);
}

static void ignore_result(void *arg, const struct toystore_result *result)
{
    (void)arg, (void)result;
}

static void submit_late_put(void *arg)
{
    (void)arg;
    struct toystore_request put = put_request_of("k", "late");
    put.exclusive = true;
    cluster_submit(A, &put, ignore_result, NULL);
}

/* Returns when A's time has gone back, which takes the gossip of the other nodes. */
static void set_clocks_back(unsigned seconds)
{
    uint64_t before_us = core_cluster_us(cluster_core(A));
    for (unsigned node = 0; node < 3; node++)
        cluster_clock(node, -1000000LL * seconds);
    cluster_run_ms(1000);
    assert_true(core_cluster_us(cluster_core(A)) < before_us);
}

static bool all_nodes_show(uint64_t time_us, const char *value)
{
    bool all = true;
    for (unsigned node = 0; node < 3; node++)
        all = shows(get_at(node, "k", time_us), value) && all;
    return all;
}

/* The clocks go back behind a snapshot that is listed. */
static bool stamp_follows_snapshot(unsigned protocol)
{
    start(protocol);
    uint64_t time_us = take(B, "s");
    set_clocks_back(8);
    assert_int_equal(cluster_put(A, "k", "after"), TOYSTORE_OK);
    return all_nodes_show(time_us, "before");
}

static bool a_put_stays_out_when_the_clocks_go_back(void)
{
    return stamp_follows_snapshot(5);
}

/* A replaces the version after the proposed time, but before it is asked to keep versions for that
 * time. A snapshot at that time would lack the key. */
static bool a_time_that_has_passed_is_not_confirmed(void)
{
    start(PROTOCOL_HIGH);
    cluster_slow(METHOD_SEAL, B, A, 150);
    cluster_after(100000, submit_late_put, NULL);
    uint64_t time_us = take(B, "s");
    return all_nodes_show(time_us, "before") || all_nodes_show(time_us, "late");
}

/* No wall clock has reached the snapshot's time, so only the fence moves the stamps past it. */
static bool stamp_follows_fence(unsigned protocol)
{
    struct snapshot_reply reply;
    start(protocol);
    set_clocks_back(8);
    const struct toystore_result *taken = snapshot_call(
        B, (struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str("s")});
    assert_int_equal(taken->status, TOYSTORE_OK);
    assert_true(snapshot_reply_decode(slice_public(taken->versions[0].value), &reply));
    assert_int_equal(reply.delayed.size, 0);
    assert_int_equal(cluster_put(A, "k", "after"), TOYSTORE_OK);
    cluster_run_ms(3000);
    return all_nodes_show(history_find_at(settings_at(B), reply.at_us)->time_us, "before");
}

static bool a_put_stays_out_while_the_clocks_lag(void)
{
    return stamp_follows_fence(5);
}

static void both_puts_stay_out_with_audits(void **state)
{
    (void)state;
    assert_true(stamp_follows_snapshot(PROTOCOL_HIGH));
    cluster_stop();
    assert_true(stamp_follows_fence(PROTOCOL_HIGH));
    cluster_stop();
}

/* A's accept reaches only B, after the snapshot has been read. */
static bool an_accept_behind_the_fence_is_refused(void)
{
    start(5);
    cluster_lose_comparing(true); /* anti-entropy would settle the key first */
    cluster_cut(A, C);
    cluster_slow(METHOD_PUT, A, B, 900);
    submit_late_put(NULL);
    cluster_run_ms(5);
    cluster_slow(METHOD_PUT, A, B, 0);
    uint64_t time_us = take(B, "s");
    assert_true(shows(get_at(C, "k", time_us), "before"));
    cluster_heal();
    cluster_run_ms(2000);
    cluster_lose_comparing(false);
    cluster_run_ms(10000);
    assert_true(shows(cluster_get(C, "k"), "late"));
    return all_nodes_show(time_us, "before");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_put_stays_out_when_the_clocks_go_back, stamp_goes_back),
        RULE_TEST(a_time_that_has_passed_is_not_confirmed, instant_late),
        RULE_TEST(a_put_stays_out_while_the_clocks_lag, instant_unfenced),
        cmocka_unit_test(both_puts_stay_out_with_audits),
        RULE_TEST(an_accept_behind_the_fence_is_refused, fence_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
