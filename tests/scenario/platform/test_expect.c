/* --expect: empty nodes create exactly one cluster, whatever is started, lost or wiped when. */
#include "../rule.h"

#include <stdio.h>

enum { NODES_MAX = 15, FAULTY_MAX = 6, SEEDS = 150, FAULTS = 25, ALL = (1 << NODES_MAX) - 1 };

static struct {
    unsigned count, seeds[NODES_MAX], expect[NODES_MAX]; /* seeds: a bit for each node */
    bool up[NODES_MAX];
    unsigned older; /* a bit for each node that supports only protocol version 5 */
    uint64_t random_seed;
} plan;

static void configure(unsigned node, struct core_config *config)
{
    config->expect = plan.expect[node];
    config->random_seed = ++plan.random_seed;
    config->protocol = plan.older >> node & 1 ? 5 : 0;
    config->seed_count = 0;
    /* Each node lists them in another order, and a node that lists itself asks itself. */
    for (unsigned i = 0; i < plan.count; i++) {
        unsigned seed = (i + node) % plan.count;
        if (plan.seeds[node] >> seed & 1)
            snprintf(config->seeds[config->seed_count++], sizeof config->seeds[0], "%u", seed);
    }
}

static void prepare(unsigned count, unsigned seeds, unsigned expect)
{
    plan.count = count;
    plan.older = 0;
    for (unsigned i = 0; i < count; i++) {
        plan.seeds[i] = seeds;
        plan.expect[i] = expect;
    }
    cluster_configure(configure);
    cluster_start(0);
}

static void kill_node(unsigned node)
{
    cluster_kill(node);
    plan.up[node] = false;
}

static void start_node(unsigned node)
{
    cluster_restart(node);
    plan.up[node] = true;
}

/* Starts the nodes whose bits are set. */
static void begin(unsigned nodes)
{
    for (unsigned i = 0; i < plan.count; i++) {
        plan.up[cluster_begin()] = true;
        if ((nodes >> i & 1) == 0)
            kill_node(i);
    }
}

/* Returns the number of running nodes that are in a cluster; it must be the same for all. */
static unsigned members(uint8_t ret_id[CLUSTER_ID_SIZE])
{
    const struct layout *first = NULL;
    unsigned count = 0;
    for (unsigned i = 0; i < plan.count; i++) {
        const struct layout *layout = plan.up[i] ? view_newest(cluster_core(i)) : NULL;
        if (layout == NULL)
            continue;
        first = first == NULL ? layout : first;
        assert_memory_equal(layout->cluster, first->cluster, CLUSTER_ID_SIZE);
        count++;
    }
    if (first != NULL && ret_id != NULL)
        memcpy(ret_id, first->cluster, CLUSTER_ID_SIZE);
    return count;
}

static void run_until_all_are_members(void)
{
    for (unsigned ms = 0; members(NULL) < plan.count; ms += 50) {
        assert_true(ms < 30000);
        cluster_run_ms(50);
    }
}

static void expect_waiting(unsigned node, const char *words)
{
    cluster_logged(node, words);
    cluster_run_ms(12000);
    assert_true(cluster_logged(node, words) > 0);
    assert_int_equal(members(NULL), 0);
}

static void a_silent_seed_means_waiting(void **state)
{
    (void)state;
    prepare(4, 0x7, 3);
    begin(0xb);
    expect_waiting(0, "seed 2 does not answer");
    start_node(2);
    run_until_all_are_members();
}

static void nodes_that_are_no_seeds_count(void **state)
{
    (void)state;
    prepare(4, 0x1, 4);
    begin(0x7);
    expect_waiting(0, "3 of 4 nodes have answered");
    start_node(3);
    run_until_all_are_members();
}

static void each_node_may_list_only_the_others(void **state)
{
    (void)state;
    prepare(3, 0, 3);
    for (unsigned i = 0; i < 3; i++)
        plan.seeds[i] = 0x7 & ~(1u << i);
    begin(ALL);
    run_until_all_are_members();
}

static void seeds_that_disagree_create_nothing(void **state)
{
    (void)state;
    prepare(3, 0x2, 2);
    plan.seeds[1] = 0x5; /* 0 and 2 could each create a cluster with 1 */
    begin(ALL);
    expect_waiting(0, "if they all list each other");
}

static void a_seed_without_expect_is_named(void **state)
{
    (void)state;
    prepare(2, 0x3, 2);
    plan.expect[1] = 0;
    begin(ALL);
    expect_waiting(0, "seed 1 was started without --expect");
}

/* Two of three are enough for N, but the third seed has the cluster. */
static void wiped_nodes_wait_for_the_old_cluster(void **state)
{
    (void)state;
    uint8_t before[CLUSTER_ID_SIZE], after[CLUSTER_ID_SIZE];
    prepare(3, 0x7, 2);
    begin(ALL);
    run_until_all_are_members();
    cluster_run_ms(2000);
    members(before);
    for (unsigned i = 0; i < 3; i++)
        kill_node(i);
    for (unsigned i = 0; i < 2; i++) {
        cluster_wipe(i);
        start_node(i);
    }
    expect_waiting(0, "seed 2 does not answer");
    start_node(2);
    cluster_run_ms(10000);
    assert_true(members(after) >= 1);
    assert_memory_equal(before, after, CLUSTER_ID_SIZE);
}

static void older_nodes_become_members(void **state)
{
    (void)state;
    for (unsigned older = 0; older < 4; older++) { /* the last one is no seed */
        plan.random_seed =
            0; /* the same ids each time, so that the older seed is not always the lowest */
        prepare(4, 0x7, 4);
        plan.older = 1U << older;
        begin(ALL);
        run_until_all_are_members();
        cluster_run_ms(10000);
        for (unsigned i = 0; i < plan.count; i++)
            assert_int_equal(core_protocol(cluster_core(i)), 5);
        cluster_stop();
    }
}

/* It accepts connections, so only the time tells it from a slow seed. */
static void a_hanging_seed_is_named(void **state)
{
    (void)state;
    prepare(3, 0x7, 3);
    begin(ALL);
    cluster_pause(2);
    cluster_run_ms(12000);
    expect_waiting(0, "seed 2 does not answer");
    cluster_continue(2);
    run_until_all_are_members();
}

/* Returns the time until one of the nodes has created the cluster, or `limit_ms`. */
static unsigned measure_forming_ms(unsigned limit_ms)
{
    unsigned ms = 0;
    for (; ms < limit_ms && members(NULL) == 0; ms += 100)
        cluster_run_ms(100);
    return ms;
}

/* 4 % of the messages are up to 4 s late. */
static bool slow_messages_only_delay(void)
{
    enum { RUNS = 5, LIMIT_MS = 40000 };
    static const struct {
        unsigned nodes, seeds;
    } sizes[] = {{3, 3}, {7, 7}, {15, 15}, {15, 3}};
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        unsigned nodes = sizes[i].nodes, total_ms = 0, slowest_ms = 0;
        for (uint64_t run = 1; run <= RUNS; run++) {
            plan.random_seed = run << 32;
            prepare(nodes, (1U << sizes[i].seeds) - 1, nodes);
            cluster_delay(20000);
            cluster_spikes(4, 4000, run);
            begin(ALL);
            cluster_logged((unsigned)run % nodes, "does not answer at");
            unsigned ms = measure_forming_ms(LIMIT_MS);
            if (ms == LIMIT_MS || cluster_logged((unsigned)run % nodes, "does not answer at") > 0)
                return false;
            total_ms += ms;
            slowest_ms = ms > slowest_ms ? ms : slowest_ms;
            if (run == 1)
                run_until_all_are_members();
            cluster_stop();
        }
        print_message("%u nodes, %u seeds: created after %u ms on average, %u ms at most\n", nodes,
                      sizes[i].seeds, total_ms / RUNS, slowest_ms);
    }
    return true;
}

static void inject_fault(struct prng *prng)
{
    unsigned node = (unsigned)prng_below(prng, plan.count);
    unsigned other = (unsigned)prng_below(prng, plan.count);
    uint64_t fault = prng_below(prng, 8);
    if (!plan.up[node]) {
        start_node(node);
    } else if (fault <= 1) {
        /* The only disk that knows of a cluster is not wiped: no rule could cover that. */
        bool wipes = fault == 1 && members(NULL) == 0 && view_layout(cluster_core(node), 1) == NULL;
        kill_node(node);
        if (wipes)
            cluster_wipe(node);
        start_node(node);
    } else if (fault == 2 && node != other) {
        cluster_cut(node, other);
    } else if (fault == 3) {
        cluster_slow(METHOD_EMPTY, node, other, (unsigned)prng_below(prng, 2500));
    } else if (fault == 4) {
        cluster_lose(METHOD_EXCHANGE, prng_chance(prng, 1, 2)); /* the poll is all they know */
    } else {
        cluster_heal();
    }
}

static void faults_never_give_two_clusters(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng;
        prng_seed(&prng, seed);
        unsigned count = 2 + (unsigned)prng_below(&prng, FAULTY_MAX - 1);
        plan.random_seed = seed << 32;
        prepare(count, 1 + (unsigned)prng_below(&prng, (1u << count) - 1),
                1 + (unsigned)prng_below(&prng, count));
        cluster_lose(METHOD_EXCHANGE, seed % 2 == 0);
        bool is_slow = seed % 3 == 0; /* so that faults hit repeated questions */
        cluster_spikes(is_slow ? 15 : 0, 4000, seed);
        begin(prng_chance(&prng, 1, 2) ? ALL : (unsigned)prng_next(&prng));
        for (int i = 0; i < FAULTS; i++) {
            inject_fault(&prng);
            cluster_run_ms((unsigned)prng_below(&prng, is_slow ? 1500 : 150));
            members(NULL);
        }
        cluster_heal();
        cluster_spikes(0, 0, 0);
        cluster_slow(METHOD_EMPTY, 0, 0, 0);
        cluster_lose(METHOD_EXCHANGE, false);
        for (unsigned i = 0; i < count; i++)
            if (!plan.up[i])
                start_node(i);
        run_until_all_are_members();
        if (seed < SEEDS)
            cluster_stop();
    }
}

static int teardown(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

#define TEST(name) cmocka_unit_test_teardown(name, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_silent_seed_means_waiting),
        TEST(nodes_that_are_no_seeds_count),
        TEST(each_node_may_list_only_the_others),
        TEST(seeds_that_disagree_create_nothing),
        TEST(a_seed_without_expect_is_named),
        TEST(wiped_nodes_wait_for_the_old_cluster),
        TEST(faults_never_give_two_clusters),
        TEST(a_hanging_seed_is_named),
        TEST(older_nodes_become_members),
        RULE_TEST(slow_messages_only_delay, expect_asks_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
