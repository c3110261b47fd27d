/* What a rollback of most nodes must not hide from readers (protocol/rollbacks.md#rules). */
#include "../keys.h"
#include "../rule.h"
#include "../snapshots/take.h"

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

static bool has_gaps(uint64_t time_us)
{
    return history_find_time(settings_at(2), time_us)->gaps != GAPS_NONE;
}

/* The tombstones are collected, so nothing tells the deleted files from those that a node lacks. */
static bool changed_snapshot_is_marked(void)
{
    cluster_start(3);
    put_all(0);
    cluster_run_ms(1000);
    take_images();
    for (unsigned i = 0; i < KEYS; i++) {
        struct toystore_request removal = {
            .type = TOYSTORE_PUT, .change = TOYSTORE_DELETE, .key = bytes_text(key_of(i))};
        assert_int_equal(cluster_call(0, &removal)->status, TOYSTORE_OK);
    }
    cluster_run_ms(5 * MINUTE_MS);
    uint64_t before_us = take(0, "before");
    assert_int_equal(get_at(0, key_of(0), before_us)->status, TOYSTORE_NOT_FOUND);
    assert_false(has_gaps(before_us));
    restore_images();
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    cluster_run_ms(5000);
    bool is_marked = has_gaps(before_us);
    uint64_t after_us = take(0, "after");
    cluster_kill(0);
    cluster_restart(0);
    cluster_run_ms(10000);
    assert_false(has_gaps(after_us));
    return is_marked;
}

static void recovery_without_loss_marks_nothing(void **state)
{
    (void)state;
    cluster_start(3);
    take_images();
    put_all(0);
    uint64_t time_us = take(0, "before");
    cluster_kill(0);
    cluster_restore_image(0);
    cluster_restart(0);
    cluster_run_ms(10000);
    assert_true(cluster_core(0)->forgot);
    assert_false(has_gaps(time_us));
    cluster_stop();
}

/* The settings cannot be written before the restart, so the node must remember what is due. */
static void accepted_loss_marks_snapshots(void **state)
{
    (void)state;
    cluster_start(3);
    uint64_t time_us = take(0, "before");
    const node_id lost[] = {cluster_id(0), cluster_id(1)};
    cluster_kill(0);
    cluster_kill(1);
    cluster_run_ms(5000);
    assert_int_equal(cluster_change(2, "remove", lost[0], true, true), TOYSTORE_OK);
    cluster_kill(2);
    cluster_restart(2);
    cluster_run_ms(5000);
    assert_int_equal(cluster_change(2, "remove", lost[1], true, true), TOYSTORE_OK);
    cluster_run_ms(10000);
    assert_true(has_gaps(time_us));
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(start_waits_for_known_mount, mounts_ungreeted),
        cmocka_unit_test(start_does_not_wait_long_for_dead_mount),
        RULE_TEST(changed_snapshot_is_marked, loss_unmarked),
        cmocka_unit_test(recovery_without_loss_marks_nothing),
        cmocka_unit_test(accepted_loss_marks_snapshots),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
