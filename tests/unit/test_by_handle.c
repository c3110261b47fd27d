/* by_handle: with -o export a node leads to its file in other mounts, which have never looked it
 * up: so handles outlive the mount that gave them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>

#include "fs_calls.h"

#include "fs/core/confine/export_confinement.h"

#define HANDLES_ROOM ".toystore/handles/"

enum { LARGE = 100000 };

static uint8_t sessions[3] = {1, 2, 3}, bytes[LARGE];
static struct fs *a, *b, *plain;

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 4;
    a = fs_new(&(struct fs_config){.face = face_of_its_own(&sessions[0]), .exports = true});
    b = fs_new(&(struct fs_config){.face = face_of_its_own(&sessions[1]), .exports = true});
    fs_start(a);
    fs_start(b);
    plain = fs_new(&(struct fs_config){.face = face_of_its_own(&sessions[2])});
    return 0;
}

static int end(void **state)
{
    (void)state;
    drain(plain);
    fs_free(plain);
    return end_both(a, b);
}

/* ---- calls ---- */

static void note_ended(void *arg)
{
    *(bool *)arg = true;
}

/* The kernel is told of it. */
static uint64_t tell(struct fs *fs, uint64_t node)
{
    bool noted = false;
    fs_export_node(fs, node, note_ended, &noted);
    pump();
    assert_true(noted);
    return node;
}

static uint64_t lookup_in(struct fs *fs, uint64_t directory, const char *name)
{
    fs_lookup(fs, directory, name, user, keep, NULL);
    return ended() == 0 ? tell(fs, last.answer.node) : 0;
}

static uint64_t told(struct fs *fs, const char *name)
{
    return lookup_in(fs, FS_ROOT, name);
}

static void make(struct fs *fs, const char *name, const char *text)
{
    uint64_t handle = open_file(fs, name, O_WRONLY | O_CREAT | O_TRUNC);
    assert_int_equal(write_at(fs, handle, 0, text, 0), 0);
    assert_int_equal(flush(fs, handle), 0);
    release(fs, handle);
}

static uint64_t make_directory(struct fs *fs, uint64_t parent, const char *name)
{
    fs_mkdir(fs, parent, name, 0755, user, keep, NULL);
    assert_int_equal(ended(), 0);
    return tell(fs, last.answer.node);
}

static void rename_in(struct fs *fs, uint64_t from, const char *name, uint64_t to, const char *new)
{
    fs_rename(fs, from, name, to, new, 0, keep, NULL);
    assert_int_equal(ended(), 0);
}

/* 0, and what was found in `last`; or an error. */
static int find(struct fs *fs, uint64_t node)
{
    fs_lookup_node(fs, node, keep, NULL);
    return ended();
}

static void finds(struct fs *fs, uint64_t node, const char *text)
{
    assert_int_equal(find(fs, node), 0);
    assert_true(last.answer.node == node);
    fs_open(fs, node, O_RDONLY, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t handle = last.answer.handle;
    fs_read(fs, handle, 0, 1000, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(last.size, strlen(text));
    assert_memory_equal(last.bytes, text, strlen(text));
    release(fs, handle);
}

/* ---- files ---- */

static void a_file_is_found(void **state)
{
    (void)state;
    make(plain, "f", "text");
    uint64_t node = told(a, "f"), number = last.answer.attr.st_ino;
    finds(b, node, "text");
    assert_int_equal(find(b, node), 0);
    assert_int_equal(last.answer.attr.st_ino, number);
    assert_int_equal(fs_generation(b, node), fs_generation(a, node));
    assert_true(told(b, "f") == node);
}

static void a_renamed_file_is_found(void **state)
{
    (void)state;
    make(a, "f", "text");
    uint64_t node = told(a, "f"), directory = make_directory(a, FS_ROOT, "d");
    rename_in(a, FS_ROOT, "f", directory, "g");
    finds(b, node, "text");
    fs_forget(b, node, 100);
    rename_in(a, directory, "g", FS_ROOT, "h");
    make(a, "f", "another");
    finds(b, node, "text");
}

static void one_that_a_mount_without_exports_has_renamed_is_found(void **state)
{
    (void)state;
    make(plain, "f", "text");
    uint64_t node = told(a, "f");
    lookup(plain, "f");
    rename_in(plain, FS_ROOT, "f", FS_ROOT, "g");
    rename_in(plain, FS_ROOT, "g", FS_ROOT, "h");
    finds(b, node, "text");
}

static void a_file_is_found_at_another_of_its_names(void **state)
{
    (void)state;
    fill(bytes, LARGE, 1);
    write_large(a, "f", bytes, LARGE);
    uint64_t node = told(a, "f");
    fs_link(plain, lookup(plain, "f"), FS_ROOT, "g", keep, NULL);
    assert_int_equal(ended(), 0);
    lookup(plain, "f");
    fs_unlink(plain, FS_ROOT, "f", keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(find(b, node), 0);
    assert_int_equal(last.answer.attr.st_size, LARGE);
    assert_true(told(b, "g") == node);
}

static void so_it_is_where_its_old_names_lead_in_a_circle(void **state)
{
    (void)state;
    make(a, "f", "text");
    uint64_t node = told(a, "f");
    rename_in(plain, FS_ROOT, "f", FS_ROOT, "g");
    rename_in(plain, FS_ROOT, "g", FS_ROOT, "f");
    fs_link(plain, lookup(plain, "f"), FS_ROOT, "h", keep, NULL);
    assert_int_equal(ended(), 0);
    make(plain, "new", "other");
    rename_in(plain, FS_ROOT, "new", FS_ROOT, "f");
    finds(b, node, "text");
}

static void a_removed_file_is_stale(void **state)
{
    (void)state;
    make(a, "f", "text");
    make(a, "g", "text");
    uint64_t f = told(a, "f"), g = told(a, "g");
    assert_int_equal(count_of(HANDLES_ROOM), 2);
    fs_unlink(a, FS_ROOT, "f", keep, NULL);
    assert_int_equal(ended(), 0);
    lookup(plain, "g");
    fs_unlink(plain, FS_ROOT, "g", keep, NULL);
    assert_int_equal(ended(), 0);
    make(a, "f", "another");
    make(a, "g", "another");
    assert_int_equal(find(b, f), -ESTALE);
    assert_int_equal(find(b, g), -ESTALE);
    assert_int_equal(count_of(HANDLES_ROOM), 1);
}

static void what_others_have_removed_leaves_nothing(void **state)
{
    (void)state;
    make(plain, "f", "text");
    make(plain, "g", "text");
    uint64_t f = told(a, "f"), g = told(a, "g");
    lookup(plain, "f");
    fs_unlink(plain, FS_ROOT, "f", keep, NULL);
    assert_int_equal(ended(), 0);
    fs_forget(a, f, 100);
    pass_ms(30 * 60 * 1000);
    assert_int_equal(count_of(HANDLES_ROOM), 2);
    pass_ms(3 * 60 * 60 * 1000);
    assert_int_equal(count_of(HANDLES_ROOM), 1);
    finds(b, g, "text");
}

/* ---- directories ---- */

static void a_directory_is_found_and_what_is_above_it(void **state)
{
    (void)state;
    uint64_t top = make_directory(a, FS_ROOT, "top"), middle = make_directory(a, top, "middle");
    uint64_t low = make_directory(a, middle, "low");
    assert_int_equal(find(b, low), 0);
    fs_lookup_parent(b, low, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_true(last.answer.node == middle);
    fs_lookup_parent(b, middle, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_true(last.answer.node == top);
    fs_lookup_parent(b, top, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_true(last.answer.node == FS_ROOT);
    /* The kernel connects them by their names. */
    assert_true(lookup_in(b, FS_ROOT, "top") == top);
    assert_true(lookup_in(b, top, "middle") == middle);
    assert_true(lookup_in(b, middle, "low") == low);
}

static void a_renamed_directory_is_found(void **state)
{
    (void)state;
    uint64_t top = make_directory(a, FS_ROOT, "top"), low = make_directory(a, top, "low");
    lookup(plain, "top");
    rename_in(plain, FS_ROOT, "top", FS_ROOT, "up");
    assert_int_equal(find(b, low), 0);
    fs_lookup_parent(b, low, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_true(last.answer.node == top);
    assert_true(lookup_in(b, FS_ROOT, "up") == top);
}

/* ---- a confined export ---- */

static void note_result(void *arg, int error)
{
    *(int *)arg = error;
}

static int check_node(struct confinement *confinement, uint64_t node)
{
    int result = CONFINE_PENDING;
    result = confine_check(confinement, node, note_result, &result);
    pump();
    pass_ms(1);
    return result;
}

static uint64_t make_in(struct fs *fs, uint64_t parent, const char *name)
{
    fs_mknod(fs, parent, name, S_IFREG | 0644, 0, user, keep, NULL);
    assert_int_equal(ended(), 0);
    return tell(fs, last.answer.node);
}

/* Before protocol version 3, the prefix of a directory's entries was its path. */
static void an_old_prefix_does_not_tell_where_a_directory_is(void **state)
{
    (void)state;
    store.protocol = 2;
    uint64_t top = make_directory(a, FS_ROOT, "top");
    uint64_t leaves = make_in(a, make_directory(a, top, "leaves"), "f");
    uint64_t comes = make_in(a, make_directory(a, FS_ROOT, "comes"), "f");
    uint64_t stays = make_in(a, make_directory(a, top, "stays"), "f");
    store.protocol = 4;
    rename_in(a, top, "leaves", FS_ROOT, "left");
    rename_in(a, FS_ROOT, "comes", top, "came");
    make_directory(a, top, "leaves");
    struct confinement *confinement = confine_new(b, told(b, "top"));
    assert_int_equal(check_node(confinement, stays), 0);
    assert_int_equal(check_node(confinement, leaves), -ESTALE);
    assert_int_equal(check_node(confinement, comes), 0);
    assert_int_equal(check_node(confinement, FS_ROOT), -ESTALE);
    pass_ms(4 * 60 * 60 * 1000);
    assert_int_equal(find(b, leaves), 0); /* its handle record serves other exports */
    confine_free(confinement);
}

static bool require_strict(const struct toystore_request *request)
{
    assert_true(request->type != TOYSTORE_STAT || request->strict == 1);
    return false;
}

static void a_failed_read_gives_no_verdict(void **state)
{
    (void)state;
    uint64_t top = make_directory(a, FS_ROOT, "top");
    uint64_t files[] = {make_in(a, make_directory(a, top, "in"), "f"),
                        make_in(a, make_directory(a, top, "out"), "f")};
    rename_in(a, top, "out", FS_ROOT, "out");
    pass_ms(60 * 1000);
    assert_true(told(b, "top") == top);
    for (size_t i = 0; i < ARRAY_COUNT(files); i++)
        for (size_t failing = 1, sent = 1; sent + 1 >= failing; failing++) {
            struct confinement *confinement = confine_new(b, top);
            size_t before = store.requests;
            store.fail_at = before + failing;
            int result = check_node(confinement, files[i]);
            sent = store.requests - before;
            assert_int_equal(result, sent >= failing ? -EIO : i == 0 ? 0 : -ESTALE);
            confine_free(confinement);
        }
    struct confinement *confinement = confine_new(a, top);
    store.fail_at = 0;
    store.holds = require_strict;
    assert_int_equal(check_node(confinement, files[0]), 0);
    store.holds = NULL;
    confine_free(confinement);
}

/* ---- who does not export ---- */

static void it_costs_nothing_else(void **state)
{
    (void)state;
    make(plain, "f", "text");
    uint64_t node = told(plain, "f");
    assert_int_equal(count_of(HANDLES_ROOM), 0);
    assert_int_equal(fs_generation(plain, node), 0);
    assert_int_equal(find(b, node), -ESTALE);
    assert_int_equal(find(plain, node), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

static uint64_t refuse_timer(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg)
{
    (void)arg, (void)fire, (void)fire_arg;
    fail_msg("a timer of %u ms was set", ms);
    return 0;
}

/* A mount creates its file system on the main thread, while the event loop runs on another. */
static void creation_sets_no_timer(void **state)
{
    (void)state;
    struct fs_config config = {.face = face_of_its_own(&sessions[0]), .exports = true};
    config.face.after = refuse_timer;
    fs_free(fs_new(&config));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(creation_sets_no_timer),
        TEST(a_file_is_found),
        TEST(a_renamed_file_is_found),
        TEST(one_that_a_mount_without_exports_has_renamed_is_found),
        TEST(a_file_is_found_at_another_of_its_names),
        TEST(so_it_is_where_its_old_names_lead_in_a_circle),
        TEST(a_removed_file_is_stale),
        TEST(what_others_have_removed_leaves_nothing),
        TEST(a_directory_is_found_and_what_is_above_it),
        TEST(a_renamed_directory_is_found),
        TEST(an_old_prefix_does_not_tell_where_a_directory_is),
        TEST(a_failed_read_gives_no_verdict),
        TEST(it_costs_nothing_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
