/* Another number of copies than the cluster was founded with
 * (protocol/rebalancing.md#changing-the-replication-factor). */
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "keys.h"

static const struct layout *newest(unsigned node)
{
    return view_newest(cluster_core(node));
}

/* So many copies are in force, and each owner that is up holds all its partitions. */
static bool has(unsigned node, uint32_t copies, size_t members)
{
    struct core *core = cluster_core(node);
    const struct layout *layout = newest(node);
    if (view_oldest(core) != layout || layout->n != copies || layout->member_count != members)
        return false;
    for (uint32_t p = 0; p < layout->partitions; p++) {
        node_id owners[REPLICAS_MAX];
        size_t n = layout_owners(layout, p, owners);
        for (size_t i = 0; i < n; i++)
            if (rpc_reachable(core, owners[i]) && !holder_holds(core, owners[i], p))
                return false;
    }
    return true;
}

static void run_until(unsigned node, uint32_t copies, size_t members)
{
    for (unsigned waited = 0; !has(node, copies, members); waited += 20) {
        assert_true(waited < 60000);
        cluster_run_ms(20);
    }
}

static void each_key_is_at(unsigned count, unsigned nodes)
{
    struct entry entry;
    struct record record;
    for (unsigned waited = 0, bad = 1; bad != 0; waited += 20) {
        bad = 0;
        for (unsigned i = 0; i < KEYS; i++) {
            unsigned copies = 0;
            for (unsigned node = 0; node < nodes; node++)
                copies += cluster_stored(node, key_of(i), &entry, &record);
            bad += copies != count;
        }
        assert_true(waited < 30000);
        cluster_run_ms(20);
    }
}

static void three_become_five_and_three_again(void **state)
{
    (void)state;
    cluster_start(5);
    put_all(0);
    assert_int_equal(cluster_want_copies(3, "5"), TOYSTORE_OK);
    put_all(1); /* while they are made */
    run_until(2, 5, 5);
    assert_int_equal(newest(0)->w, 3);
    assert_int_equal(newest(0)->r, 3);
    each_key_is_at(5, 5);
    cluster_kill(1);
    cluster_kill(4);
    check_all(0); /* two of five dead */
    put_all(2);
    cluster_restart(1);
    cluster_restart(4);
    cluster_run_ms(3000);
    assert_int_equal(cluster_want_copies(4, "3"), TOYSTORE_OK);
    put_all(3);
    run_until(0, 3, 5);
    each_key_is_at(3, 5);
    check_all(1);
    cluster_stop();
}

/* They count once there are as many members, and until then one may die all the same. */
static void more_copies_than_members(void **state)
{
    (void)state;
    cluster_start(3);
    put_all(0);
    assert_int_equal(cluster_want_copies(0, "5"), TOYSTORE_OK);
    run_until(0, 5, 3);
    assert_true(cluster_says(0, "ring", "3 storing members for 5 copies"));
    cluster_kill(2);
    put_all(0);
    check_all(1);
    cluster_restart(2);
    cluster_join();
    cluster_join();
    run_until(0, 5, 5);
    for (unsigned waited = 0; newest(0)->w != 3; waited += 20) {
        assert_true(waited < 30000);
        cluster_run_ms(20);
    }
    run_until(0, 5, 5);
    each_key_is_at(5, 5);
    check_all(4);
    cluster_stop();
}

static void the_wish_outlives_who_was_asked(void **state)
{
    (void)state;
    for (unsigned after_ms = 0; after_ms < 6000; after_ms += 900) {
        cluster_start(5);
        put_all(0);
        assert_int_equal(cluster_want_copies(2, "5"), TOYSTORE_OK);
        cluster_run_ms(after_ms);
        cluster_kill(2);
        cluster_kill(0);
        cluster_run_ms(1500);
        cluster_restart(0);
        run_until(1, 5, 5);
        check_all(1);
        /* Who comes back undoes nothing. */
        assert_int_equal(cluster_want_copies(1, "3"), TOYSTORE_OK);
        run_until(1, 3, 5);
        uint32_t number = newest(1)->number;
        cluster_restart(2);
        cluster_run_ms(15000);
        assert_int_equal(newest(1)->number, number);
        check_all(2);
        cluster_stop();
    }
}

static void one_copy_and_back(void **state)
{
    (void)state;
    cluster_start(3);
    put_all(0);
    assert_int_equal(cluster_want_copies(1, "1"), TOYSTORE_OK);
    run_until(0, 1, 3);
    each_key_is_at(1, 3);
    check_all(2);
    assert_int_equal(cluster_want_copies(1, "3"), TOYSTORE_OK);
    run_until(0, 3, 3);
    each_key_is_at(3, 3);
    cluster_kill(0);
    check_all(2);
    cluster_stop();
}

static void run_until_down(unsigned node, node_id down)
{
    for (unsigned waited = 0; members_alive(cluster_core(node), down); waited += 20) {
        assert_true(waited < 60000);
        cluster_run_ms(20);
    }
}

static void a_change_that_would_lose_the_quorum_is_refused(void **state)
{
    static const struct {
        unsigned members, down;
        const char *copies;
        enum toystore_status status;
    } cases[] = {
        {3, 1, "2", TOYSTORE_CONFLICT}, {3, 1, "1", TOYSTORE_CONFLICT},
        {3, 1, "3", TOYSTORE_OK},       {3, 1, "5", TOYSTORE_OK},
        {4, 1, "4", TOYSTORE_OK},       {5, 2, "4", TOYSTORE_CONFLICT},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        cluster_start(cases[i].members);
        for (unsigned node = 1; node <= cases[i].down; node++) {
            node_id id = cluster_id(node);
            cluster_kill(node);
            run_until_down(0, id);
        }
        assert_int_equal(cluster_want_copies(0, cases[i].copies), cases[i].status);
        cluster_stop();
    }
}

static void a_failure_that_is_noticed_late_postpones_the_change(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_kill(2);
    assert_int_equal(cluster_want_copies(0, "2"), TOYSTORE_OK);
    cluster_run_ms(30000);
    assert_int_equal(newest(0)->n, 3);
    put_all(0);
    cluster_restart(2);
    run_until(0, 2, 3);
    check_all(2);
    cluster_stop();
}

/* The founder's quorums stay where nobody wants another number. */
static void as_many_as_there_are_change_nothing(void **state)
{
    (void)state;
    cluster_copies(4); /* W = R = 4 */
    cluster_start(4);
    uint32_t number = newest(0)->number;
    assert_int_equal(cluster_want_copies(0, "4"), TOYSTORE_OK);
    cluster_run_ms(15000);
    assert_int_equal(newest(0)->number, number);
    cluster_stop();
    cluster_copies(0);
}

static void a_mount_may_be_asked(void **state)
{
    (void)state;
    cluster_start(4);
    unsigned mount = cluster_join_client();
    assert_int_equal(cluster_want_copies(mount, "4"), TOYSTORE_OK);
    run_until(0, 4, 4);
    assert_int_equal(cluster_put(mount, "a", "b"), TOYSTORE_OK);
    cluster_stop();
}

static void what_is_no_number_is_refused(void **state)
{
    (void)state;
    static const char *const words[] = {
        "", "0", "17", "-1", "3x", "4294967299", "99999999999999999999"};
    cluster_start(1);
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        assert_int_equal(cluster_want_copies(0, words[i]), TOYSTORE_INVALID);
    cluster_stop();
}

static void not_while_an_older_member_is_there(void **state)
{
    (void)state;
    cluster_speak(PROTOCOL_COPIES - 1);
    cluster_start(4);
    assert_int_equal(cluster_want_copies(0, "4"), TOYSTORE_CONFLICT);
    cluster_stop();
    cluster_speak(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(three_become_five_and_three_again),
        cmocka_unit_test(more_copies_than_members),
        cmocka_unit_test(the_wish_outlives_who_was_asked),
        cmocka_unit_test(one_copy_and_back),
        cmocka_unit_test(a_change_that_would_lose_the_quorum_is_refused),
        cmocka_unit_test(a_failure_that_is_noticed_late_postpones_the_change),
        cmocka_unit_test(as_many_as_there_are_change_nothing),
        cmocka_unit_test(a_mount_may_be_asked),
        cmocka_unit_test(what_is_no_number_is_refused),
        cmocka_unit_test(not_while_an_older_member_is_there),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
