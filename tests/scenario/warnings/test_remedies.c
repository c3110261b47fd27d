/* Each story raises warnings, does what their remedies say, and sees them end. */
#include "judged.h"

#include "../published.h"
#include "core/check/check.h"
#include "core/swim/swim_priv.h"

enum { MINUTE_MS = 60000, DAY_MS = 86400000 };

static void change(unsigned node, const char *what, node_id member, bool force)
{
    assert_int_equal(cluster_change(node, what, member, force, false), TOYSTORE_OK);
}

/* ---- members ---- */

static void a_node_that_is_down_is_started_again(void **state)
{
    (void)state;
    judged_start(3, 0);
    cluster_pause(2);
    warning_raised("member_unknown", "check the process");
    cluster_continue(2);
    warning_ended("member_unknown");

    cluster_kill(2);
    warning_raised("member_absent", "start it again");
    judged_restart(2);
    warning_ended("member_absent");
    becomes_well();
}

static void a_lost_node_is_replaced_as_printed(void **state)
{
    (void)state;
    judged_start(3, 0);
    node_id lost = cluster_id(2);
    cluster_kill(2);
    warning_raised("member_absent", " replace n2 NEW --force)");
    cluster_begin();
    cluster_run_ms(DEAD_MS);
    change(0, "remove", lost, true);
    becomes_well();
}

static void a_removed_node_is_not_to_be_replaced_again(void **state)
{
    const json_t *warning;
    (void)state;
    judged_start(3, 0);
    for (char key[] = "a"; key[0] <= 'z'; key[0]++)
        assert_int_equal(cluster_put(0, key, "v"), TOYSTORE_OK);
    node_id lost = cluster_id(2);
    cluster_kill(2);
    cluster_lose_copying(true);
    cluster_begin();
    cluster_run_ms(DEAD_MS);
    assert_int_equal(cluster_change(0, "remove", lost, true, true), TOYSTORE_OK);
    cluster_run_ms(4 * MINUTE_MS);
    warning_raised("member_absent", "this ends by itself");
    assert_int_equal(count_warnings("member_absent", &warning), 1);
    const char *stall =
        field_text(json_object_get(report_source(verdict.report), "rebalance"), "unknown_because");
    assert_non_null(strstr(stall, "although all nodes answer"));
    cluster_lose_copying(false);
    becomes_well();
}

static void a_dead_node_outside_the_ring_is_removed_for_good(void **state)
{
    char command[60];
    (void)state;
    judged_start(4, 0);
    node_id lost = cluster_id(3);
    cluster_kill(3);
    cluster_run_ms(DEAD_MS);
    change(0, "remove", lost, false);
    snprintf(command, sizeof command, " remove %016llx --force", (unsigned long long)lost);
    warning_raised("member_waited_for", command);
    change(0, "remove", lost, true);
    warning_ended("member_waited_for");
    becomes_well();
}

static void a_node_that_has_left_joins_again(void **state)
{
    (void)state;
    judged_start(3, 0);
    change(2, "leave", 0, false);
    warning_raised("few_members", " join");
    cluster_run_ms(DEAD_MS);
    cluster_kill(2);
    judged_restart(2);
    warning_raised("member_outside", "toystore --node ");
    change(2, "join", 0, false);
    warning_ended("member_outside");
    warning_ended("few_members");
    becomes_well();
}

static void too_few_nodes_keep_fewer_copies(void **state)
{
    (void)state;
    judged_start(3, 0);
    node_id lost = cluster_id(2);
    cluster_kill(2);
    cluster_run_ms(DEAD_MS);
    change(0, "remove", lost, true);
    warning_raised("few_members", "(toystore config copies 2)");
    assert_int_equal(cluster_want_copies(0, "2"), TOYSTORE_OK);
    becomes_well();
}

static void a_dead_client_is_forgotten(void **state)
{
    (void)state;
    judged_start(1, 0);
    cluster_kill(cluster_join_client());
    warning_raised("client_unknown", "forgotten after a minute");
    warning_ended("client_unknown");
}

static void a_recovery_goes_on_once_the_replica_is_started(void **state)
{
    (void)state;
    judged_start(3, 0);
    assert_int_equal(cluster_put(0, "k", "v"), TOYSTORE_OK);
    cluster_kill(2);
    cluster_power_cut(1);
    judged_restart(1);
    warning_raised("recovery_waits", "start n2");
    warning_raised("member_absent", "--force --accept-loss");
    judged_restart(2);
    warning_ended("recovery_waits");
    becomes_well();
}

/* ---- witnesses ---- */

static void a_data_node_beside_a_witness_returns(void **state)
{
    (void)state;
    judged_start(3, 1U << 2);
    cluster_kill(1);
    warning_raised("single_copy", "start or replace");
    chunk_load_run(0, TOYSTORE_STORE, 20, 1);
    cluster_lose(METHOD_BODY, true);
    judged_restart(1);
    warning_ended("single_copy");
    warning_raised("still_fetching", "ends by itself");
    assert_false(verdict.healthy);
    cluster_lose(METHOD_BODY, false);
    warning_ended("still_fetching");
    becomes_well();
}

static void a_second_data_node_is_added(void **state)
{
    (void)state;
    judged_start(2, 1U << 1);
    warning_raised("one_data_node", "add a data node");
    cluster_begin();
    warning_ended("one_data_node");
    becomes_well();
}

static void a_node_that_waits_to_join_is_not_asked_for(void **state)
{
    (void)state;
    judged_start(3, 1U << 2);
    cluster_lose_comparing(true);
    assert_int_equal(cluster_change(1, "leave", 0, false, false), TOYSTORE_OK);
    warning_raised("one_data_node", "add a data node");
    cluster_begin();
    cluster_run_ms(DEAD_MS);
    warning_raised("one_data_node", "this ends by itself");
}

static void a_new_node_is_not_asked_to_rejoin(void **state)
{
    (void)state;
    judged_start(3, 0);
    cluster_lose_comparing(true);
    assert_int_equal(cluster_change(1, "leave", 0, false, false), TOYSTORE_OK);
    warning_raised("few_members", "rejoin n1");
    cluster_begin();
    cluster_run_ms(DEAD_MS);
    warning_raised("few_members", "n3 joins after the running rebalance");
}

static void a_witness_on_standby_gets_three_copies(void **state)
{
    (void)state;
    judged_start(3, 1U << 2);
    assert_int_equal(cluster_want_copies(0, "2"), TOYSTORE_OK);
    warning_raised("witness_standby", "toystore config copies 3");
    assert_int_equal(cluster_want_copies(0, "3"), TOYSTORE_OK);
    warning_ended("witness_standby");
    becomes_well();
}

/* An older member passes news on without the role, and the layout does not have this witness. */
static void hear_without_role(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct news news = {.member = *members_find(core, resume.handle)};
    (void)event;
    news.member.witness = false;
    news.member.incarnation++;
    swim_hear(core, &news);
    assert_true(members_find(core, resume.handle)->witness);
}

static void a_witness_that_cannot_join_is_stopped(void **state)
{
    (void)state;
    judged_start(4, 1U << 4);
    assert_int_equal(cluster_want("stripe", 0, "2"), TOYSTORE_OK);
    cluster_run_ms(DEAD_MS);
    unsigned witness = cluster_begin();
    warning_raised("witness_refused", "stop the witness");
    node_id id = cluster_id(witness);
    cluster_end(witness);
    warning_ended("witness_refused");
    becomes_well();
    cluster_resume(0, resume_to(hear_without_role, id, 0));
    cluster_run_ms(1000);
}

/* ---- chunks and disks ---- */

static const char *first_chunk(void)
{
    static char key[PART_KEY_SIZE_MAX];
    chunk_request(TOYSTORE_FETCH, 0, key);
    return key;
}

static void lose_body(unsigned node)
{
    cluster_body(node, first_chunk())->state = MODEL_BAD;
    cluster_report_bodies(node);
}

static void store_one_chunk(void)
{
    chunk_load_run(0, TOYSTORE_STORE, 1, 1);
    publish_chunk(0, first_chunk());
    cluster_run_ms(1000);
}

static void a_missing_chunk_comes_from_the_node_that_is_started(void **state)
{
    (void)state;
    judged_start(3, 0);
    store_one_chunk();
    cluster_kill(2);
    lose_body(0);
    lose_body(1);
    cluster_run_ms(DEAD_MS);
    const json_t *warning = warning_raised("chunks_missing", "start the nodes that are down");
    assert_int_equal(json_array_size(json_object_get(warning, "nodes")), 2);
    judged_restart(2);
    warning_ended("chunks_missing");
    becomes_well();
}

static void a_decommissioned_node_is_not_blamed_for_a_slow_fetch(void **state)
{
    const json_t *warning = NULL;
    (void)state;
    judged_start(4, 0);
    store_one_chunk();
    assert_int_equal(cluster_change(3, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(DEAD_MS);
    cluster_end(3);
    cluster_lose(METHOD_BODY, true);
    lose_body(1);
    cluster_run_ms(JUDGE_PATIENCE_MS);
    assert_true(cluster_says(1, "status", "\"chunks_blocked\": 1"));
    judge();
    assert_int_equal(count_warnings("chunks_missing", &warning), 0);
}

static void all_replicas_of_a_lost_chunk_give_one_warning(void **state)
{
    const json_t *warning = NULL;
    (void)state;
    judged_start(3, 0);
    store_one_chunk();
    for (unsigned node = 0; node < 3; node++)
        lose_body(node);
    cluster_run_ms(DEAD_MS);
    warning_raised("copies_damaged", "lost+found");
    assert_int_equal(count_warnings("copies_damaged", &warning), 1);
    assert_int_equal(json_array_size(json_object_get(warning, "nodes")), 3);
}

static void a_fetch_goes_on_once_there_is_space(void **state)
{
    (void)state;
    judged_start(3, 0);
    store_one_chunk();
    cluster_bodies(1)->is_tight = true;
    lose_body(1);
    warning_raised("chunks_no_space", "delete files");
    cluster_bodies(1)->is_tight = false;
    warning_ended("chunks_no_space");
    becomes_well();
}

static void set_disk(unsigned disk, enum disk_state disk_state)
{
    cluster_bodies(1)->disks[disk] = disk_state;
    cluster_report_bodies(1);
}

static void a_failed_disk_is_replaced(void **state)
{
    (void)state;
    judged_start(3, 0);
    store_one_chunk();
    unsigned disk = cluster_body(1, first_chunk())->disk;
    set_disk(disk, DISK_FAILED);
    warning_raised("disk_failed", "replace the disk");
    cluster_run_ms(DEAD_MS);
    set_disk(disk, DISK_OK);
    warning_ended("disk_failed");
    becomes_well();
}

static void a_disk_beside_a_witness_is_reconnected(void **state)
{
    (void)state;
    judged_start(3, 1U << 2);
    store_one_chunk();
    unsigned disk = cluster_body(1, first_chunk())->disk;
    set_disk(disk, DISK_ABSENT);
    const json_t *warning = warning_raised("single_copy", "do not stop n0");
    assert_true(key_is(warning, "node", "n1"));
    assert_non_null(strstr(field_text(warning, "text"), "only one copy, on n0"));
    set_disk(disk, DISK_OK);
    becomes_well();
}

static void probe_rarely(unsigned node, struct core_config *config)
{
    (void)node;
    config->probe_interval_ms = config->handoff_interval_ms = 60000;
}

static void the_findings_on_a_disk_are_shown_for_a_day(void **state)
{
    (void)state;
    cluster_configure(probe_rarely);
    cluster_start(1);
    struct body_model *model = cluster_bodies(0);
    model->corrupt = model->report.disks[1].corrupt = 2;
    model->report.disks[1].outdated = 1;
    cluster_report_bodies(0);
    warning_raised("bad_sectors", "(toystore disks drain n0 /disk1)");
    warning_raised("disk_outdated", "ends after a day");
    cluster_run_ms(DAY_MS);
    warning_ended("bad_sectors");
    warning_ended("disk_outdated");
}

/* ---- losses and checks ---- */

static void the_record_of_losses_is_read_again(void **state)
{
    (void)state;
    judged_start(3, 0);
    cluster_lose(METHOD_GET, true);
    cluster_lose(METHOD_LEASE, true);
    warning_raised("losses_unknown", "all storage nodes run, so the cause is unknown");
    cluster_lose(METHOD_GET, false);
    cluster_lose(METHOD_LEASE, false);
    warning_ended("losses_unknown");
}

static void an_overdue_check_is_run(void **state)
{
    (void)state;
    judged_start(3, 0);
    cluster_run_ms(DEAD_MS);
    cluster_kill(2);
    for (unsigned node = 0; node < 3; node++)
        cluster_clock(node, 15LL * DAY_MS * 1000);
    cluster_run_ms(60000); /* the automatic check fails, and pauses for longer than this test */
    judged_restart(2);
    warning_ended("member_absent");
    warning_raised("check_overdue", "run toystore check");
    cluster_run_ms(DEAD_MS);
    assert_int_not_equal(check_begin(cluster_core(0), slice_of(NULL, 0), slice_of(NULL, 0)), 0);
    warning_ended("check_overdue");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_node_that_is_down_is_started_again),
        TEST(a_lost_node_is_replaced_as_printed),
        TEST(a_removed_node_is_not_to_be_replaced_again),
        TEST(a_dead_node_outside_the_ring_is_removed_for_good),
        TEST(a_node_that_has_left_joins_again),
        TEST(too_few_nodes_keep_fewer_copies),
        TEST(a_dead_client_is_forgotten),
        TEST(a_recovery_goes_on_once_the_replica_is_started),
        TEST(a_data_node_beside_a_witness_returns),
        TEST(a_second_data_node_is_added),
        TEST(a_node_that_waits_to_join_is_not_asked_for),
        TEST(a_new_node_is_not_asked_to_rejoin),
        TEST(a_witness_on_standby_gets_three_copies),
        TEST(a_witness_that_cannot_join_is_stopped),
        TEST(a_missing_chunk_comes_from_the_node_that_is_started),
        TEST(a_decommissioned_node_is_not_blamed_for_a_slow_fetch),
        TEST(all_replicas_of_a_lost_chunk_give_one_warning),
        TEST(a_fetch_goes_on_once_there_is_space),
        TEST(a_failed_disk_is_replaced),
        TEST(a_disk_beside_a_witness_is_reconnected),
        TEST(the_findings_on_a_disk_are_shown_for_a_day),
        TEST(the_record_of_losses_is_read_again),
        TEST(an_overdue_check_is_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
