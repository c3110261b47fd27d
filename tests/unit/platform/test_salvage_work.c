/* A repair writes in proportion to the damage, goes on after a kill, and never shows an older
 * version or an absent key in place of a lost record. */
#include <dlfcn.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <sys/statvfs.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "store_tables.h"

#include "base/prng.h"
#include "core/replica/tree.h"
#include "io/recovery/database_files.h"
#include "io/recovery/reindex.h"
#include "io/recovery/salvage.h"
#include "rules/key.h"
#include "rules/listing_index_rows.h"

enum { KEYS = 2000, VALUE_SIZE = 500, KILLED = 9, BLOCK_KEYS_MAX = 12 };

static const char *program;
static char directory[64], error[300];
static unsigned key_count;
static uint64_t free_bytes = UINT64_MAX;

/* Replaces the C library's function for the store. */
int statvfs(const char *path, struct statvfs *ret)
{
    int fd = open(path, O_PATH | O_CLOEXEC);
    int status = fd < 0 ? -1 : fstatvfs(fd, ret);
    if (fd >= 0)
        close(fd);
    if (status == 0 && free_bytes != UINT64_MAX)
        ret->f_bavail = free_bytes / ret->f_frsize;
    return status;
}

/* Wraps RocksDB's function. From version 8.4 on, the default would merge a database this small into
 * one level, but these tests need the several levels of a large one. */
rocksdb_options_t *rocksdb_options_create(void)
{
    rocksdb_options_t *(*create)(void);
    *(void **)&create = dlsym(RTLD_NEXT, "rocksdb_options_create");
    rocksdb_options_t *options = create();
    rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 0);
    return options;
}

static const char *path_of(const char *name)
{
    static char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return path;
}

static struct toystore_store *open_store(void)
{
    struct toystore_store *store;
    assert_int_equal(store_rocksdb.open(directory, error, sizeof error, &store), 0);
    return store;
}

/* Keys of chunks have no listing entries. */
static struct slice key_of(unsigned number)
{
    static char key[40];
    snprintf(key, sizeof key, KEY_CHUNKS "%08u", number);
    return slice_str(key);
}

/* Version 0 deletes the key. */
static void put_version(struct toystore_store *store, unsigned number, uint8_t version)
{
    uint8_t value[VALUE_SIZE];
    struct prng prng;
    struct buf token_value = {0};
    struct slice key = key_of(number);
    struct hash128 token = key_token(key);
    prng_seed(&prng, number);
    prng_bytes(&prng, value, sizeof value);
    value[0] = version;
    token_encode(&token_value, &token, key);
    struct toystore_write writes[] = {
        {.key = bytes_of(key), .value = {value, sizeof value}, .remove = version == 0},
        {.space = TOYSTORE_TOKENS,
         .key = {token.bytes, sizeof token.bytes},
         .value = bytes_of(buf_slice(&token_value)),
         .remove = version == 0}};
    assert_int_equal(store_rocksdb.write(store, writes, ARRAY_COUNT(writes)), 0);
    buf_free(&token_value);
}

static uint8_t current_version(unsigned number)
{
    return number % 10 == 0 ? 0 : 2;
}

static void move_to_level(struct rocks *rocks, int level)
{
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_change_level(options, 1);
    rocksdb_compactoptions_set_target_level(options, level);
    rocksdb_compact_range_cf_opt(rocks->db, rocks->families[TOYSTORE_RECORDS], options, NULL, 0,
                                 NULL, 0);
    rocksdb_compactoptions_destroy(options);
}

static uint64_t number_of(struct rocks *rocks, const char *property)
{
    char *text = rocksdb_property_value_cf(rocks->db, rocks->families[TOYSTORE_RECORDS], property);
    uint64_t number = strtoull(text, NULL, 10);
    rocksdb_free(text);
    return number;
}

static void flush_records(struct rocks *rocks)
{
    char *text = NULL;
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    rocksdb_flush_cf(rocks->db, flush, rocks->families[TOYSTORE_RECORDS], &text);
    rocksdb_flushoptions_destroy(flush);
    assert_null(text);
}

/* Old versions in level 3; their successors and deletions in level 1, or else in level 0. Returns
 * the name of a table in the middle of `damaged_level`. */
static const char *build(unsigned count, int damaged_level)
{
    static char name[40];
    char *text = NULL;
    struct toystore_store *store = open_store();
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    const struct toystore_write built = {TOYSTORE_META,
                                         .key = bytes_of(slice_str(META_LISTING_BUILD)),
                                         .value = bytes_of(slice_str(LISTING_BUILT))};
    assert_int_equal(store_rocksdb.write(store, &built, 1), 0);
    key_count = count;
    for (unsigned i = 0; i < count; i++)
        put_version(store, i, 1);
    cut_into_tables(store, TOYSTORE_RECORDS, "65536");
    move_to_level(rocks, 3);
    rocksdb_set_options_cf(rocks->db, rocks->families[TOYSTORE_RECORDS], 1,
                           (const char *[]){"level0_file_num_compaction_trigger"},
                           (const char *[]){damaged_level == 0 ? "4" : "1"}, &text);
    for (unsigned i = 0; i < count; i++) {
        put_version(store, i, current_version(i));
        if (damaged_level != 0 && i % 125 == 124)
            flush_records(rocks);
    }
    flush_records(rocks);
    while (damaged_level != 0 && number_of(rocks, "rocksdb.num-files-at-level0") > 0)
        usleep(1000);
    name[0] = '\0';
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(rocks->db);
    for (int i = 0; i < rocksdb_livefiles_count(tables); i++) {
        struct slice first;
        first.data = (const uint8_t *)rocksdb_livefiles_smallestkey(tables, i, &first.size);
        if (strcmp(rocksdb_livefiles_column_family_name(tables, i), "records") == 0 &&
            rocksdb_livefiles_level(tables, i) == damaged_level &&
            slice_compare(first, key_of(count / 2)) <= 0)
            snprintf(name, sizeof name, "db%s", rocksdb_livefiles_name(tables, i));
    }
    rocksdb_livefiles_destroy(tables);
    assert_true(name[0] != '\0');
    store_rocksdb.close(store);
    store_rocksdb.close(open_store()); /* leaves no log */
    return name;
}

static void write_at(const char *name, off_t offset, const char *text)
{
    int fd = open(path_of(name), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(pwrite(fd, text, strlen(text), offset), strlen(text));
    close(fd);
}

static void damage(const char *table)
{
    write_at(table, 20000, "flipped!");
    write_at("db" ROCKS_MARK, 0, "Corruption");
}

/* The steps of a start. */
static int repair(struct repair_progress *progress)
{
    struct toystore_store *store;
    int status = store_rocksdb.open(directory, error, sizeof error, &store);
    if (status == -EUCLEAN &&
        (status = rocksdb_repair_with_progress(directory, progress, error, sizeof error)) == 0)
        status = store_rocksdb.open(directory, error, sizeof error, &store);
    if (status < 0)
        return status;
    status = reindex(store, path_of(ROCKS_REPAIRED), progress);
    store_rocksdb.close(store);
    return status;
}

static void note_version(void *arg, struct toystore_bytes value)
{
    *(int *)arg = value.size == VALUE_SIZE ? *(const uint8_t *)value.data : -1;
}

/* Each key is current, or else a corrupt copy. Returns the number of those. */
static unsigned count_lost(void)
{
    unsigned lost = 0;
    struct toystore_store *store = open_store();
    /* The sorted index may have lost rows too, so the node must build it again. */
    assert_int_equal(store_rocksdb.get(store, TOYSTORE_META,
                                       bytes_of(slice_str(META_LISTING_BUILD)), note_version,
                                       &(int){0}),
                     -ENOENT);
    for (unsigned i = 0; i < key_count; i++) {
        int version = 0;
        int status =
            store_rocksdb.get(store, TOYSTORE_RECORDS, bytes_of(key_of(i)), note_version, &version);
        assert_int_equal(status, current_version(i) == 0 ? -ENOENT : 0);
        if (version == -1)
            lost++;
        else
            assert_int_equal(version, current_version(i));
    }
    cut_into_tables(store, TOYSTORE_RECORDS, "1000000"); /* would meet any damage that is left */
    put_version(store, 0, 0);
    store_rocksdb.close(store);
    return lost;
}

static void start_over(void)
{
    assert_int_equal(database_remove(directory), 0);
    assert_int_equal(mkdir(directory, 0700), 0);
}

static void writes_and_lookups_follow_the_damage(void **state)
{
    (void)state;
    uint64_t written[2], reads[2];
    for (unsigned i = 0; i < 2; i++) {
        start_over();
        damage(build(i == 0 ? KEYS : 4 * KEYS, 1));
        written[i] = io_counter("wchar");
        reads[i] = io_counter("syscr");
        assert_int_equal(repair(&(struct repair_progress){0}), 0);
        written[i] = io_counter("wchar") - written[i];
        reads[i] = io_counter("syscr") - reads[i];
        assert_in_range(count_lost(), 1, BLOCK_KEYS_MAX);
    }
    assert_in_range(written[1], 1, written[0] * 3 / 2);
    assert_in_range(reads[1], 1, reads[0] * 9 / 2);
}

static void damage_below_newer_versions_loses_nothing(void **state)
{
    (void)state;
    damage(build(KEYS, 3));
    assert_int_equal(repair(&(struct repair_progress){0}), 0);
    assert_int_equal(count_lost(), 0);
}

static void a_missing_table_hides_the_older_versions(void **state)
{
    (void)state;
    assert_int_equal(unlink(path_of(build(KEYS, 1))), 0);
    assert_int_equal(repair(&(struct repair_progress){0}), 0);
    assert_in_range(count_lost(), 100, 125);
}

static void a_corrupt_first_block_hides_the_older_versions(void **state)
{
    (void)state;
    write_at(build(KEYS, 1), 100, "flipped!");
    write_at("db" ROCKS_MARK, 0, "");
    assert_int_equal(repair(&(struct repair_progress){0}), 0);
    assert_in_range(count_lost(), 1, BLOCK_KEYS_MAX);
}

/* The third report follows a checkpoint, even if the first only says that the repair goes on. */
static void exit_at_third_report(void *arg, const char *line)
{
    (void)line;
    if (++*(unsigned *)arg == 3)
        _exit(KILLED);
}

/* Runs in a new process, because RocksDB's threads do not survive fork(). */
static int repair_until_killed(void)
{
    unsigned reports = 0;
    return repair(&(struct repair_progress){exit_at_third_report, &reports, .interval_rows = 400});
}

/* Returns the exit status of repair_until_killed(). */
static int repair_in_child(void)
{
    int result;
    pid_t child = fork();
    if (child == 0) {
        /* In a cross build, meson names the emulator in this variable. */
        execl("/bin/sh", "sh", "-c", "exec $MESON_EXE_WRAPPER \"$0\" \"$1\"", program, directory,
              (char *)NULL);
        _exit(1);
    }
    assert_int_equal(waitpid(child, &result, 0), child);
    assert_true(WIFEXITED(result));
    return WEXITSTATUS(result);
}

static void expect_end_despite_kills(int damaged_level)
{
    int result, runs = 0;
    damage(build(KEYS, damaged_level));
    do {
        result = repair_in_child();
        assert_true(++runs < 40);
    } while (result == KILLED);
    assert_int_equal(result, 0);
    assert_true(runs > 8);
    assert_in_range(count_lost(), 1, BLOCK_KEYS_MAX);
    glob_t asides;
    assert_int_equal(glob(path_of("aside-*"), 0, NULL, &asides), 0);
    assert_int_equal(asides.gl_pathc, 1);
    globfree(&asides);
}

static void replacing_a_table_goes_on_after_each_kill(void **state)
{
    (void)state;
    expect_end_despite_kills(1);
}

static void a_full_copy_goes_on_after_each_kill(void **state)
{
    (void)state;
    expect_end_despite_kills(0);
}

/* Release 0.3.0 ignores the checkpoint, and begins its own copy under the same name. */
static void the_copy_of_an_earlier_release_is_not_continued(void **state)
{
    struct rocks rocks;
    (void)state;
    damage(build(KEYS, 0));
    for (int run = 0; run < 2; run++)
        assert_int_equal(repair_in_child(), KILLED);
    assert_int_equal(access(path_of("db.salvage"), F_OK), 0);
    assert_int_equal(database_remove(path_of("db.new")), 0);
    assert_int_equal(rocks_open(&rocks, path_of("db.new"), ROCKS_NEW, error, sizeof error), 0);
    rocks_close(&rocks);
    assert_int_equal(repair(&(struct repair_progress){0}), 0);
    assert_in_range(count_lost(), 1, BLOCK_KEYS_MAX);
}

static void a_copy_that_cannot_fit_is_refused_with_the_remedy(void **state)
{
    (void)state;
    damage(build(KEYS, 0));
    free_bytes = 256 << 10;
    assert_int_equal(repair(&(struct repair_progress){0}), -ENOSPC);
    assert_non_null(strstr(error, "the disk has 0 MiB; free some"));
    free_bytes = UINT64_MAX;
    assert_int_equal(repair(&(struct repair_progress){0}), 0);
    assert_in_range(count_lost(), 1, BLOCK_KEYS_MAX);
}

static int setup(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/toystore-salvage-XXXXXX");
    return mkdtemp(directory) == NULL;
}

static int teardown(void **state)
{
    (void)state;
    return database_remove(directory);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(writes_and_lookups_follow_the_damage),
        TEST(damage_below_newer_versions_loses_nothing),
        TEST(a_missing_table_hides_the_older_versions),
        TEST(a_corrupt_first_block_hides_the_older_versions),
        TEST(replacing_a_table_goes_on_after_each_kill),
        TEST(a_full_copy_goes_on_after_each_kill),
        TEST(the_copy_of_an_earlier_release_is_not_continued),
        TEST(a_copy_that_cannot_fit_is_refused_with_the_remedy),
    };
    program = argv[0];
    if (argc == 1)
        return cmocka_run_group_tests(tests, NULL, NULL);
    snprintf(directory, sizeof directory, "%s", argv[1]);
    return repair_until_killed() != 0;
}
