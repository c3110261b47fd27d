/* The sizes of the database's caches follow from made-up /proc and cgroup files, and from the size
 * of the database. */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "io/recovery/database_files.h"
#include "io/store/store_rocksdb.h"

#define MIB (1ULL << 20)
#define GIB (1ULL << 30)

#define MOUNT_V2 "30 1 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw\n"

static char root[64];

static void put_file(const char *name, const char *text)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        mkdir(path, 0700);
    }
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void put_machine(const char *groups, const char *mounts)
{
    put_file("proc/meminfo", "MemTotal:        8388608 kB\nMemFree:  100 kB\n");
    put_file("proc/self/cgroup", groups);
    put_file("proc/self/mountinfo", mounts);
}

static uint64_t memory(void)
{
    return machine_limits_read(root).memory_bytes;
}

static struct cache_budget budget_of(uint64_t memory_bytes, uint64_t descriptors, uint64_t given)
{
    return cache_budget_derive((struct machine_limits){memory_bytes, descriptors}, given);
}

static uint64_t total(struct cache_sizes sizes)
{
    return sizes.block_bytes + sizes.record_bytes + sizes.memtables_bytes;
}

static void the_lowest_limit_of_all_ancestors_counts(void **state)
{
    (void)state;
    put_machine("0::/a/b/c\n", "1 0 8:1 / / rw - ext4 /dev/sda rw\n" MOUNT_V2);
    put_file("sys/fs/cgroup/a/b/c/memory.max", "max\n");
    put_file("sys/fs/cgroup/a/other/memory.max", "1048576\n");
    assert_int_equal(memory(), 8 * GIB);
    put_file("sys/fs/cgroup/a/b/c/memory.max", "17179869184\n");
    assert_int_equal(memory(), 8 * GIB);
    put_file("sys/fs/cgroup/a/b/c/memory.high", "4294967296\n");
    assert_int_equal(memory(), 4 * GIB);
    put_file("sys/fs/cgroup/a/memory.max", "2147483648\n");
    assert_int_equal(memory(), 2 * GIB);
}

static void a_container_sees_its_group_as_the_root(void **state)
{
    (void)state;
    put_machine("0::/\n", MOUNT_V2);
    put_file("sys/fs/cgroup/memory.max", "1073741824\n");
    assert_int_equal(memory(), GIB);
}

static void cgroup_v1_may_be_mounted_in_part(void **state)
{
    (void)state;
    put_machine("5:cpu:/elsewhere\n4:blkio,memory:/pods/a b/node\n0::/\n",
                "31 1 0:27 /pods/a\\040b /cg\\040v1 rw - cgroup cgroup rw,blkio,memory\n"
                "32 1 0:27 /pods/a /sibling rw - cgroup cgroup rw,blkio,memory\n");
    put_file("sibling/memory.limit_in_bytes", "1048576\n");
    put_file("cg v1/node/memory.limit_in_bytes", "9223372036854771712\n");
    assert_int_equal(memory(), 8 * GIB);
    put_file("cg v1/memory.limit_in_bytes", "536870912\n");
    assert_int_equal(memory(), 512 * MIB);
}

static void missing_and_malformed_files_set_no_limit(void **state)
{
    (void)state;
    assert_int_equal(memory(), 0);
    assert_int_equal(budget_of(0, 1024, 0).bytes, 64 * MIB);
    put_machine("\n:\nnonsense\n0::/a", "\n1 2\n1 2 3 4 5\n1 2 3 4 5 - \n" MOUNT_V2);
    static const char *const texts[] = {"", "-5\n", "0\n", "99999999999999999999999\n"};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        put_file("sys/fs/cgroup/a/memory.max", texts[i]);
        assert_int_equal(memory(), 8 * GIB);
    }
}

static void the_budget_follows_the_memory_and_the_database(void **state)
{
    (void)state;
    struct cache_budget budget = budget_of(2 * GIB, 65536, 0);
    assert_int_equal(total(cache_budget_split(&budget, 500 * GIB)), 128 * MIB);
    assert_int_equal(total(cache_budget_split(&budget, 256 * MIB)), 128 * MIB);
    assert_int_equal(budget.open_tables, 8192);
    assert_int_equal(budget_of(64 * MIB, 65536, 0).bytes, 16 * MIB);
    budget = budget_of(512 * GIB, 65536, 0);
    assert_int_equal(total(cache_budget_split(&budget, 500 * GIB)), GIB);
    assert_int_equal(total(cache_budget_split(&budget, 90 * MIB)), 48 * MIB);
    budget = budget_of(2 * GIB, 65536, 300 * MIB);
    assert_int_equal(total(cache_budget_split(&budget, 0)), 300 * MIB);
}

/* The HTTP and S3 servers take up to half of the descriptors, and at most 1,024. */
static void tables_leave_descriptors_for_the_rest(void **state)
{
    (void)state;
    for (uint64_t limit = 256; limit <= 1 << 20; limit += limit / 8) {
        uint64_t left = limit - budget_of(512 * GIB, limit, 0).open_tables;
        assert_true(left >= min_u64(limit / 2, 1024) + min_u64(limit / 4, 7168));
    }
    assert_int_equal(budget_of(512 * GIB, 65536, 0).open_tables, 57344);
    assert_int_equal(budget_of(GIB, UINT64_MAX, 0).open_tables, 4096);
}

static uint64_t property(struct rocks *rocks, const char *name)
{
    uint64_t value = 0;
    assert_int_equal(
        rocksdb_property_int_cf(rocks->db, rocks->families[TOYSTORE_RECORDS], name, &value), 0);
    return value;
}

/* Returns the most that the memtable of the records holds while 12 MiB are written. */
static uint64_t largest_memtable(struct toystore_store *store)
{
    static const uint8_t value[16 << 10];
    uint64_t largest = 0;
    for (int key = 0; key < 768; key++) {
        struct toystore_write write = {.key = {&key, sizeof key}, .value = {value, sizeof value}};
        assert_int_equal(store_rocksdb.write(store, &write, 1), 0);
        largest = max_u64(largest,
                          property(&rocksdb_of(store)->rocks, "rocksdb.cur-size-active-mem-table"));
    }
    return largest;
}

/* A flush or compaction that began before a resize gives the memtable its earlier size again. */
static void wait_until_idle(struct rocks *rocks)
{
    while (property(rocks, "rocksdb.num-immutable-mem-table") > 0 ||
           property(rocks, "rocksdb.num-running-flushes") > 0 ||
           property(rocks, "rocksdb.compaction-pending") > 0 ||
           property(rocks, "rocksdb.num-running-compactions") > 0)
        usleep(1000);
}

static void an_open_database_follows_its_size(void **state)
{
    (void)state;
    char error[300];
    struct toystore_store *store;
    cache_budget_override(128 * MIB);
    assert_int_equal(store_rocksdb.open(root, error, sizeof error, &store), 0);
    cache_budget_override(0);
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    rocks->sizes.workspace = rocks_workspace(UINT64_MAX); /* whatever the size of /tmp */
    assert_int_equal(rocksdb_of(store)->cache.limit, 40 * MIB);
    assert_int_equal(property(rocks, "rocksdb.block-cache-capacity"), 40 * MIB);
    assert_in_range(largest_memtable(store), 1, 5 * MIB);
    wait_until_idle(rocks);
    rocks_resize(rocks, 64 * MIB);
    assert_int_equal(rocks->sizes.memtable_bytes, 16 * MIB);
    rocks_resize(rocks, 4 * GIB);
    assert_int_equal(property(rocks, "rocksdb.block-cache-capacity"), 41 * MIB);
    assert_in_range(largest_memtable(store), 7 * MIB, 25 * MIB);
    wait_until_idle(rocks);
    rocks_resize(rocks, MIB);
    largest_memtable(store); /* the large one is flushed */
    assert_in_range(largest_memtable(store), 1, 5 * MIB);
    store_rocksdb.close(store);
}

/* Replaces all records, and returns the number of data blocks that 1 MiB of them takes. */
static uint64_t blocks_per_mib(struct toystore_store *store)
{
    static const uint8_t value[1024];
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    rocksdb_column_family_handle_t *records = rocks->families[TOYSTORE_RECORDS];
    for (int key = 0; key < 1024; key++) {
        struct toystore_write write = {.key = {&key, sizeof key}, .value = {value, sizeof value}};
        assert_int_equal(store_rocksdb.write(store, &write, 1), 0);
    }
    rocksdb_compact_range_cf(rocks->db, records, NULL, 0, NULL, 0);
    char *text =
        rocksdb_property_value_cf(rocks->db, records, "rocksdb.aggregated-table-properties");
    assert_non_null(text);
    uint64_t count = strtoull(strchr(text, '=') + 1, NULL, 10); /* "# data blocks" comes first */
    rocksdb_free(text);
    return count;
}

static void only_a_large_replicated_database_has_large_blocks(void **state)
{
    (void)state;
    char error[300];
    struct toystore_store *store;
    assert_int_equal(store_rocksdb.open(root, error, sizeof error, &store), 0);
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    rocks_resize(rocks, GIB);
    assert_in_range(blocks_per_mib(store), 240, 350);
    rocksdb_set_replicated(store, true);
    rocks_resize(rocks, MIB);
    assert_in_range(blocks_per_mib(store), 240, 350);
    rocks_resize(rocks, GIB);
    assert_in_range(blocks_per_mib(store), 60, 75);
    rocksdb_set_replicated(store, false);
    rocks_resize(rocks, GIB);
    assert_in_range(blocks_per_mib(store), 240, 350);
    store_rocksdb.close(store);
}

static int setup(void **state)
{
    (void)state;
    snprintf(root, sizeof root, "/tmp/toystore-budget-XXXXXX");
    return mkdtemp(root) == NULL;
}

static int teardown(void **state)
{
    (void)state;
    return database_remove(root);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_lowest_limit_of_all_ancestors_counts),
        TEST(a_container_sees_its_group_as_the_root),
        TEST(cgroup_v1_may_be_mounted_in_part),
        TEST(missing_and_malformed_files_set_no_limit),
        TEST(the_budget_follows_the_memory_and_the_database),
        TEST(tables_leave_descriptors_for_the_rest),
        TEST(an_open_database_follows_its_size),
        TEST(only_a_large_replicated_database_has_large_blocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
