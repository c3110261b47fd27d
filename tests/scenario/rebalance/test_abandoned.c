/* A machine that a restore has left over changes nothing, and members that merely lack later
 * layouts still follow them (protocol/abandoned-histories.md#following-a-peer). */
#include "../keys.h"
#include "../rule.h"
#include "../warning.h"

#include "core/losses/losses.h"
#include "core/members/members.h"

/* Runs the next statement with `node` set to each member of the mask. */
#define FOR_EACH_NODE(nodes)                                                                       \
    for (unsigned node = 0; (nodes) >> node != 0; node++)                                          \
        if (((nodes) >> node & 1) != 0)

enum { N0 = 1, N1 = 2, N2 = 4, N3 = 8, N4 = 16, N5 = 32, SETTLE_MS = 30000 };

static unsigned old_nodes; /* these run the release of protocol version 7 */

/* Every node but the first has all the others as seeds, so the two histories do meet. */
static void configure(unsigned node, struct core_config *config)
{
    config->seed_count = node == 0 ? 0 : 5;
    for (unsigned i = 0; i < config->seed_count; i++)
        snprintf(config->seeds[i], sizeof config->seeds[i], "%u", i);
    if ((old_nodes >> node & 1) != 0)
        config->protocol = 7;
}

static void start(unsigned count, unsigned old)
{
    old_nodes = old;
    cluster_configure(configure);
    cluster_start(count);
    put_all(0);
    cluster_run_ms(4000);
}

static void kill_all(unsigned nodes)
{
    FOR_EACH_NODE(nodes)
    cluster_kill(node);
}

static void restart(unsigned nodes, unsigned run_ms)
{
    FOR_EACH_NODE(nodes)
    {
        cluster_restart(node);
        cluster_stops_itself(node);
    }
    cluster_run_ms(run_ms);
}

static void take_images(unsigned nodes)
{
    FOR_EACH_NODE(nodes)
    cluster_take_image(node);
    cluster_run_ms(4000);
}

static void restore(unsigned nodes)
{
    FOR_EACH_NODE(nodes)
    cluster_restore_image(node);
}

static unsigned join(void)
{
    unsigned node = cluster_begin();
    cluster_run_ms(10000);
    assert_non_null(layout_find(view_oldest(cluster_core(node)), cluster_id(node)));
    return node;
}

static void remove_by_force(unsigned nodes, unsigned through)
{
    node_id ids[CLUSTER_MAX];
    FOR_EACH_NODE(nodes)
    ids[node] = cluster_id(node);
    kill_all(nodes);
    cluster_run_ms(5000);
    FOR_EACH_NODE(nodes)
    assert_int_equal(cluster_change(through, "remove", ids[node], true, true), TOYSTORE_OK);
    cluster_run_ms(10000);
}

static uint32_t layout_of(unsigned node)
{
    return view_newest(cluster_core(node))->number;
}

/* Returns true if the nodes run in that layout, have removed no member, and were not set back. */
static bool are_unchanged(unsigned nodes, uint32_t layout)
{
    bool all = true;
    FOR_EACH_NODE(nodes)
    all = all && !cluster_stops_itself(node) && layout_of(node) == layout &&
          gone_count(cluster_core(node)) == 0 && !cluster_core(node)->forgot;
    return all;
}

static bool are_one_cluster(unsigned nodes)
{
    bool all = true;
    FOR_EACH_NODE(nodes)
    all = all && !cluster_stops_itself(node) &&
          layout_of(node) == layout_of((unsigned)__builtin_ctz(nodes)) && shows_all(node) &&
          !node_warns(node, "abandoned_history") && !node_warns(node, "history_unconfirmed");
    return all;
}

/* n3 replaces n0 after the images, and is switched off. Returns the layout of the images. */
static uint32_t abandon_replacement(unsigned old)
{
    start(3, old != 0 ? old | N0 : 0); /* which keeps the cluster at that version */
    uint32_t layout = layout_of(0);
    take_images(N0 | N1 | N2);
    join();
    remove_by_force(N0, 1);
    assert_int_equal(cluster_put(3, "later", "abandoned"), TOYSTORE_OK);
    kill_all(N1 | N2 | N3);
    restore(N0 | N1 | N2);
    return layout;
}

/* ---- abandoned histories ---- */

static bool replacement_changes_nothing(unsigned old)
{
    struct entry entry;
    struct record record;
    uint32_t layout = abandon_replacement(old);
    restart(N0 | N1 | N2, 5000);
    cluster_kill(1);
    assert_int_equal(cluster_put(0, "since", "restored"), TOYSTORE_OK);
    restart(N3, SETTLE_MS);
    if (!are_unchanged(N0 | N2, layout))
        return false;
    warning_raised(2, "abandoned_history");
    assert_true(old != 0 || cluster_says(3, "status", "stop n3 and keep its data directory"));
    assert_true(shows(cluster_get(2, "since"), "restored"));
    assert_int_equal(cluster_get(2, "later")->status, TOYSTORE_NOT_FOUND);
    assert_null(members_find(cluster_core(2), cluster_id(3)));
    assert_true(cluster_stored(3, "later", &entry, &record));
    cluster_kill(3);
    restart(N1, SETTLE_MS);
    warning_ended(2, "abandoned_history");
    return are_unchanged(N0 | N1 | N2, layout) && are_one_cluster(N0 | N1 | N2);
}

static bool forgotten_replacement_changes_nothing(void)
{
    return replacement_changes_nothing(0);
}

/* After a power cut, it waits for the members that keep it out. */
static void forgotten_machine_suggests_no_removal(void **state)
{
    (void)state;
    abandon_replacement(0);
    restart(N3, SETTLE_MS);
    cluster_power_cut(3);
    restart(N0 | N1 | N2, SETTLE_MS);
    restart(N3, 0);
    cluster_logged(3, "--force");
    cluster_run_ms(2 * SETTLE_MS);
    assert_true(node_warns(3, "recovery_waits"));
    assert_int_equal(cluster_logged(3, NULL), 0);
}

static uint64_t count_losses(unsigned node)
{
    cluster_get(node, KEY_LOSSES);
    const struct loss_list *record = losses_recorded(cluster_core(node));
    assert_non_null(record);
    return record->last_number;
}

/* The loss is recorded once, however often the forgotten machine and the others restart. */
static bool abandoned_writes_are_a_loss(void)
{
    abandon_replacement(0);
    restart(N0 | N1 | N2, SETTLE_MS);
    assert_int_equal(count_losses(0), 0);
    restart(N3, SETTLE_MS);
    uint64_t recorded = count_losses(0);
    kill_all(N0 | N1 | N2 | N3);
    restart(N0 | N1 | N2 | N3, SETTLE_MS);
    assert_int_equal(count_losses(0), recorded);
    return recorded > 0;
}

static void older_release_changes_nothing(void **state)
{
    (void)state;
    assert_true(replacement_changes_nothing(N3));
}

static void forgotten_machine_may_start_first(void **state)
{
    (void)state;
    uint32_t layout = abandon_replacement(0);
    restart(N3, 5000);
    restart(N1, SETTLE_MS);
    warning_raised(1, "history_unconfirmed");
    warning_raised(3, "history_unconfirmed");
    restart(N0, SETTLE_MS);
    warning_ended(1, "history_unconfirmed");
    assert_true(node_warns(1, "abandoned_history") && node_warns(3, "abandoned_history"));
    warning_ended(3, "history_unconfirmed");
    unsigned client = cluster_begin_client();
    restart(N2, SETTLE_MS);
    assert_true(are_unchanged(N0 | N1 | N2 | 1U << client, layout));
    check_all(client);
}

/* The two are a majority of their layout, and the restored node meets no other than them. */
static bool resumed_history_survives_restart(void)
{
    start(3, 0);
    uint32_t layout = layout_of(0);
    take_images(N0 | N1 | N2);
    join();
    join();
    remove_by_force(N0 | N1, 2);
    cluster_run_ms(SETTLE_MS);
    kill_all(N2 | N3 | N4);
    restore(N0 | N1 | N2);
    restart(N0 | N1 | N2, 2000);
    kill_all(N0 | N1 | N2);
    restart(N3 | N4, 5000);
    restart(N2, SETTLE_MS);
    if (!are_unchanged(N2, layout))
        return false;
    restart(N1, SETTLE_MS);
    restart(N0, SETTLE_MS);
    return are_unchanged(N0 | N1 | N2, layout) && shows_all(0);
}

static bool layouts_of_one_number_are_told_apart(void)
{
    start(3, 0);
    take_images(N0 | N1 | N2);
    join();
    uint32_t layout = layout_of(3);
    kill_all(N0 | N1 | N2 | N3);
    restore(N0 | N1 | N2);
    restart(N0 | N1 | N2, 5000);
    join();
    assert_int_equal(layout_of(4), layout);
    restart(N3, SETTLE_MS);
    if (!are_unchanged(N0 | N1 | N2 | N4, layout) || !node_warns(0, "abandoned_history"))
        return false;
    join(); /* the forgotten node must not take the higher number for news either */
    cluster_run_ms(SETTLE_MS);
    return are_unchanged(N0 | N1 | N2 | N4 | N5, layout + 1) && are_unchanged(N3, layout);
}

/* The restored nodes know n4, and so does a mount that has no memory to show the restore. */
static void member_without_image_expels_nobody(void **state)
{
    (void)state;
    start(5, 0);
    uint32_t layout = layout_of(0);
    take_images(N0 | N1 | N2 | N3);
    remove_by_force(N1, 0);
    kill_all(N0 | N2 | N3 | N4);
    restore(N0 | N1 | N2 | N3);
    restart(N0 | N1 | N2 | N3, 5000);
    unsigned client = cluster_begin_client();
    cluster_run_ms(5000);
    restart(N4, SETTLE_MS);
    assert_true(are_unchanged(N0 | N1 | N2 | N3 | 1U << client, layout));
    assert_true(node_warns(0, "abandoned_history"));
    check_all(client);
}

static void forgotten_mount_changes_nothing(void **state)
{
    (void)state;
    start(3, 0);
    uint32_t layout = layout_of(0);
    take_images(N0 | N1 | N2);
    unsigned client = cluster_join_client(), later = join();
    remove_by_force(N1, 0);
    cluster_pause(client);
    kill_all(N0 | N2 | 1U << later);
    restore(N0 | N1 | N2);
    restart(N0, 1000);
    cluster_continue(client);
    cluster_run_ms(SETTLE_MS);
    restart(N1 | N2, SETTLE_MS);
    assert_true(are_unchanged(N0 | N1 | N2, layout));
    assert_true(cluster_says(0, "status", "unmount or restart n3"));
}

static void sole_node_keeps_its_writes(void **state)
{
    (void)state;
    start(1, 0);
    take_images(N0);
    join();
    kill_all(N0 | N1);
    restore(N0);
    restart(N0, 1000);
    assert_int_equal(cluster_put(0, "since", "restored"), TOYSTORE_OK);
    restart(N1, SETTLE_MS);
    assert_true(are_unchanged(N0, 1) && shows(cluster_get(0, "since"), "restored"));
}

static void later_protocol_locks_no_node_out(void **state)
{
    (void)state;
    start(3, N0);
    take_images(N0 | N1);
    cluster_kill(0);
    old_nodes = 0;
    restart(N0, 2 * SETTLE_MS);
    assert_true(core_protocol(cluster_core(2)) > 7);
    kill_all(N0 | N1 | N2);
    restore(N0 | N1);
    old_nodes = N0;
    restart(N0 | N1, 5000);
    restart(N2, SETTLE_MS);
    assert_int_equal(core_protocol(cluster_core(1)), 7);
    check_all(0);
}

/* ---- members that must follow ---- */

static void rolled_back_node_follows(void **state)
{
    (void)state;
    static const unsigned olds[] = {0, N0 | N1, N0 | N2 | N3};
    for (size_t i = 0; i < ARRAY_COUNT(olds); i++) {
        start(3, olds[i]);
        take_images(N1);
        join();
        remove_by_force(N0, 1);
        cluster_kill(1);
        restore(N1);
        restart(N1, SETTLE_MS);
        assert_true(cluster_core(1)->forgot && are_one_cluster(N1 | N2 | N3));
        uint64_t accepted = count_losses(1);
        restart(N0, SETTLE_MS); /* it remembers a state of n1 that the recovery has covered */
        assert_int_equal(count_losses(1), accepted);
        cluster_stop();
    }
}

static void rolled_back_node_follows_strangers(void **state)
{
    (void)state;
    start(3, 0);
    take_images(N1);
    join();
    remove_by_force(N0, 1);
    join();
    remove_by_force(N2, 1);
    cluster_kill(1);
    restore(N1);
    restart(N1, SETTLE_MS);
    assert_true(cluster_core(1)->forgot && are_one_cluster(N1 | N3 | N4));
    restart(N0, SETTLE_MS);
    restart(N2, SETTLE_MS);
    assert_true(cluster_stops_itself(2));
}

static void rolled_back_founder_follows(void **state)
{
    (void)state;
    for (unsigned others = 1; others <= 2; others++) {
        start(1, 0);
        take_images(N0);
        for (unsigned i = 0; i < others; i++)
            join();
        cluster_kill(0);
        restore(N0);
        restart(N0, SETTLE_MS);
        assert_true(cluster_core(0)->forgot && are_one_cluster((2U << others) - 1));
        cluster_stop();
    }
}

/* The lagging node meets only the newcomer, and the two are needed for a quorum. */
static void lagging_node_follows_stranger(void **state)
{
    (void)state;
    start(3, 0);
    cluster_kill(2);
    join();
    assert_int_equal(cluster_change(0, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(view_oldest(cluster_core(3))->member_count, 3);
    kill_all(N0 | N1);
    restart(N2, SETTLE_MS);
    assert_true(are_one_cluster(N2 | N3));
}

/* The two are a majority of the layout that they know. */
static void removed_nodes_stop(void **state)
{
    (void)state;
    start(3, 0);
    remove_by_force(N1 | N2, 0);
    restart(N1 | N2, 1000);
    assert_true(cluster_stops_itself(1) && cluster_stops_itself(2));
}

static void minority_of_older_images_follows(void **state)
{
    (void)state;
    start(3, 0);
    take_images(N0);
    join();
    take_images(N1 | N2 | N3);
    kill_all(N0 | N1 | N2 | N3);
    restore(N0 | N1 | N2 | N3);
    restart(N0, 5000);
    restart(N3, 10000);
    restart(N1 | N2, SETTLE_MS);
    assert_true(are_one_cluster(N0 | N1 | N2 | N3));
}

static int stop(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(forgotten_replacement_changes_nothing, abandoned_followed),
        RULE_TEST(resumed_history_survives_restart, abandoned_resumed),
        RULE_TEST(layouts_of_one_number_are_told_apart, abandoned_fork),
        RULE_TEST(abandoned_writes_are_a_loss, abandoned_unreported),
        cmocka_unit_test_teardown(older_release_changes_nothing, stop),
        cmocka_unit_test_teardown(forgotten_machine_may_start_first, stop),
        cmocka_unit_test_teardown(member_without_image_expels_nobody, stop),
        cmocka_unit_test_teardown(forgotten_mount_changes_nothing, stop),
        cmocka_unit_test_teardown(sole_node_keeps_its_writes, stop),
        cmocka_unit_test_teardown(later_protocol_locks_no_node_out, stop),
        cmocka_unit_test_teardown(rolled_back_node_follows, stop),
        cmocka_unit_test_teardown(rolled_back_node_follows_strangers, stop),
        cmocka_unit_test_teardown(rolled_back_founder_follows, stop),
        cmocka_unit_test_teardown(lagging_node_follows_stranger, stop),
        cmocka_unit_test_teardown(forgotten_machine_suggests_no_removal, stop),
        cmocka_unit_test_teardown(removed_nodes_stop, stop),
        cmocka_unit_test_teardown(minority_of_older_images_follows, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
