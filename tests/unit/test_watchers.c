/* watch_list: parses the inotify and fanotify watches in /proc/PID/fdinfo. */
#include "mount/notify/watch_scan.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { DEVICE = 0x31 };

static struct feed_watch watch;

static bool is_one(const char *line)
{
    return watch_list_parse_line(line, DEVICE, &watch);
}

static void those_of_this_mount(void **state)
{
    (void)state;
    assert_true(is_one("inotify wd:1 ino:44ffa1e63d584758 sdev:31 mask:fff ignored_mask:0 "
                       "fhandle-bytes:c fhandle-type:81 f_handle:010000000200000001000000\n"));
    assert_int_equal(watch.events, 0xfff);
    assert_int_equal(watch.node, 1ull << 32 | 2);
    assert_true(is_one("fanotify ino:2 sdev:31 mflags:0 mask:2 ignored_mask:0 fhandle-bytes:c "
                       "fhandle-type:81 f_handle:000000000100000001000000\n"));
    assert_int_equal(watch.events, 2);
    assert_int_equal(watch.node, 1);
}

static void all_others(void **state)
{
    (void)state;
    assert_false(is_one("inotify wd:1 ino:3c51a sdev:fe00000 mask:fff ignored_mask:0 "
                        "fhandle-bytes:8 fhandle-type:1 f_handle:1ac5030000000000\n"));
    assert_false(is_one("inotify wd:1 ino:1 sdev:31 mask:fff ignored_mask:0\n"));
    assert_false(is_one("inotify wd:1 ino:1 sdev:31 mask:fff f_handle:0100\n"));
    assert_false(is_one("fanotify flags:0 event-flags:8000\n"));
    assert_false(is_one("fanotify sdev:31 mflags:0 mask:2 ignored_mask:0\n"));
    assert_false(is_one("pos:\t0\n"));
    assert_false(is_one(""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(those_of_this_mount),
                                       cmocka_unit_test(all_others)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
