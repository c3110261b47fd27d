/* RocksDB's file formats: we write the pinned ones, and neither open nor repair touches a directory
 * with files of a format that the linked library cannot read. */
#include <fcntl.h>
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/hash.h"
#include "io/recovery/database_files.h"
#include "io/store/store_rocksdb.h"
#include "io/recovery/sst_repair.h"

enum { KEYS = 200, VERSION_FROM_END = 12, FORMAT_UNKNOWN = 15, FILE_SIZE_MAX = 1 << 20 };

static char directory[64], error[300];

static glob_t files_named(const char *pattern)
{
    char path[128];
    glob_t found;
    snprintf(path, sizeof path, "%s/%s", directory, pattern);
    assert_int_equal(glob(path, 0, NULL, &found), 0);
    return found;
}

static int open_and_close(void)
{
    struct toystore_store *store;
    int status = store_rocksdb.open(directory, error, sizeof error, &store);
    if (status == 0)
        store_rocksdb.close(store);
    return status;
}

static void ignore_value(void *arg, struct toystore_bytes value)
{
    (void)arg, (void)value;
}

static void expect_all_keys(void)
{
    struct toystore_store *store;
    assert_int_equal(store_rocksdb.open(directory, error, sizeof error, &store), 0);
    for (int key = 0; key < KEYS; key++)
        assert_int_equal(store_rocksdb.get(store, TOYSTORE_RECORDS,
                                           (struct toystore_bytes){&key, sizeof key}, ignore_value,
                                           NULL),
                         0);
    store_rocksdb.close(store);
}

static void remove_current(void)
{
    glob_t current = files_named("db/CURRENT");
    assert_int_equal(unlink(current.gl_pathv[0]), 0);
    globfree(&current);
}

/* Returns the old byte of the only table; a negative `byte` changes nothing. */
static uint8_t set_table_byte(off_t from_end, int byte)
{
    glob_t tables = files_named("db/*.sst");
    uint8_t old, new = (uint8_t)byte;
    assert_int_equal(tables.gl_pathc, 1);
    int fd = open(tables.gl_pathv[0], O_RDWR | O_CLOEXEC);
    off_t at = lseek(fd, -from_end, SEEK_END);
    assert_int_equal(pread(fd, &old, 1, at), 1);
    assert_true(byte < 0 || pwrite(fd, &new, 1, at) == 1);
    close(fd);
    globfree(&tables);
    return old;
}

/* A hash of the names and contents of the files that hold data. */
static uint64_t data_hash(void)
{
    static uint8_t bytes[FILE_SIZE_MAX];
    glob_t files = files_named("db/[0-9CM]*");
    uint64_t hash = 0;
    for (size_t i = 0; i < files.gl_pathc; i++) {
        int fd = open(files.gl_pathv[i], O_RDONLY | O_CLOEXEC);
        ssize_t size = read(fd, bytes, sizeof bytes);
        assert_true(size >= 0);
        close(fd);
        hash = hash64_of_two(slice_str(files.gl_pathv[i]), slice_of(bytes, (size_t)size), hash);
    }
    globfree(&files);
    return hash;
}

static void expect_refusal(const char *words)
{
    uint64_t before = data_hash();
    assert_int_equal(open_and_close(), -EPROTO);
    assert_non_null(strstr(error, words));
    assert_non_null(strstr(error, "Keep the directory"));
    assert_int_equal(store_rocksdb.repair(directory, error, sizeof error), -EPROTO);
    assert_int_equal(data_hash(), before);
}

/* Appends an intact record in RocksDB's log format, which the MANIFEST has too. */
static void append_record(const char *pattern, uint8_t type, uint8_t payload)
{
    uint8_t record[8] = {[4] = 1, [6] = type, [7] = payload};
    uint32_t crc = UINT32_MAX;
    for (size_t i = 6; i < sizeof record; i++) {
        crc ^= record[i];
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? 0x82f63b78 : 0);
    }
    crc = (~crc >> 15 | ~crc << 17) + 0xa282ead8;
    for (int i = 0; i < 4; i++)
        record[i] = (uint8_t)(crc >> 8 * i);
    glob_t files = files_named(pattern);
    int fd = open(files.gl_pathv[files.gl_pathc - 1], O_WRONLY | O_APPEND | O_CLOEXEC);
    assert_int_equal(write(fd, record, sizeof record), sizeof record);
    close(fd);
    globfree(&files);
}

static void a_repair_keeps_healthy_tables(void **state)
{
    (void)state;
    assert_int_equal(set_table_byte(VERSION_FROM_END, -1), TABLE_FORMAT);
    remove_current();
    assert_int_equal(open_and_close(), -EUCLEAN);
    assert_int_equal(store_rocksdb.repair(directory, error, sizeof error), 0);
    expect_all_keys();
}

static void a_corrupt_version_is_repaired(void **state)
{
    (void)state;
    set_table_byte(VERSION_FROM_END, 0x85);
    assert_int_equal(open_and_close(), -EUCLEAN);
    assert_int_equal(store_rocksdb.repair(directory, error, sizeof error), 0);
    expect_all_keys();
}

static void a_plausible_version_is_never_rewritten(void **state)
{
    (void)state;
    char database[80];
    snprintf(database, sizeof database, "%s/db", directory);
    for (int version = 2; version <= FORMAT_UNKNOWN; version++) {
        set_table_byte(VERSION_FROM_END, version);
        assert_int_equal(sst_repair(database), 0);
        assert_int_equal(set_table_byte(VERSION_FROM_END, -1), version);
    }
}

static void a_newer_table_is_refused(void **state)
{
    (void)state;
    assert_true(rocks_reads_table_format(TABLE_FORMAT));
    set_table_byte(VERSION_FROM_END, FORMAT_UNKNOWN);
    expect_refusal("table format 15");
    remove_current(); /* real damage does not make it a case for repair */
    expect_refusal("table format 15");
}

static void a_footer_of_another_layout_is_refused(void **state)
{
    (void)state;
    set_table_byte(VERSION_FROM_END, 99);
    set_table_byte(52, set_table_byte(52, -1) ^ 1); /* the offset of the metaindex block */
    expect_refusal("table format 99");
}

static void a_newer_log_is_refused(void **state)
{
    (void)state;
    append_record("db/*.log", 99, 0);
    expect_refusal("record of type 99");
}

static void a_newer_manifest_is_refused(void **state)
{
    (void)state;
    append_record("db/MANIFEST-*", 1, 99); /* a tag that must not be ignored */
    expect_refusal("MANIFEST has a later format");
}

/* Tables in the library's default format, which is 6 from RocksDB 9 on. */
static void tables_in_the_default_format_survive_a_repair(void **state)
{
    (void)state;
    char database[80], *text = NULL;
    size_t count;
    snprintf(database, sizeof database, "%s/db", directory);
    rocksdb_options_t *options = rocksdb_options_create();
    char **names = rocksdb_list_column_families(options, database, &count, &text);
    assert_int_equal(count, ROCKS_FAMILIES);
    const char *family_names[ROCKS_FAMILIES];
    const rocksdb_options_t *family_options[ROCKS_FAMILIES];
    rocksdb_column_family_handle_t *families[ROCKS_FAMILIES];
    for (size_t i = 0; i < ROCKS_FAMILIES; i++) {
        family_names[i] = names[i];
        family_options[i] = options;
    }
    rocksdb_options_set_compression(options, rocksdb_no_compression);
    rocksdb_t *db = rocksdb_open_column_families(options, database, ROCKS_FAMILIES, family_names,
                                                 family_options, families, &text);
    assert_null(text);
    rocksdb_compactoptions_t *rewrite = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_bottommost_level_compaction(rewrite, 2); /* kForce */
    for (size_t i = 0; i < ROCKS_FAMILIES; i++) {
        rocksdb_compact_range_cf_opt(db, families[i], rewrite, NULL, 0, NULL, 0);
        rocksdb_column_family_handle_destroy(families[i]);
    }
    rocksdb_compactoptions_destroy(rewrite);
    rocksdb_close(db);
    rocksdb_list_column_families_destroy(names, count);
    rocksdb_options_destroy(options);
    remove_current();
    assert_int_equal(store_rocksdb.repair(directory, error, sizeof error), 0);
    expect_all_keys();
}

/* A closed store with all keys in one table. */
static int setup(void **state)
{
    (void)state;
    struct toystore_store *store;
    snprintf(directory, sizeof directory, "/tmp/toystore-formats-XXXXXX");
    assert_non_null(mkdtemp(directory));
    assert_int_equal(store_rocksdb.open(directory, error, sizeof error, &store), 0);
    for (int key = 0; key < KEYS; key++) {
        struct toystore_write write = {.key = {&key, sizeof key}, .value = {"value", 5}};
        assert_int_equal(store_rocksdb.write(store, &write, 1), 0);
    }
    store_rocksdb.close(store);
    return open_and_close();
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
        TEST(a_repair_keeps_healthy_tables),
        TEST(a_corrupt_version_is_repaired),
        TEST(a_plausible_version_is_never_rewritten),
        TEST(a_newer_table_is_refused),
        TEST(a_footer_of_another_layout_is_refused),
        TEST(a_newer_log_is_refused),
        TEST(a_newer_manifest_is_refused),
        TEST(tables_in_the_default_format_survive_a_repair),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
