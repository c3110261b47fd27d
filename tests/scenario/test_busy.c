/* A machine that is too slow for the nodes that run on it. Who asks again, connects anew or takes
 * over because of that makes it slower still, and then for ever. */
#include "cluster.h"
#include "warning.h"

enum { NODES = 25 };

static void become_a_cluster(unsigned step_us)
{
    cluster_busy(step_us);
    cluster_start(NODES);
    cluster_run_ms(5000); /* the last replicas catch up, which can delay a put by chance */
    assert_int_equal(cluster_put(0, "k", "here"), TOYSTORE_OK);
    assert_true(shows(cluster_get(NODES - 1, "k"), "here"));
    cluster_stop();
    cluster_busy(0);
}

/* Whether a feedback loop sets in depends on the exact timing. */
static void nodes_on_a_busy_machine_become_a_cluster(void **state)
{
    (void)state;
    for (unsigned step_us = 680; step_us <= 740; step_us += 20)
        become_a_cluster(step_us);
}

static void who_runs_on_a_busy_machine_says_so(void **state)
{
    (void)state;
    cluster_start(3);
    assert_false(cluster_says(0, "status", "machine_slow"));
    cluster_busy(200000);
    cluster_run_ms(60000);
    warning_raised(0, "machine_slow");
    cluster_busy(0);
    cluster_run_ms(10000);
    warning_ended(0, "machine_slow");
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nodes_on_a_busy_machine_become_a_cluster),
        cmocka_unit_test(who_runs_on_a_busy_machine_says_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
