/* What a former replica still has of a key must count neither as an acceptance
 * (protocol/rebalancing.md#why-a-catch-up-reads-every-key) nor as a lost file
 * (protocol/checks.md#suspects-and-findings). */
#include "../cluster.h"

#include "core/check/check.h"
#include "rules/loss_list.h"

#define KEY "k"

enum { NODES = 4, REPLY_DELAY_MS = 4500 };

static bool has_register(unsigned node, struct record *ret)
{
    struct entry entry;
    return cluster_stored(node, KEY, &entry, ret) && ret->has_register;
}

static void accept_alone(unsigned node)
{
    struct toystore_request put = put_request_of(KEY, "unchosen");
    struct record record;
    put.strict = 1;
    cluster_lose(METHOD_PUT, true);
    cluster_ask(node, &put);
    for (unsigned ms = 0; !has_register(node, &record); ms++) {
        assert_true(ms < 10000);
        cluster_run_ms(1);
    }
    cluster_kill(node);
    cluster_lose(METHOD_PUT, false);
    cluster_lose(METHOD_LEAD, true); /* a new leader would settle the key */
    cluster_lose(METHOD_TRANSFER, true);
    cluster_lose_comparing(true);
    cluster_restart(node);
    cluster_run_ms(3000); /* it serves nothing until its leases have ended */
    cluster_lose_comparing(false);
}

static void delay_next_fetch_reply(unsigned from)
{
    cluster_sent(METHOD_FETCH);
    for (unsigned ms = 0; cluster_sent(METHOD_FETCH) == 0; ms++) {
        assert_true(ms < 30000);
        cluster_run_ms(1);
    }
    cluster_far(from, 1000 * REPLY_DELAY_MS);
    cluster_run_ms(2);
    cluster_far(from, 0);
}

static void a_late_reply_to_anti_entropy_is_not_stored(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    struct record record;
    cluster_partitions(1);
    cluster_start(NODES);
    cluster_owners(KEY, owners);
    uint32_t layout = view_newest(cluster_core(0))->number;
    cluster_delay(1500); /* so that a request is still on its way after 1 ms */
    accept_alone(owners[0]);
    delay_next_fetch_reply(owners[0]);
    assert_int_equal(cluster_change(owners[0], "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(REPLY_DELAY_MS - 1000);
    for (unsigned i = 1; i < 3; i++) {
        assert_int_equal(view_oldest(cluster_core(owners[i]))->number, layout + 1);
        assert_false(has_register(owners[i], &record));
    }
    cluster_run_ms(2000);
    for (unsigned i = 1; i < 3; i++)
        assert_false(has_register(owners[i], &record));
    cluster_stop();
}

static uint64_t lost_by_check(void)
{
    const struct check_result *result = NULL;
    uint64_t id = check_begin(cluster_core(0), slice_of(NULL, 0), slice_of(NULL, 0));
    for (unsigned s = 0; result == NULL; s++) {
        assert_true(s < 60);
        cluster_run_ms(1000);
        result = check_result(cluster_core(0), id);
    }
    assert_int_equal(result->summary.problem.size, 0);
    uint64_t lost = result->summary.lost;
    check_end(cluster_core(0), id);
    return lost;
}

/* A promise without a register is in no Merkle tree, and so stays when its partition moves. */
static void a_corrupt_record_is_a_loss_only_on_a_replica(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    cluster_start(NODES);
    cluster_owners(KEY, owners);
    cluster_corrupt(0 + 1 + 2 + 3 - owners[0] - owners[1] - owners[2], KEY);
    assert_int_equal(lost_by_check(), 0);
    for (unsigned i = 0; i < 3; i++)
        cluster_corrupt(owners[i], KEY);
    assert_int_equal(lost_by_check(), 1);
    cluster_stop();
}

/* The node is removed while it is down, and returns to hand over a corrupt copy. */
static bool records_loss_after_handover(bool is_only_copy)
{
    struct toystore_request put = put_request_of(KEY, "value");
    unsigned owners[CLUSTER_MAX];
    struct entry entry;
    struct record record;
    cluster_start(NODES);
    cluster_owners(KEY, owners);
    node_id id = cluster_id(owners[0]);
    cluster_lose(METHOD_PUT, is_only_copy);
    cluster_ask(owners[0], &put);
    cluster_run_ms(10);
    assert_true(has_register(owners[0], &record));
    cluster_kill(owners[0]);
    cluster_lose(METHOD_PUT, false);
    cluster_run_ms(20000);
    assert_int_equal(cluster_change(owners[1], "remove", id, false, false), TOYSTORE_OK);
    cluster_run_ms(20000);
    cluster_corrupt(owners[0], KEY);
    cluster_restart(owners[0]);
    cluster_run_ms(60000);
    assert_false(cluster_stored(owners[0], KEY, &entry, &record));
    bool has_loss = cluster_get(owners[1], KEY_LOSSES)->status == TOYSTORE_OK;
    cluster_stop();
    return has_loss;
}

static void a_corrupt_copy_that_no_replica_has_is_dropped_as_a_loss(void **state)
{
    (void)state;
    assert_true(records_loss_after_handover(true));
    assert_false(records_loss_after_handover(false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_reply_to_anti_entropy_is_not_stored),
        cmocka_unit_test(a_corrupt_record_is_a_loss_only_on_a_replica),
        cmocka_unit_test(a_corrupt_copy_that_no_replica_has_is_dropped_as_a_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
