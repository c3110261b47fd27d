/* Owners tell who asks for a put what they have accepted, and he counts
 * (protocol/exclusive-put.md#a-put-by-the-leader). Each story is about one rule; an asker that
 * leaves it out takes for done what is not. */
#include "rule.h"

#include <stdio.h>

static unsigned owners[CLUSTER_MAX];

/* Asks an owner that does not lead for a put, and runs until it must have been answered, or not. */
static bool is_answered(const struct toystore_request *put)
{
    cluster_ask(owners[1], put);
    cluster_run_ms(50);
    return cluster_answered();
}

static void finish(void)
{
    assert_int_equal(cluster_answer()->status, TOYSTORE_OK);
}

/* There and back: it does not wait until the leader has heard of its accept. */
static void an_owner_is_done_with_its_own_accept(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_owners("k", owners);
    assert_int_equal(cluster_put(owners[1], "k", "1"), TOYSTORE_OK);
    cluster_run_ms(10);
    uint64_t begun_us = cluster_now_us();
    assert_int_equal(cluster_put(owners[1], "k", "2"), TOYSTORE_OK);
    assert_in_range(cluster_now_us() - begun_us, 0, 2 * CLUSTER_WAY_US + 100);
    cluster_stop();
}

/* Of five owners three must have it: the leader and the asker are two. */
static bool two_of_five_are_not_enough(void)
{
    cluster_copies(5);
    cluster_start(5);
    cluster_copies(0);
    cluster_owners("k", owners);
    assert_int_equal(cluster_put(owners[1], "k", "1"), TOYSTORE_OK);
    cluster_run_ms(10); /* all have it */
    for (unsigned i = 2; i < 5; i++)
        cluster_pause(owners[i]);
    struct toystore_request put = put_request_of("k", "2");
    put.strict = true;
    bool early = is_answered(&put);
    for (unsigned i = 2; i < 5; i++)
        cluster_continue(owners[i]);
    finish();
    return !early;
}

/* The leader syncs its copy while the others sync theirs. */
static bool a_durable_put_waits_for_two_disks(void)
{
    cluster_start(3);
    cluster_owners("k", owners);
    assert_int_equal(cluster_put(owners[1], "k", "1"), TOYSTORE_OK);
    cluster_disk(owners[0], 1000);
    cluster_disk(owners[2], 1000);
    struct toystore_request put = put_request_of("k", "2");
    put.durable = true;
    bool early = is_answered(&put);
    finish();
    return !early;
}

/* It leads nothing that the others can lead, and nobody waits for it. */
static void far_one_among(unsigned way_us)
{
    enum { FAR_US = 25000, WAYS = 10 };
    char key[16];
    cluster_start(3);
    cluster_delay(way_us);
    cluster_far(2, FAR_US);
    unsigned client = cluster_join_client();
    cluster_run_ms(20000);
    for (unsigned i = 0; i < 40; i++) {
        snprintf(key, sizeof key, "k%u", i);
        uint64_t begun_us = cluster_now_us();
        assert_int_equal(cluster_put(client, key, "1"), TOYSTORE_OK);
        assert_true(shows(cluster_get(client, key), "1"));
        assert_in_range(cluster_now_us() - begun_us, 0, WAYS * way_us);
    }
    cluster_stop();
}

static void a_node_that_is_far_slows_nobody(void **state)
{
    (void)state;
    far_one_among(500);
    far_one_among(2500); /* none of them is near */
}

int main(void)
{
    const struct CMUnitTest tests[] = {RULE_TEST(two_of_five_are_not_enough, told_alone),
                                       RULE_TEST(a_durable_put_waits_for_two_disks, told_unsynced),

                                       cmocka_unit_test(an_owner_is_done_with_its_own_accept),
                                       cmocka_unit_test(a_node_that_is_far_slows_nobody)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
