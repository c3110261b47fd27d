/* Scans of the listing index that step over many removed rows lead to a compaction, after which
 * they do not. */
#include "store_tables.h"

#include "io/recovery/database_files.h"
#include "io/store/markers.h"

enum { ROWS = 2 * MARKERS_URGENT, LIVE_ROWS = 10 };

static char directory[64];
static struct toystore_store *store;

static void write_rows(unsigned count, bool removes)
{
    for (unsigned i = 0; i < count; i++) {
        char name[16];
        snprintf(name, sizeof name, "d%07u", i);
        const struct toystore_write write = {
            TOYSTORE_LISTING, removes, {name, strlen(name)}, .value = {"value", 5}};
        assert_int_equal(store_rocksdb.write(store, &write, 1), 0);
    }
}

static bool count_row(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    (void)key, (void)value;
    ++*(size_t *)arg;
    return true;
}

/* Returns the markers that a scan of all rows skips. */
static uint64_t scan(size_t live_rows)
{
    size_t count = 0;
    uint64_t before = markers_skipped_by_thread();
    assert_int_equal(store_rocksdb.scan(store, TOYSTORE_LISTING, (struct toystore_bytes){"d", 1},
                                        (struct toystore_bytes){"e", 1}, count_row, &count),
                     0);
    assert_int_equal(count, live_rows);
    return markers_skipped_by_thread() - before;
}

static bool compact_if_due(void)
{
    struct blob *first, *last;
    if (!markers_take_range(rocksdb_markers(store), rocksdb_table_bytes(store), &first, &last))
        return false;
    assert_int_equal(rocksdb_listing_compact(store, blob_slice(first), blob_slice(last)), 0);
    blob_unref(&first);
    blob_unref(&last);
    return true;
}

static void one_very_slow_scan_is_enough(void **state)
{
    (void)state;
    write_rows(ROWS + LIVE_ROWS, false);
    cut_into_tables(store, TOYSTORE_LISTING, "16384");
    write_rows(ROWS, true);
    assert_false(compact_if_due());
    assert_int_equal(scan(LIVE_ROWS), ROWS);
    assert_true(compact_if_due());
    assert_int_equal(scan(LIVE_ROWS), 0);
    assert_false(compact_if_due());
}

static void slightly_slow_scans_add_up(void **state)
{
    unsigned scans = 0;
    (void)state;
    write_rows(2 * MARKERS_IGNORED, false);
    write_rows(2 * MARKERS_IGNORED, true);
    for (; !compact_if_due(); scans++)
        assert_int_equal(scan(0), scans < MARKERS_URGENT ? 2 * MARKERS_IGNORED : 0);
    assert_int_equal(scans, MARKERS_URGENT / (2 * MARKERS_IGNORED));
    assert_int_equal(scan(0), 0);
}

static int set_up(void **state)
{
    char error[300];
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/toystore-markers-XXXXXX");
    assert_non_null(mkdtemp(directory));
    return store_rocksdb.open(directory, error, sizeof error, &store);
}

static int tear_down(void **state)
{
    (void)state;
    store_rocksdb.close(store);
    return database_remove(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_very_slow_scan_is_enough, set_up, tear_down),
        cmocka_unit_test_setup_teardown(slightly_slow_scans_add_up, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
