/* An NFS server's truncations are published before they return, and the kernel's server repeats a
 * create that has lost a race. Other programs on an exported mount see neither. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs_calls.h"

static struct fs *exported, *other;
static const char *program; /* of every caller; NULL: unknown */

static uint64_t program_of(uint32_t thread)
{
    (void)thread;
    return program != NULL ? fs_program_hash(slice_str(program)) : 0;
}

static int begin(void **state)
{
    (void)state;
    store_open();
    exported = mount_new();
    exported->config.exports = true;
    exported->config.program_of = program_of;
    other = mount_new();
    program = "ganesha.nfsd";
    return 0;
}

static int end(void **state)
{
    (void)state;
    store.put_fails = TOYSTORE_OK;
    return end_both(exported, other);
}

static void write_old(void)
{
    uint64_t handle = open_file(other, "f", O_WRONLY | O_CREAT);
    assert_int_equal(write_at(other, handle, 0, "old", 0), 0);
    assert_int_equal(flush(other, handle), 0);
    release(other, handle);
    pass_ms(1000);
}

static void truncate_handle(uint64_t handle, off_t size)
{
    fs_setattr(exported, lookup(exported, "f"), handle, &(struct stat){.st_size = size},
               FS_SET_SIZE, user, keep, NULL);
    assert_int_equal(ended(), 0);
}

static uint64_t stored_size(void)
{
    const struct double_version *version = map_get(&store.versions, slice_str("f"));
    assert_non_null(version);
    return version->attributes.size;
}

static void a_new_file_is_extended_at_once(void **state)
{
    (void)state;
    uint64_t handle = open_file(exported, "f", O_RDWR | O_CREAT);
    truncate_handle(handle, 100);
    assert_int_equal(stored_size(), 100);
    release(exported, handle);
}

static void expect_size_after_emptying(const char *name, uint64_t size)
{
    program = name;
    for (int flag = 0; flag <= O_TRUNC; flag += O_TRUNC) {
        write_old();
        uint64_t handle = open_file(exported, "f", O_RDWR | flag);
        if (flag != O_TRUNC)
            truncate_handle(handle, 0);
        assert_int_equal(stored_size(), size);
        release(exported, handle);
        pass_ms(1000);
    }
}

static void only_a_server_empties_a_file_at_once(void **state)
{
    (void)state;
    expect_size_after_emptying("ganesha.nfsd", 0);
    expect_size_after_emptying("nfsd", 0);
    expect_size_after_emptying(NULL, 0);
    expect_size_after_emptying("cp", 3);
    exported->config.exports = false;
    expect_size_after_emptying(NULL, 3);
}

static void a_failed_open_leaves_the_contents(void **state)
{
    (void)state;
    write_old();
    assert_string_equal(cat(exported, "f"), "old");
    store.put_fails = TOYSTORE_UNAVAILABLE;
    assert_int_equal(open_file(exported, "f", O_RDWR | O_TRUNC), 0);
    store.put_fails = TOYSTORE_OK;
    pass_ms(60000);
    assert_int_equal(stored_size(), 3);
    assert_string_equal(cat(exported, "f"), "old");
}

/* Another mount has created the name since the kernel's lookup. */
static int late_mknod(const char *name)
{
    program = name;
    fs_mknod(exported, FS_ROOT, "f", S_IFREG | 0644, 0, user, keep, NULL);
    return ended();
}

static void only_the_kernels_server_repeats_a_create(void **state)
{
    (void)state;
    write_old();
    assert_int_equal(late_mknod("nfsd"), -EAGAIN);
    assert_int_equal(late_mknod("mknod"), -EEXIST);
    assert_int_equal(late_mknod(NULL), -EEXIST);
    assert_string_equal(cat(exported, "f"), "old");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_new_file_is_extended_at_once), TEST(only_a_server_empties_a_file_at_once),
        TEST(only_the_kernels_server_repeats_a_create), TEST(a_failed_open_leaves_the_contents)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
