/* Puts that a coordinator accepts and full replicas refuse
 * (protocol/exclusive-put.md#full-replicas). */
#include "../rule.h"
#include "../snapshots/take.h"

enum { AT_ONCE_US = 1000000, REPAIRED_MS = 20000 };

static unsigned node_count, client;

static void start(unsigned count)
{
    node_count = count;
    cluster_start(count);
    client = cluster_join_client();
    assert_int_equal(cluster_put(client, "file", "old"), TOYSTORE_OK);
}

static int stop(void **state)
{
    (void)state;
    cluster_stop();
    cluster_partitions(16);
    cluster_keeps_past(false);
    cluster_configure(NULL);
    return 0;
}

/* Fills `count` disks, from that of the node `first` on, and frees the others. */
static void fill(unsigned first, unsigned count)
{
    for (unsigned i = 0; i < node_count; i++)
        cluster_fill_disk((first + i) % node_count, i < count);
}

static struct toystore_request creation(void)
{
    struct toystore_request put = put_request_of("name", "new");
    put.condition = TOYSTORE_IF_ABSENT;
    put.deadline_ms = 25000;
    return put;
}

static void expect_unchanged(void)
{
    assert_int_equal(cluster_get(client, "name")->status, TOYSTORE_NOT_FOUND);
    assert_true(shows(cluster_get(client, "file"), "old"));
}

/* Whichever nodes are the full ones, puts fail at once, and no repair brings them back. */
static void expect_refusals(unsigned full_count)
{
    struct toystore_request create = creation();
    for (unsigned first = 0; first < node_count; first++) {
        fill(first, full_count);
        uint64_t begun_us = cluster_now_us();
        assert_int_equal(cluster_call(client, &create)->status, TOYSTORE_NO_SPACE);
        assert_int_equal(cluster_put(client, "file", "new"), TOYSTORE_NO_SPACE);
        assert_true(cluster_now_us() - begun_us < AT_ONCE_US);
        expect_unchanged();
        fill(0, 0);
        cluster_run_ms(REPAIRED_MS);
        expect_unchanged();
    }
    assert_int_equal(cluster_call(client, &create)->status, TOYSTORE_OK);
    assert_int_equal(cluster_put(client, "file", "new"), TOYSTORE_OK);
}

static void two_full_replicas_of_three_fail_a_put(void **state)
{
    (void)state;
    start(3);
    expect_refusals(2);
}

static void so_they_do_with_snapshots(void **state)
{
    (void)state;
    cluster_keeps_past(true);
    start(3);
    cluster_run_ms(130000);
    expect_refusals(2);
}

static void one_full_replica_of_two_fails_a_put(void **state)
{
    (void)state;
    start(2);
    expect_refusals(1);
}

static void three_full_replicas_of_five_fail_a_put(void **state)
{
    (void)state;
    start(5);
    assert_int_equal(cluster_want_copies(0, "5"), TOYSTORE_OK);
    cluster_run_ms(60000);
    unsigned owners[CLUSTER_MAX];
    assert_int_equal(cluster_owners("name", owners), 5);
    expect_refusals(3);
}

static void a_withdrawn_put_stays_absent_without_its_coordinator(void **state)
{
    (void)state;
    start(3);
    unsigned owners[CLUSTER_MAX];
    cluster_owners("name", owners);
    fill(owners[0] + 1, 2);
    struct toystore_request create = creation();
    assert_int_equal(cluster_call(client, &create)->status, TOYSTORE_NO_SPACE);
    fill(0, 0);
    for (unsigned node = 0; node < node_count; node++) {
        cluster_kill(node);
        cluster_run_ms(REPAIRED_MS);
        expect_unchanged();
        cluster_restart(node);
        cluster_run_ms(REPAIRED_MS);
    }
}

static void keep_status(void *arg, const struct toystore_result *result)
{
    *(enum toystore_status *)arg = result->status;
}

/* A snapshot is taken while one replica does not promise. */
static void a_failed_withdrawal_is_repeated(void **state)
{
    (void)state;
    cluster_keeps_past(true);
    start(3);
    unsigned owners[CLUSTER_MAX];
    cluster_owners("name", owners);
    cluster_run_ms(130000);
    fill(owners[0] + 1, 2);
    cluster_lose_where(METHOD_PREPARE, owners[0], owners[1], true);
    struct toystore_request create = creation();
    enum toystore_status status = TOYSTORE_UNKNOWN;
    cluster_submit(owners[0], &create, keep_status, &status);
    cluster_run_ms(100);
    snapshot_call(owners[2],
                  (struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str("later")});
    cluster_run_ms(3000);
    cluster_lose_where(METHOD_PREPARE, owners[0], owners[1], false);
    cluster_run_ms(5000);
    assert_int_equal(status, TOYSTORE_NO_SPACE);
    expect_unchanged();
}

/* The tombstones of withdrawals themselves start collections, and so new eras. */
static void a_put_of_an_older_era_is_withdrawn(void **state)
{
    (void)state;
    cluster_partitions(1);
    start(3);
    unsigned owners[CLUSTER_MAX];
    cluster_owners("name", owners);
    fill(owners[0] + 1, 2);
    cluster_lose_where(METHOD_PREPARE, owners[0], owners[1], true);
    struct toystore_request create = creation();
    enum toystore_status status = TOYSTORE_UNKNOWN;
    cluster_submit(owners[0], &create, keep_status, &status);
    struct toystore_request deletion = {
        .type = TOYSTORE_PUT, .key = bytes_text("file"), .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(client, &deletion)->status, TOYSTORE_OK);
    struct core *core = cluster_core(owners[0]);
    struct era era = view_era(view_of(core, 0));
    core->config.collect_min = 1;
    for (unsigned ms = 0; era_compare(view_era(view_of(core, 0)), era) == 0; ms += 10) {
        assert_true(ms < 15000);
        cluster_run_ms(10);
    }
    cluster_lose_where(METHOD_PREPARE, owners[0], owners[1], false);
    cluster_run_ms(5000);
    assert_int_equal(status, TOYSTORE_NO_SPACE);
    assert_int_equal(cluster_get(client, "name")->status, TOYSTORE_NOT_FOUND);
}

static void copy_record(unsigned from, unsigned to, const char *key)
{
    struct entry entry;
    struct record record;
    struct buf bytes = {0};
    assert_true(cluster_stored(from, key, &entry, &record));
    entry_encode(&bytes, &entry);
    struct toystore_write write = {.space = TOYSTORE_RECORDS,
                                   .key = bytes_text(key),
                                   .value = slice_to_public(buf_slice(&bytes))};
    assert_int_equal(cluster_store(to)->ops->write(cluster_store(to), &write, 1), 0);
    buf_free(&bytes);
}

/* Between its refusal and its promise, a replica finds space and copies the accept. */
static bool a_put_that_is_chosen_meanwhile_succeeds(void)
{
    start(3);
    unsigned owners[CLUSTER_MAX];
    cluster_owners("file", owners);
    fill(owners[0] + 1, 2);
    cluster_slow(METHOD_PREPARE, owners[0], owners[1], 100);
    struct toystore_request put = put_request_of("file", "new");
    cluster_ask(owners[0], &put);
    cluster_run_ms(50);
    if (cluster_answered()) /* without the promise of that replica */
        return false;
    copy_record(owners[0], owners[1], "file");
    return cluster_answer()->status == TOYSTORE_OK && shows(cluster_get(client, "file"), "new");
}

static void a_put_waits_for_a_replica_that_restarts(void **state)
{
    (void)state;
    start(3);
    unsigned owners[CLUSTER_MAX];
    cluster_owners("name", owners);
    fill(owners[1], 1);
    cluster_kill(owners[2]);
    struct toystore_request create = creation();
    cluster_ask(client, &create);
    cluster_run_ms(2000);
    cluster_restart(owners[2]);
    assert_int_equal(cluster_answer()->status, TOYSTORE_OK);
}

static void set_write_quorum_of_one(unsigned node, struct core_config *config)
{
    (void)node;
    config->write_quorum = 1;
    config->read_quorum = 3;
}

static void a_sloppy_put_of_one_copy_goes_on(void **state)
{
    (void)state;
    cluster_configure(set_write_quorum_of_one);
    start(3);
    unsigned owners[CLUSTER_MAX];
    cluster_owners("file", owners);
    fill(owners[0] + 1, 2);
    assert_int_equal(cluster_put(client, "file", "new"), TOYSTORE_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(two_full_replicas_of_three_fail_a_put, stop),
        cmocka_unit_test_teardown(so_they_do_with_snapshots, stop),
        cmocka_unit_test_teardown(one_full_replica_of_two_fails_a_put, stop),
        cmocka_unit_test_teardown(three_full_replicas_of_five_fail_a_put, stop),
        cmocka_unit_test_teardown(a_withdrawn_put_stays_absent_without_its_coordinator, stop),
        cmocka_unit_test_teardown(a_failed_withdrawal_is_repeated, stop),
        cmocka_unit_test_teardown(a_put_of_an_older_era_is_withdrawn, stop),
        RULE_TEST(a_put_that_is_chosen_meanwhile_succeeds, withdrawn_unasked),
        cmocka_unit_test_teardown(a_put_waits_for_a_replica_that_restarts, stop),
        cmocka_unit_test_teardown(a_sloppy_put_of_one_copy_goes_on, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
