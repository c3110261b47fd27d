/* Which versions of a key are visible after sloppy puts (protocol/records.md#visibility). */
#include "core/coord/coord_own.h"
#include "key.h"

enum { NODES = 5 };

static struct toystore_op put_sloppily(unsigned node, const char *value)
{
    struct toystore_request put = put_request_of(KEY, value);
    const struct toystore_result *result = cluster_call(node, &put);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(result->sloppy);
    return result->op;
}

static void set_majority_running(const struct roles *roles, bool running)
{
    for (unsigned i = 1; i < 3; i++)
        (running ? cluster_restart : cluster_kill)(roles->replicas[i]);
    cluster_run_ms(running ? REPAIR_MS : DETECT_MS);
}

/* The leader accepts a put just as the other replicas die, and the put goes on as a sloppy put.
 * That copy sees the register's ballot, and is itself hidden by the register. */
static bool a_put_is_not_hidden_by_its_own_sloppy_copy(void)
{
    struct roles roles = start_cluster(NODES);
    unsigned leader = roles.replicas[0];
    cluster_kill(roles.replicas[1]);
    cluster_kill(roles.replicas[2]);
    put_sloppily(leader, "value");
    assert_true(stores(leader, "value"));
    const struct toystore_result *result = cluster_get(leader, KEY);
    if (result->status == TOYSTORE_NOT_FOUND)
        return false;
    assert_true(shows(result, "value"));
    return true;
}

/* Makes two sloppy puts, of which the second replaces the first. The second fallback node dies
 * between them, and keeps the first. Returns the op id of the second. */
static struct toystore_op leave_replaced_put_behind(const struct roles *roles)
{
    set_majority_running(roles, false);
    put_sloppily(roles->fallbacks[1], "first");
    cluster_run_ms(ARRIVE_MS);
    cluster_kill(roles->fallbacks[1]);
    cluster_run_ms(DETECT_MS);
    return put_sloppily(roles->fallbacks[0], "second");
}

static const struct toystore_result *get_after_handoff(const struct roles *roles)
{
    cluster_restart(roles->fallbacks[1]);
    cluster_run_ms(REPAIR_MS);
    return quorum_get(roles->replicas[0]);
}

static bool the_first_of_three_sloppy_puts_stays_replaced(void)
{
    struct roles roles = start_cluster(NODES);
    leave_replaced_put_behind(&roles);
    put_sloppily(roles.replicas[0], "third");
    set_majority_running(&roles, true);
    const struct toystore_result *result = get_after_handoff(&roles);
    assert_true(shows(result, "third"));
    return result->version_count == 1;
}

static bool a_delete_covers_what_the_deleted_sibling_had_replaced(void)
{
    struct roles roles = start_cluster(NODES);
    struct toystore_op second = leave_replaced_put_behind(&roles);
    set_majority_running(&roles, true);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_text(KEY),
                                       .change = TOYSTORE_DELETE,
                                       .condition = TOYSTORE_IF_MATCH,
                                       .match = &second,
                                       .match_count = 1};
    assert_int_equal(cluster_call(roles.replicas[0], &request)->status, TOYSTORE_OK);
    const struct toystore_result *result = get_after_handoff(&roles);
    if (shows(result, "first"))
        return false;
    assert_int_equal(result->status, TOYSTORE_NOT_FOUND);
    return true;
}

/* Its writer reads the key every handoff interval for as long as it remembers the put. */
static void a_writer_forgets_a_sloppy_put_that_another_has_replaced(void **state)
{
    (void)state;
    struct roles roles = start_cluster(NODES);
    unsigned writer = roles.fallbacks[0];
    set_majority_running(&roles, false);
    put_sloppily(writer, "first");
    put_sloppily(roles.fallbacks[1], "second");
    cluster_run_ms(DETECT_MS);
    assert_true(own_has(cluster_core(writer), slice_str(KEY)));
    set_majority_running(&roles, true);
    assert_false(own_has(cluster_core(writer), slice_str(KEY)));
    assert_true(shows(quorum_get(writer), "second"));
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_put_is_not_hidden_by_its_own_sloppy_copy, hidden_hides),
        RULE_TEST(the_first_of_three_sloppy_puts_stays_replaced, covers_shallow),
        RULE_TEST(a_delete_covers_what_the_deleted_sibling_had_replaced, covers_shallow),
        cmocka_unit_test(a_writer_forgets_a_sloppy_put_that_another_has_replaced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
