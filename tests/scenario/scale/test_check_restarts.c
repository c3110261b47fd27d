/* A check continues from its checkpoint, and finds what an uninterrupted one finds
 * (protocol/checks.md#checkpoints). Small buffers stand for a large store. The linker wraps
 * scan_item_encode(), which counts the keys that the nodes scan. */
#include "../../sim/scratch_model.h"
#include "pieces.h"

#include "core/check/check_priv.h"
#include "core/history/cluster_snapshots_priv.h"

#include <stdio.h>

enum { NODES = 2, SCAN_MS = 1000, LIFE_KEYS = 1500, DAY_S = 86400 };

static uint64_t scanned;
static unsigned runner; /* the node that starts the automatic checks, and runs all others */

/* NOLINTBEGIN(*-reserved-identifier): the linker's --wrap defines these names. */
void __real_scan_item_encode(struct buf *out, const struct scan_item *item);
void __wrap_scan_item_encode(struct buf *out, const struct scan_item *item);

void __wrap_scan_item_encode(struct buf *out, const struct scan_item *item)
{
    scanned++;
    __real_scan_item_encode(out, item);
}
/* NOLINTEND(*-reserved-identifier) */

static void configure(unsigned node, struct core_config *config)
{
    (void)node;
    config->check_buffer_size = 16384;
}

static int end(void **state)
{
    (void)state;
    cluster_scratch(runner)->keeps_lasting_files = false;
    cluster_stop();
    return 0;
}

static void put_entry(const char *key, enum toystore_kind kind, struct op_id id)
{
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = bytes_text(key),
                                   .kind = kind,
                                   .attributes.file = op_to_public(id)};
    put.attributes.flags = kind == TOYSTORE_DIRECTORY ? TOYSTORE_FLAG_APART : 0;
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
}

/* Each directory has one name. With `is_damaged`, that of a file with a record and a chunk; but
 * each fiftieth file has lost its chunk, and each fiftieth directory its name. */
static void start(unsigned directories, bool is_damaged)
{
    cluster_configure(configure);
    cluster_start(NODES);
    cluster_run_ms(3000);
    runner = keeper_is_first(cluster_core(0)) ? 0 : 1;
    cluster_scratch(runner)->keeps_lasting_files = true;
    for (unsigned number = 1; number <= directories; number++) {
        char key[200], text[OP_TEXT_SIZE + 1];
        struct op_id id = {{{1}}, (uint32_t)(number * 2654435761U)};
        struct piece piece = {0};
        snprintf(key, sizeof key, "directory-%u", number);
        if (!is_damaged || number % 50 != 1)
            put_entry(key, TOYSTORE_DIRECTORY, id);
        if (is_damaged)
            piece = piece_write(0, number);
        if (is_damaged && number % 50 == 0)
            piece_delete(0, piece);
        op_text(text, &id);
        snprintf(key, sizeof key, KEY_DIRS "%s/file", text);
        put_entry(key, is_damaged ? TOYSTORE_REFERENCE : TOYSTORE_FILE, piece.file);
    }
    cluster_run_ms(130000); /* the files are not new any more */
    cluster_slow(METHOD_SCAN, runner, 1 - runner, SCAN_MS);
}

static struct check *begin(struct check_options options)
{
    struct slice whole = slice_of(NULL, 0);
    struct check *check = check_find(
        cluster_core(runner), check_begin_lasting(cluster_core(runner), whole, whole, options));
    check->token = 1;
    return check;
}

static struct check *begin_command(void)
{
    return begin((struct check_options){.continues = true});
}

/* Runs until the check has taken so many keys more, and then returns NULL, or until it has a
 * result. */
static const struct check_result *run(const struct check *check, uint64_t keys)
{
    const struct checkpoint *checkpoint = &check->checkpoint;
    const struct check_result *result;
    for (unsigned ms = 0; !(result = check_result(cluster_core(runner), check->operation.handle));
         ms++) {
        assert_in_range(ms, 0, 1000000);
        if (checkpoint->keys - checkpoint->earlier_keys >= keys)
            break;
        cluster_run_ms(1);
    }
    return result;
}

/* Returns true if the check was one that had continued. */
static bool finish(const struct check *check)
{
    assert_int_equal(run(check, UINT64_MAX)->summary.problem.size, 0);
    bool has_continued = check->checkpoint.has_continued;
    check_end_reported(cluster_core(runner), check->operation.handle);
    cluster_run_ms(10);
    assert_null(scratch_model_checkpoint(cluster_scratch(runner), SLOT_WHOLE));
    return has_continued;
}

static void interrupt_command(void)
{
    struct check *check = begin_command();
    assert_null(run(check, LIFE_KEYS));
    check_end(cluster_core(runner), check->operation.handle);
}

static void restart_node(void)
{
    cluster_kill(runner);
    cluster_restart(runner);
    cluster_run_ms(2000);
}

static void describe(const struct check_result *result, struct buf *out)
{
    struct check_summary summary = result->summary;
    assert_int_equal(summary.problem.size, 0);
    assert_false(summary.truncated);
    summary.time_s = summary.snapshots = 0;
    check_summary_encode(out, &summary);
    for (size_t i = 0; i < result->finding_count; i++) {
        struct check_finding finding = result->findings[i];
        finding.snapshots = (struct wire_list){0}; /* there are more of them by now */
        check_finding_encode(out, &finding);
    }
}

static void a_check_ends_although_its_node_keeps_restarting(void **state)
{
    for (unsigned files = 500; files <= 2000; files *= 4) {
        struct buf whole = {0}, resumed = {0};
        start(files, true);
        scanned = 0;
        struct check *check = begin_command();
        const struct check_result *result = run(check, UINT64_MAX);
        assert_int_equal(result->summary.lost, files / 50);
        assert_in_range(result->summary.unreachable, files / 50, files);
        describe(result, &whole);
        uint64_t keys = check->checkpoint.keys, scanned_once = scanned, restarts = 0;
        assert_false(finish(check));

        scanned = 0;
        for (; (result = run(check = begin_command(), LIFE_KEYS / 2)) == NULL; restarts++) {
            assert_in_range(restarts, 0, 2 * keys / (LIFE_KEYS / 2));
            restart_node();
        }
        print_message("%u files: %llu keys scanned; %llu with %llu restarts\n", files,
                      (unsigned long long)scanned_once, (unsigned long long)scanned,
                      (unsigned long long)restarts);
        describe(result, &resumed);
        assert_true(slice_equal(buf_slice(&whole), buf_slice(&resumed)));
        assert_in_range(restarts, 3, UINT32_MAX);
        /* A restart repeats at most one page of three streams from each node. */
        assert_in_range(scanned, 0, scanned_once + restarts * 3 * NODES * 1000);
        assert_true(finish(check));
        assert_int_equal(cluster_scratch(runner)->size, 0);
        buf_free(&whole);
        buf_free(&resumed);
        end(state);
    }
}

static void only_a_command_that_asks_for_it_continues(void **state)
{
    (void)state;
    start(2000, false);
    interrupt_command();
    assert_true(finish(begin_command()));
    assert_false(finish(begin_command()));
    interrupt_command();
    assert_false(finish(begin((struct check_options){0})));
    interrupt_command();
    assert_true(finish(begin((struct check_options){.earlier_token = 1})));
}

static void the_result_is_dated_back_by_the_interruption(void **state)
{
    (void)state;
    start(2000, false);
    interrupt_command();
    cluster_run_ms(20000);
    assert_true(finish(begin_command()));
    uint64_t now_s = core_cluster_us(cluster_core(runner)) / 1000000;
    assert_in_range(now_s - last_check(cluster_core(runner))->summary.time_s, 20, 25);
}

static void set_clocks(int64_t ahead_s)
{
    for (unsigned node = 0; node < NODES; node++)
        cluster_kill(node);
    for (unsigned node = 0; node < NODES; node++) {
        cluster_clock(node, ahead_s * 1000000);
        cluster_restart(node);
    }
    cluster_run_ms(3000);
}

static void old_or_doubtful_work_is_repeated(void **state)
{
    (void)state;
    start(2000, false);
    interrupt_command();
    cluster_run_ms(200000);
    assert_false(finish(begin_command()));

    interrupt_command();
    set_clocks(-3600);
    assert_false(finish(begin_command()));

    interrupt_command();
    cluster_run_ms(10);
    scratch_model_checkpoint(cluster_scratch(runner), SLOT_WHOLE)->blob->data[300] ^= 1;
    assert_false(finish(begin_command()));

    interrupt_command();
    cluster_join();
    assert_false(finish(begin_command()));
}

static void a_command_starts_anew_after_new_damage(void **state)
{
    (void)state;
    start(2000, false);
    put_entry("!first", TOYSTORE_FILE, (struct op_id){0});
    cluster_run_ms(1000);
    struct check *check = begin_command();
    assert_null(run(check, 3000));
    check_end(cluster_core(runner), check->operation.handle);
    for (unsigned node = 0; node < NODES; node++)
        cluster_corrupt(node, "!first");
    assert_int_not_equal(cluster_get(0, "!first")->status, TOYSTORE_OK);
    assert_false(finish(begin_command()));
}

static void a_check_needs_no_checkpoint(void **state)
{
    (void)state;
    start(2000, false);
    cluster_scratch(runner)->fails_saves = true;
    assert_false(finish(begin_command()));
    cluster_scratch(runner)->fails_saves = false;
    struct check *first = begin_command();
    const struct check *second = begin_command();
    assert_int_equal(run(second, UINT64_MAX)->summary.files, 2000);
    assert_int_equal(second->checkpoint.saves, 0);
    finish(first);
}

static void an_abandoned_checkpoint_is_deleted(void **state)
{
    (void)state;
    start(2000, false);
    interrupt_command();
    restart_node();
    assert_non_null(scratch_model_checkpoint(cluster_scratch(runner), SLOT_WHOLE));
    cluster_run_ms(610000);
    assert_null(scratch_model_checkpoint(cluster_scratch(runner), SLOT_WHOLE));
    assert_int_equal(cluster_scratch(runner)->size, 0);
}

static const struct check *await_automatic_check(void)
{
    const struct schedule_state *schedule = &cluster_core(runner)->checker->schedule;
    for (unsigned ms = 0; schedule->running == 0; ms += 100) {
        assert_in_range(ms, 0, 700000);
        cluster_run_ms(100);
    }
    return check_find(cluster_core(runner), schedule->running);
}

static void the_automatic_check_continues_after_its_back_off(void **state)
{
    (void)state;
    start(2000, false);
    cluster_slow(METHOD_SCAN, runner, 1 - runner, 9000);
    set_clocks(2 * (int64_t)DAY_S);
    assert_null(run(await_automatic_check(), 3000));
    restart_node();
    const struct check *check = await_automatic_check();
    assert_int_equal(run(check, UINT64_MAX)->summary.files, 2000);
    assert_in_range(check->checkpoint.earlier_keys, 2500, 3100);
    cluster_run_ms(6000);
    assert_null(scratch_model_checkpoint(cluster_scratch(runner), SLOT_AUTOMATIC));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_check_ends_although_its_node_keeps_restarting, end),
        cmocka_unit_test_teardown(only_a_command_that_asks_for_it_continues, end),
        cmocka_unit_test_teardown(the_result_is_dated_back_by_the_interruption, end),
        cmocka_unit_test_teardown(old_or_doubtful_work_is_repeated, end),
        cmocka_unit_test_teardown(a_command_starts_anew_after_new_damage, end),
        cmocka_unit_test_teardown(a_check_needs_no_checkpoint, end),
        cmocka_unit_test_teardown(an_abandoned_checkpoint_is_deleted, end),
        cmocka_unit_test_teardown(the_automatic_check_continues_after_its_back_off, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
