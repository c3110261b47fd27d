/* A caller repeats an if-absent put whose outcome was unknown, and meanwhile sloppy puts have come
 * to cover its op. A cover does not prove that the put won (protocol/exclusive-put.md#retries). */
#include "rule.h"

enum { NODES = 5, REPLICAS = 3, DEADLINE_MS = 1000, DETECT_MS = 3000, HEAL_MS = 8000 };

struct roles {
    unsigned replicas[CLUSTER_MAX];
    unsigned caller, other; /* the two nodes that are no replicas of the key */
};

static struct roles start(void)
{
    struct roles roles = {0};
    unsigned fallbacks[NODES] = {0}, count = 0;
    cluster_start(NODES);
    assert_int_equal(cluster_owners("k", roles.replicas), REPLICAS);
    for (unsigned i = 0; i < NODES; i++)
        if (i != roles.replicas[0] && i != roles.replicas[1] && i != roles.replicas[2])
            fallbacks[count++] = i;
    roles.caller = fallbacks[0];
    roles.other = fallbacks[1];
    return roles;
}

static struct toystore_request create_request(unsigned node, const char *value)
{
    struct toystore_request put = put_request_of("k", value);
    put.condition = TOYSTORE_IF_ABSENT;
    put.op = op_to_public(core_op_new(cluster_core(node)));
    put.deadline_ms = DEADLINE_MS;
    return put;
}

static void set_majority_running(const struct roles *roles, bool running)
{
    for (unsigned i = 1; i < REPLICAS; i++)
        (running ? cluster_restart : cluster_kill)(roles->replicas[i]);
    cluster_run_ms(running ? HEAL_MS : DETECT_MS);
}

static void put_sloppily(unsigned node, const char *value)
{
    struct toystore_request put = put_request_of("k", value);
    const struct toystore_result *result = cluster_call(node, &put);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(result->sloppy);
}

/* The key exists, so the put cannot win. Its session's next put is sloppy, and another session's
 * sloppy put replaces that one. Returns the result of the retry. */
static enum toystore_status retry_behind_a_later_put(enum toystore_condition condition)
{
    struct roles roles = start();
    assert_int_equal(cluster_put(roles.other, "k", "winner"), TOYSTORE_OK);
    set_majority_running(&roles, false);
    struct toystore_request create = create_request(roles.caller, "loser");
    create.condition = condition;
    create.exclusive = true;
    assert_int_not_equal(cluster_call(roles.caller, &create)->status, TOYSTORE_OK);
    put_sloppily(roles.caller, "later");
    put_sloppily(roles.other, "last");
    set_majority_running(&roles, true);
    create.deadline_ms = 0;
    enum toystore_status status = cluster_call(roles.caller, &create)->status;
    assert_true(shows(cluster_get(roles.other, "k"), "last"));
    cluster_stop();
    return status;
}

/* One replica accepts the put, and a sloppy put reads it there. The other two replicas choose
 * another if-absent put. Returns the result of the first put's retry. */
static enum toystore_status retry_of_a_minority_accept(void)
{
    struct roles roles = start();
    struct toystore_request create = create_request(roles.caller, "loser");
    cluster_lose(METHOD_PUT, true);
    cluster_ask(roles.caller, &create);
    cluster_run_ms(50);
    set_majority_running(&roles, false);
    cluster_lose(METHOD_PUT, false);
    assert_int_equal(cluster_answer()->status, TOYSTORE_INDETERMINATE);
    assert_true(shows(cluster_get(roles.other, "k"), "loser"));
    put_sloppily(roles.other, "over the loser");

    unsigned absent[] = {roles.replicas[0], roles.caller, roles.other};
    for (size_t i = 0; i < ARRAY_COUNT(absent); i++)
        cluster_pause(absent[i]);
    set_majority_running(&roles, true);
    struct toystore_request rival = create_request(roles.replicas[1], "winner");
    rival.deadline_ms = 0;
    assert_int_equal(cluster_call(roles.replicas[1], &rival)->status, TOYSTORE_OK);
    for (size_t i = 0; i < ARRAY_COUNT(absent); i++)
        cluster_continue(absent[i]);
    cluster_run_ms(HEAL_MS);

    create.deadline_ms = 0;
    enum toystore_status status = cluster_call(roles.caller, &create)->status;
    cluster_stop();
    return status;
}

/* Returns false if the put was acknowledged. */
static bool is_left_in_doubt(enum toystore_status status)
{
    assert_true(status == TOYSTORE_INDETERMINATE || status == TOYSTORE_OK);
    return status == TOYSTORE_INDETERMINATE;
}

static void an_if_absent_put_behind_a_later_put_does_not_win(void **state)
{
    (void)state;
    assert_int_equal(retry_behind_a_later_put(TOYSTORE_IF_ABSENT), TOYSTORE_INDETERMINATE);
}

static bool an_unconditional_put_behind_a_later_put_is_not_acknowledged(void)
{
    return is_left_in_doubt(retry_behind_a_later_put(TOYSTORE_ALWAYS));
}

static bool an_if_absent_put_that_only_a_minority_accepted_does_not_win(void)
{
    return is_left_in_doubt(retry_of_a_minority_accept());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_if_absent_put_behind_a_later_put_does_not_win),
        RULE_TEST(an_unconditional_put_behind_a_later_put_is_not_acknowledged, cover_later),
        RULE_TEST(an_if_absent_put_that_only_a_minority_accepted_does_not_win, cover_wins)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
