/* A session that has returned its leases delays no change, and a late ReturnLeases leaves alone the
 * leases that a later session of the member has taken (protocol/leases.md#limits-of-leases). */
#include "../cluster.h"

#include "core/lease/key_cache.h"
#include "core/state/state.h"

enum { NODES = 3, TERM_MS = 2000, LATE_MS = 50 };

static unsigned holder;

static int setup(void **state)
{
    (void)state;
    cluster_start(NODES);
    holder = cluster_join_client();
    cluster_run_ms(3000);
    assert_int_equal(cluster_put(0, "key", "old"), TOYSTORE_OK);
    assert_true(shows(cluster_get(holder, "key"), "old")); /* the first request gets no lease */
    cluster_run_ms(TERM_MS + 100);
    assert_true(shows(cluster_get(holder, "key"), "old"));
    assert_true(key_cache_contains(cluster_core(holder), slice_str("key")));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

/* The get is an event, after which the cluster knows of the holder's new timer. */
static void return_leases(void)
{
    core_ask_always(cluster_core(holder), true);
    key_cache_return_leases(cluster_core(holder));
    cluster_get(holder, "other");
}

static uint64_t put_ms(void)
{
    uint64_t begun_us = cluster_now_us();
    assert_int_equal(cluster_put(0, "key", "new"), TOYSTORE_OK);
    return (cluster_now_us() - begun_us) / 1000;
}

static void kept_lease_delays_a_put(void **state)
{
    (void)state;
    cluster_kill(holder);
    assert_in_range(put_ms(), TERM_MS / 2, 2 * TERM_MS);
}

static void returned_lease_delays_no_put(void **state)
{
    (void)state;
    return_leases();
    cluster_run_ms(LATE_MS);
    assert_false(key_cache_is_returning(cluster_core(holder)));
    cluster_kill(holder);
    assert_in_range(put_ms(), 0, LATE_MS);
}

/* The holder plays both workers of a mount: it takes a lease under the next session, and only then
 * returns the leases of the earlier one. */
static void assert_lease_outlasts_the_return(const char *key)
{
    struct core *core = cluster_core(holder);
    uint8_t *last = &core->session.bytes[SESSION_SIZE - 1];
    ++*last;
    cluster_get(holder, key);
    --*last;
    return_leases();
    cluster_run_ms(LATE_MS);
    ++*last;
    core_ask_always(core, false);
    assert_false(key_cache_is_returning(core));
    assert_true(key_cache_contains(core, slice_str(key)));
    assert_int_equal(cluster_put(0, key, "new"), TOYSTORE_OK);
    assert_true(shows(cluster_get(holder, key), "new"));
}

static void late_return_keeps_a_new_lease(void **state)
{
    (void)state;
    assert_lease_outlasts_the_return("fresh");
}

/* The lease has expired at the holder but not at the replicas, when the next session renews it. */
static void late_return_keeps_a_shared_lease(void **state)
{
    (void)state;
    cluster_run_ms(TERM_MS * 9 / 10);
    assert_lease_outlasts_the_return("key");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(kept_lease_delays_a_put), TEST(returned_lease_delays_no_put),
        TEST(late_return_keeps_a_new_lease), TEST(late_return_keeps_a_shared_lease)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
