/* The state of a handover: that of each released format restores, and what a system test cannot see
 * arrives in the next worker. The first argument is the directory of the samples. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fs_calls.h"
#include "handover_double.h"

#include <linux/falloc.h>

#include "fs/core/locks/locks_priv.h"

enum { LARGE_SIZE = 600000 };

static const char *samples;

static void expect_no_failure(void *arg, const char *failure)
{
    assert_null(failure);
    *(bool *)arg = true;
}

/* Replaces the worker with a new one, under a new session. */
static void hand_over(struct worker *worker)
{
    struct handover_state state = {0};
    struct buf bytes = {0};
    bool is_published = false;
    fs_handover_begin(worker->fs);
    fs_handover_publish(worker->fs, expect_no_failure, &is_published);
    fs_handover_hold_deletions(worker->fs, true);
    pass_ms(100);
    assert_true(is_published);
    assert_null(fs_handover_unfinished(worker->fs));
    worker_write(worker, &bytes);
    worker_free(worker);
    store.ended = store.session++;
    *worker = worker_new(true);
    assert_int_equal(handover_state_decode(buf_slice(&bytes), &state), 0);
    assert_true(worker_read(worker, &state.session));
    fs_handover_resume(worker->fs);
    handover_state_free(&state);
    buf_free(&bytes);
}

static void assert_reads(struct fs *fs, uint64_t handle, const uint8_t *bytes, size_t size)
{
    fs_read(fs, handle, 0, size + 1, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.size, size);
    assert_memory_equal(last.bytes, bytes, size);
}

static void scatter(struct fs *fs, uint64_t handle, uint8_t *bytes, size_t from)
{
    for (size_t at = from; at < LARGE_SIZE; at += 30000) {
        bytes[at] = 'x';
        assert_int_equal(write_at(fs, handle, at, "x", 0), 0);
    }
}

static void hand_over_pages(unsigned protocol)
{
    static uint8_t bytes[LARGE_SIZE];
    store_open();
    store.protocol = protocol;
    struct worker worker = worker_new(true);
    fill(bytes, sizeof bytes, 1);
    write_large(worker.fs, "f", bytes, sizeof bytes);
    uint64_t handle = open_file(worker.fs, "f", O_RDWR);
    for (size_t turn = 0; turn < 3; turn++) {
        scatter(worker.fs, handle, bytes, 100 * turn);
        hand_over(&worker);
        assert_true(extent_map_has_pages(&handle_get(worker.fs, handle)->content->view.extents));
        assert_reads(worker.fs, handle, bytes, sizeof bytes);
    }
    struct fs *other = mount_new();
    check_large(other, "f", bytes, sizeof bytes);
    fs_free(other);

    fs_unlink(worker.fs, FS_ROOT, "f", keep, NULL);
    assert_int_equal(ended(), 0);
    pass_ms(2000);
    scatter(worker.fs, handle, bytes, 5000);
    fs_allocate(worker.fs, handle, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 1000, 99000, user,
                keep, NULL);
    assert_int_equal(ended(), 0);
    memset(bytes + 1000, 0, 99000);
    hand_over(&worker);
    pass_ms(60000);
    assert_reads(worker.fs, handle, bytes, sizeof bytes);
    release(worker.fs, handle);
    pass_ms(60000);
    assert_int_equal(count_of(CHUNKS_ROOM), 0);
    worker_free(&worker);
    store_close();
}

static void a_file_with_extent_pages_goes_on_and_frees_its_chunks(void **unused)
{
    (void)unused;
    hand_over_pages(6);
    hand_over_pages(PROTOCOL_PAGE_TREES);
}

static void forgotten_nodes_stay_stale_and_new_names_are_still_synced(void **unused)
{
    (void)unused;
    store_open();
    struct worker worker = worker_new(true);
    release(worker.fs, open_file(worker.fs, "f", O_WRONLY | O_CREAT | O_EXCL));
    uint64_t forgotten = lookup(worker.fs, "f");
    fs_forget(worker.fs, forgotten, 2);
    hand_over(&worker);
    assert_true(lookup(worker.fs, "f") != forgotten);
    assert_null(inode_get(worker.fs, forgotten));
    fs_opendir(worker.fs, FS_ROOT, user, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_null(map_get(&store.durable, slice_str("f")));
    fs_fsyncdir(worker.fs, last.answer.handle, false, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_non_null(map_get(&store.durable, slice_str("f")));
    worker_free(&worker);
    store_close();
}

static uint32_t stored_permissions(const char *name)
{
    const struct double_version *version = map_get(&store.versions, slice_str(name));
    return version->attributes.mode & ALLPERMS;
}

static void a_deferred_change_of_attributes_is_published_first(void **unused)
{
    const struct fs_caller creator = {.pid = 77};
    (void)unused;
    store_open();
    struct worker worker = worker_new(true);
    fs_create(worker.fs, FS_ROOT, "f", 0600, O_WRONLY | O_CREAT | O_EXCL, creator, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t node = last.answer.node, handle = last.answer.handle;
    pass_ms(1000);
    fs_setattr(worker.fs, node, 0, &(struct stat){.st_mode = 0640}, FS_SET_MODE, creator, keep,
               NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(stored_permissions("f"), 0600);
    assert_non_null(fs_handover_unfinished(worker.fs));
    hand_over(&worker);
    assert_int_equal(stored_permissions("f"), 0640);
    assert_true(handle_get(worker.fs, handle)->has_deferred); /* its close reports a failure */
    fs_setattr(worker.fs, node, 0, &(struct stat){.st_mode = 0644}, FS_SET_MODE, creator, keep,
               NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(flush(worker.fs, handle), 0);
    assert_int_equal(stored_permissions("f"), 0644);
    worker_free(&worker);
    store_close();
}

static void a_page_that_is_written_back_is_still_compared_with_its_copy(void **unused)
{
    uint8_t page[4096] = {0};
    (void)unused;
    store_open();
    struct worker worker = worker_new(true);
    write_large(worker.fs, "f", page, sizeof page);
    uint64_t handle = open_file(worker.fs, "f", O_RDWR);
    assert_true(page_diff_begin(handle_get(worker.fs, handle)->inode));
    assert_reads(worker.fs, handle, page, sizeof page);
    hand_over(&worker);
    struct inode *inode = handle_get(worker.fs, handle)->inode;
    page[7] = 1;
    page_diff_write_back(inode, 0, slice_of(page, sizeof page), 0);
    assert_int_equal(inode->content->log.items[0].size, 1);
    assert_int_equal(flush(worker.fs, handle), 0);
    worker_free(&worker);
    store_close();
}

static struct inode *inode_called(struct fs *fs, const char *name)
{
    struct inode *inode, *found = NULL;
    POOL_EACH(inode, &fs->inodes->all)
    {
        if (slice_equal(key_last_of(inode_key(inode)), slice_str(name)))
            found = inode;
    }
    assert_non_null(found);
    return found ? found : fs->root;
}

/* The sample is the second state of tests/system/handover/state.py, on a client. */
static void format_1_restores(void **unused)
{
    static uint8_t bytes[1 << 20];
    struct handover_state state = {0};
    char path[4096];
    (void)unused;
    snprintf(path, sizeof path, "%s/state-1", samples);
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    size_t size = fread(bytes, 1, sizeof bytes, file);
    fclose(file);
    store_open();
    struct worker worker = worker_new(true);
    assert_int_equal(handover_state_decode(slice_of(bytes, size), &state), 0);
    assert_string_equal(strrchr(state.launch.mountpoint, '/'), "/client");
    assert_string_equal(state.member.seeds[0], "127.0.0.2:7946");
    assert_int_equal(state.member.protocol, 6);
    assert_int_equal(state.session.parked.size, 3 * 88); /* three waits for a lock */
    assert_true(worker_read(&worker, &state.session));

    struct fs *fs = worker.fs;
    struct handle *handle;
    POOL_EACH(handle, &fs->inodes->handles)
    {
        if (handle->inode == inode_called(fs, "small-unlinked"))
            assert_reads(fs, handle->id, (const uint8_t *)"small", 5);
    }
    assert_true(content_is_unlinked(inode_called(fs, "small-unlinked")->content));
    const struct image *large = &inode_called(fs, "large-unlinked")->content->view;
    assert_int_equal(large->extents.bytes, (2 << 20) + 3);
    const struct lock *lock = &inode_called(fs, "ranges")->locked->held.items[0];
    assert_true(lock->exclusive && !lock->flock && lock->first == 20 && lock->last == 29);
    assert_true(inode_called(fs, "before")->moment_entered);
    size_t watchers = 0;
    for (size_t i = 0; i < worker.watch_count; i++)
        watchers += worker.watches[i].node == inode_called(fs, "watched")->id;
    assert_int_equal(watchers, 2);
    assert_true(fs->inodes->all.count > 200 && !list_empty(&fs->dirs));
    worker_free(&worker);
    store_close();
    handover_state_free(&state);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_with_extent_pages_goes_on_and_frees_its_chunks),
        cmocka_unit_test(forgotten_nodes_stay_stale_and_new_names_are_still_synced),
        cmocka_unit_test(a_deferred_change_of_attributes_is_published_first),
        cmocka_unit_test(a_page_that_is_written_back_is_still_compared_with_its_copy),
        cmocka_unit_test(format_1_restores)};
    samples = argc > 1 ? argv[1] : ".";
    return cmocka_run_group_tests(tests, NULL, NULL);
}
