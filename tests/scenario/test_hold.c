/* A hold file keeps the cluster where the previous release can return, until one storage node is
 * asked to finish the upgrade (core/version/negotiate.h). */
#include "cluster.h"

#include "core/version/negotiate.h"

enum { NEW = PROTOCOL_VERSION_HIGH, OLD = NEW - 1, NODES = 3, HOLDER = 1, LONG_MS = 20000 };

static void set_hold(unsigned node, bool holds)
{
    negotiate_set_hold_file(cluster_core(node), holds ? "hold" : "");
}

static void start_again(unsigned node)
{
    cluster_restart(node);
    if (node == HOLDER)
        set_hold(node, true);
}

static void install(unsigned node, unsigned version)
{
    cluster_speak(version);
    cluster_end(node);
    start_again(node);
    cluster_run_ms(1000);
}

/* The first `count` members have this version active, and accept peers that have no later one. */
static void expect_version(unsigned count, unsigned version)
{
    cluster_run_ms(LONG_MS);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(core_protocol(cluster_core(i)), version);
        assert_int_equal(cluster_core(i)->protocol.lets_in, version);
    }
}

static enum toystore_status finish(unsigned node)
{
    return cluster_change(node, "upgrade", 0, false, false);
}

static void start_held_at(unsigned version)
{
    cluster_speak(version);
    cluster_start(NODES);
    for (unsigned i = 0; i < NODES; i++)
        install(i, NEW);
    expect_version(NODES, version);
}

static int start_held(void **state)
{
    (void)state;
    start_held_at(OLD);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

static void every_node_can_return(void **state)
{
    (void)state;
    for (unsigned i = 0; i < NODES; i++)
        assert_true(cluster_says(i, "status", "[{\"name\": \"n1\", \"why\": \"holds the upgrade"));
    assert_int_equal(cluster_put(0, "k", "held"), TOYSTORE_OK);
    for (unsigned i = 0; i < NODES; i++)
        install(i, OLD);
    assert_true(shows(cluster_get(2, "k"), "held"));
}

static void no_version_between_is_activated(void **state)
{
    (void)state;
    for (unsigned version = 1; version < OLD; version++) {
        start_held_at(version);
        assert_int_equal(finish(0), TOYSTORE_OK);
        expect_version(NODES, NEW);
        cluster_stop();
    }
}

static void deleting_the_last_hold_finishes(void **state)
{
    (void)state;
    set_hold(0, true);
    cluster_run_ms(1000);
    set_hold(HOLDER, false);
    expect_version(NODES, OLD);
    set_hold(0, false);
    expect_version(NODES, NEW);
}

static void a_holder_that_is_down_still_holds(void **state)
{
    (void)state;
    for (unsigned i = 0; i < NODES; i++)
        cluster_power_cut(i);
    start_again(0);
    start_again(2);
    cluster_run_ms(LONG_MS);
    assert_int_equal(finish(0), TOYSTORE_BUSY);
    start_again(HOLDER);
    expect_version(NODES, OLD); /* the refused request is not remembered */
}

static void a_hold_outlasts_changes_of_the_ring(void **state)
{
    (void)state;
    cluster_join();
    expect_version(NODES + 1, OLD);
    assert_int_equal(cluster_change(HOLDER, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(LONG_MS);
    assert_null(layout_find(view_oldest(cluster_core(0)), cluster_id(HOLDER)));
    expect_version(NODES + 1, OLD);
    assert_int_equal(finish(HOLDER), TOYSTORE_OK);
    expect_version(NODES + 1, NEW);
}

static void finishing_waits_for_an_older_mount(void **state)
{
    (void)state;
    cluster_speak(OLD);
    unsigned mount = cluster_join_client();
    assert_int_equal(finish(0), TOYSTORE_BUSY);
    install(mount, NEW);
    expect_version(NODES + 1, OLD);
    assert_int_equal(finish(mount), TOYSTORE_OK);
    expect_version(NODES + 1, NEW);
}

static void an_accepted_request_survives_a_power_cut(void **state)
{
    (void)state;
    cluster_lose(METHOD_PROTOCOL, true);
    assert_int_equal(finish(0), TOYSTORE_OK);
    for (unsigned i = 0; i < NODES; i++)
        cluster_power_cut(i);
    cluster_lose(METHOD_PROTOCOL, false);
    for (unsigned i = 0; i < NODES; i++)
        start_again(i);
    expect_version(NODES, NEW);
}

static void a_rollback_that_came_too_late_can_be_undone(void **state)
{
    (void)state;
    cluster_lose(METHOD_PROTOCOL, true);
    assert_int_equal(finish(0), TOYSTORE_OK);
    cluster_kill(0);
    cluster_lose(METHOD_PROTOCOL, false);
    install(1, OLD);
    install(2, OLD);
    cluster_speak(NEW);
    start_again(0);
    cluster_run_ms(LONG_MS);
    assert_int_equal(cluster_put(1, "k", "old"), TOYSTORE_OK);
    install(1, NEW);
    install(2, NEW);
    expect_version(NODES, NEW);
    assert_true(shows(cluster_get(0, "k"), "old"));
}

static void a_leftover_hold_keeps_no_node_out(void **state)
{
    (void)state;
    cluster_take_image(HOLDER);
    assert_int_equal(finish(2), TOYSTORE_OK);
    expect_version(NODES, NEW);
    assert_int_equal(cluster_put(0, "k", "new"), TOYSTORE_OK);
    cluster_kill(HOLDER);
    cluster_restore_image(HOLDER);
    start_again(HOLDER);
    set_hold(cluster_begin(), true);
    expect_version(NODES + 1, NEW);
    assert_true(shows(cluster_get(HOLDER, "k"), "new"));
    assert_true(shows(cluster_get(NODES, "k"), "new"));
}

#define HELD_TEST(name) cmocka_unit_test_setup_teardown(name, start_held, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        HELD_TEST(every_node_can_return),
        cmocka_unit_test_teardown(no_version_between_is_activated, stop),
        HELD_TEST(deleting_the_last_hold_finishes),
        HELD_TEST(a_holder_that_is_down_still_holds),
        HELD_TEST(a_hold_outlasts_changes_of_the_ring),
        HELD_TEST(finishing_waits_for_an_older_mount),
        HELD_TEST(an_accepted_request_survives_a_power_cut),
        HELD_TEST(a_rollback_that_came_too_late_can_be_undone),
        HELD_TEST(a_leftover_hold_keeps_no_node_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
