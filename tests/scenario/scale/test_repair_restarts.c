/* A repair keeps its work when its node restarts, or when a new command takes over
 * (protocol/checks.md#continuing-a-repair). */
#include "pieces.h"

#include "core/repair/entropy_priv.h"

enum { LOAD_MS = 20, SCAN_MS = 40, BATCH_KEYS = SWEEP_BATCH_SCANS * SWEEP_REPAIR_SCAN };

static void configure(unsigned node, struct core_config *config)
{
    (void)node;
    config->check_buffer_size = 4096;
}

static int end(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

static void start(void)
{
    cluster_configure(configure);
    cluster_start(1);
}

static void send_round(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    rpc_call(core, core->id, METHOD_ROUND,
             RPC_PARAMS(lasting_round_request,
                        {.begin = resume.handle != ROUND_CLOSE, .action = (uint32_t)resume.handle}),
             10000, NULL, 0, 0);
}

/* Returns true if the node has joined an open round. */
static bool ask_round(enum round_action action)
{
    cluster_resume(0, resume_to(send_round, action, 0));
    cluster_run_ms(50);
    return cluster_core(0)->entropy->has_joined_round;
}

static bool is_repaired(void)
{
    return !cluster_core(0)->entropy->scrub.asked && sweep_of(0)->repair.state == REPAIR_DONE;
}

static void await_repair(void)
{
    for (unsigned ms = 0; !is_repaired(); ms += 100) {
        assert_in_range(ms, 0, 1000000);
        cluster_run_ms(100);
    }
}

static void restart(void)
{
    cluster_kill(0);
    cluster_slow_reads(0, 0, 0);
    cluster_restart(0);
    cluster_run_ms(10);
    cluster_slow_reads(0, 0, SCAN_MS);
}

/* The writer is running, so the sweep keeps these chunks. Eight of them share a file. */
static void store_chunks(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        piece_store(0, i / 8);
}

static bool has_position(void)
{
    return sweep_of(0)->repair.progress.position != NULL;
}

static void the_sweep_continues_at_its_position(void **state)
{
    for (unsigned batches = 1; batches <= 2; batches++) {
        unsigned files = batches * BATCH_KEYS + 1000;
        start();
        pieces_write(0, files);
        cluster_run_ms(10000);
        cluster_slow_reads(0, 0, SCAN_MS);
        ask_round(ROUND_JOIN);
        uint64_t read = 0, restarts = 0;
        for (unsigned ms = 0; sweep_of(0)->repair.state != REPAIR_DONE; ms += 10) {
            assert_in_range(ms, 0, 1000000);
            cluster_run_ms(10);
            if (sweep_of(0)->keys_read < BATCH_KEYS + 2 * SWEEP_REPAIR_SCAN)
                continue;
            assert_in_range(++restarts, 1, batches);
            read += sweep_of(0)->keys_read;
            restart();
        }
        read += sweep_of(0)->keys_read;
        print_message("%u chunks: %llu keys read, with %llu restarts\n", files,
                      (unsigned long long)read, (unsigned long long)restarts);
        assert_int_equal(restarts, batches);
        assert_in_range(read, files, files + restarts * 4 * SWEEP_REPAIR_SCAN);
        end(state);
    }
}

/* The first half has kept the orphan, because its writer was not fenced yet. */
static void an_orphan_behind_the_position_is_freed(void **state)
{
    (void)state;
    start();
    struct piece orphan = {{.sequence = 1}, {{{7}}, 1}};
    struct toystore_request store = {.type = TOYSTORE_STORE, .value = bytes_text(PIECE_CONTENT)};
    assert_int_equal(piece_call(0, orphan, store), TOYSTORE_OK);
    pieces_write(0, BATCH_KEYS + 2000);
    cluster_run_ms(10000);
    cluster_slow_reads(0, 0, SCAN_MS);
    ask_round(ROUND_JOIN);
    for (unsigned ms = 0; !has_position(); ms += 10) {
        assert_in_range(ms, 0, 1000000);
        cluster_run_ms(10);
    }
    cluster_run_ms(10);
    assert_int_equal(sweep_of(0)->repair.progress.kept[KEPT_UNTIL_FENCED], 1);
    assert_int_equal(sweep_of(0)->deleted, 0);
    restart();
    cluster_run_ms(200);
    assert_true(ask_round(ROUND_JOIN));
    await_repair();
    /* Just after a restart, a node cannot know of a paused mount. */
    uint64_t in_grace = sweep_of(0)->repair.kept[KEPT_FOR_RETURN];
    assert_int_equal(in_grace, 1 - sweep_of(0)->deleted);
    cluster_run_ms(3 * SWEPT_MS);
    assert_int_equal(sweep_of(0)->deleted, 1);
}

static void start_slow_repair(unsigned chunks)
{
    start();
    store_chunks(chunks);
    cluster_run_ms(10000);
    cluster_slow_reads(0, LOAD_MS, SCAN_MS);
    assert_false(ask_round(ROUND_JOIN));
}

static void a_new_command_joins_the_scrub(void **state)
{
    for (unsigned chunks = 1000; chunks <= 4000; chunks *= 4) {
        start_slow_repair(chunks);
        const struct scrub *scrub = &cluster_core(0)->entropy->scrub;
        uint64_t before = scrub->keys_read, commands = 1;
        for (cluster_run_ms(300); scrub->asked; cluster_run_ms(300), commands++)
            assert_true(commands < 1000 && (ask_round(ROUND_JOIN) || !scrub->asked));
        print_message("%u chunks: %llu keys scrubbed for %llu commands\n", chunks,
                      (unsigned long long)(scrub->keys_read - before),
                      (unsigned long long)commands);
        assert_in_range(commands, 3, 1000);
        assert_in_range(scrub->keys_read - before, chunks - 100, chunks + 100);
        end(state);
    }
}

static void a_reported_old_or_damaged_round_is_not_joined(void **state)
{
    (void)state;
    start_slow_repair(1000);
    await_repair();
    assert_true(ask_round(ROUND_JOIN));
    assert_true(is_repaired());
    ask_round(ROUND_CLOSE);
    assert_false(ask_round(ROUND_JOIN));
    await_repair();

    cluster_run_ms(400000);
    assert_int_equal(cluster_put(0, "k", "v"), TOYSTORE_OK);
    cluster_corrupt(0, "k");
    assert_false(ask_round(ROUND_JOIN));
    await_repair();
    cluster_run_ms(300);
    restart();
    cluster_run_ms(500);
    assert_false(ask_round(ROUND_JOIN));
}

static void a_small_store_is_scrubbed_again(void **state)
{
    (void)state;
    start_slow_repair(8);
    cluster_run_ms(300);
    assert_false(ask_round(ROUND_JOIN));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_sweep_continues_at_its_position, end),
        cmocka_unit_test_teardown(an_orphan_behind_the_position_is_freed, end),
        cmocka_unit_test_teardown(a_new_command_joins_the_scrub, end),
        cmocka_unit_test_teardown(a_reported_old_or_damaged_round_is_not_joined, end),
        cmocka_unit_test_teardown(a_small_store_is_scrubbed_again, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
