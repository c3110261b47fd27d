/* The holder of a directory lease gets a recall for each name that changes, also while the recall
 * for an earlier name is on its way (protocol/leases.md#directory-leases). */
#include "../rule.h"

#include <stdio.h>

enum { LEADER = 0, UNASKED = 2, NAME_SIZE = 16, SLOW_US = 200000 };

static void find_names_of_leader(char names[2][NAME_SIZE])
{
    unsigned owners[CLUSTER_MAX];
    for (unsigned number = 0, found = 0; found < 2; number++) {
        snprintf(names[found], NAME_SIZE, "dir/%u", number);
        cluster_owners(names[found], owners);
        found += owners[0] == LEADER;
    }
}

static void list_directory(unsigned node)
{
    struct toystore_request list = {.type = TOYSTORE_LIST, .key = bytes_text("dir")};
    assert_int_equal(cluster_call(node, &list)->status, TOYSTORE_OK);
}

static void ignore_result(void *arg, const struct toystore_result *result)
{
    (void)arg, (void)result;
}

/* The leader and the replica that has granted nothing are a quorum for the second name. */
static bool a_second_name_waits_for_the_recall_too(void)
{
    char names[2][NAME_SIZE];
    cluster_start(3);
    unsigned reader = cluster_join_client();
    cluster_cut(reader, UNASKED);
    cluster_run_ms(3000);
    find_names_of_leader(names);
    list_directory(reader); /* a replica refuses its first lease */
    cluster_run_ms(3000);
    list_directory(reader);
    cluster_sent(METHOD_LEASE);
    assert_int_equal(cluster_get(reader, names[1])->status, TOYSTORE_NOT_FOUND);
    assert_int_equal(cluster_sent(METHOD_LEASE), 0);

    cluster_far(reader, SLOW_US);
    struct toystore_request first = put_request_of(names[0], "first");
    cluster_submit(LEADER, &first, ignore_result, NULL);
    cluster_run_ms(5);
    assert_int_equal(cluster_put(LEADER, names[1], "second"), TOYSTORE_OK);
    return shows(cluster_get(reader, names[1]), "second");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_second_name_waits_for_the_recall_too, lease_one_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
