/* A sloppy put enters snapshots when it has reached its replicas, and never changes a listed one
 * (protocol/snapshot-sealing.md#sloppy-puts). A, B and C are the replicas of "k" by rank, and D is
 * the fourth node. */
#include "story.h"
#include "take.h"

#include "core/replica/keys_awaiting_consensus.h"

static unsigned owners[CLUSTER_MAX], fallback;
#define A owners[0]
#define B owners[1]
#define C owners[2]
#define D fallback

static void start(void)
{
    cluster_start(4);
    cluster_owners("k", owners);
    fallback = 0 + 1 + 2 + 3 - A - B - C;
}

/* Puts `value`, or deletes the key if that is NULL, on C and D, which are cut off from A and B. */
static void put_sloppy(const char *value)
{
    cluster_cut(A, C);
    cluster_cut(A, D);
    cluster_cut(B, C);
    cluster_cut(B, D);
    cluster_run_ms(15000);
    struct toystore_request put = put_request_of("k", value != NULL ? value : "");
    put.change = value != NULL ? TOYSTORE_SET : TOYSTORE_DELETE;
    const struct toystore_result *result = cluster_call(C, &put);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(result->sloppy);
}

static void heal(void)
{
    cluster_heal();
    cluster_run_ms(30000);
}

static void expect_snapshot(uint64_t time_us, const char *value)
{
    for (unsigned node = 0; node < 4; node++) {
        const struct toystore_result *result = get_at(node, "k", time_us);
        EXPECT(value != NULL ? shows(result, value) : result->status == TOYSTORE_NOT_FOUND);
    }
}

/* Only C has the put, and is down while the snapshot is taken. */
static void surfaces_after_the_snapshot(const char *before, const char *after)
{
    if (before != NULL)
        assert_int_equal(cluster_put(A, "k", before), TOYSTORE_OK);
    cluster_run_ms(1000);
    cluster_kill(A);
    cluster_kill(B);
    cluster_run_ms(15000);
    cluster_slow(METHOD_HINT_PUT, C, D, 60000);
    struct toystore_request put = put_request_of("k", after != NULL ? after : "");
    put.change = after != NULL ? TOYSTORE_SET : TOYSTORE_DELETE;
    assert_int_equal(cluster_call(C, &put)->status, TOYSTORE_INDETERMINATE);
    cluster_kill(C);
    cluster_kill(D);
    cluster_restart(A);
    cluster_restart(B);
    cluster_restart(D);
    cluster_run_ms(15000);
    uint64_t first_us = take_expecting(A, "first", DUE_AT_A_SECOND);
    cluster_restart(C);
    cluster_run_ms(30000);
    expect_snapshot(first_us, before);
    expect_snapshot(take(A, "second"), after);
    expect_snapshot(first_us, before);
}

static void a_late_change_belongs_to_a_later_snapshot(void)
{
    start();
    surfaces_after_the_snapshot("old", "late");
}

static void a_late_creation_belongs_to_a_later_snapshot(void)
{
    start();
    surfaces_after_the_snapshot(NULL, "late");
}

static void a_late_deletion_belongs_to_a_later_snapshot(void)
{
    start();
    surfaces_after_the_snapshot("old", NULL);
}

/* The replicas drop a sloppy put that another one covers. */
static void a_replaced_sloppy_put_stays_in_its_snapshot(void)
{
    static char large[2000];
    start();
    memset(large, 'x', sizeof large - 1);
    put_sloppy(large);
    heal();
    uint64_t first_us = take(A, "first");
    put_sloppy("two");
    heal();
    uint64_t second_us = take(A, "second");
    put_sloppy(NULL);
    heal();
    uint64_t third_us = take(A, "third");
    cluster_run_ms(3 * MINUTE_MS);
    expect_snapshot(first_us, large);
    expect_snapshot(second_us, "two");
    expect_snapshot(third_us, NULL);
    for (unsigned node = 0; node < 4; node++)
        assert_int_equal(cluster_core(node)->unsettled->keys.count, 0);
}

/* No round has been possible since the put arrived, and all replicas have restarted. */
static void a_snapshot_waits_for_the_admission(void)
{
    start();
    put_sloppy("sloppy");
    cluster_kill(C);
    cluster_restart(C);
    cluster_lose(METHOD_PREPARE, true);
    heal();
    for (unsigned node = 0; node < 4; node++)
        cluster_kill(node);
    for (unsigned node = 0; node < 4; node++)
        cluster_restart(node);
    cluster_run_ms(10000);
    cluster_lose(METHOD_PREPARE, false);
    expect_snapshot(take(A, "s"), "sloppy");
}

/* Such a snapshot would have the other puts of that time: a name, for example, without its file. */
static void no_minute_is_listed_between_a_put_and_its_admission(void)
{
    const uint64_t minute_us = MINUTE_MS * 1000ULL;
    start();
    put_sloppy("sloppy");
    uint64_t now_us = snapshot_clock_now_us(cluster_core(A));
    uint64_t between_us = (now_us / minute_us + 1) * minute_us;
    cluster_run_ms((unsigned)((between_us - now_us) / 1000) + 1000);
    heal();
    cluster_run_ms(2 * MINUTE_MS);
    assert_int_equal(get_at(A, "k", between_us)->status, TOYSTORE_EXPIRED);
    expect_snapshot(between_us + minute_us, "sloppy");
}

/* C's clock was a day ahead at the admission, and has been corrected. */
static void an_admission_under_a_fast_clock_does_not_stop_the_snapshots(void)
{
    start();
    put_sloppy("sloppy");
    heal();
    take(A, "before");
    cluster_core(C)->unsettled->admitted_us =
        snapshot_clock_now_us(cluster_core(C)) + MINUTE_MS * 1000ULL * 60 * 24;
    uint64_t before_us = newest_time(A);
    cluster_run_ms(3 * MINUTE_MS);
    assert_true(newest_time(A) > before_us);
}

static void a_put_is_admitted_while_history_is_off(void)
{
    cluster_keeps_past(false);
    start();
    cluster_keeps_past(true);
    put_sloppy("sloppy");
    heal();
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(A, "k", &entry, &record));
    assert_non_null(record.reg.sibling);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_late_change_belongs_to_a_later_snapshot, WITHOUT(sloppy_stamped)),
        STORY(a_late_creation_belongs_to_a_later_snapshot, 0),
        STORY(a_late_deletion_belongs_to_a_later_snapshot, 0),
        STORY(a_replaced_sloppy_put_stays_in_its_snapshot, 0),
        STORY(a_snapshot_waits_for_the_admission, WITHOUT(sloppy_unawaited)),
        STORY(no_minute_is_listed_between_a_put_and_its_admission, 0),
        STORY(an_admission_under_a_fast_clock_does_not_stop_the_snapshots, 0),
        STORY(a_put_is_admitted_while_history_is_off, 0),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
