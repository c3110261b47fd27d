/* Anti-entropy (protocol/anti-entropy.md#comparing-roots) sends a few requests per tick, however
 * many partitions change, and still finds a difference within two ticks. */
#include "../rule.h"

#include "core/repair/entropy_priv.h"
#include "core/replica/tree.h"

#include <stdio.h>

enum { TICK_MS = 1000, PARTITIONS = 1024, TICKS = 5, PUTS_PER_TICK = 200 };

static void default_tick(unsigned node, struct core_config *config)
{
    (void)node;
    config->handoff_interval_ms = TICK_MS;
}

static void start(unsigned partitions)
{
    cluster_configure(default_tick);
    cluster_partitions(partitions);
    cluster_start(3);
    cluster_run_ms(3 * TICK_MS);
}

static unsigned requests_sent(void)
{
    return cluster_sent(METHOD_ROOTS) + cluster_sent(METHOD_COMPARE) + cluster_sent(METHOD_TREE) +
           cluster_sent(METHOD_FETCH);
}

/* Returns the anti-entropy requests during a steady stream of puts, and three ticks after it. */
static unsigned requests_for_puts(void)
{
    char key[16];
    requests_sent();
    for (unsigned i = 0; i < TICKS * PUTS_PER_TICK; i++) {
        snprintf(key, sizeof key, "k%u", i);
        assert_int_equal(cluster_put(i % 3, key, "value"), TOYSTORE_OK);
        cluster_run_ms(TICK_MS / PUTS_PER_TICK - 1);
    }
    cluster_run_ms(3 * TICK_MS);
    return requests_sent();
}

static void a_thousand_puts_cost_a_few_requests(void **state)
{
    (void)state;
    start(PARTITIONS);
    unsigned requests = requests_for_puts();
    print_message("%u requests\n", requests);
    assert_in_range(requests, 3, (TICKS + 3) * 3 * 2 + 6);
    for (uint32_t partition = 0; partition < PARTITIONS; partition++)
        for (unsigned node = 0; node < 3 && tree_key_count(cluster_core(0), partition) > 0; node++)
            assert_true(entropy_equal(cluster_core(node), partition, cluster_id((node + 1) % 3)));
    cluster_stop();
}

static void begin_repair(struct core *core, struct timer *timer)
{
    (void)timer;
    struct entropy_progress progress;
    entropy_ask_all(core);
    entropy_progress(core, &progress);
    assert_int_equal(progress.left, 16);
}

static void a_repair_of_equal_replicas_needs_no_comparison(void **state)
{
    (void)state;
    struct entropy_progress progress;
    start(16);
    assert_int_equal(cluster_put(0, "key", "value"), TOYSTORE_OK);
    cluster_run_ms(3 * TICK_MS);
    requests_sent();
    static struct timer timer;
    timer_set(cluster_core(0), &timer, cluster_now_us(), begin_repair);
    cluster_run_ms(TICK_MS);
    entropy_progress(cluster_core(0), &progress);
    assert_int_equal(progress.left, 0);
    assert_int_equal(cluster_sent(METHOD_COMPARE), 0);
    assert_in_range(cluster_sent(METHOD_ROOTS), 2, 8);
    cluster_stop();
}

static void an_older_member_is_asked_partition_by_partition(void **state)
{
    (void)state;
    cluster_speak(PROTOCOL_ROOTS - 1);
    start(16);
    cluster_speak(0);
    assert_int_equal(cluster_put(0, "key", "value"), TOYSTORE_OK);
    cluster_run_ms(3 * TICK_MS);
    assert_int_equal(cluster_sent(METHOD_ROOTS), 0);
    assert_in_range(cluster_sent(METHOD_COMPARE), 6, UINT32_MAX);
    cluster_stop();
}

/* The leader dies before it has stored a hint, so only anti-entropy between the other two replicas
 * can bring the put to the one that missed it. */
static bool a_missed_put_arrives_within(unsigned ms)
{
    unsigned owners[CLUSTER_MAX];
    struct entry entry;
    struct record record;
    cluster_lose(METHOD_LEAD, true); /* a new leader would compare, too */
    cluster_owners("key", owners);
    cluster_slow(METHOD_PUT, owners[0], owners[2], 600000);
    assert_int_equal(cluster_put(owners[0], "key", "value"), TOYSTORE_OK);
    cluster_kill(owners[0]);
    cluster_slow(METHOD_PUT, owners[0], owners[2], 0);
    assert_false(cluster_stored(owners[2], "key", &entry, &record));
    cluster_run_ms(ms);
    return cluster_stored(owners[2], "key", &entry, &record) && record.has_register;
}

/* One tick sees the change, and the next one that the partition is quiet. */
static bool a_difference_is_found_within_two_ticks(void)
{
    start(16);
    return a_missed_put_arrives_within(2 * TICK_MS + 500);
}

static void a_failed_probe_leads_to_a_comparison(void **state)
{
    (void)state;
    start(16);
    cluster_lose(METHOD_ROOTS, true);
    assert_true(a_missed_put_arrives_within(3 * TICK_MS + TELL_TIMEOUT_MS));
    cluster_stop();
}

/* On a slow machine, such comparisons would cause the next suspicion. */
static void a_refuted_suspicion_starts_no_comparison(void **state)
{
    (void)state;
    start(PARTITIONS);
    requests_sent();
    cluster_pause(2);
    cluster_logged(0, "is suspected");
    while (cluster_logged(0, "is suspected") == 0)
        cluster_run_ms(10);
    cluster_continue(2);
    cluster_run_ms(3 * TICK_MS);
    assert_int_equal(cluster_sent(METHOD_COMPARE), 0);
    cluster_stop();
}

static void a_quick_restart_starts_comparisons(void **state)
{
    (void)state;
    start(16);
    requests_sent();
    cluster_kill(2);
    cluster_restart(2);
    cluster_run_ms(3 * TICK_MS);
    assert_in_range(cluster_sent(METHOD_COMPARE), 2 * 16, UINT32_MAX);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_thousand_puts_cost_a_few_requests),
        cmocka_unit_test(a_repair_of_equal_replicas_needs_no_comparison),
        cmocka_unit_test(an_older_member_is_asked_partition_by_partition),
        RULE_TEST(a_difference_is_found_within_two_ticks, roots_unread),
        cmocka_unit_test(a_failed_probe_leads_to_a_comparison),
        cmocka_unit_test(a_refuted_suspicion_starts_no_comparison),
        cmocka_unit_test(a_quick_restart_starts_comparisons),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
