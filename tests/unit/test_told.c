/* Directories that one mount renames while the kernel of another knows them: each of their nodes
 * stays where that kernel has it, or it could tell ESTALE to whoever looks (kernel_dir_dentries.c).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "fs_calls.h"

static struct fs *a, *b;        /* mounts of one cluster */
static uint64_t a_p, a_q, p, q; /* directories, as both mounts know them */
static uint64_t old;            /* p/d, as b knew it before a renamed it to q/d */

static int finished(void)
{
    for (int ms = 0; ms < 20000 && !last.given; ms++)
        pass_ms(1);
    return ended();
}

static uint64_t look_up(struct fs *fs, uint64_t parent, const char *name)
{
    fs_lookup(fs, parent, name, user, keep, NULL);
    return finished() == 0 ? last.answer.node : 0;
}

static uint64_t make(struct fs *fs, uint64_t parent, const char *name)
{
    fs_mkdir(fs, parent, name, 0755, user, keep, NULL);
    assert_int_equal(finished(), 0);
    return last.answer.node;
}

static int rename_d(struct fs *fs, uint64_t from, uint64_t to)
{
    look_up(fs, to, "d");
    fs_rename(fs, from, "d", to, "d", 0, keep, NULL);
    return finished();
}

/* As fstat(2) does, once the kernel has forgotten what it was told. */
static int get_attributes(uint64_t node)
{
    pass_ms(1000);
    fs_getattr(b, node, 0, keep, NULL);
    return finished();
}

static void note_answer(void *arg, const struct fs_answer *answer)
{
    *(struct fs_answer *)arg = *answer;
}

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 3;
    a = mount_new();
    b = mount_new();
    a_p = make(a, FS_ROOT, "p");
    a_q = make(a, FS_ROOT, "q");
    make(a, make(a, a_p, "d"), "below");
    p = look_up(b, FS_ROOT, "p");
    q = look_up(b, FS_ROOT, "q");
    old = look_up(b, p, "d");
    assert_int_equal(rename_d(a, a_p, a_q), 0);
    return 0;
}

static int end(void **state)
{
    (void)state;
    return end_both(a, b);
}

static void who_works_in_the_old_place_does_not_change_the_new_one(void **state)
{
    (void)state;
    uint64_t new = look_up(b, q, "d");
    assert_true(new != 0 && new != old);
    assert_int_equal(get_attributes(old), 0);
    assert_int_equal(look_up(b, q, "d"), new);
    assert_int_equal(get_attributes(new), 0);
    assert_int_equal(last.answer.attr.st_nlink, 1);
}

static bool all(const struct toystore_request *request)
{
    (void)request;
    return true;
}

static void the_node_that_the_kernel_renames_goes_along(void **state)
{
    (void)state;
    uint64_t new = look_up(b, q, "d");
    pass_ms(1000);
    store.holds = all;
    fs_rename(b, q, "d", FS_ROOT, "d", 0, keep, NULL);
    pump();
    store.holds = NULL;
    struct fs_answer answer = {.error = 1};
    fs_getattr(b, old, 0, note_answer, &answer); /* which looks for it meanwhile */
    pump();
    assert_int_equal(answer.error, 0);
    let_all_go();
    assert_int_equal(finished(), 0);
    assert_int_equal(look_up(b, FS_ROOT, "d"), new);
}

static void a_directory_below_is_known_at_both_places(void **state)
{
    (void)state;
    uint64_t new = look_up(b, q, "d");
    uint64_t below_old = look_up(b, old, "below"), below_new = look_up(b, new, "below");
    assert_true(below_old != 0 && below_new != 0 && below_old != below_new);
    assert_int_equal(look_up(b, old, "below"), below_old);
    assert_int_equal(look_up(b, new, "below"), below_new);
}

static void a_file_made_in_the_old_place_brings_it_back(void **state)
{
    (void)state;
    uint64_t new = look_up(b, q, "d");
    fs_rmdir(a, look_up(a, a_q, "d"), "below", keep, NULL);
    assert_int_equal(finished(), 0);
    fs_rmdir(a, a_q, "d", keep, NULL);
    assert_int_equal(finished(), 0);
    fs_forget(b, new, 1);
    fs_mknod(b, old, "file", S_IFREG | 0644, 0, user, keep, NULL); /* b has not heard of it */
    assert_int_equal(finished(), 0);
    pass_ms(1000);
    uint64_t back = look_up(a, a_q, "d");
    assert_true(back != 0 && look_up(a, back, "file") != 0);
    make(b, old, "one more");
}

static int set_mode(uint64_t node, mode_t mode)
{
    fs_setattr(b, node, 0, &(struct stat){.st_mode = S_IFDIR | mode}, FS_SET_MODE, user, keep,
               NULL);
    return finished();
}

/* Another directory has its name by now. */
static void who_has_a_removed_directory_open_is_told_no_error(void **state)
{
    (void)state;
    fs_rmdir(a, look_up(a, a_q, "d"), "below", keep, NULL);
    assert_int_equal(finished(), 0);
    fs_rmdir(a, a_q, "d", keep, NULL);
    assert_int_equal(finished(), 0);
    make(a, a_p, "d");
    pass_ms(1000);
    fs_listxattr(b, old, keep, NULL);
    assert_int_equal(finished(), 0);
    assert_int_equal(get_attributes(old), 0);
    assert_int_equal(last.answer.attr.st_nlink, 0);
    assert_int_equal(set_mode(old, 0700), 0);
    fs_mkdir(b, old, "new", 0755, user, keep, NULL);
    assert_int_equal(finished(), -ENOENT);
    assert_int_equal(look_up(a, look_up(a, a_p, "d"), "new"), 0);
}

/* Nobody knows where it is while it is being looked for. */
static void a_change_of_a_directory_that_moves_is_kept(void **state)
{
    (void)state;
    struct fs_answer answer = {.error = 1};
    pass_ms(1000);
    fs_getattr(b, old, 0, note_answer, &answer);
    double_answer_one(); /* not where it was */
    assert_int_equal(answer.error, 1);
    assert_int_equal(set_mode(old, 0700), 0);
    assert_int_equal(answer.error, 0);
    assert_int_equal(answer.attr.st_nlink, 1);
    look_up(a, a_q, "d");
    assert_int_equal(last.answer.attr.st_mode & 07777, 0700);
}

static void a_directory_that_moves_when_it_is_made_is_made_once(void **state)
{
    (void)state;
    store.holds = all;
    fs_mkdir(b, p, "d", 0755, user, keep, NULL);
    pump();
    store.holds = NULL;
    assert_false(last.given);
    struct fs_answer answer = {.error = 1};
    fs_rename(a, a_p, "d", FS_ROOT, "d", 0, note_answer, &answer);
    while (answer.error == 1)
        pass_ms(1);
    assert_int_equal(answer.error, 0);
    let_all_go();
    assert_int_equal(finished(), 0);
    uint64_t made = last.answer.node;
    make(b, made, "in it");
    assert_true(look_up(a, look_up(a, FS_ROOT, "d"), "in it") != 0);
}

/* Its caller was killed meanwhile. */
static void the_kernel_does_not_rename_what_it_was_not_told_of(void **state)
{
    (void)state;
    uint64_t new = look_up(b, q, "d");
    assert_int_equal(rename_d(b, q, p), 0);
    assert_int_equal(last.answer.node, new);
    fs_rename_unacknowledged(b, new);
    uint64_t other = look_up(b, p, "d");
    assert_true(other != 0 && other != new);
    assert_int_equal(get_attributes(new), 0);
}

/* It would end a directory that has only moved. */
static void the_kernel_looks_again_before_it_replaces_a_directory(void **state)
{
    (void)state;
    uint64_t other = make(b, FS_ROOT, "d");
    assert_int_not_equal(look_up(b, q, "d"), 0);
    assert_int_equal(rename_d(a, a_q, a_p), 0);
    fs_rename(b, FS_ROOT, "d", q, "d", 0, keep, NULL);
    assert_int_equal(finished(), -ESTALE);
    fs_rmdir(b, q, "d", keep, NULL);
    assert_int_equal(finished(), -ENOENT);
    assert_int_equal(rename_d(b, FS_ROOT, q), 0);
    assert_int_equal(look_up(b, q, "d"), other);
    assert_int_equal(rename_d(a, a_q, FS_ROOT), 0);
    assert_int_equal(rename_d(a, a_p, a_q), 0);
    fs_rmdir(b, q, "d", keep, NULL);
    assert_int_equal(finished(), -ESTALE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(who_works_in_the_old_place_does_not_change_the_new_one),
        TEST(the_node_that_the_kernel_renames_goes_along),
        TEST(a_directory_below_is_known_at_both_places),
        TEST(a_file_made_in_the_old_place_brings_it_back),
        TEST(who_has_a_removed_directory_open_is_told_no_error),
        TEST(a_change_of_a_directory_that_moves_is_kept),
        TEST(a_directory_that_moves_when_it_is_made_is_made_once),
        TEST(the_kernel_does_not_rename_what_it_was_not_told_of),
        TEST(the_kernel_looks_again_before_it_replaces_a_directory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
