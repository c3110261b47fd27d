/* Recoveries and collections raise the epoch of a partition
 * (protocol/rebalancing.md#raising-the-epoch). */
#include "steps.h"

/* With one copy, the old replica recovers from a power cut while it hands the key over. The new
 * replica has been a replica before, and so notices the raised epoch. */
static bool a_catch_up_reads_the_old_layout_after_a_raise(void)
{
    cluster_copies(1);
    cluster_partitions(1);
    struct roles roles = start_cluster(2);
    unsigned old = roles.replicas[0], next = roles.fallbacks[0];
    assert_int_not_equal(view_partition(cluster_core(next), 0)->held.layout, 0);
    put_value(old, "value");
    cluster_lose_comparing(true);
    begin_decommission(old, next);
    cluster_run_ms(ARRIVE_MS);
    cluster_power_cut(old);
    cluster_restart(old);
    cluster_run_ms(DETECT_MS);
    assert_int_not_equal(view_of(cluster_core(next), 0).epoch, 0);
    cluster_lose_comparing(false);
    cluster_run_ms(6 * REPAIR_MS);
    assert_false(is_rebalancing(next));
    cluster_copies(0);
    return shows(quorum_get(next), "value");
}

static void five_copies(unsigned node, struct core_config *config)
{
    (void)node;
    config->replicas = 5;
    config->read_quorum = config->write_quorum = 3;
}

struct attempt {
    bool done;
    enum toystore_status status;
};

static void attempt_on_done(void *arg, const struct toystore_result *result)
{
    *(struct attempt *)arg = (struct attempt){true, result->status};
}

static void create(unsigned node, const char *value, struct attempt *attempt)
{
    struct toystore_request put = put_request_of(KEY, value);
    put.condition = TOYSTORE_IF_ABSENT;
    put.exclusive = true;
    cluster_submit(node, &put, attempt_on_done, attempt);
}

static bool has_promised(unsigned node)
{
    struct entry entry = {0};
    struct record record;
    cluster_stored(node, KEY, &entry, &record);
    return !ballot_none(&entry.promised);
}

static void delete_key(unsigned node, const char *key)
{
    struct toystore_request request = {
        .type = TOYSTORE_PUT, .key = bytes_text(key), .change = TOYSTORE_DELETE, .exclusive = true};
    assert_int_equal(cluster_call(node, &request)->status, TOYSTORE_OK);
}

/* Five replicas. The rival runs a round of its own, because it cannot forward to the leader. It has
 * the promise of `forgetful` at once, and that of `slow` after PROMISE_DELAY_MS. */
struct race {
    unsigned leader, rival, forgetful, slow, other;
    struct attempt first, second;
};

enum { PROMISE_DELAY_MS = REPLICA_TIMEOUT_MS - 100 };

static struct race race_start(void)
{
    cluster_partitions(16);
    cluster_configure(five_copies);
    struct roles roles = start_cluster(5);
    cluster_configure(NULL);
    const unsigned *ranks = roles.replicas;
    return (struct race){.leader = ranks[0],
                         .rival = ranks[1],
                         .forgetful = ranks[2],
                         .slow = ranks[3],
                         .other = ranks[4]};
}

/* Returns when the rival has the promise of `forgetful`. */
static void race_prepare(struct race *race)
{
    assert_true(leads_key(race->leader));
    cluster_lose(METHOD_FORWARD, true);
    cluster_lose(METHOD_TRANSFER, true);
    cluster_lose_where(METHOD_PREPARE, race->rival, race->leader, true);
    cluster_lose_where(METHOD_PREPARE, race->rival, race->other, true);
    cluster_slow(METHOD_PREPARE, race->rival, race->slow, PROMISE_DELAY_MS);
    cluster_lose_where(METHOD_PUT, race->leader, race->rival, true);
    cluster_lose_where(METHOD_PUT, race->leader, race->slow, true);
    create(race->rival, "second", &race->second);
    RUN_UNTIL(has_promised(race->rival));
    cluster_run_ms(ARRIVE_MS);
}

/* The leader creates the key too, for which it needs `forgetful` to accept below its promise. */
static bool race_has_one_winner(struct race *race)
{
    assert_false(race->second.done);
    create(race->leader, "first", &race->first);
    cluster_run_ms(REPAIR_MS);
    assert_true(race->first.done && race->second.done);
    assert_true(race->first.status == TOYSTORE_OK || race->second.status == TOYSTORE_OK);
    return race->first.status != race->second.status;
}

/* The promise is lost with a corrupt record, and the replica recovers before the round goes on. */
static bool a_lost_promise_makes_no_second_winner(void)
{
    struct race race = race_start();
    race_prepare(&race);
    assert_true(has_promised(race.forgetful));
    cluster_corrupt(race.forgetful, KEY);
    assert_int_equal(quorum_get(race.forgetful)->status, TOYSTORE_NOT_FOUND);
    cluster_run_ms(PROMISE_DELAY_MS - 200);
    assert_false(view_mute(cluster_core(race.forgetful), key_partition(race.forgetful)));
    assert_false(has_promised(race.forgetful));
    return race_has_one_winner(&race);
}

static bool has_collected(unsigned node)
{
    return view_partition(cluster_core(node), key_partition(node))->collected.layout != 0;
}

/* The replica learns of a collection only from the rival's prepare. It promises, and then drops the
 * key's tombstone. */
static bool a_collection_keeps_the_promises_of_its_era(void)
{
    cluster_keeps_past(false);
    struct race race = race_start();
    cluster_keeps_past(true);
    put_value(race.leader, "deleted");
    delete_key(race.leader, KEY);
    cluster_lose(METHOD_COLLECT, true);
    cluster_core(race.leader)->config.collect_min = 1;
    cluster_run_ms(REPAIR_MS);
    lose_repairs(true);
    cluster_lose(METHOD_COLLECT, false);
    cluster_slow(METHOD_COLLECT, race.leader, race.forgetful, ARRIVE_MS);
    cluster_sent(METHOD_COLLECT);
    RUN_UNTIL(cluster_sent(METHOD_COLLECT) > 0);
    cluster_lose_where(METHOD_COLLECT, race.leader, race.forgetful, true);
    cluster_run_ms(10 * ARRIVE_MS);
    assert_true(has_collected(race.rival) && !has_collected(race.forgetful));
    race_prepare(&race);
    assert_true(has_collected(race.forgetful));
    return race_has_one_winner(&race);
}

/* Two replicas report their trees to the collector, and then accept a delete. The third misses the
 * delete and reports the same tree. Only its newer era keeps that tombstone from being dropped. */
static bool a_delete_during_a_collection_stays(void)
{
    enum { DELAY_MS = 500 };
    struct entry entry;
    struct record record;
    cluster_partitions(1);
    cluster_keeps_past(false);
    struct roles roles = start_cluster(3);
    unsigned collector = roles.replicas[0], last = roles.replicas[2];
    put_value(collector, "deleted");
    assert_int_equal(cluster_put(collector, "garbage", "1"), TOYSTORE_OK);
    delete_key(collector, "garbage");
    cluster_slow(METHOD_COLLECT, collector, last, DELAY_MS);
    cluster_core(collector)->config.collect_min = 1;
    cluster_sent(METHOD_COLLECT);
    RUN_UNTIL(cluster_sent(METHOD_COLLECT) > 0);
    cluster_run_ms(ARRIVE_MS);
    lose_repairs(true);
    cluster_lose_where(METHOD_PUT, collector, last, true);
    delete_key(collector, KEY);
    cluster_core(collector)->config.collect_min = 100;
    cluster_run_ms(4 * DELAY_MS);
    assert_false(cluster_stored(collector, "garbage", &entry, &record));
    cluster_lose_where(METHOD_PUT, collector, last, false);
    cluster_keeps_past(true);
    return quorum_get(last)->status == TOYSTORE_NOT_FOUND;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_catch_up_reads_the_old_layout_after_a_raise, hold_from_own),
        RULE_TEST(a_lost_promise_makes_no_second_winner, raise_skipped),
        RULE_TEST(a_collection_keeps_the_promises_of_its_era, collect_promises),
        RULE_TEST(a_delete_during_a_collection_stays, collect_unraised),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
