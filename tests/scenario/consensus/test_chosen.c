/* A result may rest only on a chosen register
 * (protocol/replica-operations.md#chosen-and-settled-registers). In each story a minority has
 * accepted a put, a client gets a result that depends on this put, and then the minority dies. */
#include "key.h"

static bool a_get_does_not_return_a_version_that_can_lose(void)
{
    struct roles roles = start_cluster(3);
    unsigned leader = roles.replicas[0];
    put_value(leader, "old");
    accept_alone(leader, "new");
    assert_true(shows(quorum_get(leader), "new"));
    cluster_kill(leader);
    return !shows(quorum_get(roles.replicas[1]), "old");
}

static bool a_conflict_is_not_with_a_version_that_can_lose(void)
{
    struct roles roles = start_cluster(3);
    unsigned leader = roles.replicas[0];
    accept_alone(leader, "first");
    struct toystore_request create = put_request_of(KEY, "second");
    create.condition = TOYSTORE_IF_ABSENT;
    assert_int_equal(cluster_call(leader, &create)->status, TOYSTORE_CONFLICT);
    cluster_kill(leader);
    return quorum_get(roles.replicas[1])->status != TOYSTORE_NOT_FOUND;
}

static void configure_five_replicas(unsigned node, struct core_config *config)
{
    (void)node;
    config->replicas = 5;
    config->write_quorum = config->read_quorum = 3;
}

static bool is_settled(unsigned node)
{
    struct entry entry;
    struct record record;
    return cluster_stored(node, KEY, &entry, &record) && entry.settled;
}

/* With three replicas, every accept but the coordinator's completes a majority. So this takes five.
 */
static bool a_new_register_does_not_inherit_the_settled_flag(void)
{
    cluster_configure(configure_five_replicas);
    struct roles roles = start_cluster(5);
    cluster_configure(NULL);
    unsigned leader = roles.replicas[0], second = roles.replicas[1];
    lose_repairs(true);
    /* The others settle a put that one replica has missed. */
    cluster_lose_where(METHOD_PUT, leader, roles.replicas[4], true);
    put_value(leader, "old");
    cluster_run_ms(DETECT_MS);
    assert_true(is_settled(second));

    for (unsigned i = 2; i < 5; i++)
        cluster_lose_where(METHOD_PUT, leader, roles.replicas[i], true);
    put_without_quorum(leader, "new");
    assert_true(stores(second, "new"));
    for (unsigned i = 2; i < 5; i++)
        cluster_lose_where(METHOD_PUT, leader, roles.replicas[i], false);
    assert_true(shows(quorum_get(second), "new"));
    cluster_kill(leader);
    cluster_kill(second);
    return !shows(quorum_get(roles.replicas[2]), "old");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_get_does_not_return_a_version_that_can_lose, get_settles),
        RULE_TEST(a_conflict_is_not_with_a_version_that_can_lose, answer_unchosen),
        RULE_TEST(a_new_register_does_not_inherit_the_settled_flag, settled_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
