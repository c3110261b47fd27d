/* A mount removes chunked files, whose cleanups share their SYNCs, in clusters that are in trouble.
 * A file that has a name stays whole, and the others lose their record and their chunk. */
#include "mounted.h"

#include "fs/core/store/keys.h"
#include "wire/file_pieces.h"

#include <stdio.h>

enum { FILES = 100, FILE_SIZE = 40000, NODES = 3, CLEANUP_MS = 8000, RECOVERY_MS = 30000 };
enum { RECOVERED_MS = 300 };
enum { BATCH_MAX = 64, BATCH_MS = 250 }; /* those of fs/core/chunks/unlink_sync_batch.h */

static struct mounted *mount;
static const char *directory = ""; /* in the root, a path is its own key */
static uint8_t data[FILE_SIZE];
static struct file_key records[FILES], chunks[FILES];

static const char *path_of(unsigned number)
{
    static char path[32];
    snprintf(path, sizeof path, "%s%u", directory, number);
    return path;
}

/* Each file has other bytes, so that no two share a body. */
static struct slice data_of(unsigned number)
{
    memset(data, (int)number + 1, sizeof data);
    return slice_of(data, sizeof data);
}

static void create_file(unsigned number, bool is_durable)
{
    uint64_t handle;
    assert_int_equal(mounted_open(mount, path_of(number), O_WRONLY | O_CREAT, &handle), 0);
    assert_int_equal(mounted_pwrite(mount, handle, 0, data_of(number)), 0);
    if (is_durable)
        assert_int_equal(mounted_fsync(mount, handle), 0);
    assert_int_equal(mounted_close(mount, handle), 0);
}

static enum toystore_status fetch_chunk(unsigned number)
{
    struct toystore_request fetch = {.type = TOYSTORE_FETCH,
                                     .key = bytes_text(chunks[number].text)};
    return cluster_call(0, &fetch)->status;
}

static void find_keys(unsigned number)
{
    const struct toystore_result *result = cluster_get(0, path_of(number));
    struct file_pieces pieces;
    assert_int_equal(result->status, TOYSTORE_OK);
    struct toystore_op file = result->versions[0].attributes.file;
    file_record_key(&records[number], &file);
    result = cluster_get(0, records[number].text);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_int_equal(file_pieces_open(slice_public(result->versions[0].value), &pieces), 0);
    struct toystore_op chunk = op_to_public(file_extent_row(pieces.extents, 0).chunk);
    chunk_key(&chunks[number], &file, &chunk);
    assert_int_equal(fetch_chunk(number), TOYSTORE_OK);
}

static void start_mount(void)
{
    mount = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
}

static void start_with_files(void)
{
    cluster_start(NODES);
    start_mount();
    for (unsigned i = 0; i < FILES; i++)
        create_file(i, true);
    for (unsigned i = 0; i < FILES; i++)
        find_keys(i);
}

static int stop(void **state)
{
    (void)state;
    mounted_free(mount);
    cluster_stop();
    cluster_speak(0);
    mounted_delegate(false);
    directory = "";
    return 0;
}

static void unlink_files(unsigned count)
{
    cluster_sent(METHOD_SYNC);
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(mounted_unlink(mount, path_of(i)), 0);
}

static void cut_all_power(void)
{
    for (unsigned node = 0; node < NODES; node++)
        cluster_power_cut(node);
    for (unsigned node = 0; node < NODES; node++)
        cluster_restart(node);
}

static void expect_whole(const char *path, unsigned number)
{
    struct mounted *reader = mounted_new(0);
    uint64_t handle;
    assert_int_equal(mounted_open(reader, path, O_RDONLY, &handle), 0);
    assert_true(mounted_has(reader, handle, 0, data_of(number)));
    assert_int_equal(mounted_close(reader, handle), 0);
    mounted_free(reader);
}

static void expect_freed(unsigned number)
{
    assert_int_equal(cluster_get(0, records[number].text)->status, TOYSTORE_NOT_FOUND);
    assert_int_equal(fetch_chunk(number), TOYSTORE_NOT_FOUND);
}

static void expect_removal_in_batches(void)
{
    unlink_files(FILES);
    cluster_run_ms(CLEANUP_MS);
    assert_in_range(cluster_sent(METHOD_SYNC), 2, FILES / 2);
    for (unsigned i = 0; i < FILES; i++)
        expect_freed(i);
}

static void members_of_an_older_release_sync_batches(void **state)
{
    for (unsigned version = 5; version <= 7; version++) {
        cluster_speak(version);
        start_with_files();
        expect_removal_in_batches();
        stop(state);
    }
}

static void a_batch_needs_only_a_quorum(void **state)
{
    start_with_files();
    cluster_kill(NODES - 1);
    cluster_run_ms(20000);
    expect_removal_in_batches();
    stop(state);
}

static void a_full_batch_of_the_longest_keys_fits_a_sync(void **state)
{
    (void)state;
    static char texts[BATCH_MAX][TOYSTORE_KEY_SIZE_MAX + 1];
    struct toystore_bytes keys[BATCH_MAX];
    for (size_t i = 0; i < BATCH_MAX; i++) {
        for (size_t at = 0; at < TOYSTORE_KEY_SIZE_MAX; at++)
            texts[i][at] = at % 200 == 199 ? '/' : 'a';
        texts[i][0] = (char)('0' + i);
        keys[i] = bytes_text(texts[i]);
    }
    struct toystore_request sync = {
        .type = TOYSTORE_SYNC, .key = keys[0], .keys = keys, .key_count = BATCH_MAX};
    cluster_start(NODES);
    assert_int_equal(cluster_call(cluster_join_client(), &sync)->status, TOYSTORE_OK);
    cluster_stop();
}

static void a_second_name_keeps_its_file(void **state)
{
    char link[32];
    start_with_files();
    for (unsigned i = 0; i < FILES; i += 3) {
        snprintf(link, sizeof link, "link%u", i);
        assert_int_equal(mounted_link(mount, path_of(i), link), 0);
    }
    unlink_files(FILES);
    cluster_run_ms(RECOVERY_MS);
    for (unsigned i = 0; i < FILES; i++) {
        snprintf(link, sizeof link, "link%u", i);
        if (i % 3 == 0)
            expect_whole(link, i);
        else
            expect_freed(i);
    }
    stop(state);
}

/* A mount with a delegation never publishes the version of a file that it deletes first. A SYNC of
 * that version would only time out, and must not delay the cleanup of other files. */
static void a_delegation_does_not_stall_a_batch(void **state)
{
    mounted_delegate(true);
    cluster_start(NODES);
    start_mount();
    assert_int_equal(mounted_mkdir(mount, "tree"), 0);
    directory = "tree/";
    for (unsigned i = 0; i < FILES; i++) {
        create_file(i, false);
        assert_int_equal(mounted_unlink(mount, path_of(i)), 0);
    }
    assert_false(fs_idle(mounted_fs(mount)));
    assert_int_equal(mounted_rmdir(mount, "tree"), 0);
    for (unsigned ms = 0; ms < CLEANUP_MS; ms += 1300) { /* a SYNC of a lost version takes longer */
        cluster_run_ms(1300);
        assert_true(fs_idle(mounted_fs(mount)));
    }
    stop(state);
}

/* The cuts fall while a batch waits, after the records' deletes, and among those of the chunks. */
static void a_name_that_returns_after_a_power_cut_has_its_file(void **state)
{
    static const unsigned after_ms[] = {0, BATCH_MS, 1000, 5100, 6100};
    unsigned returned = 0;
    for (size_t cut = 0; cut < sizeof after_ms / sizeof *after_ms; cut++) {
        start_with_files();
        unlink_files(FILES);
        cluster_run_ms(after_ms[cut]);
        cut_all_power();
        cluster_run_ms(RECOVERY_MS);
        for (unsigned i = 0; i < FILES; i++) {
            if (cluster_get(0, path_of(i))->status != TOYSTORE_NOT_FOUND) {
                expect_whole(path_of(i), i);
                returned++;
            }
        }
        stop(state);
    }
    assert_true(returned > 0);
}

static unsigned ms_until_idle(void)
{
    unsigned ms = 0;
    for (; ms < 4 * FS_TIMEOUT_MS && !fs_idle(mounted_fs(mount)); ms += 100)
        cluster_run_ms(100);
    return ms;
}

static void a_sync_of_undone_removals_ends_once_all_replicas_have_answered(void **state)
{
    (void)state;
    start_with_files();
    unlink_files(FILES);
    cut_all_power();
    assert_in_range(ms_until_idle(), 0, FS_TIMEOUT_MS / 2);
    assert_int_equal(cluster_get(0, path_of(FILES - 1))->status, TOYSTORE_OK);
    expect_whole(path_of(FILES - 1), FILES - 1);
}

/* The node that stays down may have the removals, so the SYNC has to wait for it, but only once. */
static void undone_removals_are_not_synced_again(void **state)
{
    (void)state;
    start_with_files();
    unlink_files(FILES);
    cut_all_power();
    cluster_run_ms(RECOVERED_MS);
    cluster_kill(2);
    assert_in_range(ms_until_idle(), FS_TIMEOUT_MS / 2, 3 * FS_TIMEOUT_MS / 2);
}

static void an_fsync_of_an_undone_file_fails_before_its_deadline(void **state)
{
    (void)state;
    uint64_t handle;
    cluster_start(NODES);
    start_mount();
    assert_int_equal(mounted_open(mount, "f", O_WRONLY | O_CREAT, &handle), 0);
    assert_int_equal(mounted_pwrite(mount, handle, 0, data_of(0)), 0);
    assert_int_equal(mounted_close_copy(mount, handle), 0);
    cut_all_power();
    cluster_run_ms(RECOVERY_MS);
    uint64_t began_us = cluster_now_us();
    assert_int_not_equal(mounted_fsync(mount, handle), 0);
    assert_in_range((cluster_now_us() - began_us) / 1000, 0, FS_TIMEOUT_MS / 2);
    mounted_close(mount, handle);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_of_an_older_release_sync_batches),
        cmocka_unit_test(a_batch_needs_only_a_quorum),
        cmocka_unit_test(a_full_batch_of_the_longest_keys_fits_a_sync),
        cmocka_unit_test(a_second_name_keeps_its_file),
        cmocka_unit_test(a_delegation_does_not_stall_a_batch),
        cmocka_unit_test(a_name_that_returns_after_a_power_cut_has_its_file),
        cmocka_unit_test_teardown(a_sync_of_undone_removals_ends_once_all_replicas_have_answered,
                                  stop),
        cmocka_unit_test_teardown(undone_removals_are_not_synced_again, stop),
        cmocka_unit_test_teardown(an_fsync_of_an_undone_file_fails_before_its_deadline, stop),
    };
    cluster_keeps_past(false); /* or a fetch would find the deleted chunks */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
