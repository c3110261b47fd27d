/* What programs wait for: how many round trips each operation of a mount takes, on a network where
 * nothing else costs anything. An operation that takes more than it may is one that asks twice, or
 * one after the other what could travel together.
 *
 * Three nodes, and a mount on a fourth machine. */
#include "mounted.h"

#include <stdio.h>
#include <stdlib.h>

enum { WAY_US = 4500, TIMES = 24, HELD_UP = 3, IDLE_MS = 3000 };

static struct mounted *mounted;

static void must(int error)
{
    assert_int_equal(error, 0);
}

static const char *name_of(const char *what, unsigned number)
{
    static char name[2][40];
    static unsigned next;
    next = !next;
    snprintf(name[next], sizeof name[next], "%s%u", what, number);
    return name[next];
}

/* ---- operations; each in a directory of its own ---- */

/* A shell closes the first descriptor before it writes. */
static void redirect(const char *name)
{
    uint64_t handle;
    must(mounted_open(mounted, name, O_WRONLY | O_CREAT | O_TRUNC, &handle));
    must(mounted_close_copy(mounted, handle));
    must(mounted_write(mounted, handle, "hello\n"));
    must(mounted_close(mounted, handle));
}

static void echo_to_new(unsigned number)
{
    redirect(name_of("new", number));
}

static void prepare_old(unsigned number)
{
    if (number == 0)
        redirect("old");
}

static void echo_to_old(unsigned number)
{
    (void)number;
    redirect("old");
}

static void make_directory(unsigned number)
{
    must(mounted_mkdir(mounted, name_of("new", number)));
}

static void make_directory_and_file(unsigned number)
{
    char file[50];
    const char *directory = name_of("full", number);
    snprintf(file, sizeof file, "%s/new", directory);
    must(mounted_mkdir(mounted, directory));
    redirect(file);
}

static void prepare_file(unsigned number)
{
    redirect(name_of("file", number));
}

static void unlink_file(unsigned number)
{
    must(mounted_unlink(mounted, name_of("file", number)));
}

static void prepare_directory(unsigned number)
{
    must(mounted_mkdir(mounted, name_of("dir", number)));
}

static void remove_directory(unsigned number)
{
    must(mounted_rmdir(mounted, name_of("dir", number)));
}

static void rename_file(unsigned number)
{
    must(mounted_rename(mounted, name_of("file", number), name_of("moved", number)));
}

static void rename_directory(unsigned number)
{
    must(mounted_rename(mounted, name_of("dir", number), name_of("moved", number)));
}

static void rename_directory_and_enter(unsigned number)
{
    rename_directory(number);
    must(mounted_stat(mounted, name_of("moved", number)));
}

static void rename_directory_and_make_another(unsigned number)
{
    rename_directory(number);
    prepare_directory(number);
}

static void rename_directory_and_another_there(unsigned number)
{
    rename_directory(number);
    must(mounted_rename(mounted, name_of("next", number), name_of("dir", number)));
}

static void prepare_two_directories(unsigned number)
{
    prepare_directory(number);
    must(mounted_mkdir(mounted, name_of("next", number)));
}

/* Each one takes both names over from the one before; every eighth waits for its end. */
static void rename_directory_again(unsigned number)
{
    static bool is_there;
    (void)number;
    must(mounted_rename(mounted, is_there ? "there" : "dir0", is_there ? "dir0" : "there"));
    is_there = !is_there;
}

static void write_and_sync(const char *name, int flags)
{
    uint64_t handle;
    must(mounted_open(mounted, name, flags, &handle));
    must(mounted_write(mounted, handle, "hello\n"));
    must(mounted_fsync(mounted, handle));
    must(mounted_close(mounted, handle));
}

static void sync_new(unsigned number)
{
    write_and_sync(name_of("new", number), O_WRONLY | O_CREAT);
}

static void sync_append(unsigned number)
{
    (void)number;
    write_and_sync("old", O_WRONLY | O_APPEND);
}

/* The end of the rename is of no use to that file. */
static void rename_directory_and_sync_new(unsigned number)
{
    rename_directory(number);
    sync_new(number);
}

/* As cp, tar and git make theirs. */
static void copy_new(unsigned number)
{
    uint64_t handle;
    must(mounted_open(mounted, name_of("new", number), O_WRONLY | O_CREAT | O_EXCL, &handle));
    must(mounted_write(mounted, handle, "hello\n"));
    must(mounted_close(mounted, handle));
}

static void prepare_path(unsigned number)
{
    if (number > 0)
        return;
    must(mounted_mkdir(mounted, "a"));
    must(mounted_mkdir(mounted, "a/b"));
    must(mounted_mkdir(mounted, "a/b/c"));
    redirect("a/b/c/old");
}

static void stat_deep(unsigned number)
{
    (void)number;
    must(mounted_stat(mounted, "a/b/c/old"));
}

static void prepare_paths(unsigned number)
{
    prepare_path(number);
    if (number > 0)
        return;
    must(mounted_mkdir(mounted, "x"));
    must(mounted_mkdir(mounted, "x/y"));
    redirect("x/y/old");
}

static void stat_by_turns(unsigned number)
{
    must(mounted_stat(mounted, number % 2 ? "a/b/c/old" : "x/y/old"));
}

/* Of more than 32 KiB: its name leads to a record. */
static void prepare_large(unsigned number)
{
    static char text[40000];
    uint64_t handle;
    if (number > 0)
        return;
    memset(text, 'a', sizeof text - 1);
    must(mounted_open(mounted, "large", O_WRONLY | O_CREAT, &handle));
    must(mounted_write(mounted, handle, text));
    must(mounted_close(mounted, handle));
}

static void stat_large(unsigned number)
{
    (void)number;
    must(mounted_stat(mounted, "large"));
}

/* ---- and what they may take, in tenths of a round trip; a sync takes about one tenth ---- */

static const struct operation {
    const char *name;
    void (*prepare)(unsigned number); /* before anything is measured; may be NULL */
    void (*run)(unsigned number);
    unsigned in_use, idle; /* where the directory was used just now, or not for some seconds */
} operations[] = {
    {"echo >new", NULL, echo_to_new, 15, 25},
    {"echo >existing", prepare_old, echo_to_old, 15, 25},
    {"cp to a new file", NULL, copy_new, 30, 40},
    {"mkdir", NULL, make_directory, 15, 25},
    {"mkdir, and echo >new in it", NULL, make_directory_and_file, 30, 40},
    {"unlink", prepare_file, unlink_file, 15, 25},
    {"rmdir", prepare_directory, remove_directory, 40, 50},
    {"rename a file", prepare_file, rename_file, 31, 41},
    {"rename a directory", prepare_directory, rename_directory, 47, 57},
    {"rename a directory to and fro", prepare_directory, rename_directory_again, 64, 57},
    {"rename a directory, and enter it", prepare_directory, rename_directory_and_enter, 47, 57},
    {"rename a directory, mkdir at its name", prepare_directory, rename_directory_and_make_another,
     109, 119},
    {"rename a directory, another to its name", prepare_two_directories,
     rename_directory_and_another_there, 111, 121},
    {"new file and fsync", NULL, sync_new, 16, 26},
    {"rename a directory, new file and fsync", prepare_directory, rename_directory_and_sync_new, 63,
     73},
    {"append and fsync", prepare_old, sync_append, 16, 26},
    {"stat a large file", prepare_large, stat_large, 0, 10},
    {"stat four deep", prepare_path, stat_deep, 0, 10},
    {"stat in two trees by turns", prepare_paths, stat_by_turns, 0, 10},
};

/* In tenths of a round trip, rounded down: disks take some microseconds. */
static unsigned measure(const struct operation *operation, unsigned number)
{
    uint64_t begun_us = cluster_now_us();
    if (getenv("CLUSTER_LOG"))
        printf("%10.6f %s\n", (double)begun_us / 1e6, operation->name);
    operation->run(number);
    return (unsigned)((cluster_now_us() - begun_us) * 10 / (2 * WAY_US));
}

static int compare_most_first(const void *left, const void *right)
{
    unsigned a = *(const unsigned *)left, b = *(const unsigned *)right;
    return (a < b) - (a > b);
}

/* What goes on in the background, as puts of a directory's times do, holds up a few. */
static bool says(const char *name, const char *when, unsigned took[TIMES], unsigned may_take)
{
    qsort(took, TIMES, sizeof *took, compare_most_first);
    unsigned takes = took[HELD_UP];
    if (getenv("ROUND_TRIPS") || takes > may_take) {
        printf("%s, %s: %u.%u round trips of %u.%u; all:", name, when, takes / 10, takes % 10,
               may_take / 10, may_take % 10);
        for (unsigned i = 0; i < TIMES; i++)
            printf(" %u", took[i]);
        printf("\n");
    }
    return takes <= may_take;
}

static bool takes_no_more(const struct operation *operation)
{
    unsigned idle[TIMES], in_use[TIMES];
    const char *directory = name_of("/d", (unsigned)(operation - operations));
    must(mounted_mkdir(mounted, directory));
    must(mounted_cd(mounted, directory));
    for (unsigned i = 0; operation->prepare && i < 2 * TIMES + 1; i++)
        operation->prepare(i);
    for (unsigned i = 0; i < TIMES; i++) {
        cluster_run_ms(IDLE_MS);
        idle[i] = measure(operation, i);
    }
    measure(operation, 2 * TIMES);
    for (unsigned i = 0; i < TIMES; i++)
        in_use[i] = measure(operation, TIMES + i);
    bool fine = says(operation->name, "in use", in_use, operation->in_use);
    return says(operation->name, "idle", idle, operation->idle) && fine;
}

static void operations_take_no_more_round_trips_than_they_should(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_delay(WAY_US);
    mounted = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    bool fine = true;
    for (size_t i = 0; i < ARRAY_COUNT(operations); i++)
        fine = takes_no_more(&operations[i]) && fine;
    mounted_free(mounted);
    cluster_stop();
    assert_true(fine);
}

/* What is asked for ahead may come late, from a member that nobody needs otherwise. */
static void nobody_waits_long_for_what_was_asked_ahead(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_delay(WAY_US);
    unsigned node = cluster_join_client();
    mounted = mounted_new(node);
    cluster_run_ms(10000);
    for (unsigned i = 0; i < 4; i++)
        redirect(name_of("before", i));
    cluster_run_ms(IDLE_MS);
    for (unsigned slow = 0; slow < 2; slow++) {
        cluster_slow(METHOD_LEASE_LIST, node, slow, 800);
        uint64_t begun_us = cluster_now_us();
        redirect(name_of("new", slow));
        assert_in_range(cluster_now_us() - begun_us, 0, 10 * WAY_US);
        cluster_run_ms(IDLE_MS);
    }
    mounted_free(mounted);
    cluster_stop();
}

/* The rename is answered while its mark still stands at the old name. */
static void a_directory_is_empty_once_its_last_one_is_renamed(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_delay(WAY_US);
    mounted = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    must(mounted_mkdir(mounted, "/from"));
    must(mounted_mkdir(mounted, "/from/inner"));
    must(mounted_rename(mounted, "/from/inner", "/outer"));
    must(mounted_rmdir(mounted, "/from"));
    mounted_free(mounted);
    cluster_stop();
}

/* Two mounts that take turns with a lock. */
static void a_lock_changes_hands(void **state)
{
    (void)state;
    struct mounted *mounts[2];
    uint64_t handles[2], nodes[2];
    cluster_start(3);
    cluster_delay(WAY_US);
    for (unsigned i = 0; i < 2; i++)
        mounts[i] = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    for (unsigned i = 0; i < 2; i++) {
        must(mounted_open(mounts[i], "/lock", O_RDWR | O_CREAT, &handles[i]));
        nodes[i] = mounted_node(mounts[i], "/lock");
    }
    cluster_run_ms(2000);
    unsigned took[TIMES];
    for (unsigned i = 0; i < TIMES; i++) {
        uint64_t begun_us = cluster_now_us();
        must(mounted_flock(mounts[i % 2], nodes[i % 2], handles[i % 2], false));
        must(mounted_flock(mounts[i % 2], nodes[i % 2], handles[i % 2], true));
        took[i] = (unsigned)((cluster_now_us() - begun_us) * 10 / (2 * WAY_US));
        cluster_run_ms(100);
    }
    assert_true(says("flock that another mount had just before", "in use", took, 30));
    for (unsigned i = 0; i < 2; i++) {
        must(mounted_close(mounts[i], handles[i]));
        mounted_free(mounts[i]);
    }
    cluster_stop();
}

/* The same as flock(1) does it, without a pause: who has had the lock is still giving it back. */
static void a_lock_changes_hands_at_once(void **state)
{
    (void)state;
    struct mounted *mounts[2];
    unsigned took[TIMES];
    cluster_start(3);
    cluster_delay(WAY_US);
    for (unsigned i = 0; i < 2; i++)
        mounts[i] = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    for (unsigned i = 0; i < 2 * TIMES; i++) {
        struct mounted *mount = mounts[i % 2];
        uint64_t handle, begun_us = cluster_now_us();
        must(mounted_open(mount, "/lock", O_RDWR | O_CREAT, &handle));
        uint64_t node = mounted_node(mount, "/lock");
        must(mounted_flock(mount, node, handle, false));
        must(mounted_flock(mount, node, handle, true));
        must(mounted_close(mount, handle));
        took[i % TIMES] = (unsigned)((cluster_now_us() - begun_us) * 10 / (2 * WAY_US));
    }
    assert_true(says("open, flock, close", "by turns", took, 35));
    for (unsigned i = 0; i < 2; i++)
        mounted_free(mounts[i]);
    cluster_stop();
}

static void unlink_copy(unsigned number)
{
    must(mounted_unlink(mounted, name_of("new", number)));
}

/* One after the other, without a pause, where a round trip takes 40 ms: what goes on beside that,
 * as puts of the directory's times and the ends of leases do, holds up hardly anybody. */
static void many_files_take_no_more_than_each_of_them(void **state)
{
    (void)state;
    enum { FAR_US = 20000, MANY = 100 };
    static const struct operation steps[] = {
        {"cp to 100 new files", NULL, copy_new, 31, 0},
        {"unlink them", NULL, unlink_copy, 16, 0},
    };
    cluster_start(3);
    cluster_delay(FAR_US);
    mounted = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    must(mounted_mkdir(mounted, "/many"));
    must(mounted_cd(mounted, "/many"));
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        uint64_t begun_us = cluster_now_us();
        for (unsigned number = 0; number < MANY; number++)
            steps[i].run(number);
        unsigned each = (unsigned)((cluster_now_us() - begun_us) * 10 / (2 * FAR_US) / MANY);
        if (getenv("ROUND_TRIPS"))
            printf("%s: %u.%u round trips each\n", steps[i].name, each / 10, each % 10);
        assert_in_range(each, 0, steps[i].in_use);
    }
    mounted_free(mounted);
    cluster_stop();
}

/* As rm -r does it. The put of the directory's times is due half a second after the unlink. */
static void rmdir_is_not_spoilt_by_the_times_of_its_directory(void **state)
{
    (void)state;
    enum { FAR_US = 20000 };
    cluster_start(3);
    cluster_delay(FAR_US);
    mounted = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    for (unsigned pause_ms = 300; pause_ms <= 600; pause_ms += 20) {
        must(mounted_mkdir(mounted, "/tree"));
        redirect("/tree/file");
        cluster_run_ms(1000);
        must(mounted_unlink(mounted, "/tree/file"));
        cluster_run_ms(pause_ms);
        uint64_t begun_us = cluster_now_us();
        must(mounted_rmdir(mounted, "/tree"));
        assert_in_range((cluster_now_us() - begun_us) * 10 / (2 * FAR_US), 0, 70);
    }
    mounted_free(mounted);
    cluster_stop();
}

static void removed_directory_gets_no_put_of_its_times(void **state)
{
    (void)state;
    cluster_start(3);
    mounted = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    must(mounted_mkdir(mounted, "/tree"));
    redirect("/tree/file");
    cluster_run_ms(1000);
    must(mounted_unlink(mounted, "/tree/file"));
    cluster_sent(METHOD_FORWARD);
    must(mounted_rmdir(mounted, "/tree"));
    cluster_run_ms(1000);
    /* The seal and the tombstone. The root has no record for its times. */
    assert_int_equal(cluster_sent(METHOD_FORWARD), 2);
    mounted_free(mounted);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(operations_take_no_more_round_trips_than_they_should),
        cmocka_unit_test(many_files_take_no_more_than_each_of_them),
        cmocka_unit_test(rmdir_is_not_spoilt_by_the_times_of_its_directory),
        cmocka_unit_test(removed_directory_gets_no_put_of_its_times),
        cmocka_unit_test(a_lock_changes_hands),
        cmocka_unit_test(a_lock_changes_hands_at_once),
        cmocka_unit_test(a_directory_is_empty_once_its_last_one_is_renamed),
        cmocka_unit_test(nobody_waits_long_for_what_was_asked_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
