/* `toystore config quorum`: every member follows the cluster's setting, also without a quorum
 * (protocol/sloppy-quorum.md#strict-quorums). Five storage nodes, of which three are the replicas
 * of the key "k". */
#include "cluster.h"

#include "core/members/quorum_setting.h"
#include "core/move/quorum_change.h"

enum { NODES = 5, SPREAD_MS = 5000 };
#define DAY_US (86400 * INT64_C(1000000))

static unsigned owners[CLUSTER_MAX];

static int start(void **state)
{
    (void)state;
    cluster_start(NODES);
    assert_int_equal(cluster_owners("k", owners), 3);
    assert_int_equal(cluster_put(0, "k", "old"), TOYSTORE_OK);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    cluster_stop();
    cluster_speak(0);
    cluster_configure(NULL);
    return 0;
}

static enum toystore_status set(unsigned node, const char *word)
{
    return cluster_want("quorum", node, word);
}

static bool is_strict(unsigned node)
{
    return quorum_setting_is_strict(cluster_core(node));
}

static void expect_everywhere(unsigned count, bool strict)
{
    for (unsigned node = 0; node < count; node++)
        assert_int_equal(is_strict(node), strict);
}

static void kill_two_owners(void)
{
    cluster_kill(owners[1]);
    cluster_kill(owners[2]);
}

static void expect_refusals(unsigned node)
{
    assert_int_not_equal(cluster_put(node, "k", "new"), TOYSTORE_OK);
    assert_int_not_equal(cluster_get(node, "k")->status, TOYSTORE_OK);
    /* A single request may still ask for a sloppy quorum. */
    struct toystore_request get = {.type = TOYSTORE_GET, .key = bytes_text("k"), .strict = -1};
    assert_true(cluster_call(node, &get)->sloppy);
}

static void isolate(unsigned node, unsigned count)
{
    for (unsigned other = 0; other < count; other++)
        if (other != node)
            cluster_cut(node, other);
}

static void nodes_and_mounts_follow_at_once(void **state)
{
    (void)state;
    unsigned mount = cluster_join_client();
    assert_true(cluster_says(mount, "status", "\"quorum\": \"sloppy\""));
    assert_int_equal(set(mount, "strict"), TOYSTORE_OK);
    expect_everywhere(NODES + 1, true);
    assert_true(cluster_says(0, "status", "\"quorum\": \"strict\""));
    kill_two_owners();
    expect_refusals(owners[0]);
    expect_refusals(mount);
    assert_int_equal(set(owners[0], "sloppy"), TOYSTORE_OK);
    assert_int_equal(cluster_put(mount, "k", "new"), TOYSTORE_OK);
    assert_true(cluster_get(owners[0], "k")->sloppy);
}

static void give_the_flag(unsigned node, struct core_config *config)
{
    (void)node;
    config->strict_quorum = true;
}

static void the_flag_outranks_a_sloppy_cluster(void **state)
{
    (void)state;
    cluster_configure(give_the_flag);
    unsigned mount = cluster_join_client();
    assert_int_equal(set(0, "sloppy"), TOYSTORE_OK);
    kill_two_owners();
    expect_refusals(mount);
}

static void a_power_cut_right_after_the_change_keeps_it(void **state)
{
    (void)state;
    cluster_disk(owners[0], 300);
    assert_int_equal(set(owners[1], "strict"), TOYSTORE_OK);
    for (unsigned node = 0; node < NODES; node++)
        cluster_power_cut(node);
    cluster_restart(owners[0]);
    cluster_run_ms(SPREAD_MS);
    assert_true(is_strict(owners[0]));
}

/* Checks after every millisecond, so that the new member cannot be ready and sloppy in between. */
static void expect_strict_when_ready(unsigned node)
{
    for (unsigned ms = 0; ms < 60000 && !core_ready(cluster_core(node)); ms++)
        cluster_run_ms(1);
    assert_true(core_ready(cluster_core(node)));
    assert_true(is_strict(node));
}

static void a_new_member_knows_it_before_its_first_request(void **state)
{
    (void)state;
    assert_int_equal(set(1, "strict"), TOYSTORE_OK);
    expect_strict_when_ready(cluster_begin());
    cluster_run_ms(60000);
    for (unsigned node = 0; node <= NODES; node++)
        cluster_kill(node);
    cluster_restart(0);
    expect_strict_when_ready(cluster_begin_client());
}

static void members_that_were_away_learn_it(void **state)
{
    (void)state;
    unsigned mount = cluster_join_client();
    cluster_kill(4);
    isolate(3, NODES + 1);
    cluster_pause(mount);
    assert_int_equal(set(0, "strict"), TOYSTORE_OK);
    assert_false(is_strict(3));
    cluster_restart(4);
    expect_strict_when_ready(4);
    cluster_heal();
    cluster_continue(mount);
    cluster_run_ms(SPREAD_MS);
    expect_everywhere(NODES + 1, true);
}

static void raise_revision(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    quorum_setting_raise(core, resume.handle);
}

static void gossip_spreads_what_only_a_mount_knows(void **state)
{
    (void)state;
    unsigned mount = cluster_join_client();
    cluster_run_ms(SPREAD_MS);
    cluster_resume(mount, resume_to(raise_revision, 1, 0));
    cluster_run_ms(SPREAD_MS);
    expect_everywhere(NODES + 1, true);
}

static void a_rolled_back_node_does_not_bring_an_old_value_back(void **state)
{
    (void)state;
    assert_int_equal(set(0, "strict"), TOYSTORE_OK);
    cluster_take_image(2);
    assert_int_equal(set(0, "sloppy"), TOYSTORE_OK);
    cluster_kill(2);
    cluster_restore_image(2);
    cluster_restart(2);
    cluster_run_ms(SPREAD_MS);
    expect_everywhere(NODES, false);
}

static void a_minority_changes_nothing(void **state)
{
    (void)state;
    assert_int_equal(set(0, "strict"), TOYSTORE_OK);
    isolate(4, NODES);
    assert_int_equal(set(4, "sloppy"), TOYSTORE_UNAVAILABLE);
    cluster_heal();
    cluster_run_ms(SPREAD_MS);
    expect_everywhere(NODES, true);
}

static void the_later_change_wins_whatever_the_clocks_say(void **state)
{
    (void)state;
    for (unsigned node = 0; node < NODES; node++)
        cluster_clock(node, DAY_US);
    cluster_run_ms(20000);
    assert_int_equal(set(0, "strict"), TOYSTORE_OK);
    for (unsigned node = 0; node < NODES; node++) {
        cluster_kill(node);
        cluster_clock(node, 0);
    }
    for (unsigned node = 0; node < NODES; node++)
        cluster_restart(node);
    cluster_run_ms(20000);
    assert_int_equal(set(1, "sloppy"), TOYSTORE_OK);
    cluster_run_ms(SPREAD_MS);
    expect_everywhere(NODES, false);
}

static void unsynced_disks_make_the_outcome_unknown(void **state)
{
    (void)state;
    for (unsigned node = 0; node < 3; node++)
        cluster_fail_syncs(node, true);
    assert_int_equal(set(4, "strict"), TOYSTORE_INDETERMINATE);
    cluster_fail_syncs(0, false);
    cluster_run_ms(SPREAD_MS);
    assert_int_equal(quorum_setting_kept_revision(cluster_core(0)) % 2, 1);
    assert_int_equal(set(4, "strict"), TOYSTORE_OK);
}

static enum toystore_status outcomes[2];

static void change_on_done(struct core *core, uint64_t handle, enum toystore_status status,
                           const char *message)
{
    (void)core;
    (void)message;
    outcomes[handle] = status;
}

static void change_begin(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    quorum_change_start(core, resume.handle == 1, change_on_done, resume.handle);
}

static void of_two_concurrent_changes_one_wins(void **state)
{
    (void)state;
    outcomes[0] = outcomes[1] = TOYSTORE_BUSY;
    cluster_resume(0, resume_to(change_begin, 0, 0));
    cluster_resume(3, resume_to(change_begin, 1, 0));
    cluster_run_ms(SPREAD_MS);
    bool strict = is_strict(0);
    expect_everywhere(NODES, strict);
    assert_int_equal(outcomes[strict], TOYSTORE_OK);
    assert_int_equal(outcomes[!strict], TOYSTORE_CONFLICT);
}

static void an_older_member_prevents_the_change(void **state)
{
    (void)state;
    cluster_speak(PROTOCOL_QUORUM_SETTING - 1);
    cluster_start(3);
    cluster_speak(0);
    cluster_end(0);
    cluster_restart(0);
    cluster_run_ms(20000);
    assert_int_equal(set(0, "strict"), TOYSTORE_CONFLICT);
    assert_int_equal(set(0, "Strict"), TOYSTORE_INVALID);
    expect_everywhere(3, false);
}

#define FIVE_NODES(test) cmocka_unit_test_setup_teardown(test, start, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        FIVE_NODES(nodes_and_mounts_follow_at_once),
        FIVE_NODES(the_flag_outranks_a_sloppy_cluster),
        FIVE_NODES(a_power_cut_right_after_the_change_keeps_it),
        FIVE_NODES(a_new_member_knows_it_before_its_first_request),
        FIVE_NODES(members_that_were_away_learn_it),
        FIVE_NODES(gossip_spreads_what_only_a_mount_knows),
        FIVE_NODES(a_rolled_back_node_does_not_bring_an_old_value_back),
        FIVE_NODES(a_minority_changes_nothing),
        FIVE_NODES(the_later_change_wins_whatever_the_clocks_say),
        FIVE_NODES(unsynced_disks_make_the_outcome_unknown),
        FIVE_NODES(of_two_concurrent_changes_one_wins),
        cmocka_unit_test_teardown(an_older_member_prevents_the_change, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
