/* The lease on a large directory is renewed without a new listing, and only while no change can
 * have gone unnoticed (protocol/leases.md#renewal). */
#include <stdio.h>

#include "../cluster.h"

enum { NODES = 3, FILES = 300, TERM_MS = 2000, STEP_MS = 20 };

static unsigned holder, next_name;
static unsigned misses; /* lookups that took time, because the cache could not answer them */

static enum toystore_status stat_key(const char *key)
{
    struct toystore_request request = {.type = TOYSTORE_STAT, .key = bytes_text(key)};
    uint64_t begun_us = cluster_now_us();
    enum toystore_status status = cluster_call(holder, &request)->status;
    misses += cluster_now_us() - begun_us >= CLUSTER_WAY_US;
    return status;
}

/* Looks a new name up and creates it, as a mount does. */
static void create_file(void)
{
    char key[24];
    snprintf(key, sizeof key, "f%u", next_name++);
    assert_int_equal(stat_key(key), TOYSTORE_NOT_FOUND);
    assert_int_equal(cluster_put(holder, key, "x"), TOYSTORE_OK);
}

static void look_up_for_ms(unsigned ms)
{
    char key[24];
    for (uint64_t end_us = cluster_now_us() + ms * 1000ull; cluster_now_us() < end_us;) {
        snprintf(key, sizeof key, "none%u", next_name++);
        assert_int_equal(stat_key(key), TOYSTORE_NOT_FOUND);
        cluster_run_ms(STEP_MS);
    }
}

/* Lists the directory, which starts a lease. */
static void list_directory(void)
{
    struct toystore_request request = {.type = TOYSTORE_LIST, .key = bytes_text("")};
    assert_int_equal(cluster_call(holder, &request)->status, TOYSTORE_OK);
}

static int setup(void **state)
{
    (void)state;
    cluster_start(NODES);
    holder = cluster_join_client();
    cluster_run_ms(3000);
    for (next_name = 0; next_name < FILES;)
        create_file();
    cluster_run_ms(2 * TERM_MS);
    list_directory();
    misses = 0;
    cluster_sent(METHOD_LEASE_LIST);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

static void creates_need_no_gets(void **state)
{
    (void)state;
    enum { TERMS = 5 };
    for (unsigned ms = 0; ms < TERMS * TERM_MS; ms += STEP_MS) {
        create_file();
        cluster_run_ms(STEP_MS);
    }
    assert_int_equal(misses, 0);
    assert_in_range(cluster_sent(METHOD_LEASE_LIST), TERMS, 2 * TERMS * NODES);
}

static void renewed_lease_is_recalled(void **state)
{
    (void)state;
    look_up_for_ms(2 * TERM_MS);
    assert_int_equal(misses, 0);
    assert_int_equal(cluster_put(0, "new", "x"), TOYSTORE_OK);
    assert_int_equal(stat_key("new"), TOYSTORE_OK);
}

/* A restarted replica grants a lease again, but has forgotten the one that covers the entries. The
 * same happens to an expired lease when the holder's clock was paused. */
static void broken_lease_is_not_renewed(void **state)
{
    (void)state;
    for (unsigned node = 0; node < NODES; node++) {
        cluster_kill(node);
        cluster_restart(node);
    }
    cluster_run_ms(TERM_MS / 2);
    look_up_for_ms(TERM_MS * 3 / 10);
    assert_int_equal(misses, 0);
    assert_true(cluster_sent(METHOD_LEASE_LIST) > 0);
    cluster_run_ms(TERM_MS / 5);
    look_up_for_ms(1);
    assert_int_equal(misses, 1);
}

static void ignore_result(void *arg, const struct toystore_result *result)
{
    (void)arg;
    (void)result;
}

/* The recall is lost, so the change waits for the lease to expire. A renewal must not prolong it.
 */
static void lost_recall_ends_the_renewals(void **state)
{
    (void)state;
    cluster_lose(METHOD_RECALL, true);
    struct toystore_request put = put_request_of("new", "x");
    put.deadline_ms = 10 * TERM_MS;
    cluster_submit(0, &put, ignore_result, NULL);
    look_up_for_ms(TERM_MS + TERM_MS / 5);
    assert_true(shows(cluster_get(1, "new"), "x"));
    assert_int_equal(stat_key("new"), TOYSTORE_OK);
    cluster_lose(METHOD_RECALL, false);
}

/* The put may still arrive, and the replicas would send its own session no recall. */
static void unknown_outcome_ends_the_renewals(void **state)
{
    (void)state;
    struct toystore_request put = put_request_of("late", "x");
    put.strict = 1;
    put.deadline_ms = 300;
    cluster_lose(METHOD_FORWARD, true);
    assert_int_equal(cluster_call(holder, &put)->status, TOYSTORE_INDETERMINATE);
    cluster_lose(METHOD_FORWARD, false);
    look_up_for_ms(TERM_MS * 6 / 10);
    assert_int_equal(cluster_sent(METHOD_LEASE_LIST), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {TEST(creates_need_no_gets), TEST(renewed_lease_is_recalled),
                                       TEST(broken_lease_is_not_renewed),
                                       TEST(lost_recall_ends_the_renewals),
                                       TEST(unknown_outcome_ends_the_renewals)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
