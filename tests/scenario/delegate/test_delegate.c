/* Delegations (protocol/delegations.md#guarantees): how many round trips a new tree costs, and what
 * a visitor sees.
 *
 * Three nodes, a mount with -o delegate, and a default mount. */
#include "../mounted.h"

#include <stdio.h>
#include <stdlib.h>

enum { WAY_US = 4500, DIRECTORIES = 10, FILES = 300, PATH_SIZE = 200 };

static struct mounted *holder, *visitor;
static unsigned holder_node;

static void must(int error)
{
    assert_int_equal(error, 0);
}

static int start(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_delay(WAY_US);
    holder_node = cluster_join_client();
    mounted_delegate(true);
    holder = mounted_new(holder_node);
    mounted_delegate(false);
    visitor = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    mounted_free(holder);
    mounted_free(visitor);
    cluster_stop();
    return 0;
}

static uint64_t round_trips_since(uint64_t begun_us)
{
    uint64_t trips = (cluster_now_us() - begun_us) / (2ULL * WAY_US);
    if (getenv("ROUND_TRIPS"))
        printf("%llu round trips\n", (unsigned long long)trips);
    return trips;
}

/* Creates a file that contains its own path. */
static void write_file(const char *path, bool syncs)
{
    uint64_t handle;
    must(mounted_open(holder, path, O_WRONLY | O_CREAT | O_EXCL, &handle));
    must(mounted_write(holder, handle, path));
    if (syncs)
        must(mounted_fsync(holder, handle));
    must(mounted_close(holder, handle));
}

static void visitor_reads(const char *path, const char *content)
{
    uint64_t handle;
    must(mounted_open(visitor, path, O_RDONLY, &handle));
    assert_true(mounted_has(visitor, handle, 0, slice_str(content)));
    must(mounted_close(visitor, handle));
}

static void path_of(char path[PATH_SIZE], unsigned number, const char *suffix)
{
    snprintf(path, PATH_SIZE, "/tree/d%u/f%u%s", number / (FILES / DIRECTORIES), number, suffix);
}

static void make_directories(void)
{
    char path[PATH_SIZE];
    must(mounted_mkdir(holder, "/tree"));
    for (unsigned number = 0; number < DIRECTORIES; number++) {
        snprintf(path, sizeof path, "/tree/d%u", number);
        must(mounted_mkdir(holder, path));
    }
}

static void unpacking_takes_few_round_trips(void **state)
{
    (void)state;
    char path[PATH_SIZE];
    uint64_t begun_us = cluster_now_us();
    make_directories();
    for (unsigned number = 0; number < FILES; number++) {
        path_of(path, number, "");
        write_file(path, false);
        must(mounted_chmod(holder, path, 0600));
    }
    assert_in_range(round_trips_since(begun_us), 0, 10);
    for (unsigned number = FILES; number-- > 0;) {
        path_of(path, number, "");
        visitor_reads(path, path);
        assert_int_equal(mounted_mode(visitor, path) & 0777, 0600);
    }
}

/* Git writes a lock file and renames it. */
static void renaming_new_files_takes_few_round_trips(void **state)
{
    (void)state;
    char lock[PATH_SIZE], path[PATH_SIZE];
    uint64_t begun_us = cluster_now_us();
    make_directories();
    for (unsigned number = 0; number < FILES; number += 10) {
        path_of(lock, number, ".lock");
        path_of(path, number, "");
        write_file(lock, false);
        must(mounted_rename(holder, lock, path));
    }
    assert_in_range(round_trips_since(begun_us), 0, 10);
    visitor_reads(path, lock);
    assert_int_equal(mounted_stat(visitor, lock), -ENOENT);
}

/* Each level costs one round trip to publish, so this chain would outlast the lease. */
static void a_visitor_finds_the_end_of_a_deep_chain(void **state)
{
    (void)state;
    enum { DEPTH = 300 };
    for (unsigned level = 0; level < DEPTH; level++) {
        must(mounted_mkdir(holder, "d"));
        must(mounted_cd(holder, "d"));
    }
    write_file("end", false);
    for (unsigned level = 0; level < DEPTH; level++)
        must(mounted_cd(visitor, "d"));
    visitor_reads("end", "end");
}

static void a_synced_file_is_visible_without_its_holder(void **state)
{
    (void)state;
    make_directories();
    write_file("/tree/d0/earlier", false);
    write_file("/tree/d1/synced", true);
    cluster_pause(holder_node);
    uint64_t begun_us = cluster_now_us();
    visitor_reads("/tree/d1/synced", "/tree/d1/synced");
    visitor_reads("/tree/d0/earlier", "/tree/d0/earlier");
    assert_in_range(cluster_now_us() - begun_us, 0, 3000000);
    cluster_continue(holder_node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(unpacking_takes_few_round_trips, start, stop),
        cmocka_unit_test_setup_teardown(renaming_new_files_takes_few_round_trips, start, stop),
        cmocka_unit_test_setup_teardown(a_visitor_finds_the_end_of_a_deep_chain, start, stop),
        cmocka_unit_test_setup_teardown(a_synced_file_is_visible_without_its_holder, start, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
