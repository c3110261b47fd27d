/* A rebalance of many partitions costs a few round trips and syncs, not some for each partition. */
#include "chunk_load.h"

#include <stdio.h>

enum { PARTITIONS = 1024, KEYS = 5000, LIMIT_MS = 600000 };

struct machine {
    unsigned delay_us, sync_ms;
};

static void default_intervals(unsigned node, struct core_config *config)
{
    (void)node;
    config->handoff_interval_ms = config->probe_interval_ms = 1000;
}

static void start_with_keys(unsigned nodes, const struct machine *machine)
{
    cluster_configure(default_intervals);
    cluster_partitions(PARTITIONS);
    cluster_start(nodes);
    chunk_load_run(0, TOYSTORE_STORE, KEYS / 2, 64);
    for (unsigned i = 0; i < KEYS / 2; i++) {
        char key[20];
        snprintf(key, sizeof key, "k%u", i);
        assert_int_equal(cluster_put(0, key, "value"), TOYSTORE_OK);
    }
    cluster_run_ms(5000);
    cluster_delay(machine->delay_us);
    for (unsigned i = 0; i < CLUSTER_MAX; i++)
        cluster_disk(i, machine->sync_ms);
}

static uint64_t run_until_says(unsigned node, const char *words)
{
    uint64_t begun_us = cluster_now_us();
    while (!cluster_says(node, "status", words)) {
        assert_in_range(cluster_now_us() - begun_us, 0, 1000ULL * LIMIT_MS);
        cluster_run_ms(200);
    }
    return (cluster_now_us() - begun_us) / 1000;
}

/* A round trip for each partition would take 40 s on the first machine, and a sync for each 300 s
 * on the second. */
static const struct {
    struct machine machine;
    uint64_t limit_ms;
} cases[] = {
    {{.delay_us = 20000, .sync_ms = 1}, 6000},
    {{.delay_us = CLUSTER_WAY_US, .sync_ms = 300}, 10000},
};

static void a_node_leaves_quickly(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        start_with_keys(4, &cases[i].machine);
        assert_int_equal(cluster_change(3, "leave", 0, false, false), TOYSTORE_OK);
        uint64_t took_ms = run_until_says(3, "\"place\": \"left\"");
        print_message("leave: %llu ms\n", (unsigned long long)took_ms);
        assert_in_range(took_ms, 0, cases[i].limit_ms);
        for (unsigned node = 0; node < 3; node++)
            assert_true(cluster_says(node, "status", "\"keys\": 50"));
        cluster_stop();
    }
}

static void a_dead_node_is_replaced_quickly(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        start_with_keys(3, &cases[i].machine);
        node_id dead = cluster_id(2);
        cluster_kill(2);
        cluster_run_ms(15000);
        uint64_t begun_us = cluster_now_us();
        unsigned fresh = cluster_begin();
        run_until_says(0, "\"layout_members\": 4");
        while (cluster_change(0, "remove", dead, true, false) == TOYSTORE_BUSY)
            cluster_run_ms(200);
        run_until_says(fresh, "\"layout_members\": 3, \"live_layouts\": 1");
        run_until_says(fresh, "\"partitions_held\": 1024");
        uint64_t took_ms = (cluster_now_us() - begun_us) / 1000;
        print_message("replace: %llu ms\n", (unsigned long long)took_ms);
        assert_in_range(took_ms, 0, 2 * cases[i].limit_ms);
        assert_true(cluster_says(fresh, "status", "\"keys\": 50"));
        cluster_stop();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_leaves_quickly),
        cmocka_unit_test(a_dead_node_is_replaced_quickly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
