/* The order of uncached reads and commits (core/state/disk.h), on the real driver. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/state/state.h"
#include "io/driver_priv.h"
#include "io/store/store_rocksdb.h"

enum { OLD = 100, NEW = 200, LARGE = 100000, ANSWERS = 5, FOLDERS_OPEN = 8 };

static struct driver *driver;
static unsigned answers, commits;

static struct slice value_of(size_t size)
{
    static const uint8_t zeros[LARGE];
    return slice_of(zeros, size);
}

static void count_answer(const struct core_event *event)
{
    assert_int_equal(event->status, 0);
    if (++answers == ANSWERS)
        driver_stop(driver);
}

static void on_committed(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)core;
    assert_int_equal(commits++, resume.index);
    count_answer(event);
}

static void on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)core, (void)resume;
    assert_int_equal(event->bytes->size, NEW);
    count_answer(event);
}

static void on_scanned(struct core *core, const struct core_event *event, struct resume resume)
{
    static const size_t sizes[] = {LARGE, NEW, OLD};
    (void)core, (void)resume;
    assert_int_equal(event->pair_count, ARRAY_COUNT(sizes));
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++)
        assert_int_equal(event->pairs[i].value.size, sizes[i]);
    count_answer(event);
}

static void commit(struct core *core, const char *key, size_t size, unsigned number)
{
    struct batch batch = {0};
    batch_put(&batch, TOYSTORE_RECORDS, slice_str(key), value_of(size));
    disk_commit(core, &batch, false, resume_to(on_committed, 0, number));
}

/* The commit of a large value looks up the record that it replaces, so it waits for a thread. */
static void on_room(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event, (void)resume;
    disk_load(core, TOYSTORE_RECORDS, slice_str("a"), resume_to(on_loaded, 0, 0));
    commit(core, "a", NEW, 0);
    commit(core, "b", LARGE, 1);
    commit(core, "c", NEW, 2);
    disk_scan(core, TOYSTORE_RECORDS, slice_str("b"), slice_str("e"), 10,
              resume_to(on_scanned, 0, 0));
}

static void start_reads_and_commits(void *arg)
{
    rocksdb_cache_set_capacity(rocksdb_of(arg)->rocks.cache, 0);
    /* A way into the core. */
    ledger_room_action(&driver->ledger, &(struct action){.resume = resume_to(on_room, 0, 0)});
}

/* ---- equal scans ---- */

static bool has_row_d = true;

/* `resume` has the scan's limit, and the number of its rows without d. */
static void on_listed(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)core;
    assert_int_equal(event->pair_count, min_u64(resume.handle, resume.index + has_row_d));
    count_answer(event);
}

/* Returns 0 if the scan shares another one's read, and 1 if it has its own. That may be answered at
 * once, from a block that a thread holds in the cache for an earlier scan. */
static size_t list_rows(const char *from, size_t limit, size_t expected_rows)
{
    struct action action = {.space = TOYSTORE_LISTING,
                            .key = blob_copy(slice_str(from)),
                            .end = blob_copy(slice_str("e")),
                            .limit = limit,
                            .resume = resume_to(on_listed, limit, expected_rows)};
    const struct list *last = driver->ledger.waiting_reads.prev;
    unsigned answers_before = answers;
    ledger_scan_action(&driver->ledger, &action);
    blob_unref(&action.key);
    blob_unref(&action.end);
    return driver->ledger.waiting_reads.prev != last || answers != answers_before;
}

static void start_equal_scans(void *arg)
{
    struct toystore_store *store = arg;
    const struct toystore_write removal = {TOYSTORE_LISTING, true, .key = {"d", 1}};
    rocksdb_cache_set_capacity(rocksdb_of(store)->rocks.cache, 0);
    assert_int_equal(list_rows("b", 10, 2), 1);
    assert_int_equal(list_rows("b", 10, 2), 0);
    assert_int_equal(list_rows("b", 1, 1), 1);
    assert_int_equal(list_rows("a", 10, 3), 1);
    assert_int_equal(store->ops->write(store, &removal, 1), 0);
    has_row_d = false;
    assert_int_equal(list_rows("b", 10, 2), 0);
}

/* ---- running the driver ---- */

static int remove_entry(const char *path, const struct stat *stat, int type, struct FTW *at)
{
    (void)stat, (void)type, (void)at;
    return remove(path);
}

/* Runs a driver whose store has the rows a to d in `space`, until all answers have arrived. */
static void run_driver(enum toystore_space space, void (*on_ready)(void *store))
{
    char directory[] = "/tmp/toystore-read-order.XXXXXX", error[200] = "";
    struct toystore_store *store;
    answers = 0;
    assert_non_null(mkdtemp(directory));
    assert_int_equal(store_rocksdb.open(directory, error, sizeof error, &store), 0);
    for (const char *key = "abcd"; *key != '\0'; key++) {
        struct toystore_write write = {space, .key = {key, 1}, .value = bytes_of(value_of(OLD))};
        assert_int_equal(store->ops->write(store, &write, 1), 0);
    }
    store->ops->close(store); /* opening turns the log into a table */
    assert_int_equal(store_rocksdb.open(directory, error, sizeof error, &store), 0);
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
                                     .arg = store};
    assert_int_equal(driver_new(&options, &driver, error, sizeof error), 0);
    assert_int_equal(driver_run(driver), 0);
    driver_free(driver);
    assert_int_equal(answers, ANSWERS);
    assert_int_equal(nftw(directory, remove_entry, FOLDERS_OPEN, FTW_DEPTH | FTW_PHYS), 0);
}

static void a_load_is_current_and_a_scan_follows_waiting_commits(void **state)
{
    (void)state;
    run_driver(TOYSTORE_RECORDS, start_reads_and_commits);
}

static void equal_scans_of_the_listing_index_share_one_current_result(void **state)
{
    (void)state;
    run_driver(TOYSTORE_LISTING, start_equal_scans);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_load_is_current_and_a_scan_follows_waiting_commits),
        cmocka_unit_test(equal_scans_of_the_listing_index_share_one_current_result),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
