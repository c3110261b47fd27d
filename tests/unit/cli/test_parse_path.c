/* The syntax of paths (cli/parse/path.h) and the mount table (base/mountinfo.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mountinfo.h"
#include "cli/parse/path.h"

#include <stdlib.h>

static void the_beginning_decides_the_form(void **state)
{
    static const char *const bare[] = {"", "docs/a", ".hidden", "..a/b", ".../x", "a/../b"};
    static const char *const relative[] = {".", "..", "./", "./a", "../a", ".//a"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(bare); i++)
        assert_int_equal(path_form_of(bare[i]), PATH_BARE);
    for (size_t i = 0; i < ARRAY_COUNT(relative); i++)
        assert_int_equal(path_form_of(relative[i]), PATH_RELATIVE);
    assert_int_equal(path_form_of("/"), PATH_ABSOLUTE);
    assert_int_equal(path_form_of("/./a"), PATH_ABSOLUTE);
}

static void only_slashes_are_dropped(void **state)
{
    static const char *const cases[][2] = {
        {"", ""},
        {"///", ""},
        {"docs/a", "docs/a"},
        {"/docs/a", "docs/a"},
        {"//docs//a//", "docs/a"},
        {" a /\\b/.../\xff", " a /\\b/.../\xff"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char *key = NULL;
        assert_null(path_normalize(cases[i][0], &key));
        assert_string_equal(key, cases[i][1]);
        free(key);
    }
}

static void dots_and_long_names_are_refused(void **state)
{
    char name[257] = "", *key = NULL;
    (void)state;
    assert_non_null(path_normalize("a/../b", &key));
    assert_non_null(path_normalize("/a/.", &key));
    assert_non_null(path_normalize(memset(name, 'x', 256), &key));
    assert_null(key);
    assert_null(path_normalize(name + 1, &key));
    free(key);
}

static void a_snapshot_is_split_from_the_key(void **state)
{
    static const char *const cases[][3] = {
        {".toystore/at/monday/docs/a", "monday", "docs/a"},
        {".toystore/at/2026-12-24T13.05", "2026-12-24T13.05", ""},
        {".toystore/at", NULL, ".toystore/at"},
        {".toystore/attic/a", NULL, ".toystore/attic/a"},
        {"docs/.toystore/at/monday", NULL, "docs/.toystore/at/monday"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char *key = base_string(slice_str(cases[i][0])), *name = path_take_snapshot(key);
        assert_string_equal(name ? name : "none", cases[i][1] ? cases[i][1] : "none");
        assert_string_equal(key, cases[i][2]);
        free(name);
        free(key);
    }
}

static void a_path_lies_in_the_visible_mount(void **state)
{
    static const char text[] =
        "21 20 0:50 / /mnt/toy rw shared:3 master:1 - fuse.toystore host rw\n"
        "20 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
        "22 21 0:51 / /mnt/toy/tmp rw - tmpfs none rw\n"
        "23 20 0:50 /my\\040docs /srv/a\\134b ro,nodev - fuse.toystore a\\040host rw,user_id=0\n"
        "24 20 0:50 / /old/toy rw - fuse.toystore host rw\n"
        "25 20 0:52 / /old rw - tmpfs none rw\n"
        "26 20 0:53 / /auto rw - autofs systemd-1 rw\n"
        "27 26 0:50 / /auto rw - fuse.toystore  rw\n";
    static const char *const cases[][2] = {
        {"", "20"},           {"/mnt/toy", "21"},       {"/mnt/toy/a", "21"},
        {"/mnt/toys", "20"},  {"/mnt/toy/tmp/a", "22"}, {"/srv/a\\b/f", "23"},
        {"/old/toy/a", "25"}, {"/auto/a", "27"},
    };
    struct mount_table table;
    (void)state;
    assert_true(mount_table_parse(slice_str(text), &table));
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        assert_string_equal(mount_table_find(&table, cases[i][0])->id, cases[i][1]);
    const struct mount_entry *bound = mount_table_find(&table, "/srv/a\\b/f");
    assert_true(mount_entry_is_toystore(bound));
    assert_string_equal(bound->root, "/my docs");
    assert_string_equal(mount_entry_rest(bound, "/srv/a\\b/f"), "/f");
    assert_int_equal(bound->minor, 50);
    assert_string_equal(bound->source, "a host");
    assert_string_equal(bound->options, "ro,nodev");
    assert_string_equal(bound->superblock_options, "rw,user_id=0");
    assert_false(mount_entry_is_toystore(mount_table_find(&table, "/old/toy")));
    mount_table_free(&table);
}

static void a_chroot_has_no_root_mount(void **state)
{
    struct mount_table table;
    (void)state;
    assert_true(mount_table_parse(slice_str("21 20 0:50 / /m rw - fuse.toystore h rw\n"), &table));
    assert_null(mount_table_find(&table, "/etc"));
    assert_true(mount_entry_is_toystore(mount_table_find(&table, "/m/a")));
    mount_table_free(&table);
    assert_false(mount_table_parse(slice_str("21 20 0:50 / /m rw\n"), &table));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_beginning_decides_the_form),
        cmocka_unit_test(only_slashes_are_dropped),
        cmocka_unit_test(dots_and_long_names_are_refused),
        cmocka_unit_test(a_snapshot_is_split_from_the_key),
        cmocka_unit_test(a_path_lies_in_the_visible_mount),
        cmocka_unit_test(a_chroot_has_no_root_mount),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
