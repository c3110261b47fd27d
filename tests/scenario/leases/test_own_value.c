/* A node reads a file that it has put from its cache, under the lease on the directory, and never
 * gets an outdated value that way (protocol/leases.md#directory-leases). */
#include <stdio.h>
#include <stdlib.h>

#include "../rule.h"

#include "core/lease/dir_cache.h"

enum { NODES = 5, TERM_MS = 2000, LATE_MS = 300 };

static unsigned holder;
static unsigned pending; /* submitted requests that have no answer yet */

static void count_answer(void *arg, const struct toystore_result *result)
{
    (void)arg;
    assert_int_equal(result->status, TOYSTORE_OK);
    pending--;
}

static void submit(unsigned node, struct toystore_request request)
{
    pending++;
    cluster_submit(node, &request, count_answer, NULL);
}

static void wait_for_answers(void)
{
    for (unsigned ms = 0; pending > 0; ms++) {
        assert_true(ms < 5 * TERM_MS);
        cluster_run_ms(1);
    }
}

static struct toystore_request list_request(void)
{
    return (struct toystore_request){.type = TOYSTORE_LIST, .key = bytes_text("d")};
}

static bool has_lease(void)
{
    return dir_cache_has_lease(cluster_core(holder), slice_str("d/f"));
}

/* Lets all leases expire, and takes a new one on the directory. */
static void take_lease(void)
{
    struct toystore_request list = list_request();
    cluster_run_ms(TERM_MS);
    assert_int_equal(cluster_call(holder, &list)->status, TOYSTORE_OK);
    assert_true(has_lease());
}

static void create(const char *key, const char *value)
{
    struct toystore_request put = put_request_of(key, value);
    put.condition = TOYSTORE_IF_ABSENT;
    assert_int_equal(cluster_call(holder, &put)->status, TOYSTORE_OK);
}

static void touch(const char *key)
{
    struct toystore_request put = put_request_of(key, "");
    put.change = TOYSTORE_TOUCH;
    put.attributes.mtime_ns = 77;
    assert_int_equal(cluster_call(holder, &put)->status, TOYSTORE_OK);
}

/* Asserts the value that the holder reads. Returns true if it has asked no replica. */
static bool reads_from_cache(const char *key, const char *value)
{
    uint64_t begun_us = cluster_now_us();
    assert_true(shows(cluster_get(holder, key), value));
    return cluster_now_us() - begun_us < CLUSTER_WAY_US;
}

static int setup(void **state)
{
    (void)state;
    struct toystore_request list = list_request();
    pending = 0;
    cluster_start(NODES);
    holder = cluster_join_client();
    cluster_run_ms(3000);
    assert_int_equal(cluster_put(0, "d/old", "old"), TOYSTORE_OK);
    cluster_call(holder, &list); /* a replica refuses its first lease */
    take_lease();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

static void own_values_need_no_get(void **state)
{
    (void)state;
    create("d/f", "first");
    assert_true(reads_from_cache("d/f", "first"));
    assert_int_equal(cluster_put(holder, "d/f", "second"), TOYSTORE_OK);
    assert_true(reads_from_cache("d/f", "second"));
    touch("d/f");
    assert_true(reads_from_cache("d/f", "second"));
    assert_int_equal(cluster_get(holder, "d/f")->versions[0].attributes.mtime_ns, 77);
}

static void listing_gives_a_touch_no_value(void **state)
{
    (void)state;
    touch("d/old");
    assert_false(reads_from_cache("d/old", "old"));
}

static void own_changes_replace_the_value(void **state)
{
    (void)state;
    struct toystore_request put = put_request_of("d/f", "raw");
    create("d/f", "first");
    put.change = TOYSTORE_SET_VALUE;
    assert_int_equal(cluster_call(holder, &put)->status, TOYSTORE_OK);
    assert_false(reads_from_cache("d/f", "raw"));

    create("d/g", "first");
    put = put_request_of("d/g", "");
    put.change = TOYSTORE_DELETE;
    assert_int_equal(cluster_call(holder, &put)->status, TOYSTORE_OK);
    assert_int_equal(cluster_get(holder, "d/g")->status, TOYSTORE_NOT_FOUND);

    create("d/h", "first");
    submit(holder, put_request_of("d/h", "second"));
    submit(holder, put_request_of("d/h", "third"));
    wait_for_answers();
    reads_from_cache("d/h", "third");
}

static void refused_put_caches_nothing(void **state)
{
    (void)state;
    struct toystore_request put = put_request_of("d/old", "refused");
    put.condition = TOYSTORE_IF_ABSENT;
    assert_int_equal(cluster_call(holder, &put)->status, TOYSTORE_CONFLICT);
    reads_from_cache("d/old", "old");
}

static void recall_drops_the_value(void **state)
{
    (void)state;
    create("d/f", "own");
    assert_int_equal(cluster_put(0, "d/f", "other"), TOYSTORE_OK);
    assert_false(reads_from_cache("d/f", "other"));
}

/* The other put waits for the lease to expire. The next lease does not cover the old value. */
static void value_does_not_outlive_its_lease(void **state)
{
    (void)state;
    struct toystore_request put = put_request_of("d/f", "other");
    put.deadline_ms = 5 * TERM_MS;
    create("d/f", "own");
    create("d/g", "own");
    cluster_lose(METHOD_RECALL, true);
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
    cluster_lose(METHOD_RECALL, false);
    assert_false(reads_from_cache("d/g", "own"));
    struct toystore_request list = list_request();
    assert_int_equal(cluster_call(holder, &list)->status, TOYSTORE_OK);
    assert_true(has_lease());
    assert_false(reads_from_cache("d/f", "other"));
}

static void renewed_lease_keeps_the_value_until_a_recall(void **state)
{
    (void)state;
    enum { FILES = 300, STEP_MS = 20 };
    char key[24];
    for (unsigned i = 0; i < FILES; i++) {
        snprintf(key, sizeof key, "d/%u", i);
        create(key, "x");
    }
    take_lease();
    create("d/f", "own");
    for (unsigned ms = 0; ms < 2 * TERM_MS; ms += STEP_MS) {
        assert_int_equal(cluster_get(holder, "d/none")->status, TOYSTORE_NOT_FOUND);
        cluster_run_ms(STEP_MS);
    }
    assert_true(reads_from_cache("d/f", "own"));
    assert_int_equal(cluster_put(0, "d/f", "other"), TOYSTORE_OK);
    assert_false(reads_from_cache("d/f", "other"));
}

/* The holder is distant, so the other put can be before, during or after its own. */
static void racing_puts_leave_the_winner(void **state)
{
    (void)state;
    enum { FAR_MS = 3, OFFSETS = 4 * FAR_MS };
    unsigned own_wins = 0;
    cluster_far(holder, FAR_MS * 1000);
    for (unsigned offset_ms = 0; offset_ms < OFFSETS; offset_ms++) {
        take_lease();
        submit(holder, put_request_of("d/old", "own"));
        cluster_run_ms(offset_ms);
        submit(0, put_request_of("d/old", "other"));
        wait_for_answers();
        bool has_won = shows(cluster_get(1, "d/old"), "own");
        reads_from_cache("d/old", has_won ? "own" : "other");
        own_wins += has_won;
    }
    assert_in_range(own_wins, 1, OFFSETS - 1);
}

/* Puts the key so slowly that the outcome is unknown. The put arrives within LATE_MS. */
static void put_late(struct toystore_request put)
{
    put.strict = 1;
    put.deadline_ms = LATE_MS / 6;
    cluster_slow(METHOD_FORWARD, holder, CLUSTER_ANY_NODE, LATE_MS);
    assert_int_equal(cluster_call(holder, &put)->status, TOYSTORE_INDETERMINATE);
    cluster_slow(METHOD_FORWARD, holder, CLUSTER_ANY_NODE, 0);
}

/* The replicas send no recall for the late put. */
static void unknown_outcome_drops_the_value(void **state)
{
    (void)state;
    create("d/f", "first");
    put_late(put_request_of("d/f", "late"));
    cluster_run_ms(LATE_MS);
    assert_true(has_lease());
    assert_false(reads_from_cache("d/f", "late"));
}

/* The create has the earlier op id, so it does not keep the late put from being applied. */
static bool late_put_replaces_a_create_that_was_named_before_it(void)
{
    setup(NULL);
    struct toystore_request put = put_request_of("d/f", "created");
    put.condition = TOYSTORE_IF_ABSENT;
    put.op = op_to_public(core_op_new(cluster_core(holder)));
    put_late(put_request_of("d/f", "late"));
    assert_int_equal(cluster_call(holder, &put)->status, TOYSTORE_OK);
    cluster_run_ms(LATE_MS);
    assert_true(shows(cluster_get(1, "d/f"), "late"));
    return shows(cluster_get(holder, "d/f"), "late");
}

/* The other put causes no recall, because the replicas have yet to grant the lease. */
static bool create_before_the_grant_is_not_cached(void)
{
    setup(NULL);
    cluster_run_ms(TERM_MS);
    cluster_slow(METHOD_LEASE_LIST, holder, CLUSTER_ANY_NODE, LATE_MS);
    submit(holder, list_request());
    cluster_run_ms(1);
    create("d/f", "own");
    assert_int_equal(cluster_put(0, "d/f", "other"), TOYSTORE_OK);
    assert_false(has_lease());
    wait_for_answers();
    assert_true(has_lease());
    return shows(cluster_get(holder, "d/f"), "other");
}

static void siblings_stay_visible(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    cluster_owners("d/old", owners);
    cluster_run_ms(TERM_MS);
    for (unsigned node = 0; node <= holder; node++)
        for (unsigned rank = 1; rank < 3 && node != owners[1] && node != owners[2]; rank++)
            cluster_cut(node, owners[rank]);
    struct toystore_request sloppy = put_request_of("d/old", "sibling");
    assert_true(cluster_call(owners[0], &sloppy)->sloppy);
    assert_int_equal(cluster_put(owners[1], "d/old", "register"), TOYSTORE_OK);
    cluster_heal();
    cluster_run_ms(10 * TERM_MS);
    assert_int_equal(cluster_get(1, "d/old")->version_count, 2);
    take_lease();
    assert_int_equal(cluster_put(holder, "d/old", "own"), TOYSTORE_OK);
    assert_int_equal(cluster_get(holder, "d/old")->version_count, 2);
}

static void sloppy_put_is_not_cached(void **state)
{
    (void)state;
    struct toystore_request put = put_request_of("d/f", "sloppy");
    create("d/f", "first");
    unsigned owners[CLUSTER_MAX];
    cluster_owners("d/f", owners);
    cluster_kill(owners[1]);
    cluster_kill(owners[2]);
    cluster_run_ms(10);
    assert_true(cluster_call(holder, &put)->sloppy);
    assert_true(has_lease());
    const struct toystore_result *result = cluster_get(holder, "d/f");
    assert_true(shows(result, "sloppy") && result->versions[0].sloppy);
}

/* The lease on the directory does not wake a watcher, so the watch must reach the replicas. */
static void watch_sees_the_next_change(void **state)
{
    (void)state;
    struct toystore_request watch = {.type = TOYSTORE_WATCH, .key = bytes_text("d/f")};
    create("d/f", "own");
    assert_true(shows(cluster_call(holder, &watch), "own"));
    submit(holder, watch);
    cluster_run_ms(10);
    assert_int_equal(pending, 1);
    assert_int_equal(cluster_put(0, "d/f", "other"), TOYSTORE_OK);
    cluster_run_ms(10);
    assert_int_equal(pending, 0);
}

static void oldest_values_are_evicted(void **state)
{
    (void)state;
    enum { SIZE = 60 << 10, FILES = (2 << 20) / SIZE };
    char key[24], *value = calloc(SIZE + 1, 1);
    memset(value, 'x', SIZE);
    for (unsigned i = 0; i < FILES; i++) {
        snprintf(key, sizeof key, "d/%u", i);
        create(key, value);
    }
    assert_true(reads_from_cache(key, value));
    assert_false(reads_from_cache("d/0", value));
    free(value);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(own_values_need_no_get),
        TEST(listing_gives_a_touch_no_value),
        TEST(own_changes_replace_the_value),
        TEST(refused_put_caches_nothing),
        TEST(recall_drops_the_value),
        TEST(value_does_not_outlive_its_lease),
        TEST(renewed_lease_keeps_the_value_until_a_recall),
        TEST(racing_puts_leave_the_winner),
        TEST(unknown_outcome_drops_the_value),
        RULE_TEST(late_put_replaces_a_create_that_was_named_before_it, lease_late_put),
        RULE_TEST(create_before_the_grant_is_not_cached, lease_before_grant),
        TEST(siblings_stay_visible),
        TEST(sloppy_put_is_not_cached),
        TEST(watch_sees_the_next_change),
        TEST(oldest_values_are_evicted)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
