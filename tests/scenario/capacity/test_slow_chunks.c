/* Chunk reads and stores on disks with long queues: no request fails, and none is multiplied. */
#include "chunk_load.h"

enum { CHUNKS = 300, SEEK_MS = 21 };

/* The scrub would add loads of its own. */
static void without_scrub(unsigned node, struct core_config *config)
{
    (void)node;
    config->handoff_interval_ms = 3600000;
}

/* Returns a client of a new cluster that has the chunks. */
static unsigned start_with_chunks(unsigned nodes, unsigned chunks)
{
    cluster_configure(without_scrub);
    cluster_start(nodes);
    unsigned client = cluster_join_client();
    chunk_load_run(client, TOYSTORE_STORE, chunks, 16);
    cluster_run_ms(100);
    return client;
}

static void queued_reads_are_spread_and_not_repeated(void **state)
{
    (void)state;
    static const struct {
        unsigned seek_ms, at_once;
    } cases[] = {{SEEK_MS, 1}, {SEEK_MS, 64}, {SEEK_MS, CHUNKS}, {100, 1}, {100, 64}};
    for (size_t c = 0; c < ARRAY_COUNT(cases); c++) {
        unsigned client = start_with_chunks(3, CHUNKS), seeks = 0;
        for (unsigned i = 0; i < 3; i++)
            cluster_seek(i, cases[c].seek_ms);
        uint64_t took_ms = chunk_load_run(client, TOYSTORE_FETCH, CHUNKS, cases[c].at_once);
        for (unsigned i = 0; i < 3; i++)
            seeks += cluster_seeks(i);
        assert_in_range(seeks, CHUNKS, CHUNKS * 11 / 10);
        if (cases[c].at_once > 1)
            assert_in_range(took_ms, 0, CHUNKS * cases[c].seek_ms / 3 * 11 / 10);
        cluster_stop();
    }
}

/* The node still answers everything else, so it stays reachable. */
static void a_disk_that_hangs_delays_few_reads(void **state)
{
    (void)state;
    unsigned client = start_with_chunks(3, CHUNKS);
    cluster_seek(1, 60000);
    assert_in_range(chunk_load_run(client, TOYSTORE_FETCH, CHUNKS, 4), 0, 300);
    assert_in_range(cluster_seeks(1), 1, 8);
    cluster_stop();
}

static void a_read_is_hedged_to_one_further_replica(void **state)
{
    (void)state;
    unsigned client = start_with_chunks(3, 1), seeks = 0;
    for (unsigned i = 0; i < 3; i++)
        cluster_seek(i, 4000);
    assert_in_range(chunk_load_run(client, TOYSTORE_FETCH, 1, 1), 4000, 4100);
    for (unsigned i = 0; i < 3; i++)
        seeks += cluster_seeks(i);
    assert_int_equal(seeks, 2);
    cluster_stop();
}

static void frozen_replicas_do_not_count_as_hedges(void **state)
{
    (void)state;
    for (unsigned awake = 0; awake < 3; awake++) {
        unsigned client = start_with_chunks(3, 1);
        cluster_pause((awake + 1) % 3);
        cluster_pause((awake + 2) % 3);
        assert_in_range(chunk_load_run(client, TOYSTORE_FETCH, 1, 1), 0, 700);
        cluster_stop();
    }
}

static void wake(void *arg)
{
    (void)arg;
    cluster_continue(1);
}

/* A third of the reads wait for a node that gets no processor for half a second. */
static void a_short_stall_hedges_few_reads(void **state)
{
    (void)state;
    unsigned client = start_with_chunks(3, CHUNKS);
    cluster_pause(1);
    cluster_after(500000, wake, NULL);
    cluster_sent(METHOD_GET);
    chunk_load_run(client, TOYSTORE_FETCH, CHUNKS, CHUNKS);
    assert_in_range(cluster_sent(METHOD_GET), CHUNKS + 1, CHUNKS * 12 / 10);
    cluster_stop();
}

static void queued_stores_are_not_repeated(void **state)
{
    (void)state;
    cluster_configure(without_scrub);
    cluster_start(3);
    unsigned client = cluster_join_client();
    for (unsigned i = 0; i < 3; i++)
        cluster_seek(i, 100);
    cluster_sent(METHOD_TRANSFER);
    chunk_load_run(client, TOYSTORE_STORE, 100, 64);
    cluster_run_ms(2000);
    assert_int_equal(cluster_sent(METHOD_TRANSFER), 3 * 100);
    assert_int_equal(cluster_sent(METHOD_HINT_PUT), 0);
    cluster_stop();
}

/* Beyond the replicas, more nodes than an electorate has fallbacks. */
static void every_storage_node_is_asked_before_not_found(void **state)
{
    (void)state;
    enum { NODES = 21 };
    char key[PART_KEY_SIZE_MAX];
    unsigned client = start_with_chunks(NODES, 1);
    struct toystore_request fetch = chunk_request(TOYSTORE_FETCH, 1, key);
    cluster_run_ms(3000);
    cluster_sent(METHOD_GET);
    assert_int_equal(cluster_call(client, &fetch)->status, TOYSTORE_NOT_FOUND);
    assert_int_equal(cluster_sent(METHOD_GET), NODES);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(queued_reads_are_spread_and_not_repeated),
        cmocka_unit_test(a_disk_that_hangs_delays_few_reads),
        cmocka_unit_test(a_read_is_hedged_to_one_further_replica),
        cmocka_unit_test(frozen_replicas_do_not_count_as_hedges),
        cmocka_unit_test(a_short_stall_hedges_few_reads),
        cmocka_unit_test(queued_stores_are_not_repeated),
        cmocka_unit_test(every_storage_node_is_asked_before_not_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
