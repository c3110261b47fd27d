/* The cleanup after many unlinks of chunked files, on the fake store: what it costs, in which order
 * it makes things durable, and when it must not wait for a batch. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs_calls.h"

#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/segments.h"
#include "fs/core/handover/mount_handover.h"
#include "fs/core/requests/file_cleanup_retry.h"
#include "vfs/vfs.h"

enum { ONE_CHUNK = 33 << 10, CLEANUP_MS = 8000, LONG_MS = 30 * 60 * 1000, IN_FLIGHT = 64 };

static struct leftover_sweep sweep;
static struct fs *mount, *other;
static uint8_t data[ONE_CHUNK];
static uint64_t basic_blocks;

/* The compiler calls this in each basic block of the cleanup's sources (meson.build). */
void count_basic_block(void) __asm__("__sanitizer_cov_trace_pc");
void count_basic_block(void)
{
    basic_blocks++;
}

static struct store_face face_with_leftovers(void)
{
    struct store_face face = double_face;
    face.leftovers = &sweep.leftovers;
    return face;
}

static int begin(void **state)
{
    (void)state;
    store_open();
    leftover_sweep_init(&sweep, double_face);
    mount = fs_new(&(struct fs_config){.face = face_with_leftovers()});
    other = mount_new();
    fill(data, sizeof data, 1);
    return 0;
}

static int finish(void **state)
{
    (void)state;
    let_all_go();
    leftover_sweep_halt(&sweep);
    drain(mount);
    drain(other);
    drain(sweep.fs);
    fs_free(mount);
    fs_free(other);
    leftover_sweep_destroy(&sweep);
    store_close();
    return 0;
}

static const char *name_of(size_t number)
{
    static char name[24];
    snprintf(name, sizeof name, "f%zu", number);
    return name;
}

static void create_files(size_t count)
{
    for (size_t i = 0; i < count; i++)
        write_large(mount, name_of(i), data, sizeof data);
    pass_ms(CLEANUP_MS);
}

/* Lets no time pass, so every removal but the first waits for a batch. */
static void unlink_files(size_t first, size_t count)
{
    for (size_t i = first; i < first + count; i++) {
        fs_unlink(mount, FS_ROOT, name_of(i), keep, NULL);
        assert_int_equal(ended(), 0);
    }
}

static void expect_files(size_t count)
{
    assert_int_equal(count_of(FILES_ROOM), count);
    assert_int_equal(count_of(CHUNKS_ROOM), count);
    assert_false(leftover_sweep_has_cleanups(&sweep));
}

/* ---- cost ---- */

/* Removes the files within a second, so that all of them are in the backlog together. Returns the
 * basic blocks per file. */
static uint64_t work_per_file(size_t count)
{
    create_files(count);
    basic_blocks = store.requests = store.syncs = 0;
    unlink_files(0, count);
    pass_ms(CLEANUP_MS);
    expect_files(0);
    print_message("%zu files: %zu requests, %zu syncs\n", count, store.requests, store.syncs);
    assert_in_range(store.syncs, 2, 2 * count / NAME_SYNC_BATCH_MAX + 4);
    assert_in_range(store.requests - store.syncs, 3 * count, 8 * count + 4);
    return basic_blocks / count;
}

static void the_work_per_file_does_not_grow_with_the_backlog(void **state)
{
    (void)state;
    uint64_t few = work_per_file(256), many = work_per_file(4096);
    print_message("basic blocks per file: %zu and %zu\n", (size_t)few, (size_t)many);
    assert_in_range(many, 100, few + few / 10);
}

/* ---- vfs_remove(), with many calls in flight ---- */

static struct {
    struct vfs *vfs;
    size_t count, started, ended;
} reaper;

static void reaper_on_removed(void *arg, const struct vfs_result *result);

static void reaper_continue(void)
{
    while (reaper.started < reaper.count && reaper.started - reaper.ended < IN_FLIGHT)
        vfs_remove(reaper.vfs, (struct vfs_path){.text = name_of(reaper.started++)}, VFS_UNLINK,
                   NULL, reaper_on_removed, NULL);
}

static void reaper_on_removed(void *arg, const struct vfs_result *result)
{
    (void)arg;
    assert_int_equal(result->error, 0);
    reaper.ended++;
    reaper_continue();
}

static void reaper_start(size_t count)
{
    create_files(count);
    store.syncs = 0;
    memset(&reaper, 0, sizeof reaper);
    reaper.vfs = vfs_new(&(struct vfs_config){.face = face_with_leftovers()});
    reaper.count = count;
    reaper_continue();
}

static void reaper_finish(void)
{
    bool is_freed = false;
    assert_int_equal(reaper.ended, reaper.count);
    vfs_free(reaper.vfs, note_drained, &is_freed);
    pass_ms(1);
    assert_true(is_freed);
    expect_files(0);
}

static void concurrent_removals_share_their_syncs(void **state)
{
    (void)state;
    reaper_start(1000);
    pass_ms(1);
    assert_true(count_of(FILES_ROOM) > 0); /* the last batch waits, until vfs_free() */
    reaper_finish();
    assert_in_range(store.syncs, 2, 1000 / 10);
}

static bool is_sync(const struct toystore_request *request)
{
    return request->type == TOYSTORE_SYNC;
}

static void hung_syncs_slow_the_removals_down(void **state)
{
    (void)state;
    enum { LIMIT = 4096, SECONDS = 5 };
    reaper_start(LIMIT + 1000);
    store.holds = is_sync;
    pass_ms(SECONDS * 1000 + 500);
    assert_in_range(reaper.ended, LIMIT + SECONDS, LIMIT + (SECONDS + 1) * IN_FLIGHT);
    let_all_go();
    pass_ms(1);
    reaper_finish();
}

/* ---- power cuts ---- */

enum { CUT_FILES = 12 };

static struct {
    size_t at;          /* the request before which the power is cut */
    uint64_t seed;      /* chooses the unsynced keys that are lost */
    bool detects_loss;  /* see names_lost_version() */
    size_t most_synced; /* keys in one SYNC */
    struct file_key records[CUT_FILES], chunks[CUT_FILES];
} cut;

static bool exists_in(const struct map *versions, struct slice key)
{
    return double_visible(map_get(versions, key)) != NULL;
}

/* A power cut may leave either version of each key, in any combination. */
static bool may_exist(struct slice key)
{
    return exists_in(&store.versions, key) || exists_in(&store.durable, key);
}

static bool must_exist(struct slice key)
{
    return exists_in(&store.versions, key) && exists_in(&store.durable, key);
}

static void check_no_dangling_reference(void)
{
    for (size_t i = 0; i < CUT_FILES; i++) {
        struct slice record = file_key_slice(&cut.records[i]);
        assert_true(!may_exist(slice_str(name_of(i))) || must_exist(record));
        assert_true(!may_exist(record) || must_exist(file_key_slice(&cut.chunks[i])));
    }
}

/* A cluster fails a SYNC of a version that it has lost, if it can be sure of that
 * (protocol/exclusive-put.md#durable-puts). */
static bool names_lost_version(const struct toystore_request *request)
{
    for (size_t i = 0; i < request->key_count; i++) {
        const struct double_version *version =
            map_get(&store.versions, slice_from(request->keys[i]));
        if (version->op.sequence < request->key_ops[i].sequence)
            return true;
    }
    return false;
}

/* Runs before each request, and holds none. */
static bool cut_power(const struct toystore_request *request)
{
    check_no_dangling_reference();
    if (store.requests + 1 == cut.at) {
        struct prng prng;
        prng_seed(&prng, cut.seed);
        double_power_loss(&prng);
    }
    if (is_sync(request)) {
        cut.most_synced = max_size(cut.most_synced, request->key_count);
        store.sync_fails =
            cut.detects_loss && names_lost_version(request) ? TOYSTORE_INDETERMINATE : TOYSTORE_OK;
    }
    return false;
}

static void create_durable_files(void)
{
    create_files(CUT_FILES);
    MAP_EACH(entry, &store.versions)
    {
        double_set(&store.durable, map_key(entry), double_copy(entry->value));
    }
    for (size_t i = 0; i < CUT_FILES; i++) {
        const struct double_version *name = map_get(&store.versions, slice_str(name_of(i)));
        const struct toystore_op *file = &name->attributes.file;
        struct file_record record;
        file_record_key(&cut.records[i], file);
        const struct double_version *stored =
            map_get(&store.versions, file_key_slice(&cut.records[i]));
        assert_int_equal(file_record_decode(blob_slice(stored->value), file, &record), 0);
        chunk_key(&cut.chunks[i], file, &record.extents.items[0].segment->chunk);
        file_record_free(&record);
    }
}

/* Returns the number of names that the power cut has brought back. */
static size_t remove_with_power_cut(void)
{
    size_t returned = 0;
    create_durable_files();
    store.requests = 0;
    store.holds = cut_power;
    unlink_files(0, CUT_FILES);
    pass_ms(LONG_MS);
    check_no_dangling_reference();
    store.holds = NULL;
    store.sync_fails = TOYSTORE_OK;
    for (size_t i = 0; i < CUT_FILES; i++) {
        if (exists_in(&store.versions, slice_str(name_of(i)))) {
            check_large(other, name_of(i), data, sizeof data);
            returned++;
        }
    }
    if (cut.at == 0) /* a cut can undo deletes, whose leftovers a repair frees */
        expect_files(0);
    assert_false(leftover_sweep_has_cleanups(&sweep));
    return returned;
}

static void a_power_cut_at_any_request_leaves_whole_files(void **state)
{
    size_t requests = 0, names_returned = 0, records_returned = 0;
    for (cut.at = 0; cut.at <= requests; cut.at++) { /* 0: no cut, which counts the requests */
        for (cut.seed = 4 * cut.at; cut.seed < 4 * cut.at + 4; cut.seed++) {
            cut.detects_loss = cut.seed % 2 == 0;
            size_t returned = remove_with_power_cut();
            requests = cut.at == 0 ? store.requests : requests;
            names_returned += returned;
            records_returned += count_of(FILES_ROOM) - returned;
            finish(state);
            begin(state);
        }
    }
    assert_true(cut.most_synced >= CUT_FILES - 1);
    assert_true(names_returned > 0 && records_returned > 0);
}

/* ---- failures ---- */

static bool fail_syncs_of_f5(const struct toystore_request *request)
{
    store.sync_fails = TOYSTORE_OK;
    for (size_t i = 0; is_sync(request) && i < request->key_count; i++)
        if (slice_equal(slice_from(request->keys[i]), slice_str("f5")))
            store.sync_fails = TOYSTORE_UNAVAILABLE;
    return false;
}

static void a_name_that_cannot_be_synced_keeps_only_its_own_file(void **state)
{
    (void)state;
    create_files(10);
    store.holds = fail_syncs_of_f5;
    unlink_files(0, 10);
    pass_ms(NAME_SYNC_INTERVAL_MS + 1);
    assert_int_equal(count_of(FILES_ROOM), 1);
    store.holds = NULL;
    store.sync_fails = TOYSTORE_OK;
    pass_ms(CLEANUP_MS);
    expect_files(0);
}

static bool refuse_large_syncs(const struct toystore_request *request)
{
    store.sync_fails =
        is_sync(request) && request->key_count > 4 ? TOYSTORE_TOO_LARGE : TOYSTORE_OK;
    return false;
}

static void a_batch_that_is_too_large_is_split(void **state)
{
    (void)state;
    create_files(100);
    store.holds = refuse_large_syncs;
    unlink_files(0, 100);
    pass_ms(NAME_SYNC_INTERVAL_MS + 1);
    assert_int_equal(count_of(FILES_ROOM), 0);
    pass_ms(2 * CLEANUP_MS);
    expect_files(0);
}

/* ---- changes while a batch waits ---- */

static bool is_record_read(const struct toystore_request *request)
{
    return (request->type == TOYSTORE_GET || request->type == TOYSTORE_STAT) &&
           begins(slice_from(request->key), FILES_ROOM);
}

/* The other mount has read the old name before its removal. */
static void a_link_by_another_mount_keeps_the_file(void **state)
{
    (void)state;
    create_files(2);
    uint64_t node = lookup(other, "f1");
    pass_ms(1000);
    store.holds = is_record_read;
    fs_link(other, node, FS_ROOT, "link", keep, NULL);
    pump();
    assert_false(last.given);
    store.holds = NULL;
    unlink_files(0, 2);
    assert_true(name_sync_is_waiting(mount));
    let_all_go();
    assert_int_equal(ended(), 0);
    pass_ms(CLEANUP_MS);
    expect_files(1);
    check_large(mount, "link", data, sizeof data);
}

static void a_writer_on_another_mount_does_not_keep_the_file(void **state)
{
    (void)state;
    create_files(2);
    uint64_t handle = open_file(other, "f1", O_WRONLY);
    unlink_files(0, 2);
    for (unsigned ms = 0; ms < NAME_SYNC_INTERVAL_MS; ms += 10) {
        assert_int_equal(count_of(FILES_ROOM), 1);
        assert_int_equal(write_at(other, handle, ms, "new", 0), 0);
        assert_int_equal(flush(other, handle), 0);
        pass_ms(10);
    }
    assert_int_equal(count_of(FILES_ROOM), 0);
    release(other, handle);
    pass_ms(CLEANUP_MS);
    expect_files(0);
}

static void a_name_may_be_removed_twice_in_one_batch(void **state)
{
    (void)state;
    create_files(2);
    unlink_files(0, 2);
    write_large(mount, "f1", data, sizeof data);
    unlink_files(1, 1);
    write_large(mount, "f1", data, sizeof data);
    assert_int_equal(count_of(FILES_ROOM), 3);
    pass_ms(CLEANUP_MS);
    expect_files(1);
    check_large(other, "f1", data, sizeof data);
}

/* ---- cleanups that do not wait ---- */

static void an_open_file_waits_for_no_batch(void **state)
{
    (void)state;
    create_files(3);
    uint64_t handle = open_file(mount, "f2", O_RDWR);
    unlink_files(0, 3);
    assert_int_equal(count_of(FILES_ROOM), 1);
    assert_int_equal(write_at(mount, handle, 0, "new", 0), 0);
    assert_int_equal(flush(mount, handle), 0);
    release(mount, handle);
    pass_ms(CLEANUP_MS);
    expect_files(0);
}

static void leave_a_batch_waiting(void)
{
    create_files(4);
    unlink_files(0, 3);
    assert_int_equal(count_of(FILES_ROOM), 3);
    assert_false(fs_idle(mount));
    assert_true(leftover_sweep_has_cleanups(&sweep));
}

static void an_unmount_sends_the_batch(void **state)
{
    (void)state;
    bool is_drained = false;
    leave_a_batch_waiting();
    fs_drain(mount, note_drained, &is_drained);
    pass_ms(1);
    assert_true(is_drained);
    expect_files(1);
}

static void an_orderly_stop_sends_the_batch(void **state)
{
    (void)state;
    leave_a_batch_waiting();
    leftover_sweep_hurry(&sweep, true);
    assert_int_equal(leftover_sweep_progress(&sweep), SWEEP_WORKS);
    pump();
    assert_int_equal(leftover_sweep_progress(&sweep), SWEEP_AT_REST);
    expect_files(1);
}

static void a_handover_sends_the_batch(void **state)
{
    (void)state;
    leave_a_batch_waiting();
    assert_non_null(fs_handover_unfinished(mount));
    fs_handover_hold_deletions(mount, true);
    pump();
    assert_int_equal(count_of(FILES_ROOM), 1);
    unlink_files(3, 1);
    assert_int_equal(count_of(FILES_ROOM), 0);
    fs_handover_hold_deletions(mount, false);
    pass_ms(CLEANUP_MS);
    expect_files(0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)
    const struct CMUnitTest tests[] = {
        TEST(the_work_per_file_does_not_grow_with_the_backlog),
        TEST(concurrent_removals_share_their_syncs),
        TEST(hung_syncs_slow_the_removals_down),
        TEST(a_power_cut_at_any_request_leaves_whole_files),
        TEST(a_name_that_cannot_be_synced_keeps_only_its_own_file),
        TEST(a_batch_that_is_too_large_is_split),
        TEST(a_link_by_another_mount_keeps_the_file),
        TEST(a_writer_on_another_mount_does_not_keep_the_file),
        TEST(a_name_may_be_removed_twice_in_one_batch),
        TEST(an_open_file_waits_for_no_batch),
        TEST(an_unmount_sends_the_batch),
        TEST(an_orderly_stop_sends_the_batch),
        TEST(a_handover_sends_the_batch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
