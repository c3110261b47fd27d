/* After a clean stop, opening the store reads as much at any size. After anything else, it sweeps
 * the value files. */
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store_tables.h"

#include "base/prng.h"
#include "io/recovery/database_files.h"

static char directory[64], error[300];
static uint8_t bytes[VALUE_FILE_MIN + 1];

static struct toystore_store *open_store(void)
{
    struct toystore_store *store;
    assert_int_equal(store_rocksdb.open(directory, error, sizeof error, &store), 0);
    return store;
}

static void put_keys(struct toystore_store *store, unsigned first, unsigned count, size_t size)
{
    struct prng prng;
    prng_seed(&prng, first);
    for (unsigned key = first; key < first + count; key++) {
        struct toystore_write write = {.key = {&key, sizeof key}, .value = {bytes, size}};
        prng_bytes(&prng, bytes, size);
        assert_int_equal(store_rocksdb.write(store, &write, 1), 0);
    }
}

static size_t count_files(const char *pattern)
{
    char path[128];
    glob_t found;
    snprintf(path, sizeof path, "%s/%s", directory, pattern);
    size_t count = glob(path, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    globfree(&found);
    return count;
}

static uint64_t cost_of_opening(const char *path, const char *counter)
{
    uint64_t before = io_counter_in(path, counter);
    struct toystore_store *store = open_store();
    uint64_t cost = io_counter_in(path, counter) - before;
    store_rocksdb.close(store);
    return cost;
}

static void grow_to_tables(unsigned count)
{
    struct toystore_store *store = open_store();
    put_keys(store, 0, count, 5000);
    cut_into_tables(store, TOYSTORE_RECORDS, "4096");
    store_rocksdb.close(store);
    assert_true(count_files("db/*.sst") >= count / 3);
}

static void more_tables_take_no_more_reads(void **state)
{
    (void)state;
    grow_to_tables(150);
    uint64_t small = cost_of_opening("/proc/self/io", "syscr");
    grow_to_tables(750);
    /* The MANIFEST is longer. */
    assert_in_range(cost_of_opening("/proc/self/io", "syscr"), 1, small + 50);
}

static void a_long_log_is_not_replayed(void **state)
{
    (void)state;
    struct toystore_store *store = open_store();
    struct toystore_write seldom = {.space = TOYSTORE_HINTS, .key = {"a", 1}, .value = {"b", 1}};
    assert_int_equal(store_rocksdb.write(store, &seldom, 1), 0); /* keeps all logs */
    put_keys(store, 0, 400, 30000);
    store_rocksdb.close(store);
    /* This thread would replay the log's 12 MB. Others may begin a compaction meanwhile. */
    assert_in_range(cost_of_opening("/proc/thread-self/io", "rchar"), 1, 2 << 20);
}

/* An unreferenced file, in a folder that looks unchanged. */
static void hide_stray_file(void)
{
    char folder[128], path[160];
    struct stat st;
    snprintf(folder, sizeof folder, "%s/values/00000000", directory);
    snprintf(path, sizeof path, "%s/0000000000000fff", folder);
    assert_int_equal(stat(folder, &st), 0);
    fclose(fopen(path, "we"));
    assert_int_equal(utimensat(0, folder, (struct timespec[]){st.st_atim, st.st_mtim}, 0), 0);
}

static void value_files_are_swept_only_after_an_unclean_stop(void **state)
{
    (void)state;
    struct toystore_store *store = open_store();
    put_keys(store, 0, 3, sizeof bytes);
    store_rocksdb.close(store);
    hide_stray_file();
    store = open_store();
    assert_int_equal(count_files("values/*/*"), 4);
    put_keys(store, 0, 1, 10);           /* replaces a file */
    put_keys(store, 3, 2, sizeof bytes); /* needs unused numbers */
    store_rocksdb.close(store);
    assert_int_equal(count_files("values/*/*"), 5);

    /* Like a run that crashes, or one of a release that knows no note. */
    struct rocks rocks;
    char path[128];
    snprintf(path, sizeof path, "%s/db", directory);
    assert_int_equal(rocks_open(&rocks, path, ROCKS_OLD, error, sizeof error), 0);
    rocks_close(&rocks);
    store_rocksdb.close(open_store());
    assert_int_equal(count_files("values/*/*"), 4);
}

static bool count_key(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    (void)key, (void)value;
    ++*(unsigned *)arg;
    return true;
}

/* See rocks_read_options_new(). */
static void a_scan_reports_a_corrupt_first_block(void **state)
{
    (void)state;
    char pattern[128];
    glob_t tables;
    unsigned count = 0;
    grow_to_tables(30);
    snprintf(pattern, sizeof pattern, "%s/db/*.sst", directory);
    assert_int_equal(glob(pattern, 0, NULL, &tables), 0);
    FILE *table = fopen(tables.gl_pathv[tables.gl_pathc / 2], "r+e");
    fputs("flipped!", table);
    fclose(table);
    globfree(&tables);
    struct toystore_store *store = open_store();
    const struct toystore_bytes all = {0};
    assert_int_equal(store_rocksdb.scan_keys(store, TOYSTORE_RECORDS, all, all, count_key, &count),
                     -EUCLEAN);
    store_rocksdb.close(store);
}

static int setup(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/toystore-start-XXXXXX");
    return mkdtemp(directory) == NULL;
}

static int teardown(void **state)
{
    (void)state;
    return database_remove(directory);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(more_tables_take_no_more_reads),
        TEST(a_long_log_is_not_replayed),
        TEST(value_files_are_swept_only_after_an_unclean_stop),
        TEST(a_scan_reports_a_corrupt_first_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
