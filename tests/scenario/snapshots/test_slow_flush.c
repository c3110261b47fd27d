/* A flush that takes over 2 s makes the nodes verify their journals. That work ends when the
 * flushes have passed the barrier (protocol/snapshot-durability.md#the-barrier). */
#include "take.h"

#include <stdio.h>

enum { NODES = 3, KEYS = 6 * DURABLE_KEYS_MAX, SYNC_MS = 2500 };

static int begin(void **state)
{
    (void)state;
    cluster_start(NODES);
    cluster_run_ms(MINUTE_MS);
    for (unsigned i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "%u", i);
        assert_int_equal(cluster_put(0, key, "value"), TOYSTORE_OK);
    }
    cluster_sent(METHOD_DURABLE);
    return 0;
}

static int end(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

static void set_sync_time(unsigned ms)
{
    for (unsigned node = 0; node < NODES; node++)
        cluster_disk(node, ms);
}

static void verification_ends_when_the_flushes_have_passed(void **state)
{
    (void)state;
    set_sync_time(SYNC_MS);
    take(0, "s");
    set_sync_time(0);
    cluster_run_ms(5000);
    /* Each node asks the two others about one page at a time. */
    assert_in_range(cluster_sent(METHOD_DURABLE), 1, 2 * NODES * (NODES - 1));
    for (unsigned node = 0; node < NODES; node++)
        assert_false(cluster_core(node)->history->verify.is_walking);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(verification_ends_when_the_flushes_have_passed, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
