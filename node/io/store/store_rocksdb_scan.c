/* store_rocksdb_scan: scans of the database.
 *
 * A scan that must not wait (async_row_fetch.h) first iterates over the caches. If a block is
 * missing, a thread reads the whole page. The repeated scan merges that page with the rows that
 * were written meanwhile, and goes on after its last row if deletions have shortened it. So the
 * result is current, and writes do not make a scan start over.
 *
 * On a thread, a scan with `may_stop` ends after a bounded number of deletion markers, and says how
 * far it has come, so that its caller can report progress and go on from there. */
#include "io/store/store_rocksdb.h"

#include "io/store/tombstone_scan_limit.h"

#include <stdlib.h>

/* The receiver of a scan's rows. */
struct consumer {
    struct rocksdb_store *self;
    bool keys_only;
    toystore_entry_fn *entry;
    void *arg;
    struct slice key; /* key of the row that is being passed to the callback */
    bool has_stopped;
    struct blob *stop; /* last key covered if the scan stopped early, or NULL */
};

enum { STOP = 1, MANY_MARKERS };
/* Rows between reads of the count of skipped deletion markers, which costs as much as a few
 * rows. */
enum { ROWS_PER_MARKER_COUNT = 8 };

/* Gets a row as it is stored. Returns 0 for the next row, STOP, or an error. */
typedef int row_fn(void *arg, struct slice key, struct slice stored);

int rocksdb_iterator_status(struct rocksdb_store *self, size_t family, rocksdb_iterator_t *at)
{
    char *text = NULL;
    rocksdb_iter_get_error(at, &text);
    return text == NULL ? 0 : rocks_read_error(&self->rocks, family, text);
}

/* Returns the least key after `key`, in `out`. */
static struct slice key_behind(struct buf *out, struct slice key)
{
    out->size = 0;
    buf_append(out, key.data, key.size);
    buf_append(out, "", 1);
    return buf_slice(out);
}

static struct slice iterator_key(const rocksdb_iterator_t *at)
{
    size_t size;
    const char *key = rocksdb_iter_key(at, &size);
    return slice_of(key, size);
}

static int iterator_status(struct rocksdb_store *self, size_t family, rocksdb_iterator_t *at)
{
    char *text = NULL;
    rocksdb_iter_get_error(at, &text);
    if (text == NULL || strstr(text, "Too many internal keys skipped") == NULL)
        return text == NULL ? 0 : rocks_read_error(&self->rocks, family, text);
    rocksdb_free(text);
    return MANY_MARKERS;
}

enum scan_mode {
    SCAN_CACHED,  /* uses only memory, and gives up after MARKERS_URGENT markers */
    SCAN_LIMITED, /* may wait for the disk, and gives up after MARKERS_URGENT markers */
    SCAN_WHOLE
};

/* Calls `row` for each row of the range. Returns 0 at its end, STOP, MANY_MARKERS or an error. The
 * caller keeps the database open. */
static int iterate(struct rocksdb_store *self, const struct store_page *page, enum scan_mode mode,
                   row_fn *row, void *arg)
{
    int status = 0;
    rocksdb_readoptions_t *read =
        mode == SCAN_CACHED ? rocks_cached_options_new() : rocks_read_options_new();
    /* Without a bound the iterator walks over all that was deleted behind the range. */
    if (page->to.size != 0)
        rocksdb_readoptions_set_iterate_upper_bound(read, (const char *)page->to.data,
                                                    page->to.size);
    bool counts_markers = page->space == TOYSTORE_LISTING && page->to.size != 0;
    bool is_limited = counts_markers && mode != SCAN_WHOLE;
    uint64_t markers_before = counts_markers ? markers_skipped_by_thread() : 0;
    if (is_limited) /* RocksDB counts only between two rows */
        rocksdb_readoptions_set_max_skippable_internal_keys(read, MARKERS_URGENT);
    rocksdb_iterator_t *at =
        rocksdb_create_iterator_cf(self->rocks.db, read, self->rocks.families[page->space]);
    rocksdb_iter_seek(at, page->from.size ? (const char *)page->from.data : "", page->from.size);
    for (size_t rows = 1; rocksdb_iter_valid(at); rocksdb_iter_next(at), rows++) {
        size_t size = 0;
        const char *stored = page->keys_only ? NULL : rocksdb_iter_value(at, &size);
        status = row(arg, iterator_key(at), slice_of(stored, size));
        if (status == 0 && is_limited && rows % ROWS_PER_MARKER_COUNT == 0 &&
            markers_skipped_by_thread() - markers_before >= MARKERS_URGENT)
            status = MANY_MARKERS;
        if (status != 0)
            break;
    }
    if (status == 0)
        status = iterator_status(self, page->space, at);
    if (counts_markers && (status == 0 || status == STOP))
        markers_note_scan(&self->rocks.markers, markers_skipped_by_thread() - markers_before,
                          page->from, status == STOP ? iterator_key(at) : page->to);
    rocksdb_iter_destroy(at);
    rocksdb_readoptions_destroy(read);
    return status;
}

/* ---- on a thread ---- */

struct collector {
    struct fetch *fetch;
    size_t count, bytes;
};

/* Adds a scanned row to the fetch. Stops one row past the page, to show that more rows follow. */
static int collect_row(void *arg, struct slice key, struct slice stored)
{
    struct collector *collector = arg;
    struct fetch *fetch = collector->fetch;
    struct fetched_row row = {.key = arena_copy(&fetch->arena, key)};
    struct stored_value value = {0};
    bool is_last = collector->count >= fetch->page.rows || collector->bytes >= fetch->page.bytes;
    if (!fetch->page.keys_only)
        row.status = rocksdb_value_of(fetch->store, stored, FILES_WAIT, &value);
    row.value = arena_copy(&fetch->arena, value.bytes);
    blob_unref(&value.file);
    buf_append(&fetch->rows, &row, sizeof row);
    collector->count++;
    collector->bytes += row.value.size;
    return is_last || row.status < 0 ? STOP : 0;
}

/* Goes on with a scan that has met many markers, behind its last row, and for a bounded stretch. */
static int fetch_stretch(struct fetch *fetch, struct collector *collector)
{
    struct rocks *rocks = &fetch->store->rocks;
    struct store_page stretch = fetch->page;
    struct buf from = {0};
    struct buf to = {0};
    if (collector->count > 0) {
        const struct fetched_row *rows = (const void *)buf_slice(&fetch->rows).data;
        assert(rows != NULL);
        stretch.from = key_behind(&from, rows[collector->count - 1].key);
    }
    fetch->stop = scan_bound_find(rocks, stretch.space, stretch.from, stretch.to);
    if (fetch->stop != NULL)
        stretch.to = key_behind(&to, blob_slice(fetch->stop));
    /* The markers probably go on behind the stretch. */
    markers_note_scan(&rocks->markers, MARKERS_URGENT, fetch->page.from, fetch->page.to);
    int status = iterate(fetch->store, &stretch, SCAN_WHOLE, collect_row, collector);
    if (status != 0)
        blob_unref(&fetch->stop);
    buf_free(&from);
    buf_free(&to);
    return status;
}

int rocksdb_fetch_range(struct fetch *fetch)
{
    struct collector collector = {.fetch = fetch};
    int status = iterate(fetch->store, &fetch->page,
                         fetch->page.may_stop ? SCAN_LIMITED : SCAN_WHOLE, collect_row, &collector);
    if (status == MANY_MARKERS)
        status = fetch_stretch(fetch, &collector);
    fetch->has_more = status != 0;
    return status == STOP ? 0 : status;
}

/* ---- on the thread that writes ---- */

static void consume(void *arg, struct toystore_bytes value)
{
    struct consumer *consumer = arg;
    consumer->has_stopped = !consumer->entry(consumer->arg, bytes_of(consumer->key), value);
}

static int consume_stored(void *arg, struct slice key, struct slice stored)
{
    struct consumer *consumer = arg;
    struct stored_value value = {0};
    enum file_reading files = consumer->self->fetches.set != NULL ? FILES_CACHED : FILES_WAIT;
    int status = consumer->keys_only ? 0 : rocksdb_value_of(consumer->self, stored, files, &value);
    if (status < 0)
        return status;
    consumer->key = key;
    consume(consumer, bytes_of(value.bytes));
    blob_unref(&value.file);
    return consumer->has_stopped ? STOP : 0;
}

/* Passes on the present value of a row that was written after a fetch began. It is nearly always in
 * a memtable, and its value file in the page cache. */
static int consume_written(struct consumer *consumer, enum toystore_space space, struct slice key)
{
    struct stored_value value = {0};
    int status = rocksdb_get_value(consumer->self, space, key,
                                   consumer->keys_only ? FILES_SKIP : FILES_WAIT, &value);
    if (status < 0)
        return status == -ENOENT ? 0 : status;
    consumer->key = key;
    consume(consumer, bytes_of(consumer->keys_only ? slice_of(NULL, 0) : value.bytes));
    rocksdb_value_end(consumer->self, &value);
    return 0;
}

static int compare_keys(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* Sorts the keys that were written since the fetch began, and removes duplicates. */
static const struct slice *written_keys(struct fetch *fetch, size_t *ret_count)
{
    size_t count = fetch->written.size / sizeof(struct slice), kept = 0;
    struct slice *keys = count > 0 ? (void *)fetch->written.blob->data : NULL;
    if (count > 0)
        qsort(keys, count, sizeof *keys, compare_keys);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || !slice_equal(keys[kept - 1], keys[i]))
            keys[kept++] = keys[i];
    fetch->written.size = kept * sizeof *keys;
    *ret_count = kept;
    return keys;
}

/* Passes on the rows of a fetched page, as they are now. Sets *ret_last to the last key that the
 * page covers. After a miss it goes on, so that all missing rows are fetched together. */
static int consume_fetched(struct consumer *consumer, struct fetch *fetch, struct slice *ret_last)
{
    const struct fetched_row *rows = (const void *)buf_slice(&fetch->rows).data;
    size_t row_count = fetch->rows.size / sizeof *rows, written_count;
    const struct slice *written = written_keys(fetch, &written_count);
    int miss = 0;
    assert(rows != NULL || row_count == 0);
    for (size_t r = 0, w = 0; !consumer->has_stopped;) {
        int order = r < row_count ? -1 : 1, status;
        if (r == row_count &&
            (w == written_count || fetch->has_more ||
             (fetch->stop != NULL && slice_compare(written[w], blob_slice(fetch->stop)) > 0)))
            return miss < 0 ? miss : fetch->status;
        if (r < row_count && w < written_count)
            order = slice_compare(rows[r].key, written[w]);
        if (order >= 0) {
            status = consume_written(consumer, fetch->page.space, written[w++]);
        } else if ((status = rows[r].status) == 0) {
            consumer->key = rows[r].key;
            consume(consumer, bytes_of(rows[r].value));
        }
        if (order <= 0)
            *ret_last = rows[r++].key;
        if (status == -EWOULDBLOCK)
            miss = status;
        else if (status < 0)
            return status;
    }
    return miss;
}

static int consume_database(struct consumer *consumer, const struct store_page *page)
{
    struct rocksdb_store *self = consumer->self;
    int status = rocks_read_begin(&self->rocks);
    if (status < 0)
        return status;
    status = iterate(self, page, self->fetches.set == NULL ? SCAN_WHOLE : SCAN_CACHED,
                     consume_stored, consumer);
    rocks_read_end(&self->rocks);
    if (status == -EWOULDBLOCK || status == MANY_MARKERS)
        return fetch_range(self, page);
    return status == STOP ? 0 : status;
}

int rocksdb_scan_page(struct toystore_store *store, const struct store_page *page,
                      toystore_entry_fn *entry, void *arg, struct blob **ret_stop)
{
    struct rocksdb_store *self = rocksdb_of(store);
    struct consumer consumer = {self, page->keys_only, entry, .arg = arg};
    struct store_page rest = *page;
    struct buf from = {0};
    int status;
    if (page->space == TOYSTORE_LISTING && self->names_lost)
        return -EUCLEAN;
    for (;;) {
        struct slice last = {0};
        struct fetch *fetch = fetch_find_range(self, &rest);
        status = fetch != NULL ? consume_fetched(&consumer, fetch, &last)
                               : consume_database(&consumer, &rest);
        if (status == 0 && fetch != NULL && !consumer.has_stopped)
            consumer.stop = blob_ref(fetch->stop);
        if (status < 0 || fetch == NULL || consumer.has_stopped || !fetch->has_more)
            break;
        rest.from = key_behind(&from, last);
    }
    buf_free(&from);
    if (consumer.stop != NULL)
        *ret_stop = consumer.stop;
    return status;
}
