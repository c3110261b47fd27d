/* disk_purge() on the real driver: old values must leave every file of the data directory. The
 * values are random, so compression leaves them as they are and a byte search finds them. */
#include <fcntl.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/state/state.h"
#include "io/recovery/quarantine.h"
#include "io/driver_priv.h"
#include "io/store/store_rocksdb.h"

enum { SMALL = 200, LARGE = 100000, NEEDLE = 32, KEYS_MAX = 8, FOLDERS_OPEN = 8 };

static char directory[64];
static struct toystore_store *store;

/* What one run of the driver does: a commit, and directly after it a purge. */
static struct {
    struct driver *driver;
    struct batch commit;
    struct slice keys[KEYS_MAX];
    size_t key_count;
    bool stop_at_once, answered, aside;
    int status;
} run;

static struct slice value_of(uint64_t seed, size_t size)
{
    static uint8_t bytes[LARGE];
    struct prng prng;
    prng_seed(&prng, seed);
    prng_bytes(&prng, bytes, size);
    return slice_of(bytes, size);
}

static void open_store(const struct toystore_store_ops *ops)
{
    char error[200] = "";
    if (ops->open(directory, error, sizeof error, &store) != 0)
        fail_msg("open: %s", error);
}

static void close_store(void)
{
    store->ops->close(store);
    store = NULL;
}

static void put(const char *key, uint64_t seed, size_t size)
{
    struct toystore_write write = {.key = bytes_of(slice_str(key)),
                                   .value = bytes_of(value_of(seed, size))};
    assert_int_equal(store->ops->write(store, &write, 1), 0);
}

/* Opening the database turns its log into a table of level 0. */
static void log_to_table(void)
{
    close_store();
    open_store(&store_rocksdb);
}

static void move_down(const char *first, const char *last)
{
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    rocksdb_compact_range_cf(rocks->db, rocks->families[TOYSTORE_RECORDS], first, strlen(first),
                             last, strlen(last));
}

static struct slice needle;
static ino_t inode_found;

static int search_file(const char *path, const struct stat *st, int type, struct FTW *where)
{
    (void)where;
    int fd = type == FTW_F ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return 0;
    uint8_t *bytes = base_alloc((size_t)st->st_size + 1);
    ssize_t size = read(fd, bytes, (size_t)st->st_size);
    bool found = size > 0 && memmem(bytes, (size_t)size, needle.data, needle.size) != NULL;
    free(bytes);
    close(fd);
    inode_found = st->st_ino;
    return found;
}

static bool on_disk(uint64_t seed)
{
    needle = value_of(seed, NEEDLE);
    int found = nftw(directory, search_file, FOLDERS_OPEN, FTW_PHYS);
    assert_true(found >= 0);
    return found == 1;
}

static void on_purged(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)core;
    assert_int_equal(event->type, EVENT_PURGED);
    assert_false(run.answered);
    run.answered = true;
    run.status = event->status;
    run.aside = event->aside != NULL;
    /* Search now: closing the store syncs it, and would hide an answer that came too early. */
    for (uint64_t seed = 1; seed <= resume.index; seed++)
        if (on_disk(seed))
            fail_msg("value %u is still on the disk", (unsigned)seed);
    driver_stop(run.driver);
}

static void on_room(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    disk_commit(core, &run.commit, false, (struct resume){0});
    disk_purge(core, run.keys, run.key_count, resume_to(on_purged, 0, resume.index));
    if (run.stop_at_once)
        driver_stop(run.driver);
}

static void on_ready(void *arg)
{
    struct action action = {.resume = resume_to(on_room, 0, *(const uint64_t *)arg)};
    ledger_room_action(&run.driver->ledger, &action); /* a way into the core */
}

/* Runs a node on the store, and closes both. The values 1 to `gone` must be gone at the answer. */
static void run_node(uint64_t gone)
{
    char error[200] = "";
    struct driver_options options = {.core = {.storing = true,
                                              .cluster_name = "test",
                                              .weight = 100,
                                              .replicas = 1,
                                              .write_quorum = 1,
                                              .read_quorum = 1,
                                              .partitions = 8,
                                              .handoff_interval_ms = 1000,
                                              .probe_interval_ms = 1000},
                                     .store = store,
                                     .data = directory,
                                     .host = "127.0.0.1",
                                     .ready = on_ready,
                                     .arg = &gone};
    store = NULL;
    if (driver_new(&options, &run.driver, error, sizeof error) != 0)
        fail_msg("driver: %s", error);
    assert_int_equal(driver_run(run.driver), 0);
    driver_free(run.driver);
    assert_true(run.answered || run.stop_at_once);
}

/* Seed 0 deletes the key. */
static void replace(const char *key, uint64_t seed)
{
    if (seed == 0)
        batch_remove(&run.commit, TOYSTORE_RECORDS, slice_str(key));
    else
        batch_put(&run.commit, TOYSTORE_RECORDS, slice_str(key), value_of(seed, SMALL));
    run.keys[run.key_count++] = slice_str(key);
}

static void compare_value(void *arg, struct toystore_bytes value)
{
    assert_true(slice_equal(slice_from(value), value_of(*(const uint64_t *)arg, SMALL)));
}

static int check_value(const char *key, uint64_t seed)
{
    return store->ops->get(store, TOYSTORE_RECORDS, bytes_of(slice_str(key)), compare_value, &seed);
}

static void old_values_leave_logs_tables_and_value_files(void **state)
{
    (void)state;
    open_store(&store_rocksdb);
    put("deep", 1, SMALL);
    put("deleted", 2, SMALL);
    put("neighbour", 100, SMALL);
    log_to_table();
    move_down("a", "z");
    put("deep", 3, SMALL);
    put("table", 4, SMALL);
    log_to_table();
    put("log", 5, SMALL);
    put("large", 6, LARGE);
    for (uint64_t seed = 1; seed <= 6; seed++)
        assert_true(on_disk(seed));
    replace("table", 101);
    replace("deep", 102);
    replace("deleted", 0);
    replace("log", 103);
    replace("large", 104);
    replace("never written", 0);
    run_node(6);
    assert_int_equal(run.status, 0);
    assert_false(run.aside);
    open_store(&store_rocksdb);
    assert_int_equal(check_value("neighbour", 100), 0);
    assert_int_equal(check_value("table", 101), 0);
    assert_int_equal(check_value("deep", 102), 0);
    assert_int_equal(check_value("large", 104), 0);
    assert_int_equal(check_value("deleted", 0), -ENOENT);
}

static void no_keys_means_all_keys(void **state)
{
    (void)state;
    static const char *const keys[] = {"a", "m", "z"};
    open_store(&store_rocksdb);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        put(keys[i], 1 + i, SMALL);
        log_to_table();
        move_down(keys[i], keys[i]);
        replace(keys[i], i == 0 ? 0 : 100 + i);
    }
    run.key_count = 0;
    run_node(ARRAY_COUNT(keys));
    assert_int_equal(run.status, 0);
    open_store(&store_rocksdb);
    assert_int_equal(check_value("m", 101), 0);
}

/* RocksDB leaves a table alone that spans the range but has no key in it. That is no failure. */
static void a_table_may_span_a_key_without_having_it(void **state)
{
    (void)state;
    open_store(&store_rocksdb);
    put("m", 100, SMALL);
    log_to_table();
    move_down("m", "m");
    put("a", 101, SMALL);
    put("z", 102, SMALL);
    log_to_table();
    run.keys[run.key_count++] = slice_str("m");
    run_node(0);
    assert_int_equal(run.status, 0);
    open_store(&store_rocksdb);
    assert_int_equal(check_value("m", 100), 0);
}

static void tables_of_other_keys_are_not_rewritten(void **state)
{
    (void)state;
    static const char *const keys[] = {"a", "m", "z"};
    open_store(&store_rocksdb);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        put(keys[i], i == 0 ? 1 : 100 + i, SMALL);
        log_to_table();
        move_down(keys[i], keys[i]);
    }
    assert_true(on_disk(102));
    ino_t before = inode_found;
    replace("a", 0);
    run_node(1);
    assert_int_equal(run.status, 0);
    assert_true(on_disk(102));
    assert_int_equal(inode_found, before);
}

static void directories_left_by_a_repair_are_reported(void **state)
{
    (void)state;
    char path[PATH_MAX];
    open_store(&store_rocksdb);
    assert_int_equal(quarantine_create(directory, "a test", path), 0);
    run_node(0);
    assert_int_equal(run.status, 0);
    assert_true(run.aside);
}

static void a_node_stops_during_a_purge(void **state)
{
    (void)state;
    open_store(&store_rocksdb);
    put("key", 1, SMALL);
    log_to_table();
    replace("key", 100);
    run.stop_at_once = true;
    run_node(0);
    open_store(&store_rocksdb);
    assert_int_equal(check_value("key", 100), 0);
}

static void the_memory_store_has_nothing_to_do(void **state)
{
    (void)state;
    open_store(&store_memory);
    replace("key", 0);
    run_node(0);
    assert_int_equal(run.status, 0);
}

static void a_custom_store_is_not_supported(void **state)
{
    (void)state;
    static struct toystore_store_ops custom;
    custom = store_memory;
    open_store(&store_memory);
    store->ops = &custom;
    replace("key", 0);
    run_node(0);
    assert_int_equal(run.status, -ENOTSUP);
}

static int setup(void **state)
{
    (void)state;
    memset(&run, 0, sizeof run);
    snprintf(directory, sizeof directory, "/tmp/toystore-purge-XXXXXX");
    return mkdtemp(directory) == NULL ? -1 : 0;
}

static int remove_file(const char *path, const struct stat *st, int type, struct FTW *where)
{
    (void)st, (void)type, (void)where;
    return remove(path);
}

static int teardown(void **state)
{
    (void)state;
    if (store != NULL)
        close_store();
    return nftw(directory, remove_file, FOLDERS_OPEN, FTW_DEPTH | FTW_PHYS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(old_values_leave_logs_tables_and_value_files),
        TEST(no_keys_means_all_keys),
        TEST(a_table_may_span_a_key_without_having_it),
        TEST(tables_of_other_keys_are_not_rewritten),
        TEST(directories_left_by_a_repair_are_reported),
        TEST(a_node_stops_during_a_purge),
        TEST(the_memory_store_has_nothing_to_do),
        TEST(a_custom_store_is_not_supported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
