/* What a rollback of most nodes must not hide from readers (PROTOCOL 7 and 12). */
#include "../rule.h"

static void take_images(void)
{
    cluster_take_image(0);
    cluster_take_image(1);
    cluster_run_ms(4000);
}

static void restore_images(void)
{
    for (unsigned node = 0; node < 3; node++)
        cluster_kill(node);
    cluster_restore_image(0);
    cluster_restore_image(1);
}

/* The mount has given up on the nodes by then, and is too far away to reach them first. */
static bool start_waits_for_known_mount(void)
{
    cluster_start(3);
    unsigned mount = cluster_join_client();
    assert_int_equal(cluster_put(0, "key", "old"), TOYSTORE_OK);
    cluster_run_ms(1000);
    take_images();
    assert_int_equal(cluster_put(0, "key", "new"), TOYSTORE_OK);
    cluster_run_ms(1000);
    restore_images();
    cluster_run_ms(10000);
    cluster_far(mount, 100000);
    cluster_restart(0);
    cluster_restart(1);
    for (unsigned i = 0; i < 100; i++) {
        cluster_run_ms(10);
        if (shows(cluster_get(0, "key"), "old"))
            return false;
    }
    cluster_restart(2);
    cluster_run_ms(20000);
    return shows(cluster_get(0, "key"), "new");
}

static void start_does_not_wait_long_for_dead_mount(void **state)
{
    (void)state;
    cluster_start(3);
    unsigned mount = cluster_join_client();
    cluster_run_ms(1000);
    cluster_pause(mount);
    cluster_kill(0);
    cluster_restart(0);
    cluster_run_ms(2100);
    assert_true(core_ready(cluster_core(0)));
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(start_waits_for_known_mount, mounts_ungreeted),
        cmocka_unit_test(start_does_not_wait_long_for_dead_mount),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
