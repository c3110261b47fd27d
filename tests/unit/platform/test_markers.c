/* Scans of the listing index that step over many removed rows lead to a compaction, after which
 * they do not. */
#include "store_tables.h"

#include "io/recovery/database_files.h"
#include "io/store/deletion_markers.h"

enum { ROWS = 2 * MARKERS_URGENT, LIVE_ROWS = 10, MANY_ROWS = 10 * MARKERS_URGENT };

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

/* Runs a fetch at once, in place of a thread, and checks that its work is bounded. */
static void run_fetch(struct fetch_set *set, struct fetch *fetch)
{
    (void)set;
    uint64_t before = markers_skipped_by_thread();
    rocksdb_fetch_run(fetch);
    assert_in_range(markers_skipped_by_thread() - before, 0, MANY_ROWS / 3);
    fetch_finish(fetch, true);
}

/* Scans all rows in bounded steps, and returns the number of steps. */
static unsigned scan_in_steps(size_t live_rows)
{
    size_t total = 0;
    unsigned steps = 0;
    for (struct blob *stop = blob_copy(slice_str("d")); stop != NULL; steps++) {
        struct fetch_set set = {.submit = run_fetch};
        struct buf from = {0};
        size_t count;
        int status;
        buf_append(&from, stop->data, stop->size);
        buf_append(&from, "", 1);
        blob_unref(&stop);
        const struct store_page page = {TOYSTORE_LISTING, buf_slice(&from),  slice_str("e"),
                                        .rows = SIZE_MAX, .bytes = SIZE_MAX, .may_stop = true};
        do {
            count = 0;
            rocksdb_fetch_begin(store, &set);
            status = store_scan_bounded(store, &page, count_row, &count, &stop);
            rocksdb_fetch_end(store);
        } while (status == -EWOULDBLOCK);
        assert_int_equal(status, 0);
        total += count;
        fetch_set_release(&set);
        buf_free(&from);
        assert_in_range(steps, 0, 100);
    }
    assert_int_equal(total, live_rows);
    return steps;
}

/* Writes a marker for each of MANY_ROWS rows, but every `gap`-th row is live. */
static void write_markers(unsigned gap)
{
    char *text = NULL;
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    rocksdb_column_family_handle_t *family = rocks->families[TOYSTORE_LISTING];
    rocksdb_set_options_cf(rocks->db, family, 1, (const char *[]){"disable_auto_compactions"},
                           (const char *[]){"true"}, &text);
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    for (unsigned i = 1; i <= MANY_ROWS; i++) {
        char name[48];
        snprintf(name, sizeof name, "d/a long prefix/%07u-%08x", i, i * 2654435761U);
        if (i % gap == 0)
            rocksdb_writebatch_put_cf(batch, family, name, strlen(name), "", 1);
        else
            rocksdb_writebatch_delete_cf(batch, family, name, strlen(name));
    }
    assert_int_equal(rocks_commit(rocks, batch), 0);
    rocksdb_writebatch_destroy(batch);
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    rocksdb_flush_cf(rocks->db, flush, family, &text);
    rocksdb_flushoptions_destroy(flush);
    assert_null(text);
}

static void a_bounded_scan_goes_on_where_it_has_stopped(void **state)
{
    (void)state;
    write_markers(MANY_ROWS / 2);
    assert_in_range(scan_in_steps(2), 4, 40);
    assert_true(compact_if_due());
    assert_int_equal(scan(2), 0);
}

static void markers_between_live_rows_add_up(void **state)
{
    enum { GAP = 512 };
    (void)state;
    write_markers(GAP);
    assert_in_range(scan_in_steps(MANY_ROWS / GAP), 4, 40);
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
        cmocka_unit_test_setup_teardown(a_bounded_scan_goes_on_where_it_has_stopped, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(markers_between_live_rows_add_up, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
