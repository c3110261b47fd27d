/* What cannot be stored: who is told, what is lost, and what is not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs_calls.h"

#include "fs/core/chunks/segments.h"

enum { PIECE = 1 << 20, PIECES = 12, SIZE = PIECE * PIECES };

static struct fs *a, *b; /* mounts of one cluster */
static uint8_t bytes[SIZE];

static int sync_of(uint64_t handle)
{
    fs_fsync(a, handle, keep, NULL);
    return ended();
}

/* The program has started a child process, whose exec closes its copy of the file: nobody looks at
 * what that says. */
static void a_close_by_somebody_else_takes_no_error_away(void **state)
{
    (void)state;
    for (unsigned listens = 0; listens < 3; listens++) {
        uint64_t handle = open_file(a, "f", O_WRONLY | O_CREAT);
        assert_int_equal(write_at(a, handle, 0, "first", 0), 0);
        store.put_fails = TOYSTORE_INDETERMINATE;
        assert_int_equal(flush(a, handle), -ETIMEDOUT);
        store.put_fails = TOYSTORE_OK;
        if (listens == 0)
            assert_int_equal(write_at(a, handle, 5, "last", 0), -ETIMEDOUT);
        else if (listens == 1)
            assert_int_equal(sync_of(handle), -ETIMEDOUT);
        else
            assert_int_equal(flush(a, handle), -ETIMEDOUT);
        if (listens < 2) /* told once */
            assert_int_equal(write_at(a, handle, 5, "last", 0), 0);
        release(a, handle);
    }
}

static void disk_is_full(bool full)
{
    store.put_fails = store.store_fails = full ? TOYSTORE_NO_SPACE : TOYSTORE_OK;
}

static int write_piece(uint64_t handle, size_t piece, int flags)
{
    fs_write(a, handle, piece * PIECE, slice_of(bytes + piece * PIECE, PIECE), flags, user, keep,
             NULL);
    return ended();
}

/* As programs do that wait for somebody who makes room. */
static void a_write_that_is_refused_is_the_only_one_that_is_lost(void **state)
{
    (void)state;
    for (int flags = 0; flags <= O_APPEND; flags += O_APPEND) {
        uint64_t handle = open_file(a, "f", O_WRONLY | O_CREAT | O_TRUNC);
        unsigned refused = 0;
        for (size_t i = 0; i < PIECES; i++) {
            if (i == 5 || i == 9)
                disk_is_full(true);
            for (int error; (error = write_piece(handle, i, flags)) != 0; refused++) {
                assert_int_equal(error, -ENOSPC);
                pass_ms(refused % 2 ? 40000 : 1000);
                disk_is_full(refused % 3 != 0);
            }
        }
        disk_is_full(false);
        assert_in_range(refused, 1, 20);
        assert_int_equal(sync_of(handle), 0);
        check_large(b, "f", bytes, SIZE);
        assert_int_equal(flush(a, handle), 0);
        release(a, handle);
        assert_int_equal(a->chunks->memory->unsent, 0);
    }
}

/* Whichever request fails while a small file becomes a large one: the next attempt adds nothing
 * twice. */
static void an_attempt_in_between_leaves_nothing_twice(void **state)
{
    (void)state;
    enum { SMALL = 30000, LARGE = 60000, REQUESTS = 12 };
    for (size_t at = 1; at < REQUESTS; at++) {
        write_large(a, "f", bytes, SMALL);
        pass_ms(60000); /* forgets that a sync has failed */
        uint64_t handle = open_file(a, "f", O_WRONLY);
        store.fail_at = store.requests + at;
        for (size_t size = SMALL; size < LARGE; size += 10000) {
            do {
                fs_write(a, handle, size, slice_of(bytes + size, 10000), O_APPEND, user, keep,
                         NULL);
            } while (ended() != 0);
            while (sync_of(handle) != 0)
                assert_true(store.requests >= store.fail_at);
        }
        store.fail_at = 0;
        assert_int_equal(flush(a, handle), 0);
        release(a, handle);
        check_large(b, "f", bytes, LARGE);
        fs_unlink(a, FS_ROOT, "f", keep, NULL);
        assert_int_equal(ended(), 0);
    }
}

/* Many small ones, which a publication behind the program's back could not take. */
static void a_small_file_is_kept_as_well(void **state)
{
    (void)state;
    uint64_t handle = open_file(a, "f", O_WRONLY | O_CREAT);
    assert_int_equal(write_at(a, handle, 0, "one ", O_APPEND), 0);
    disk_is_full(true);
    pass_ms(6000);
    assert_int_equal(write_at(a, handle, 0, "two ", O_APPEND), -ENOSPC);
    assert_int_equal(write_at(a, handle, 0, "two ", O_APPEND), -ENOSPC);
    assert_int_equal(sync_of(handle), -ENOSPC);
    disk_is_full(false);
    assert_int_equal(write_at(a, handle, 0, "two ", O_APPEND), 0);
    assert_int_equal(sync_of(handle), 0);
    assert_string_equal(cat(b, "f"), "one two ");
    disk_is_full(true);
    assert_int_equal(write_at(a, handle, 0, "three ", O_APPEND), 0);
    assert_int_equal(sync_of(handle), -ENOSPC);
    disk_is_full(false);
    pass_ms(6000); /* nobody asks again */
    assert_string_equal(cat(b, "f"), "one two three ");
    release(a, handle);
}

/* Who waits for a write to be published, as a shell does, or O_SYNC, and is told that it was not,
 * may make it again. */
static void what_was_refused_does_not_come_later(void **state)
{
    (void)state;
    uint64_t handle = open_file(a, "f", O_WRONLY | O_CREAT), other = open_file(a, "f", O_WRONLY);
    assert_int_equal(write_at(a, other, 0, "other ", O_APPEND), 0);
    disk_is_full(true);
    assert_int_equal(write_at(a, handle, 0, "refused ", O_APPEND | O_SYNC), -ENOSPC);
    struct stat attr = {.st_mode = 0600};
    fs_setattr(a, lookup(a, "f"), handle, &attr, FS_SET_MODE, user, keep, NULL);
    ended();
    disk_is_full(false);
    assert_int_equal(write_at(a, handle, 0, "made ", O_APPEND | O_SYNC), 0);
    assert_int_equal(sync_of(other), 0);
    assert_string_equal(cat(b, "f"), "other made ");
    release(a, handle);
    release(a, other);
}

static int lock(struct fs *fs, uint64_t handle, enum fs_lock_type type)
{
    struct fs_lock lock = {
        .type = type, .owner = handle + 1, .handle = handle, .last = UINT64_MAX, .pid = 77};
    fs_lock(fs, lookup(fs, "f"), &lock, false, keep, NULL);
    pass_ms(3000);
    return ended();
}

/* What was written under a lock does not come after what others wrote under theirs. */
static void nothing_is_kept_beyond_a_lock(void **state)
{
    (void)state;
    uint8_t sessions[2] = {21, 22};
    struct fs *mounts[2];
    uint64_t handles[2];
    for (size_t i = 0; i < 2; i++)
        mounts[i] =
            fs_new(&(struct fs_config){.face = face_of_its_own(&sessions[i]), .locks = true});
    write_large(a, "f", bytes, 0);
    for (size_t i = 0; i < 2; i++)
        handles[i] = open_file(mounts[i], "f", O_RDWR);
    assert_int_equal(lock(mounts[0], handles[0], FS_LOCK_EXCLUSIVE), 0);
    assert_int_equal(write_at(mounts[0], handles[0], 0, "before", 0), 0);
    disk_is_full(true);
    assert_int_equal(lock(mounts[0], handles[0], FS_UNLOCK), 0);
    disk_is_full(false);
    assert_int_equal(lock(mounts[1], handles[1], FS_LOCK_EXCLUSIVE), 0);
    assert_int_equal(write_at(mounts[1], handles[1], 0, "behind", 0), 0);
    assert_int_equal(lock(mounts[1], handles[1], FS_UNLOCK), 0);
    assert_int_equal(write_at(mounts[0], handles[0], 6, "!", 0), -ENOSPC); /* for the one before */
    for (size_t i = 0; i < 2; i++) {
        flush(mounts[i], handles[i]);
        release(mounts[i], handles[i]);
    }
    assert_string_equal(cat(a, "f"), "behind");
    for (size_t i = 0; i < 2; i++) {
        drain(mounts[i]);
        fs_free(mounts[i]);
    }
}

/* The program has heard of it, and is gone: nobody tries again, and no memory is held. */
static void what_was_closed_is_lost(void **state)
{
    (void)state;
    write_large(a, "f", bytes, PIECE);
    disk_is_full(true);
    uint64_t handle = open_file(a, "f", O_WRONLY | O_TRUNC);
    assert_int_equal(write_piece(handle, 0, 0), 0);
    assert_int_equal(write_piece(handle, 1, 0), -ENOSPC);
    assert_int_equal(flush(a, handle), -ENOSPC);
    assert_true(a->chunks->memory->unsent >= PIECE);
    release(a, handle);
    assert_int_equal(a->chunks->memory->unsent, 0);
    disk_is_full(false);
    pass_ms(40000);
    check_large(a, "f", bytes, PIECE);
    check_large(b, "f", bytes, PIECE);
}

/* Who does not listen, and writes on and on, fills no memory. */
static void a_full_disk_fills_no_memory(void **state)
{
    (void)state;
    uint64_t handles[4];
    disk_is_full(true);
    for (size_t i = 0; i < 4; i++)
        handles[i] = open_file(a, (char[]){(char)('a' + i), 0}, O_WRONLY | O_CREAT);
    for (size_t i = 0; i < 200; i++)
        write_piece(handles[i % 4], i % PIECES, 0);
    assert_in_range(a->chunks->memory->unsent, PIECE, 4 * PIECE);
    for (size_t i = 0; i < 4; i++)
        release(a, handles[i]);
    assert_int_equal(a->chunks->memory->unsent, 0);
    disk_is_full(false);
}

static int set_up(void **state)
{
    (void)state;
    store_open();
    fill(bytes, SIZE, 3);
    a = mount_new();
    b = mount_new();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    return end_both(a, b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_close_by_somebody_else_takes_no_error_away, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_write_that_is_refused_is_the_only_one_that_is_lost,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_attempt_in_between_leaves_nothing_twice, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_small_file_is_kept_as_well, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_was_refused_does_not_come_later, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nothing_is_kept_beyond_a_lock, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_was_closed_is_lost, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_disk_fills_no_memory, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
