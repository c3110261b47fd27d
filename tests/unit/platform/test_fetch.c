/* Reads that must not wait for the disk (io/store/async_row_fetch.h). The tests run the fetches
 * themselves, so that writes can come before, between and after the steps of a thread. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/prng.h"
#include "io/store/store_rocksdb.h"
#include "store_tables.h"

enum { KEYS = 300, FETCHES_MAX = 2 * KEYS, SMALL = 3000, LARGE = 40000, PAGE_ROWS = 20 };
enum { BLOCK = 5000 }; /* a value that has a block of its own */

static char directory[64];
static struct toystore_store *store;
static struct fetch_set set;
static struct fetch *submitted[FETCHES_MAX];
static size_t submitted_count;
static struct {
    unsigned version; /* 0: absent */
    size_t size;
} model[KEYS];
static unsigned last_version;

static struct slice key_of(unsigned number)
{
    static char keys[KEYS + 1][8];
    snprintf(keys[number], sizeof keys[number], "k%04u", number);
    return slice_str(keys[number]);
}

/* The values of a key differ only in their first bytes, so they can become deltas. */
static struct slice value_of(unsigned number)
{
    static uint8_t bytes[LARGE];
    struct prng prng;
    prng_seed(&prng, number);
    prng_bytes(&prng, bytes, model[number].size);
    memcpy(bytes, &model[number].version, sizeof model[number].version);
    return slice_of(bytes, model[number].size);
}

/* A size of 0 removes the key. */
static void write_key(unsigned number, size_t size)
{
    model[number].version = size > 0 ? ++last_version : 0;
    model[number].size = size;
    struct toystore_write write = {.space = TOYSTORE_RECORDS,
                                   .remove = size == 0,
                                   .key = bytes_of(key_of(number)),
                                   .value = bytes_of(value_of(number))};
    assert_int_equal(store->ops->write(store, &write, 1), 0);
}

static void open_store(void)
{
    char error[200];
    assert_int_equal(store_rocksdb.open(directory, error, sizeof error, &store), 0);
    rocksdb_use_deltas(store, DELTAS_ALWAYS);
}

/* Moves all rows into tables, and empties the caches. */
static void restart(void)
{
    fetch_set_release(&set);
    store->ops->close(store);
    open_store();
}

static void on_submit(struct fetch_set *from, struct fetch *fetch)
{
    (void)from;
    assert_in_range(submitted_count, 0, FETCHES_MAX - 1);
    submitted[submitted_count++] = fetch;
}

static void run_fetches(void)
{
    for (size_t i = 0; i < submitted_count; i++)
        rocksdb_fetch_run(submitted[i]);
}

static void finish_fetches(void)
{
    for (size_t i = 0; i < submitted_count; i++)
        fetch_finish(submitted[i], true);
    submitted_count = 0;
}

static int remove_entry(const char *path, const struct stat *stat, int type, struct FTW *at)
{
    (void)stat, (void)type, (void)at;
    return remove(path);
}

static int setup(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/toystore-fetch.XXXXXX");
    assert_non_null(mkdtemp(directory));
    set = (struct fetch_set){.submit = on_submit};
    open_store();
    for (unsigned i = 0; i < KEYS; i++)
        write_key(i, i % 2 == 0 ? SMALL : 0);
    restart();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fetch_set_release(&set);
    finish_fetches();
    assert_int_equal(rocksdb_of(store)->fetches.rows.count, 0);
    assert_null(rocksdb_of(store)->fetches.ranges);
    store->ops->close(store);
    return nftw(directory, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

/* ---- attempts, which either miss or must agree with the model ---- */

static bool try_load(unsigned number)
{
    struct blob *value = NULL;
    rocksdb_fetch_begin(store, &set);
    int status = store_load(store, TOYSTORE_RECORDS, key_of(number), &value);
    rocksdb_fetch_end(store);
    assert_int_equal(status == -EWOULDBLOCK, set.unfinished > 0);
    if (status == -EWOULDBLOCK)
        return false;
    assert_int_equal(status, model[number].version != 0 ? 0 : -ENOENT);
    assert_true(slice_equal(blob_slice(value), value_of(number)));
    blob_unref(&value);
    return true;
}

struct page_check {
    unsigned next, rows;
    bool keys_only, is_wrong, has_stopped;
};

static void skip_absent(struct page_check *check)
{
    while (check->next < KEYS && model[check->next].version == 0)
        check->next++;
}

static bool check_row(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    struct page_check *check = arg;
    skip_absent(check);
    if (check->next == KEYS || !slice_equal(slice_from(key), key_of(check->next)) ||
        !slice_equal(slice_from(value), check->keys_only ? slice_str("") : value_of(check->next)))
        check->is_wrong = true;
    else
        check->next++;
    check->has_stopped = check->rows++ == PAGE_ROWS;
    return !check->has_stopped;
}

static bool try_scan(unsigned from, bool keys_only)
{
    struct page_check check = {.next = from, .keys_only = keys_only};
    const struct store_page page = {TOYSTORE_RECORDS, key_of(from), .rows = PAGE_ROWS,
                                    .bytes = SIZE_MAX, .keys_only = keys_only};
    rocksdb_fetch_begin(store, &set);
    int status = store_scan_page(store, &page, check_row, &check);
    rocksdb_fetch_end(store);
    assert_int_equal(status, set.unfinished > 0 ? -EWOULDBLOCK : 0);
    if (status < 0)
        return false;
    skip_absent(&check);
    assert_false(check.is_wrong);
    assert_true(check.has_stopped || check.next == KEYS);
    return true;
}

static void forget_cached(void)
{
    rocksdb_cache_set_capacity(rocksdb_of(store)->rocks.cache, 0);
    record_cache_clear(&rocksdb_of(store)->cache);
}

/* ---- the tests ---- */

static void a_fetched_row_needs_no_cache(void **state)
{
    (void)state;
    forget_cached();
    assert_false(try_load(10));
    run_fetches();
    finish_fetches();
    assert_true(try_load(10));
}

/* Returns the number of reads that needed a thread. */
static unsigned count_fetches(unsigned number, unsigned reads)
{
    unsigned fetches = 0;
    for (unsigned i = 0; i < reads; i++) {
        record_cache_clear(&rocksdb_of(store)->cache);
        for (; !try_load(number); fetches++) {
            run_fetches();
            finish_fetches();
        }
        fetch_set_release(&set);
    }
    return fetches;
}

static void only_a_run_of_misses_skips_the_caches(void **state)
{
    enum { READS = 100 };
    (void)state;
    forget_cached();
    write_key(11, 100); /* in the memtable */
    assert_int_equal(count_fetches(10, 5), 5);
    assert_int_equal(count_fetches(11, READS), 0);
    assert_int_equal(count_fetches(10, READS), READS);
    assert_in_range(count_fetches(11, READS), 1, 16);
    assert_int_equal(count_fetches(11, READS), 0);
}

struct hand_offs {
    unsigned rows, aheads;
};

/* Stores every key, and reads them all from a cold database, `step` keys apart. */
static struct hand_offs read_all_keys(unsigned step)
{
    struct hand_offs count = {0};
    rocksdb_use_deltas(store, DELTAS_NEVER);
    for (unsigned i = 0; i < KEYS; i++)
        write_key(i, BLOCK);
    restart();
    for (unsigned i = 0; i < KEYS; i++) {
        while (!try_load(i * step % KEYS)) {
            for (size_t j = 0; j < submitted_count; j++)
                ++*(submitted[j]->kind == FETCH_AHEAD ? &count.aheads : &count.rows);
            assert_int_equal(set.unfinished, 1); /* no read waits for the read-ahead */
            run_fetches();
            finish_fetches();
        }
        fetch_set_release(&set);
    }
    return count;
}

static void reads_in_key_order_share_their_hand_offs(void **state)
{
    (void)state;
    struct hand_offs count = read_all_keys(1);
    assert_in_range(count.rows + count.aheads, 1, KEYS / 15);
}

static void other_reads_are_not_read_ahead(void **state)
{
    (void)state;
    static const unsigned steps[] = {KEYS - 1, 77};
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        struct hand_offs count = read_all_keys(steps[i]);
        assert_int_equal(count.aheads, 0);
        assert_int_equal(count.rows, KEYS);
    }
}

/* Between their reads, other directories have a miss each, as in a scrub. */
static void each_directory_has_its_own_run(void **state)
{
    enum { READERS = 8 };
    struct read_ahead ahead = {0};
    char key[32];
    (void)state;
    for (unsigned file = 1; file <= READ_AHEAD_RUN_MIN; file++) {
        for (unsigned reader = 0; reader < READERS; reader++) {
            snprintf(key, sizeof key, "d%u/%u", reader, file);
            assert_int_equal(read_ahead_note(&ahead, slice_str(key), true),
                             file == READ_AHEAD_RUN_MIN ? file * READ_AHEAD_ROWS_PER_HIT : 0);
            snprintf(key, sizeof key, "other%u-%u/file", reader, file);
            assert_int_equal(read_ahead_note(&ahead, slice_str(key), true), 0);
        }
    }
    read_ahead_free(&ahead);
}

/* The program reads so few of the files that no read-ahead reaches the next one. */
static void useless_read_ahead_costs_under_a_row_per_read(void **state)
{
    enum { READS = 1000 };
    struct read_ahead ahead = {0};
    size_t rows = 0;
    char key[32];
    (void)state;
    for (unsigned file = 0; file < READS; file++) {
        snprintf(key, sizeof key, "d/%04u", file);
        rows += read_ahead_note(&ahead, slice_str(key), true);
    }
    assert_in_range(rows, 1, READS);
    read_ahead_free(&ahead);
}

static void a_write_replaces_a_fetched_row(void **state)
{
    (void)state;
    forget_cached();
    for (unsigned step = 0; step < 3; step++) {
        unsigned number = 10 + 20 * step;
        assert_false(try_load(number));
        if (step == 0)
            write_key(number, 100);
        run_fetches();
        if (step == 1)
            write_key(number, 100);
        finish_fetches();
        if (step == 2)
            write_key(number, 100);
        forget_cached();
        assert_true(try_load(number));
    }
}

static void a_value_file_may_go_before_its_fetch_runs(void **state)
{
    (void)state;
    write_key(10, LARGE);
    assert_false(try_load(10));
    write_key(10, 100);
    assert_int_equal(store->ops->sync(store), 0); /* which deletes the file */
    run_fetches();
    assert_int_equal(submitted[0]->status, -EUCLEAN);
    finish_fetches();
    assert_true(try_load(10));
}

static void writes_do_not_make_a_scan_start_over(void **state)
{
    (void)state;
    forget_cached();
    assert_false(try_scan(100, false));
    run_fetches();
    write_key(100, 200);
    write_key(101, LARGE);
    write_key(104, 0);
    finish_fetches();
    write_key(103, 200);
    write_key(250, 200);
    assert_true(try_scan(100, false));
}

static void a_scan_goes_on_after_its_page_was_deleted(void **state)
{
    (void)state;
    forget_cached();
    assert_false(try_scan(100, false));
    run_fetches();
    finish_fetches();
    for (unsigned i = 100; i < 100 + 3 * PAGE_ROWS; i++)
        write_key(i, 0);
    assert_false(try_scan(100, false));
    run_fetches();
    finish_fetches();
    assert_true(try_scan(100, false));
}

/* A write that has failed may be in the database once it is opened again. */
static void reopening_discards_what_was_fetched(void **state)
{
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    (void)state;
    forget_cached();
    assert_false(try_load(10));
    run_fetches();
    char *error = NULL;
    rocksdb_delete_cf(rocks->db, rocks->write, rocks->families[TOYSTORE_RECORDS],
                      (const char *)key_of(10).data, key_of(10).size, &error);
    assert_null(error);
    memset(&model[10], 0, sizeof model[10]);
    atomic_store(&rocks->failed, true);
    assert_int_equal(rocks_recover(rocks), 0);
    finish_fetches();
    while (!try_load(10)) {
        run_fetches();
        finish_fetches();
    }
}

static void a_set_may_be_released_while_a_thread_reads(void **state)
{
    (void)state;
    forget_cached();
    assert_false(try_scan(0, false));
    fetch_set_release(&set);
    run_fetches();
    write_key(0, 0);
    assert_null(fetch_finish(submitted[0], true));
    submitted_count = 0;
}

static int damage_table(const char *path, const struct stat *stat, int type, struct FTW *at)
{
    (void)type, (void)at;
    FILE *file = strstr(path, ".sst") != NULL ? fopen(path, "r+") : NULL;
    if (file != NULL && stat->st_size > 10 * (off_t)SMALL)
        fputs("damaged", file);
    return file != NULL ? fclose(file) : 0;
}

static void corruption_is_found_on_the_thread(void **state)
{
    struct blob *value = NULL;
    (void)state;
    assert_int_equal(nftw(directory, damage_table, 8, FTW_PHYS), 0);
    assert_false(try_load(0));
    assert_false(rocks_is_marked(directory));
    run_fetches();
    finish_fetches();
    assert_true(rocks_is_marked(directory));
    rocksdb_fetch_begin(store, &set);
    assert_int_equal(store_load(store, TOYSTORE_RECORDS, key_of(0), &value), -EUCLEAN);
    rocksdb_fetch_end(store);
}

static void write_some(struct prng *prng, unsigned near)
{
    static const size_t sizes[] = {0, 0, 100, SMALL, SMALL, SMALL, LARGE};
    for (uint64_t left = prng_below(prng, 4); left > 0; left--)
        write_key((near + (unsigned)prng_below(prng, 3 * (uint64_t)PAGE_ROWS)) % KEYS,
                  sizes[prng_below(prng, ARRAY_COUNT(sizes))]);
}

/* Leaves one level with a table for every few keys. */
static void compact_into_small_tables(void)
{
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    rocksdb_column_family_handle_t *records = rocks->families[TOYSTORE_RECORDS];
    char *error = NULL;
    rocksdb_set_options_cf(rocks->db, records, 1, (const char *[]){"target_file_size_base"},
                           (const char *[]){"10000"}, &error);
    assert_null(error);
    rocksdb_compact_range_cf(rocks->db, records, NULL, 0, NULL, 0);
}

/* Some tables are closed, and others partly cached. Deltas lie in other tables than their bases. */
static void random_reads_agree_with_a_model(void **state)
{
    enum { READS = 1500, READS_PER_START = 150, ATTEMPTS_MAX = 8 };
    struct prng prng;
    unsigned hits = 0;
    (void)state;
    prng_seed(&prng, 1);
    for (unsigned read = 0; read < READS; read++) {
        unsigned number = (unsigned)prng_below(&prng, KEYS), attempts = 0;
        uint64_t kind = prng_below(&prng, 4);
        if (read % (3 * READS_PER_START) == READS_PER_START)
            compact_into_small_tables();
        if (read % READS_PER_START == 0)
            restart();
        if (prng_chance(&prng, 1, 10)) {
            forget_cached();
            rocksdb_cache_set_capacity(rocksdb_of(store)->rocks.cache, 8 << 20);
        }
        set.reads_files = prng_chance(&prng, 1, 2);
        while (!(kind < 2 ? try_load(number) : try_scan(number, kind == 2))) {
            assert_in_range(++attempts, 1, ATTEMPTS_MAX);
            write_some(&prng, number);
            run_fetches();
            write_some(&prng, number);
            finish_fetches();
            write_some(&prng, number);
        }
        hits += attempts == 0;
        fetch_set_release(&set);
    }
    assert_in_range(hits, READS / 10, READS - READS / 10);
}

/* ---- tables below level 0, whose indexes are not pinned ---- */

enum { LONG_KEYS = 600, LONG_KEY_SIZE = 500 }; /* 8 of them fill a partition of an index */

static struct slice long_key(unsigned number)
{
    static char key[LONG_KEY_SIZE + 1];
    snprintf(key, sizeof key, "%0*u", LONG_KEY_SIZE, number);
    return slice_str(key);
}

static bool check_long_key(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    struct page_check *check = arg;
    (void)value;
    check->is_wrong = check->is_wrong || !slice_equal(slice_from(key), long_key(check->next++));
    return ++check->rows < PAGE_ROWS;
}

static int try_long_key(unsigned number, bool scans)
{
    struct blob *key = blob_copy(long_key(number)), *value = NULL;
    struct page_check check = {.next = number};
    const struct store_page page = {TOYSTORE_HINTS, blob_slice(key), .rows = PAGE_ROWS,
                                    .bytes = SIZE_MAX};
    uint64_t first = io_counter("syscr"), second = io_counter("syscr");
    rocksdb_fetch_begin(store, &set);
    int status = scans ? store_scan_page(store, &page, check_long_key, &check)
                       : store_load(store, TOYSTORE_HINTS, blob_slice(key), &value);
    rocksdb_fetch_end(store);
    assert_int_equal(io_counter("syscr") - second, second - first); /* only that of the counter */
    assert_false(check.is_wrong);
    assert_true(status < 0 || !scans || check.rows == PAGE_ROWS);
    blob_unref(&key);
    blob_unref(&value);
    return status;
}

static void an_attempt_reads_no_partition_of_an_index(void **state)
{
    (void)state;
    struct prng prng;
    prng_seed(&prng, 1);
    for (unsigned number = 0; number < LONG_KEYS; number++) {
        struct toystore_write write = {.space = TOYSTORE_HINTS,
                                       .key = bytes_of(long_key(number)),
                                       .value = bytes_of(value_of(0))};
        assert_int_equal(store->ops->write(store, &write, 1), 0);
    }
    cut_into_tables(store, TOYSTORE_HINTS, "65536");
    restart();
    for (unsigned round = 0; round < 1000; round++) {
        unsigned number = (unsigned)prng_below(&prng, LONG_KEYS - PAGE_ROWS);
        if (round % 20 == 0) {
            forget_cached();
            rocksdb_cache_set_capacity(rocksdb_of(store)->rocks.cache, 64 << 20);
        }
        if (try_long_key(number, round % 2 == 0) != 0) {
            run_fetches();
            finish_fetches();
            assert_int_equal(try_long_key(number, round % 2 == 0), 0);
        }
        fetch_set_release(&set);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_fetched_row_needs_no_cache),
        TEST(only_a_run_of_misses_skips_the_caches),
        TEST(reads_in_key_order_share_their_hand_offs),
        TEST(other_reads_are_not_read_ahead),
        TEST(each_directory_has_its_own_run),
        TEST(useless_read_ahead_costs_under_a_row_per_read),
        TEST(a_write_replaces_a_fetched_row),
        TEST(a_value_file_may_go_before_its_fetch_runs),
        TEST(writes_do_not_make_a_scan_start_over),
        TEST(a_scan_goes_on_after_its_page_was_deleted),
        TEST(reopening_discards_what_was_fetched),
        TEST(a_set_may_be_released_while_a_thread_reads),
        TEST(corruption_is_found_on_the_thread),
        TEST(random_reads_agree_with_a_model),
        TEST(an_attempt_reads_no_partition_of_an_index),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
