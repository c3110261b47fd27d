/* The scrub of records and the sweep have no fixed rate, wait for clients, and repeat little work
 * (protocol/pacing.md#requested-scrubs, protocol/orphaned-chunks.md#the-sweep-of-a-repair). */
#include "pieces.h"

#include "core/repair/entropy_priv.h"
#include "core/retire/open_file_query.h"

enum { BATCH_KEYS = SWEEP_BATCH_SCANS * SWEEP_SCAN, STEP_US = 4000 };

static void one_tick_a_day(unsigned node, struct core_config *config)
{
    (void)node;
    config->handoff_interval_ms = 86400000;
}

static int end(void **state)
{
    (void)state;
    cluster_stop();
    cluster_configure(NULL);
    cluster_busy(0);
    return 0;
}

static void repair_in_core(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event, (void)resume;
    scrub_begin(core);
    retire_sweep_again(core);
}

static void start_repair(void)
{
    cluster_resume(0, resume_to(repair_in_core, 0, 0));
}

static bool is_repaired(void)
{
    return !cluster_core(0)->entropy->scrub.asked && sweep_of(0)->repair.state == REPAIR_DONE;
}

/* Acts like a burst of requests that lasts so long. */
static void hold_pacer(unsigned ms)
{
    struct core *core = cluster_core(0);
    core->pacer.clients_until_us = core->pacer.hold_until_us = core->now_us + ms * UINT64_C(1000);
}

/* Reads take no time here, so any time would be a pause. */
static void an_idle_node_repairs_without_a_pause(void **state)
{
    (void)state;
    cluster_configure(one_tick_a_day);
    for (unsigned files = 300; files <= 3000; files *= 10) {
        cluster_start(1);
        pieces_write(0, files);
        cluster_run_ms(3000);
        uint64_t scrubbed = cluster_core(0)->entropy->scrub.keys_read;
        uint64_t clients_until_us = cluster_core(0)->pacer.clients_until_us;
        start_repair();
        cluster_run_ms(1100); /* the sweep of a node at rest starts within a second */
        assert_true(is_repaired());
        assert_in_range(cluster_core(0)->entropy->scrub.keys_read - scrubbed, 2 * files,
                        2 * files + 20);
        assert_int_equal(sweep_of(0)->files_read, files);
        assert_int_equal(cluster_core(0)->pacer.clients_until_us, clients_until_us);
        cluster_stop();
    }
}

static void a_repair_waits_for_clients(void **state)
{
    (void)state;
    cluster_start(1);
    pieces_write(0, 100);
    hold_pacer(10000);
    uint64_t scrubbed = cluster_core(0)->entropy->scrub.keys_read;
    start_repair();
    cluster_run_ms(9000);
    assert_int_equal(cluster_core(0)->entropy->scrub.keys_read, scrubbed);
    assert_int_equal(sweep_of(0)->keys_read, 0);
    cluster_run_ms(2000);
    assert_true(is_repaired());
}

static void a_requested_scrub_goes_on_after_a_restart(void **state)
{
    enum { FILES = 1000, SAVED = SCRUB_SAVE_SCANS * SCRUB_TICK_KEYS };
    (void)state;
    cluster_configure(one_tick_a_day);
    cluster_start(1);
    pieces_write(0, FILES);
    cluster_busy(STEP_US);
    uint64_t scrubbed = cluster_core(0)->entropy->scrub.keys_read;
    start_repair();
    while (cluster_core(0)->entropy->scrub.keys_read < scrubbed + 2 * SAVED)
        cluster_run_ms(10);
    cluster_kill(0);
    cluster_busy(0);
    cluster_restart(0);
    cluster_run_ms(3000);
    assert_false(cluster_core(0)->entropy->scrub.asked);
    assert_in_range(cluster_core(0)->entropy->scrub.keys_read, 2 * FILES - 3 * SAVED,
                    2 * FILES + 20 - SAVED);
}

static bool first_file_is_open(void *arg, const struct toystore_op *file)
{
    return *(bool *)arg && file->sequence == 1;
}

static unsigned join_reader(bool *is_open)
{
    unsigned reader = cluster_join_client();
    in_use_set_open_files(cluster_core(reader), first_file_is_open, is_open);
    return reader;
}

static void a_retry_visits_only_the_kept_files(void **state)
{
    (void)state;
    for (unsigned files = 100; files <= 1000; files *= 10) {
        bool is_open = true;
        cluster_start(1);
        join_reader(&is_open);
        unsigned writer = cluster_join_client();
        pieces_write(writer, files);
        struct piece orphan = piece_store(writer, 0);
        cluster_end(writer);
        cluster_run_ms(2 * SWEPT_MS);
        assert_true(piece_exists(orphan));
        assert_in_range(sweep_of(0)->keys_read, files + 2, files + 10);
        cluster_kill(0);
        cluster_restart(0);
        is_open = false;
        cluster_run_ms(SWEPT_MS);
        assert_false(piece_exists(orphan));
        assert_int_equal(sweep_of(0)->keys_read, 1);
        cluster_stop();
    }
}

/* The first pass only fences the writer. */
static void a_repair_reads_all_keys_once(void **state)
{
    (void)state;
    for (unsigned files = 100; files <= 1000; files *= 10) {
        struct piece orphan = {{.sequence = 1}, {{{7}}, 1}};
        struct toystore_request store = {.type = TOYSTORE_STORE, .value = bytes_text("bytes")};
        cluster_start(1);
        pieces_write(0, files);
        assert_int_equal(piece_call(0, orphan, store), TOYSTORE_OK);
        start_repair();
        cluster_run_ms(SWEPT_MS / 2); /* the writer is not due yet */
        assert_true(is_repaired());
        assert_false(piece_exists(orphan));
        assert_in_range(sweep_of(0)->keys_read, files + 2, files + 3);
        cluster_stop();
    }
}

/* Returns when node 0 has stored a position in its pass, on a processor that makes it last. */
static void run_into_pass(void)
{
    for (unsigned ms = 0; sweep_of(0)->position == NULL; ms += 10) {
        assert_true(ms < 2 * SWEPT_MS);
        cluster_run_ms(10);
    }
}

static void a_pass_goes_on_after_a_restart(void **state)
{
    enum { FILES = 3 * BATCH_KEYS };
    bool is_open = true;
    (void)state;
    cluster_start(1);
    join_reader(&is_open);
    unsigned writer = cluster_join_client(), late_writer = cluster_join_client();
    pieces_write(writer, FILES);
    struct piece kept = piece_store(writer, 0), last = piece_store(writer, FILES + 1);
    struct piece behind_the_position = piece_store(late_writer, 1);
    cluster_end(writer);
    cluster_busy(STEP_US);
    run_into_pass();
    cluster_end(late_writer);
    cluster_run_ms(200);
    cluster_kill(0);
    cluster_restart(0);
    run_into_pass();
    is_open = false;
    for (unsigned ms = 0; sweep_of(0)->deleted == 0; ms += 10) {
        assert_true(ms < 3 * SWEPT_MS);
        cluster_run_ms(10);
    }
    assert_in_range(sweep_of(0)->keys_read, 1, FILES + 3 - BATCH_KEYS);
    cluster_busy(0);
    cluster_run_ms(SWEPT_MS);
    assert_false(piece_exists(last));
    assert_false(piece_exists(kept));
    assert_false(piece_exists(behind_the_position));
}

/* The first replicas change, and the rebalance may have moved keys behind the position. */
static void a_pass_starts_again_in_a_new_layout(void **state)
{
    enum { FILES = 2 * BATCH_KEYS, ORPHANS = 20 };
    struct piece orphans[ORPHANS];
    (void)state;
    cluster_start(1);
    unsigned writer = cluster_join_client();
    pieces_write(writer, FILES);
    for (unsigned i = 0; i < ORPHANS; i++)
        orphans[i] = piece_store(writer, FILES + 1 + i);
    cluster_end(writer);
    cluster_busy(STEP_US);
    run_into_pass();
    cluster_busy(0);
    hold_pacer(3000);
    cluster_join();
    cluster_run_ms(2 * SWEPT_MS);
    assert_true(sweep_of(0)->keys_read >= BATCH_KEYS + FILES);
    for (unsigned i = 0; i < ORPHANS; i++)
        assert_false(piece_exists(orphans[i]));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, end)
    cluster_keeps_past(false); /* snapshots would keep the chunks that these tests expect to go */
    const struct CMUnitTest tests[] = {
        TEST(an_idle_node_repairs_without_a_pause),      TEST(a_repair_waits_for_clients),
        TEST(a_retry_visits_only_the_kept_files),        TEST(a_repair_reads_all_keys_once),
        TEST(a_requested_scrub_goes_on_after_a_restart), TEST(a_pass_goes_on_after_a_restart),
        TEST(a_pass_starts_again_in_a_new_layout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
