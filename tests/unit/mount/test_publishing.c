/* Puts that the file layer makes on its own: their deadlines, and the times of directories. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs_calls.h"

enum { TIMEOUT_MS = 45000 };

static struct fs *writer, *reader;
static unsigned durable_puts;

static int submit_and_check(void *arg, const struct toystore_request *request,
                            toystore_done_fn *done, void *done_arg)
{
    if (request->type == TOYSTORE_PUT)
        assert_int_equal(request->deadline_ms, TIMEOUT_MS);
    durable_puts += request->type == TOYSTORE_PUT && request->durable;
    return double_submit(arg, request, done, done_arg);
}

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 4;
    struct store_face face = double_face;
    face.submit = submit_and_check;
    writer = fs_new(&(struct fs_config){.face = face, .timeout_ms = TIMEOUT_MS});
    reader = mount_new();
    durable_puts = 0;
    return 0;
}

static int end(void **state)
{
    (void)state;
    return end_both(writer, reader);
}

static void durable_puts_have_the_timeout_of_the_mount(void **state)
{
    (void)state;
    uint64_t handle = open_file(writer, "f", O_WRONLY | O_CREAT);
    assert_int_equal(write_at(writer, handle, 0, "text", 0), 0);
    fs_fsync(writer, handle, keep, NULL);
    assert_int_equal(ended(), 0);
    release(writer, handle);
    assert_int_equal(durable_puts, 1);
    fs_rename(writer, FS_ROOT, "f", FS_ROOT, "g", 0, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_true(durable_puts > 1);
}

static void a_directory_that_is_forgotten_at_once_gets_its_times(void **state)
{
    (void)state;
    fs_mkdir(writer, FS_ROOT, "d", 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t directory = last.answer.node;
    time_t made = last.answer.attr.st_mtime;
    pass_ms(5000);
    fs_symlink(writer, directory, "link", "target", user, keep, NULL);
    assert_int_equal(ended(), 0);
    fs_forget(writer, last.answer.node, 1);
    fs_forget(writer, directory, 1);
    pass_ms(1000);
    assert_int_not_equal(lookup(reader, "d"), 0);
    assert_true(last.answer.attr.st_mtime >= made + 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(durable_puts_have_the_timeout_of_the_mount, begin, end),
        cmocka_unit_test_setup_teardown(a_directory_that_is_forgotten_at_once_gets_its_times, begin,
                                        end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
