/* When other mounts see a file's unpublished writes, and a chmod, chown or utimes of such a file;
 * and what the kernel may keep of its attributes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs_calls.h"

enum { LARGE = 100000, OLD_TIME = 1000 };

static struct fs *writer, *reader;
static uint8_t large[LARGE];

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 3;
    writer = mount_new();
    reader = mount_new();
    fill(large, LARGE, 1);
    return 0;
}

static int end(void **state)
{
    (void)state;
    store.put_fails = TOYSTORE_OK;
    return end_both(writer, reader);
}

/* Publishes a file of `size` bytes, and returns a handle that has an unpublished write. */
static uint64_t write_unpublished(size_t size, int flags)
{
    write_large(writer, "f", large, size);
    uint64_t handle = open_file(writer, "f", O_RDWR | flags);
    assert_int_equal(write_at(writer, handle, 0, "new", flags & O_APPEND), 0);
    return handle;
}

static int set(struct stat attr, unsigned which)
{
    fs_setattr(writer, lookup(writer, "f"), 0, &attr, which, (struct fs_caller){.pid = 99}, keep,
               NULL);
    return ended();
}

static int set_mode(mode_t mode)
{
    return set((struct stat){.st_mode = mode}, FS_SET_MODE);
}

static struct stat stat_in(struct fs *fs)
{
    assert_int_not_equal(lookup(fs, "f"), 0);
    return last.answer.attr;
}

static void close_file(uint64_t handle)
{
    assert_int_equal(flush(writer, handle), 0);
    release(writer, handle);
}

static void a_removed_permission_is_published_before_the_reply(void **state)
{
    (void)state;
    uint64_t handle = write_unpublished(10, O_APPEND);
    assert_int_equal(set_mode(0600), 0);
    assert_int_equal(stat_in(reader).st_mode, S_IFREG | 0600);
    assert_int_equal(write_at(writer, handle, 0, "more", O_APPEND), 0);
    assert_int_equal(set((struct stat){.st_uid = 5}, FS_SET_UID), 0);
    assert_int_equal(stat_in(reader).st_uid, 5);
    assert_int_equal(write_at(writer, handle, 0, "more", O_APPEND), 0);
    assert_int_equal(set_mode(0640), 0);
    assert_int_equal(set((struct stat){.st_gid = 6}, FS_SET_GID), 0);
    assert_int_equal(stat_in(reader).st_gid, 6);
    close_file(handle);
}

static void other_changes_wait_briefly_for_a_close(void **state)
{
    (void)state;
    uint64_t handle = write_unpublished(10, O_APPEND);
    size_t puts = store.puts;
    assert_int_equal(set_mode(0755), 0);
    assert_int_equal(set((struct stat){.st_mtim.tv_sec = OLD_TIME}, FS_SET_MTIME), 0);
    assert_int_equal(store.puts, puts);
    pass_ms(ATTRIBUTES_DELAY_MS);
    assert_int_equal(stat_in(reader).st_mode, S_IFREG | 0755);
    assert_int_equal(stat_in(reader).st_mtim.tv_sec, OLD_TIME);
    close_file(handle);
}

static void an_unfinished_overwrite_stays_private(void **state)
{
    static const size_t sizes[] = {10, LARGE};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        uint64_t handle = write_unpublished(sizes[i], O_TRUNC);
        assert_int_equal(set_mode(0600), 0);
        assert_int_equal(stat_in(reader).st_mode, S_IFREG | 0600);
        check_large(reader, "f", large, sizes[i]);
        assert_int_equal(set_mode(0700), 0);
        pass_ms(PUBLISH_DELAY_MS);
        assert_int_equal(stat_in(reader).st_mode, S_IFREG | 0700);
        check_large(reader, "f", large, sizes[i]);
        close_file(handle);
        assert_string_equal(cat(reader, "f"), "new");
    }
}

static void permissions_for_new_contents_do_not_expose_the_old(void **state)
{
    static const struct {
        mode_t old, wanted, meanwhile;
        gid_t group;
    } cases[] = {{0600, 0644, 0600, 1000}, {0640, 0604, 0600, 1000}, {0755, 04755, 0755, 1000},
                 {0640, 0640, 0600, 5},    {0644, 0644, 0644, 5},    {06755, 06755, 0755, 5}};
    (void)state;
    write_large(writer, "f", large, LARGE);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct stat old = {.st_mode = cases[i].old, .st_gid = 1000};
        assert_int_equal(set(old, FS_SET_MODE | FS_SET_GID), 0);
        uint64_t handle = open_file(writer, "f", O_RDWR | O_TRUNC);
        assert_int_equal(write_at(writer, handle, 0, "new", 0), 0);
        assert_int_equal(set((struct stat){.st_gid = cases[i].group}, FS_SET_GID), 0);
        assert_int_equal(set_mode(cases[i].wanted), 0);
        pass_ms(ATTRIBUTES_DELAY_MS);
        assert_int_equal(stat_in(reader).st_mode, S_IFREG | cases[i].meanwhile);
        assert_int_equal(stat_in(writer).st_mode, S_IFREG | cases[i].wanted);
        close_file(handle);
        assert_int_equal(stat_in(reader).st_mode, S_IFREG | cases[i].wanted);
    }
}

static void a_write_clears_a_set_id_bit_that_its_mount_has_not_seen(void **state)
{
    (void)state;
    for (unsigned writes = 1; writes <= 5000; writes *= 5000) { /* many are packed */
        write_large(reader, "f", large, LARGE);
        uint64_t handle = open_file(reader, "f", O_RDWR);
        assert_int_equal(set_mode(04755), 0);
        for (unsigned i = 0; i < writes; i++) {
            fs_write(reader, handle, (uint64_t)i * 7919 % 5000 * 8192, slice_of(large, 4096), 0,
                     user, keep, NULL);
            assert_int_equal(ended(), 0);
        }
        assert_int_equal(flush(reader, handle), 0);
        release(reader, handle);
        pass_ms(1000);
        assert_int_equal(stat_in(writer).st_mode, S_IFREG | 0755);
    }
}

static void an_mtime_keeps_its_place_among_the_writes(void **state)
{
    (void)state;
    for (int writes_later = 0; writes_later < 2; writes_later++) {
        uint64_t handle = write_unpublished(10, O_TRUNC);
        assert_int_equal(set((struct stat){.st_mtim.tv_sec = OLD_TIME}, FS_SET_MTIME), 0);
        if (writes_later)
            assert_int_equal(write_at(writer, handle, 3, "er", 0), 0);
        pass_ms(ATTRIBUTES_DELAY_MS);
        close_file(handle);
        assert_int_equal(stat_in(reader).st_mtim.tv_sec == OLD_TIME, !writes_later);
    }
}

static void a_failed_chmod_has_no_effect_and_keeps_the_writes(void **state)
{
    static const int flags[] = {O_TRUNC, O_APPEND};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(flags); i++) {
        uint64_t handle = write_unpublished(10, flags[i]);
        store.put_fails = TOYSTORE_NO_SPACE;
        assert_int_equal(set_mode(0600), -ENOSPC);
        store.put_fails = TOYSTORE_OK;
        assert_int_equal(stat_in(writer).st_mode, S_IFREG | 0644);
        close_file(handle);
        assert_int_equal(stat_in(reader).st_mode, S_IFREG | 0644);
        assert_int_equal(stat_in(reader).st_size, flags[i] == O_TRUNC ? 3 : 13);
    }
}

static void an_overwrite_survives_a_chmod_with_an_unknown_outcome(void **state)
{
    (void)state;
    uint64_t handle = write_unpublished(10, O_TRUNC);
    store.put_fails = TOYSTORE_TIMEOUT;
    assert_int_equal(set_mode(0600), -ETIMEDOUT);
    store.put_fails = TOYSTORE_OK;
    close_file(handle);
    assert_string_equal(cat(reader, "f"), "new");
}

static unsigned invalidations;

static void count_invalidation(void *arg, uint64_t node)
{
    (void)arg;
    (void)node;
    invalidations++;
}

/* Once the file is published, another mount may append to it. */
static void a_new_file_invalidates_only_a_size_that_the_kernel_trusts(void **state)
{
    static const struct {
        const char *name;
        int flags;
        bool writes, stats;
        unsigned invalidations;
    } cases[] = {{"empty", 0, false, false, 1},
                 {"written", 0, true, false, 0},
                 {"inspected", 0, true, true, 1},
                 {"exclusive", O_EXCL, false, false, 0}};
    (void)state;
    writer->config.invalidate = count_invalidation;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        invalidations = 0;
        fs_create(writer, FS_ROOT, cases[i].name, 0644, O_RDWR | cases[i].flags, user, keep, NULL);
        assert_int_equal(ended(), 0);
        uint64_t node = last.answer.node, handle = last.answer.handle;
        if (cases[i].writes)
            assert_int_equal(write_at(writer, handle, 0, "new", 0), 0);
        if (cases[i].stats) {
            fs_getattr(writer, node, handle, keep, NULL);
            assert_int_equal(ended(), 0);
        }
        close_file(handle);
        assert_int_equal(invalidations, cases[i].invalidations);
    }
}

/* A mount that is killed loses the writes of this time at most, even if its writers never pause. */
static void writes_without_a_close_are_published_in_time(void **state)
{
    (void)state;
    static const struct {
        int flags;
        unsigned delay_s;
    } cases[] = {{0, 5}, {O_TRUNC, 30}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        uint64_t handle = write_unpublished(LARGE, cases[i].flags);
        off_t written = LARGE;
        for (unsigned round = 0; round < 2; round++) {
            for (unsigned second = 0; second < cases[i].delay_s; second++) {
                assert_int_equal(write_at(writer, handle, (uint64_t)written++, "x", false), 0);
                if (round == 0)
                    assert_int_equal(stat_in(reader).st_size, LARGE);
                pass_ms(1000);
            }
            assert_int_equal(stat_in(reader).st_size, written);
        }
        close_file(handle);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_removed_permission_is_published_before_the_reply),
        TEST(other_changes_wait_briefly_for_a_close),
        TEST(an_unfinished_overwrite_stays_private),
        TEST(writes_without_a_close_are_published_in_time),
        TEST(permissions_for_new_contents_do_not_expose_the_old),
        TEST(a_write_clears_a_set_id_bit_that_its_mount_has_not_seen),
        TEST(a_new_file_invalidates_only_a_size_that_the_kernel_trusts),
        TEST(an_mtime_keeps_its_place_among_the_writes),
        TEST(a_failed_chmod_has_no_effect_and_keeps_the_writes),
        TEST(an_overwrite_survives_a_chmod_with_an_unknown_outcome)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
