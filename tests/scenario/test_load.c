/* The counters of toystore top (protocol/health.md#load-counters): they cost no message and no
 * timer, and are bounded. */
#include "cluster.h"

#include "core/state/request_load_counters.h"

#include <stdio.h>

static int stop(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

static void count_clients(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        char name[32];
        snprintf(name, sizeof name, "client%u", i);
        load_count(cluster_core(0), LOAD_HTTP, name,
                   (struct load_sample){.read_bytes = 7, .end = LOAD_SUCCEEDED});
    }
}

/* An action outside a step would crash, because the core has no queue for it then. */
static void counting_causes_no_timer_and_no_message(void **state)
{
    (void)state;
    cluster_start(3);
    size_t timers = cluster_core(0)->timers.count;
    count_clients(100);
    assert_int_equal(cluster_core(0)->timers.count, timers);
    assert_int_equal(cluster_put(0, "f", "value"), TOYSTORE_OK);
    cluster_run_ms(2 * LOAD_IDLE_S * 1000);
    assert_int_equal(cluster_sent(METHOD_REPORT), 0);
}

static void further_clients_share_a_row_until_others_are_idle(void **state)
{
    (void)state;
    cluster_start(1);
    count_clients(LOAD_SOURCES_MAX + 3);
    assert_true(
        cluster_says(0, "load", "\"" LOAD_OTHERS "\", \"serial\": 1025, \"operations\": 3,"));
    assert_false(cluster_says(0, "load", "client1024"));
    cluster_run_ms((LOAD_IDLE_S + 1) * 1000);
    count_clients(1);
    assert_true(cluster_says(0, "load", "client0"));
    assert_false(cluster_says(0, "load", "client1"));
    assert_false(cluster_says(0, "load", LOAD_OTHERS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(counting_causes_no_timer_and_no_message, stop),
        cmocka_unit_test_teardown(further_clients_share_a_row_until_others_are_idle, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
