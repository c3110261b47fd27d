/* Disks that need seconds for a sync. Who waits for one waits as long as the caller does: a second
 * try would only be another commit, and wait for the next sync. */
#include "cluster.h"

#include "core/coord/lead.h"
#include "core/rpc/rpc.h"
#include "rules/key.h"

#define CHUNK                                                                                      \
    ".toystore/chunks/000000000000000000000000000000000000000000000001/"                           \
    "000000000000000000000000-0000000000000001"
#define DURABLE_KEY KEY_SESSIONS "test"

enum { SYNC_MS = 3000, CALLER_MS = 25000, AT_ONCE_US = 100000, REPAIRS = 3 };

static void slow_down(unsigned nodes, unsigned ms)
{
    for (unsigned i = 0; i < nodes; i++)
        cluster_disk(i, ms);
}

static struct toystore_request durable_put(const char *key, const char *value)
{
    struct toystore_request put = put_request_of(key, value);
    put.durable = true;
    put.deadline_ms = CALLER_MS;
    return put;
}

static struct toystore_request durable_chunk(const char *value)
{
    return (struct toystore_request){.type = TOYSTORE_STORE,
                                     .key = bytes_text(CHUNK),
                                     .value = bytes_text(value),
                                     .durable = true,
                                     .deadline_ms = CALLER_MS};
}

static enum toystore_status sync_key(unsigned node, const char *key)
{
    struct toystore_bytes keys[] = {bytes_text(key)};
    struct toystore_request sync = {.type = TOYSTORE_SYNC,
                                    .key = keys[0],
                                    .keys = keys,
                                    .key_count = 1,
                                    .deadline_ms = CALLER_MS};
    return cluster_call(node, &sync)->status;
}

/* Two syncs: the one that runs, and the one that it waits for. */
static void each_request_is_made_once(void **state)
{
    (void)state;
    for (unsigned nodes = 1; nodes <= 3; nodes += 2) {
        cluster_start(nodes);
        assert_int_equal(cluster_put(0, "k", "0"), TOYSTORE_OK);
        slow_down(nodes, SYNC_MS);
        for (unsigned i = 0; i < 3; i++) {
            struct toystore_request put = durable_put("k", "1"), chunk = durable_chunk("bytes");
            uint64_t begun_us = cluster_now_us();
            cluster_sent(METHOD_FORWARD);
            cluster_sent(METHOD_PREPARE);
            assert_int_equal(cluster_call(i % nodes, &put)->status, TOYSTORE_OK);
            assert_in_range(cluster_sent(METHOD_FORWARD), 0, 1);
            assert_int_equal(cluster_sent(METHOD_PREPARE), 0);
            assert_int_equal(cluster_call(i % nodes, &chunk)->status, TOYSTORE_OK);
            assert_int_equal(sync_key(i % nodes, "k"), TOYSTORE_OK);
            assert_in_range(cluster_now_us() - begun_us, 0, 6 * 1000 * SYNC_MS + AT_ONCE_US);
        }
        cluster_stop();
    }
}

/* Whichever of them it is, the one that leads included. */
static void one_slow_disk_of_three_delays_nobody(void **state)
{
    (void)state;
    for (unsigned slow = 0; slow < 3; slow++) {
        cluster_start(3);
        assert_int_equal(cluster_put(0, "k", "0"), TOYSTORE_OK);
        cluster_disk(slow, 600000);
        for (unsigned i = 0; i < 6; i++) {
            struct toystore_request put = durable_put("k", i % 2 ? "1" : "2");
            struct toystore_request chunk = durable_chunk("bytes");
            uint64_t begun_us = cluster_now_us();
            assert_int_equal(cluster_call(i % 3, &put)->status, TOYSTORE_OK);
            assert_int_equal(cluster_call(i % 3, &chunk)->status, TOYSTORE_OK);
            assert_int_equal(sync_key(i % 3, "k"), TOYSTORE_OK);
            assert_int_equal(cluster_put(i % 3, "k", "3"), TOYSTORE_OK);
            assert_true(shows(cluster_get(i % 3, "k"), "3"));
            assert_in_range(cluster_now_us() - begun_us, 0, AT_ONCE_US);
        }
        cluster_stop();
    }
}

/* One disk hangs, and the third owner comes back while everybody waits for it. */
static void who_comes_back_is_asked_again(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    struct toystore_request requests[] = {durable_put("k", "1"), durable_chunk("bytes")};
    for (unsigned i = 0; i < 2; i++) {
        cluster_start(3);
        assert_int_equal(cluster_put(0, "k", "0"), TOYSTORE_OK);
        cluster_owners("k", owners);
        cluster_disk(owners[1], 600000);
        cluster_kill(owners[2]);
        cluster_ask(owners[0], &requests[i]);
        cluster_run_ms(4000);
        cluster_restart(owners[2]);
        uint64_t begun_us = cluster_now_us();
        assert_int_equal(cluster_answer()->status, TOYSTORE_OK);
        assert_in_range(cluster_now_us() - begun_us, 0, 5000000);
        cluster_stop();
    }
}

/* What goes on in the background: a layout is agreed on, partitions are taken, given up and led,
 * and deleted keys are collected. */
static void members_come_and_go(void **state)
{
    (void)state;
    struct entry entry;
    struct record record;
    struct toystore_request put = put_request_of("gone", "1");
    cluster_start(2);
    slow_down(3, SYNC_MS);
    unsigned third = cluster_join();
    assert_int_equal(cluster_call(third, &put)->status, TOYSTORE_OK);
    put.change = TOYSTORE_DELETE;
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
    for (unsigned i = 0; i < 3; i++)
        cluster_core(i)->config.collect_min = 1;
    cluster_run_ms(60000);
    assert_false(cluster_stored(0, "gone", &entry, &record));
    cluster_sent(METHOD_PREPARE);
    assert_int_equal(cluster_put(third, "k", "1"), TOYSTORE_OK);
    assert_int_equal(cluster_sent(METHOD_PREPARE), 0);
    assert_int_equal(cluster_change(third, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(120000);
    assert_true(cluster_says(0, "status", "\"layout_members\": 2"));
    assert_true(cluster_says(0, "status", "\"live_layouts\": 1"));
    cluster_stop();
}

static struct ballot stored_ballot(unsigned node)
{
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(node, DURABLE_KEY, &entry, &record));
    return record.reg.ballot;
}

static struct {
    struct ballot seen;
    unsigned pending;
    bool is_answered;
} repair;

static void repair_on_answer(struct core *core, uint64_t handle, uint64_t index,
                             const struct rpc_answer *answer)
{
    (void)core;
    (void)handle;
    (void)index;
    struct replica_reply reply;
    assert_int_equal(answer->status, TOYSTORE_OK);
    assert_true(replica_reply_decode(answer->result, &reply));
    assert_int_equal(reply.status, TOYSTORE_OK);
    assert_true(reply.settled && reply.record.size > 0);
    repair.is_answered = --repair.pending == 0;
}

static void repair_send(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    (void)resume;
    struct slice key = slice_str(DURABLE_KEY);
    struct view view = view_of(core, view_partition_of(core, key));
    rpc_call(core, core->id, METHOD_REPAIR,
             RPC_PARAMS(repair_request, {.view = view, .key = key, .seen = repair.seen}), CALLER_MS,
             repair_on_answer, 0, 0);
}

/* Asks a node to settle the key, as several gets do that have seen this ballot. */
static void request_repair(unsigned node, struct ballot seen)
{
    repair.seen = seen;
    repair.pending = REPAIRS;
    repair.is_answered = false;
    for (unsigned i = 0; i < REPAIRS; i++)
        cluster_resume(node, resume_to(repair_send, 0, 0));
    cluster_run_until(&repair.is_answered, CALLER_MS);
    cluster_run_ms(2 * SYNC_MS);
}

/* Another accept would make the replicas differ during its syncs, and cause further requests. */
static void a_chosen_durable_key_is_not_accepted_again(void **state)
{
    (void)state;
    unsigned owners[CLUSTER_MAX];
    cluster_start(3);
    assert_int_equal(cluster_put(0, DURABLE_KEY, "0"), TOYSTORE_OK);
    cluster_run_ms(1000);
    slow_down(3, SYNC_MS);
    cluster_owners(DURABLE_KEY, owners);
    struct ballot chosen = stored_ballot(owners[1]);

    cluster_sent(METHOD_PREPARE);
    request_repair(owners[1], chosen);
    assert_in_range(cluster_sent(METHOD_PREPARE), 1, 2); /* one round */
    struct ballot now = stored_ballot(owners[1]);
    assert_int_equal(ballot_compare(&now, &chosen), 0);

    /* A later register that the get has seen may yet be chosen, unless a round overtakes it. */
    struct ballot later = chosen;
    later.turn++;
    request_repair(owners[1], later);
    now = stored_ballot(owners[1]);
    assert_true(ballot_compare(&now, &later) > 0);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_request_is_made_once),
        cmocka_unit_test(one_slow_disk_of_three_delays_nobody),
        cmocka_unit_test(who_comes_back_is_asked_again),
        cmocka_unit_test(members_come_and_go),
        cmocka_unit_test(a_chosen_durable_key_is_not_accepted_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
