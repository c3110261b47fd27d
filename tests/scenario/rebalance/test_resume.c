/* Two of three nodes serve again after a crash of one, by themselves if no write can be lost, and
 * otherwise at the risk of unsynced writes only (protocol/recovery.md#ways-to-recover). */
#include "../keys.h"
#include "../rule.h"
#include "../warning.h"

#include "rules/loss_list.h"

enum { SOUND, ABSENT, CRASHED, SETTLE_MS = 20000 };

static node_id absent_id;

static enum toystore_status resume(unsigned node)
{
    return cluster_change(node, "resume", 0, false, false);
}

static void start(void)
{
    cluster_start(3);
    absent_id = cluster_id(ABSENT);
    put_all(SOUND);
    cluster_run_ms(4000);
}

static bool crashed_node_follows_one_survivor(void)
{
    start();
    cluster_power_cut(CRASHED);
    cluster_run_ms(8000);
    assert_int_equal(cluster_put(SOUND, "later", "text"), TOYSTORE_OK);
    cluster_end(ABSENT);
    cluster_end(SOUND);
    cluster_restart(SOUND);
    cluster_restart(CRASHED);
    cluster_run_ms(SETTLE_MS);
    return !node_warns(CRASHED, "recovery_waits") && shows(cluster_get(CRASHED, "later"), "text");
}

static void write_synced(void)
{
    struct toystore_request put = put_request_of("synced", "text");
    put.durable = 1;
    assert_int_equal(cluster_call(ABSENT, &put)->status, TOYSTORE_OK);
}

/* SOUND misses an fsynced write, and ABSENT stays down. */
static void write_without_the_sound_node(void)
{
    cluster_end(SOUND);
    write_synced();
    cluster_end(ABSENT);
}

static void resume_keeps_fsynced_writes_and_all_members(void **state)
{
    (void)state;
    start();
    write_without_the_sound_node();
    cluster_power_cut(CRASHED);
    cluster_restart(SOUND);
    cluster_restart(CRASHED);
    cluster_run_ms(SETTLE_MS);
    assert_true(cluster_says(CRASHED, "status", " resume"));
    assert_int_equal(resume(SOUND), TOYSTORE_CONFLICT);
    assert_int_equal(resume(CRASHED), TOYSTORE_OK);
    cluster_run_ms(5000);
    assert_true(shows(cluster_get(SOUND, "synced"), "text"));
    assert_int_equal(cluster_put(SOUND, "synced", "newer"), TOYSTORE_OK);

    cluster_power_cut(CRASHED); /* the consent has ended with the recovery */
    cluster_restart(CRASHED);
    cluster_run_ms(SETTLE_MS);
    warning_raised(CRASHED, "recovery_waits");
    cluster_restart(ABSENT);
    cluster_run_ms(SETTLE_MS);
    assert_true(shows(cluster_get(ABSENT, "synced"), "newer"));
    check_all(ABSENT);
    cluster_stop();
}

static void assert_resume_is_refused(void)
{
    cluster_run_ms(SETTLE_MS);
    warning_raised(CRASHED, "recovery_waits");
    assert_false(cluster_says(CRASHED, "status", " resume"));
    assert_int_equal(resume(CRASHED), TOYSTORE_CONFLICT);
    cluster_restart(ABSENT);
    cluster_run_ms(SETTLE_MS);
    assert_true(shows(cluster_get(SOUND, "synced"), "text"));
    cluster_stop();
}

static void a_node_that_was_set_back_cannot_resume(void **state)
{
    (void)state;
    start();
    cluster_take_image(CRASHED);
    cluster_run_ms(8000);
    write_without_the_sound_node();
    cluster_kill(CRASHED);
    cluster_restore_image(CRASHED);
    cluster_restart(SOUND);
    cluster_restart(CRASHED);
    assert_resume_is_refused();
}

static void a_node_with_a_corrupt_record_cannot_resume(void **state)
{
    (void)state;
    start();
    write_without_the_sound_node();
    cluster_corrupt(CRASHED, "synced");
    cluster_restart(SOUND);
    cluster_run_ms(3000);
    cluster_get(CRASHED, "synced");
    assert_resume_is_refused();
}

/* No running node remembers more of CRASHED than its image, which it takes for a power cut. */
static void resume_from_an_image(void)
{
    start();
    cluster_end(SOUND);
    cluster_run_ms(4000);
    cluster_take_image(CRASHED);
    cluster_run_ms(4000);
    write_synced();
    cluster_end(ABSENT);
    cluster_kill(CRASHED);
    cluster_restore_image(CRASHED);
    cluster_restart(SOUND);
    cluster_restart_machine(CRASHED);
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(resume(CRASHED), TOYSTORE_OK);
    cluster_run_ms(5000);
    assert_int_equal(cluster_get(SOUND, "synced")->status, TOYSTORE_NOT_FOUND);
}

static void the_absent_node_brings_back_what_an_image_lacks(void **state)
{
    (void)state;
    for (int writes = 0; writes <= 1; writes++) {
        resume_from_an_image();
        if (writes != 0)
            assert_int_equal(cluster_put(SOUND, "since", "text"), TOYSTORE_OK);
        cluster_restart(ABSENT);
        cluster_run_ms(SETTLE_MS);
        assert_true(shows(cluster_get(SOUND, "synced"), "text"));
        assert_true(writes == 0 || shows(cluster_get(ABSENT, "since"), "text"));
        assert_false(node_warns(SOUND, "data_lost"));
        cluster_stop();
    }
}

static void remove_and_restart_the_absent_node(void)
{
    assert_int_equal(cluster_change(SOUND, "remove", absent_id, true, false), TOYSTORE_OK);
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(cluster_get(SOUND, KEY_LOSSES)->status, TOYSTORE_NOT_FOUND);
    cluster_restart(ABSENT);
    cluster_stops_itself(ABSENT);
    cluster_run_ms(SETTLE_MS);
    assert_true(cluster_stops_itself(ABSENT));
}

static bool a_removed_node_shows_what_an_image_lacks(void)
{
    resume_from_an_image();
    remove_and_restart_the_absent_node();
    return cluster_get(SOUND, KEY_LOSSES)->status == TOYSTORE_OK;
}

static void a_removed_node_shows_no_loss_after_a_power_cut(void **state)
{
    (void)state;
    start();
    write_without_the_sound_node();
    cluster_power_cut(CRASHED);
    cluster_restart(SOUND);
    cluster_restart(CRASHED);
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(resume(CRASHED), TOYSTORE_OK);
    cluster_run_ms(5000);
    remove_and_restart_the_absent_node();
    assert_int_equal(cluster_get(SOUND, KEY_LOSSES)->status, TOYSTORE_NOT_FOUND);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(crashed_node_follows_one_survivor, death_unfenced),
        cmocka_unit_test(resume_keeps_fsynced_writes_and_all_members),
        RULE_TEST(a_removed_node_shows_what_an_image_lacks, removed_unheard),
        cmocka_unit_test(the_absent_node_brings_back_what_an_image_lacks),
        cmocka_unit_test(a_removed_node_shows_no_loss_after_a_power_cut),
        cmocka_unit_test(a_node_that_was_set_back_cannot_resume),
        cmocka_unit_test(a_node_with_a_corrupt_record_cannot_resume)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
