/* Background work on a node with many keys: the scrub ends in time, and the sweep of orphaned
 * chunks does not read the keys of other sessions. */
#include "chunk_load.h"

#include "core/repair/entropy.h"
#include "core/retire/retire_priv.h"

enum { DAY_MS = 86400000 };

static void one_tick_a_day(unsigned node, struct core_config *config)
{
    (void)node;
    config->handoff_interval_ms = DAY_MS;
}

/* At the fixed rate of a small store, 32 keys a tick, these passes would take 94 and 938 days. */
static void a_scrub_ends_within_30_days(void **state)
{
    (void)state;
    for (unsigned keys = 3000; keys <= 30000; keys *= 10) {
        struct entropy_progress before, after;
        cluster_configure(one_tick_a_day);
        cluster_start(1);
        chunk_load_run(0, TOYSTORE_STORE, keys, 16);
        entropy_progress(cluster_core(0), &before);
        for (unsigned day = 0; day < 60; day++) {
            cluster_pause(0);
            cluster_run_ms(DAY_MS);
            cluster_continue(0);
            cluster_run_ms(200);
        }
        entropy_progress(cluster_core(0), &after);
        assert_int_equal(after.passes - before.passes, 2);
        assert_in_range(after.read - before.read, 2 * keys, 3 * keys);
        cluster_stop();
    }
    cluster_configure(NULL);
}

/* The orphans lie before, inside and behind the file that has all the other keys. */
static void a_sweep_skips_other_sessions(void **state)
{
    (void)state;
    for (unsigned keys = 500; keys <= 5000; keys *= 10) {
        cluster_start(1);
        chunk_load_run(0, TOYSTORE_STORE, keys, 16);
        unsigned client = cluster_join_client();
        for (unsigned i = 0; i < 6; i++) {
            char key[PART_KEY_SIZE_MAX];
            struct op_id file = {.sequence = i % 3}, orphan = core_op_new(cluster_core(client));
            struct toystore_request store = {
                .type = TOYSTORE_STORE,
                .key = key_part(key, i < 3 ? KEY_CHUNKS : KEY_PAGES, &file, &orphan),
                .value = bytes_text("bytes")};
            assert_int_equal(cluster_call(client, &store)->status, TOYSTORE_OK);
        }
        cluster_end(client);
        cluster_run_ms(45000);
        const struct sweep *sweep = &cluster_core(0)->retire->sweep;
        assert_int_equal(sweep->deleted, 6);
        assert_in_range(sweep->keys_read, 6, 6 + SWEEP_SCAN);
        chunk_load_run(0, TOYSTORE_FETCH, keys, 16);
        cluster_stop();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_scrub_ends_within_30_days),
        cmocka_unit_test(a_sweep_skips_other_sessions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
