/* A directory's rename is answered while both names still have their marks. Whatever a program does
 * with them in that moment ends as it would later, and another mount sees that. */
#include "mounted.h"

enum { WAY_US = 4500 };

static struct mounted *here, *there;

static void must(int error)
{
    assert_int_equal(error, 0);
}

static void make_file(const char *path, int flags)
{
    uint64_t handle;
    must(mounted_open(here, path, O_WRONLY | O_CREAT | flags, &handle));
    must(mounted_write(here, handle, "hello\n"));
    must(mounted_close(here, handle));
}

static int begin(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_delay(WAY_US);
    here = mounted_new(cluster_join_client());
    there = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    must(mounted_mkdir(here, "/next"));
    must(mounted_mkdir(here, "/old"));
    make_file("/old/inside", 0);
    make_file("/file", 0);
    must(mounted_link(here, "/file", "/same")); /* so that one more link is quick */
    must(mounted_rename(here, "/old", "/new"));
    return 0;
}

static int end(void **state)
{
    (void)state;
    mounted_free(here);
    mounted_free(there);
    cluster_stop();
    return 0;
}

static void both_see(const char *path, mode_t type)
{
    assert_int_equal(mounted_mode(there, path) & S_IFMT, type);
    assert_int_equal(mounted_mode(here, path) & S_IFMT, type);
}

static void old_name_has(mode_t type)
{
    both_see("/old", type);
    both_see("/new/inside", S_IFREG);
    assert_int_equal(mounted_mode(there, "/old/inside"), 0);
}

static void both_names_are_known_without_waiting(void **state)
{
    (void)state;
    uint64_t begun_us = cluster_now_us();
    assert_int_equal(mounted_stat(here, "/old"), -ENOENT);
    assert_int_equal(mounted_mode(here, "/new"), S_IFDIR | 0755);
    assert_in_range(cluster_now_us() - begun_us, 0, WAY_US);
    old_name_has(0);
}

static void a_file_is_made_at_the_old_name(void **state)
{
    (void)state;
    make_file("/old", 0);
    old_name_has(S_IFREG);
}

static void or_made_exclusively(void **state)
{
    (void)state;
    make_file("/old", O_EXCL);
    old_name_has(S_IFREG);
}

static void or_linked_there(void **state)
{
    (void)state;
    must(mounted_link(here, "/file", "/old"));
    old_name_has(S_IFREG);
}

static void or_moved_there(void **state)
{
    (void)state;
    must(mounted_rename(here, "/file", "/old"));
    old_name_has(S_IFREG);
}

static void a_directory_is_made_there(void **state)
{
    (void)state;
    must(mounted_mkdir(here, "/old"));
    old_name_has(S_IFDIR);
}

static void or_another_one_moved_there(void **state)
{
    (void)state;
    must(mounted_rename(here, "/next", "/old"));
    old_name_has(S_IFDIR);
    both_see("/next", 0);
}

static void its_mode_is_changed(void **state)
{
    (void)state;
    must(mounted_chmod(here, "/new", 0700));
    old_name_has(0);
    assert_int_equal(mounted_mode(there, "/new"), S_IFDIR | 0700);
}

static void a_file_is_made_durable_in_it(void **state)
{
    (void)state;
    uint64_t handle;
    must(mounted_open(here, "/new/more", O_WRONLY | O_CREAT, &handle));
    must(mounted_write(here, handle, "hello\n"));
    must(mounted_fsync(here, handle));
    must(mounted_close(here, handle));
    old_name_has(0);
    both_see("/new/more", S_IFREG);
}

static void it_is_neither_removed_nor_replaced(void **state)
{
    (void)state;
    assert_int_equal(mounted_rename(here, "/next", "/new"), -ENOTEMPTY);
    must(mounted_rename(here, "/new", "/newer"));
    assert_int_equal(mounted_rmdir(here, "/newer"), -ENOTEMPTY);
    both_see("/newer/inside", S_IFREG);
    both_see("/next", S_IFDIR);
}

static void it_goes_on_below_another_one(void **state)
{
    (void)state;
    must(mounted_rename(here, "/new", "/next/below"));
    both_see("/next/below/inside", S_IFREG);
    both_see("/new", 0);
    both_see("/old", 0);
}

/* A path walk reads the claim, and reads the old name only after the cleanup has deleted it. */
static void a_slow_path_walk_finds_the_new_name(void **state)
{
    (void)state;
    unsigned client = cluster_join_client();
    cluster_run_ms(5000);
    for (unsigned pause_at_ms = 1; pause_at_ms < 30; pause_at_ms += 3) {
        must(mounted_rename(here, "/new", "/old"));
        cluster_run_ms(3000);
        must(mounted_rename(here, "/old", "/new"));
        cluster_ask(client, &(struct toystore_request){.type = TOYSTORE_GET,
                                                       .key = bytes_text("new/inside"),
                                                       .simple = true,
                                                       .deadline_ms = 20000});
        cluster_run_ms(pause_at_ms);
        cluster_pause(client);
        cluster_run_ms(2900); /* longer than its lease */
        cluster_continue(client);
        assert_true(shows(cluster_answer(), "hello\n"));
    }
}

int main(void)
{
#define STORY(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        STORY(both_names_are_known_without_waiting),
        STORY(a_file_is_made_at_the_old_name),
        STORY(or_made_exclusively),
        STORY(or_linked_there),
        STORY(or_moved_there),
        STORY(a_directory_is_made_there),
        STORY(or_another_one_moved_there),
        STORY(its_mode_is_changed),
        STORY(a_file_is_made_durable_in_it),
        STORY(it_is_neither_removed_nor_replaced),
        STORY(it_goes_on_below_another_one),
        STORY(a_slow_path_walk_finds_the_new_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
