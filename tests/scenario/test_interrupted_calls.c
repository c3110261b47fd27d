/* All nodes lose power at each step of a rename or close, and the mount goes on. An fsynced file or
 * directory then has its old name or its new one, and unsynced data replaces it whole or not at
 * all. */
#include "mounted.h"

enum {
    NODES = 5,
    NO_NODE = NODES,
    WAY_US = 4500,
    STEP_MS = 8,
    SETTLE_MS = 100000,
    LARGE_SIZE = 40000
};
enum { DIRECTORY_RENAME_MS = 130 };             /* including the steps after its reply */
enum { LONG_OUTAGE_MS = FS_TIMEOUT_MS + 1000 }; /* one request times out, but not the next */

static struct mounted *mount;
static bool has_answer;
static char large[LARGE_SIZE + 1];

static void call_on_answer(void *arg, const struct fs_answer *answer)
{
    (void)arg, (void)answer;
    has_answer = true;
}

static void write_file(const char *path, const char *content, bool syncs)
{
    uint64_t handle;
    assert_int_equal(mounted_open(mount, path, O_WRONLY | O_CREAT, &handle), 0);
    assert_int_equal(mounted_write(mount, handle, content), 0);
    assert_int_equal(syncs ? mounted_fsync(mount, handle) : 0, 0);
    assert_int_equal(mounted_close(mount, handle), 0);
}

static void start(void)
{
    cluster_start(NODES);
    mount = mounted_new(cluster_join_client());
    cluster_run_ms(5000);
    cluster_delay(WAY_US);
    memset(large, 'x', LARGE_SIZE);
}

/* Returns false if the call that has just begun ends before the power cut. The node `synced` has
 * just synced its log, and loses nothing. */
static bool interrupt_call(unsigned after_ms, unsigned outage_ms, unsigned synced)
{
    cluster_run_ms(after_ms);
    bool is_interrupted = !has_answer;
    assert_true(is_interrupted || after_ms > 2 * STEP_MS);
    for (unsigned node = 0; node < NODES; node++)
        (node == synced ? cluster_kill : cluster_power_cut)(node);
    cluster_run_ms(outage_ms);
    for (unsigned node = 0; node < NODES; node++)
        (node == synced ? cluster_restart_machine : cluster_restart)(node);
    cluster_run_until(&has_answer, SETTLE_MS);
    return is_interrupted;
}

static void remount(void)
{
    cluster_run_ms(5000);
    for (unsigned ms = 0; !fs_idle(mounted_fs(mount)); ms += 100) {
        assert_true(ms < SETTLE_MS);
        cluster_run_ms(100);
    }
    mounted_free(mount);
    mount = mounted_new(cluster_join_client());
    cluster_run_ms(5000);
}

/* Renames /from to /to. */
static bool interrupt_rename(unsigned after_ms, unsigned outage_ms, unsigned synced)
{
    has_answer = false;
    fs_rename(mounted_fs(mount), FS_ROOT, "from", FS_ROOT, "to", 0, call_on_answer, NULL);
    bool is_interrupted = interrupt_call(after_ms, outage_ms, synced);
    remount();
    return is_interrupted;
}

/* Writes `large` to /to, and closes it. */
static bool interrupt_overwrite(unsigned after_ms, unsigned outage_ms)
{
    uint64_t handle;
    assert_int_equal(mounted_open(mount, "/to", O_WRONLY, &handle), 0);
    assert_int_equal(mounted_write(mount, handle, large), 0);
    has_answer = false;
    fs_flush(mounted_fs(mount), handle, call_on_answer, NULL);
    bool is_interrupted = interrupt_call(after_ms, outage_ms, NO_NODE);
    mounted_close(mount, handle); /* it may report the loss of the new data */
    remount();
    return is_interrupted;
}

static bool has_file(const char *path, const char *content)
{
    return mounted_stat(mount, path) == 0 && mounted_file_has(mount, path, content);
}

static void stop(void)
{
    mounted_free(mount);
    cluster_stop();
}

static void check_that_file_keeps_a_name(const char *content, unsigned outage_ms, unsigned synced)
{
    bool is_interrupted = true;
    for (unsigned after_ms = 0; is_interrupted; after_ms += STEP_MS) {
        start();
        write_file("/from", content, true);
        is_interrupted = interrupt_rename(after_ms, outage_ms, synced);
        bool has_name = has_file("/from", content) || has_file("/to", content);
        stop();
        if (!has_name)
            fail_msg("the file is gone after a power cut at %u ms", after_ms);
    }
}

static void check_that_replacement_is_whole(unsigned outage_ms)
{
    bool is_interrupted = true;
    for (unsigned after_ms = 0; is_interrupted; after_ms += STEP_MS) {
        start();
        write_file("/to", "old", true);
        write_file("/from", large, false);
        is_interrupted = interrupt_rename(after_ms, outage_ms, NO_NODE);
        bool is_whole = has_file("/to", "old") || has_file("/to", large);
        stop();
        if (!is_whole)
            fail_msg("neither file is there after a power cut at %u ms", after_ms);
    }
}

static void check_that_overwrite_is_whole(const char *old, unsigned outage_ms)
{
    bool is_interrupted = true;
    for (unsigned after_ms = 0; is_interrupted; after_ms += STEP_MS) {
        start();
        write_file("/to", old, true);
        is_interrupted = interrupt_overwrite(after_ms, outage_ms);
        bool is_whole = has_file("/to", old) || has_file("/to", large);
        stop();
        if (!is_whole)
            fail_msg("neither version is there after a power cut at %u ms", after_ms);
    }
}

static void check_overwrites(unsigned outage_ms)
{
    static char old[LARGE_SIZE + 1];
    memset(old, 'o', LARGE_SIZE);
    check_that_overwrite_is_whole(old, outage_ms);
    check_that_overwrite_is_whole("old", outage_ms);
}

static void an_overwrite_is_whole_after_a_short_outage(void **state)
{
    (void)state;
    check_overwrites(0);
}

static void an_overwrite_is_whole_after_a_long_outage(void **state)
{
    (void)state;
    check_overwrites(LONG_OUTAGE_MS);
    check_overwrites(2 * LONG_OUTAGE_MS);
}

static void a_file_keeps_a_name_after_a_short_outage(void **state)
{
    (void)state;
    for (unsigned synced = 0; synced <= NO_NODE; synced++) {
        check_that_file_keeps_a_name(large, 0, synced);
        check_that_file_keeps_a_name("small", 0, synced);
    }
}

static void a_file_keeps_a_name_after_a_long_outage(void **state)
{
    (void)state;
    check_that_file_keeps_a_name(large, LONG_OUTAGE_MS, NO_NODE);
}

static void a_replacement_is_whole_after_a_short_outage(void **state)
{
    (void)state;
    check_that_replacement_is_whole(0);
}

static void a_replacement_is_whole_after_a_long_outage(void **state)
{
    (void)state;
    check_that_replacement_is_whole(LONG_OUTAGE_MS);
}

static void a_directory_keeps_one_name_whichever_node_has_synced(void **state)
{
    (void)state;
    for (unsigned synced = 0; synced < NODES; synced++) {
        for (unsigned after_ms = 0; after_ms < DIRECTORY_RENAME_MS; after_ms += STEP_MS) {
            start();
            assert_int_equal(mounted_mkdir(mount, "/from"), 0);
            write_file("/from/file", "text", true);
            interrupt_rename(after_ms, 0, synced);
            int names = has_file("/from/file", "text") + has_file("/to/file", "text");
            stop();
            if (names != 1)
                fail_msg("%d names after a power cut at %u ms that spares node %u", names, after_ms,
                         synced);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_overwrite_is_whole_after_a_short_outage),
        cmocka_unit_test(an_overwrite_is_whole_after_a_long_outage),
        cmocka_unit_test(a_file_keeps_a_name_after_a_short_outage),
        cmocka_unit_test(a_file_keeps_a_name_after_a_long_outage),
        cmocka_unit_test(a_replacement_is_whole_after_a_short_outage),
        cmocka_unit_test(a_replacement_is_whole_after_a_long_outage),
        cmocka_unit_test(a_directory_keeps_one_name_whichever_node_has_synced)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
