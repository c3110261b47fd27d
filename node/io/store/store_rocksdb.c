/* store_rocksdb: the store on disk: RocksDB for keys and small values, files for large ones.
 *
 * Enters from io/driver.c; leaves to io/store/rocks.c and io/store/value_files.c.
 *
 * A value in the database begins with a tag: what follows is the value itself, or a reference to
 * a value file. The family ROCKS_FILES repeats the references by (space, key), in the same batch:
 * it tells cheaply which file a write replaces, and at open which files nothing names. */
#include "io/store/store_rocksdb.h"
#include "io/store/rocks_purge.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* ---- reading ---- */

struct record_cache *rocksdb_cache(struct rocksdb_store *self)
{
    struct timespec now;
    unsigned openings = atomic_load(&self->rocks.openings);
    if (openings != self->cache_openings)
        record_cache_clear(&self->cache);
    self->cache_openings = openings;
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    self->cache.now_s = (uint64_t)now.tv_sec;
    return &self->cache;
}

static int read_file(struct rocksdb_store *self, struct slice packed, enum file_reading files,
                     struct blob **ret_value)
{
    struct value_reference reference;
    if (!value_reference_unpack(packed, &reference))
        return -EUCLEAN;
    if (files == FILES_WAIT)
        return value_file_read(self->files.directory, &reference, ret_value);
    const struct fetch *fetched = fetch_find(self, FAMILY_OF_VALUE_FILES, packed);
    if (fetched != NULL) {
        *ret_value = blob_ref(fetched->value);
        return fetched->status;
    }
    if (self->fetches.set->reads_files)
        *ret_value = value_file_read_cached(self->files.directory, &reference);
    if (*ret_value != NULL)
        return 0;
    return files == FILES_FETCH ? fetch_row(self, FAMILY_OF_VALUE_FILES, packed) : -EWOULDBLOCK;
}

int rocksdb_value_of(struct rocksdb_store *self, struct slice stored, enum file_reading files,
                     struct stored_value *ret)
{
    if (files == FILES_SKIP)
        return 0;
    if (stored.size == 0 || (stored.data[0] != TAG_INLINE && stored.data[0] != TAG_FILE))
        return -EUCLEAN;
    ret->bytes = slice_of(stored.data + 1, stored.size - 1);
    if (stored.data[0] == TAG_INLINE)
        return 0;
    int status = read_file(self, ret->bytes, files, &ret->file);
    ret->bytes = blob_slice(ret->file);
    return status;
}

/* The caller keeps the database open. After a success, it destroys *ret_pin. */
static int get_pinned(struct rocks *rocks, size_t family, struct slice key, bool may_wait,
                      rocksdb_pinnableslice_t **ret_pin, struct slice *ret_value)
{
    char *text = NULL;
    size_t size;
    rocksdb_pinnableslice_t *pin =
        rocksdb_get_pinned_cf(rocks->db, may_wait ? rocks->read : rocks->read_cached,
                              rocks->families[family], (const char *)key.data, key.size, &text);
    if (pin == NULL)
        return text == NULL ? -ENOENT : rocks_read_error(rocks, family, text);
    const char *data = rocksdb_pinnableslice_value(pin, &size);
    /* For a table that is not open, RocksDB 7 reports success and an empty value. Every intact row
     * has at least a tag. */
    if (size == 0 && !may_wait) {
        rocksdb_pinnableslice_destroy(pin);
        return -EWOULDBLOCK;
    }
    *ret_pin = pin;
    *ret_value = slice_of(data, size);
    return 0;
}

static int look_up_in_database(struct rocksdb_store *self, size_t family, struct slice key,
                               rocksdb_pinnableslice_t **ret_pin, struct slice *ret_value)
{
    int status = rocks_read_begin(&self->rocks);
    if (status < 0)
        return status;
    status = get_pinned(&self->rocks, family, key, self->fetches.set == NULL, ret_pin, ret_value);
    if (status == 0 || status == -ENOENT)
        fetch_keep_hit(self, family, key, status, *ret_value);
    if (status < 0)
        rocks_read_end(&self->rocks);
    return status == -EWOULDBLOCK ? fetch_row(self, family, key) : status;
}

int rocksdb_look_up(struct rocksdb_store *self, size_t family, struct slice key,
                    rocksdb_pinnableslice_t **ret_pin, struct slice *ret_value)
{
    const struct fetch *fetched = fetch_find(self, family, key);
    *ret_pin = NULL;
    *ret_value = fetched != NULL ? blob_slice(fetched->value) : slice_of(NULL, 0);
    if (fetched != NULL)
        return fetched->status;
    if (!fetch_begins_record_read(&self->fetches, family))
        return look_up_in_database(self, family, key, ret_pin, ret_value);
    int status = fetch_skips_caches(&self->fetches)
                     ? fetch_row(self, family, key)
                     : look_up_in_database(self, family, key, ret_pin, ret_value);
    fetch_note_record_read(self, key, status == -EWOULDBLOCK);
    return status;
}

void rocksdb_look_end(struct rocksdb_store *self, rocksdb_pinnableslice_t *pin)
{
    if (pin == NULL)
        return;
    rocksdb_pinnableslice_destroy(pin);
    rocks_read_end(&self->rocks);
}

int rocksdb_get_value(struct rocksdb_store *self, enum toystore_space space, struct slice key,
                      enum file_reading files, struct stored_value *ret)
{
    struct record_cache *cache = space == TOYSTORE_RECORDS ? rocksdb_cache(self) : NULL;
    struct slice stored;
    if (space == TOYSTORE_LISTING && self->names_lost)
        return -EUCLEAN;
    if (cache != NULL && record_cache_get(cache, key, &ret->bytes))
        return ret->bytes.data != NULL ? 0 : -ENOENT;
    int status = rocksdb_look_up(self, space, key, &ret->pin, &stored);
    if (cache != NULL && status == -ENOENT)
        record_cache_put(cache, key, slice_of(NULL, 0));
    if (status < 0)
        return status;
    if (cache != NULL && stored.size > 0 && stored.data[0] == TAG_INLINE)
        record_cache_read(cache, key, slice_of(stored.data + 1, stored.size - 1));
    if (cache != NULL)
        garbage_note_read(&self->garbage, key, stored.size);
    status = rocksdb_value_of(self, stored, files, ret);
    if (status < 0)
        rocksdb_value_end(self, ret);
    return status;
}

void rocksdb_value_end(struct rocksdb_store *self, struct stored_value *value)
{
    blob_unref(&value->file);
    rocksdb_look_end(self, value->pin);
}

static enum file_reading usual_file_reading(const struct rocksdb_store *self)
{
    return self->fetches.set != NULL ? FILES_FETCH : FILES_WAIT;
}

static int store_get(struct toystore_store *store, enum toystore_space space,
                     struct toystore_bytes key, toystore_value_fn *value, void *arg)
{
    struct rocksdb_store *self = rocksdb_of(store);
    struct stored_value found = {0};
    int status = rocksdb_get_value(self, space, slice_from(key), usual_file_reading(self), &found);
    if (status < 0)
        return status;
    value(arg, bytes_of(found.bytes));
    rocksdb_value_end(self, &found);
    return 0;
}

int rocksdb_load(struct toystore_store *store, enum toystore_space space, struct slice key,
                 struct blob **ret_value)
{
    struct rocksdb_store *self = rocksdb_of(store);
    struct stored_value found = {0};
    int status = rocksdb_get_value(self, space, key, usual_file_reading(self), &found);
    if (status < 0)
        return status;
    *ret_value = found.file != NULL ? blob_ref(found.file) : blob_copy(found.bytes);
    rocksdb_value_end(self, &found);
    return 0;
}

bool rocksdb_has_value_file(struct toystore_store *store, struct slice key)
{
    struct rocksdb_store *self = rocksdb_of(store);
    struct value_reference reference;
    rocksdb_pinnableslice_t *pin;
    struct slice found;
    if (!self->has_files[TOYSTORE_RECORDS] ||
        rocksdb_look_up(self, TOYSTORE_RECORDS, key, &pin, &found) < 0)
        return false;
    bool is_file = found.size > 0 && found.data[0] == TAG_FILE &&
                   value_reference_unpack(slice_of(found.data + 1, found.size - 1), &reference);
    rocksdb_look_end(self, pin);
    return is_file;
}

static int scan_all(struct toystore_store *store, struct store_page page, toystore_entry_fn *entry,
                    void *arg)
{
    page.rows = page.bytes = SIZE_MAX;
    return rocksdb_scan_page(store, &page, entry, arg, NULL);
}

static int store_scan(struct toystore_store *store, enum toystore_space space,
                      struct toystore_bytes from, struct toystore_bytes to,
                      toystore_entry_fn *entry, void *arg)
{
    struct store_page page = {space, slice_from(from), slice_from(to), .keys_only = false};
    return scan_all(store, page, entry, arg);
}

static int store_scan_keys(struct toystore_store *store, enum toystore_space space,
                           struct toystore_bytes from, struct toystore_bytes to,
                           toystore_entry_fn *entry, void *arg)
{
    struct store_page page = {space, slice_from(from), slice_from(to), .keys_only = true};
    return scan_all(store, page, entry, arg);
}

/* ---- reading on a thread; see async_row_fetch.h ---- */

static int fetch_stored_row(struct fetch *fetch)
{
    rocksdb_pinnableslice_t *pin;
    struct slice stored;
    int status = get_pinned(&fetch->store->rocks, fetch->name->data[0], fetch_key(fetch), true,
                            &pin, &stored);
    if (status < 0)
        return status;
    fetch->value = blob_copy(stored);
    rocksdb_pinnableslice_destroy(pin);
    return 0;
}

void rocksdb_fetch_run(struct fetch *fetch)
{
    struct value_reference reference;
    if (fetch->kind == FETCH_FILE) {
        value_reference_unpack(fetch_key(fetch), &reference);
        fetch->status = value_file_read(fetch->directory, &reference, &fetch->value);
        return;
    }
    struct rocks *rocks = &fetch->store->rocks;
    fetch->status = rocks_read_begin_in_turn(rocks);
    fetch->epoch = rocks_epoch(rocks);
    atomic_store(&fetch->has_started, true);
    if (fetch->status < 0)
        return;
    if (fetch->kind == FETCH_ROW)
        fetch->status = fetch_stored_row(fetch);
    else if (fetch->kind == FETCH_RANGE)
        fetch->status = rocksdb_fetch_range(fetch);
    else
        read_ahead_run(rocks, fetch_key(fetch), fetch->page.rows);
    rocks_read_end(rocks);
}

/* ---- the listing, an index that follows from the records ---- */

int rocksdb_names_drop(struct toystore_store *store)
{
    struct rocksdb_store *self = rocksdb_of(store);
    int status = rocks_empty(&self->rocks, TOYSTORE_LISTING);
    self->names_lost = self->names_lost || status == 0;
    return status;
}

void rocksdb_names_made(struct toystore_store *store)
{
    rocksdb_of(store)->names_lost = false;
}

void rocksdb_names_synced(struct toystore_store *store)
{
    rocks_mended(&rocksdb_of(store)->rocks, TOYSTORE_LISTING);
}

/* ---- purging old values ---- */

int rocksdb_records_purge(struct toystore_store *store, struct slice *keys, size_t count)
{
    return rocks_purge(&rocksdb_of(store)->rocks, TOYSTORE_RECORDS, keys, count);
}

void rocksdb_purge_cancel(struct toystore_store *store)
{
    rocks_purge_cancel(&rocksdb_of(store)->rocks);
}

struct garbage *rocksdb_garbage(struct toystore_store *store)
{
    return &rocksdb_of(store)->garbage;
}

struct markers *rocksdb_markers(struct toystore_store *store)
{
    return &rocksdb_of(store)->rocks.markers;
}

int rocksdb_listing_compact(struct toystore_store *store, struct slice first, struct slice last)
{
    return rocks_compact_range(&rocksdb_of(store)->rocks, TOYSTORE_LISTING, first, last);
}

struct reserve_file *rocksdb_reserve(struct toystore_store *store)
{
    return store->ops == &store_rocksdb ? &rocksdb_of(store)->reserve : NULL;
}

uint64_t rocksdb_table_bytes(struct toystore_store *store)
{
    return rocks_table_bytes(&rocksdb_of(store)->rocks);
}

void rocksdb_use_deltas(struct toystore_store *store, enum rocksdb_deltas when)
{
    rocksdb_of(store)->deltas = when;
}

/* ---- syncing ---- */

static int sync_database(struct rocksdb_store *self)
{
    uint64_t mark = delta_bases_sync_begin(&self->delta_bases);
    int status = rocks_sync(&self->rocks);
    if (status < 0)
        return status;
    delta_bases_synced(&self->delta_bases, mark);
    rocksdb_store_resize(self);
    return 0;
}

/* A failure must not fail the sync, or a full disk would refuse deletions. */
static bool mark_value_files(const struct rocksdb_store *self)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s" VALUES_MARK, self->files.directory);
    return log_mark_copy(self->rocks.path, path);
}

int rocksdb_store_sync(struct toystore_store *store)
{
    struct rocksdb_store *self = rocksdb_of(store);
    struct value_sync sync;
    bool is_mark_due = atomic_exchange(&self->is_mark_due, false);
    int status = value_files_sync_begin(&self->files, &sync);
    if (status == 0)
        status = sync_database(self);
    if (status == 0)
        status = value_files_sync_urgent(&self->files);
    if (is_mark_due && (status < 0 || !mark_value_files(self)))
        self->is_mark_due = true;
    value_files_sync_end(&self->files, &sync, status);
    return status;
}

int rocksdb_store_sync_log(struct toystore_store *store)
{
    struct rocksdb_store *self = rocksdb_of(store);
    struct value_sync sync;
    int status = value_files_sync_log_begin(&self->files, &sync);
    if (status == 0)
        status = sync_database(self);
    if (status == 0)
        status = value_files_sync_urgent(&self->files);
    value_files_sync_end(&self->files, &sync, status);
    return status;
}

const struct toystore_store_ops store_rocksdb = {
    .name = "rocksdb",
    .open = rocksdb_store_open,
    .repair = rocksdb_store_repair,
    .get = store_get,
    .write = rocksdb_store_write,
    .stage_min = VALUE_FILE_MIN + 1,
    .stage = rocksdb_store_stage,
    .unstage = rocksdb_store_unstage,
    .sync = rocksdb_store_sync,
    .sync_log = rocksdb_store_sync_log,
    .scan = store_scan,
    .scan_keys = store_scan_keys,
    .close = rocksdb_store_close,
};
