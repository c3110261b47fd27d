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

/* `found`: as it stands in the database. */
static int give_value(struct rocksdb_store *self, struct slice found, toystore_value_fn *value,
                      void *arg)
{
    struct value_reference reference;
    struct blob *blob = NULL;
    if (found.size == 0)
        return -EUCLEAN;
    struct slice rest = slice_of(found.data + 1, found.size - 1);
    if (found.data[0] == TAG_INLINE) {
        value(arg, bytes_of(rest));
        return 0;
    }
    if (found.data[0] != TAG_FILE || !value_reference_unpack(rest, &reference))
        return -EUCLEAN;
    int status = value_file_read(self->files.directory, &reference, &blob);
    if (status == 0)
        value(arg, bytes_of(blob_slice(blob)));
    blob_unref(&blob);
    return status;
}

int rocksdb_look_up(struct rocksdb_store *self, size_t family, struct slice key,
                    rocksdb_pinnableslice_t **ret_pin, struct slice *ret_value)
{
    char *text = NULL;
    int status = rocks_read_begin(&self->rocks);
    if (status < 0)
        return status;
    rocksdb_pinnableslice_t *pin =
        rocksdb_get_pinned_cf(self->rocks.db, self->rocks.read, self->rocks.families[family],
                              (const char *)key.data, key.size, &text);
    if (pin == NULL) {
        rocks_read_end(&self->rocks);
        if (text == NULL)
            return -ENOENT;
        return rocks_error(&self->rocks, family, text) == -EUCLEAN ? -EUCLEAN : -EIO;
    }
    size_t size;
    const char *data = rocksdb_pinnableslice_value(pin, &size);
    *ret_pin = pin;
    *ret_value = slice_of(data, size);
    return 0;
}

void rocksdb_look_end(struct rocksdb_store *self, rocksdb_pinnableslice_t *pin)
{
    rocksdb_pinnableslice_destroy(pin);
    rocks_read_end(&self->rocks);
}

static int get_cached(struct rocksdb_store *self, struct slice key, toystore_value_fn *value,
                      void *arg)
{
    struct record_cache *cache = rocksdb_cache(self);
    rocksdb_pinnableslice_t *pin;
    struct slice found;
    if (record_cache_get(cache, key, &found)) {
        if (found.data != NULL)
            value(arg, bytes_of(found));
        return found.data != NULL ? 0 : -ENOENT;
    }
    int status = rocksdb_look_up(self, TOYSTORE_RECORDS, key, &pin, &found);
    if (status == -ENOENT)
        record_cache_put(cache, key, slice_of(NULL, 0));
    if (status < 0)
        return status;
    if (found.size > 0 && found.data[0] == TAG_INLINE)
        record_cache_read(cache, key, slice_of(found.data + 1, found.size - 1));
    garbage_note_read(&self->garbage, key, found.size);
    status = give_value(self, found, value, arg);
    rocksdb_look_end(self, pin);
    return status;
}

const char *rocksdb_find_value_file(struct toystore_store *store, struct slice key,
                                    struct value_reference *ret_reference)
{
    struct rocksdb_store *self = rocksdb_of(store);
    rocksdb_pinnableslice_t *pin;
    struct slice found;
    if (!self->has_files[TOYSTORE_RECORDS] || record_cache_get(rocksdb_cache(self), key, &found))
        return NULL; /* the cache holds only inline records */
    int status = rocksdb_look_up(self, TOYSTORE_RECORDS, key, &pin, &found);
    if (status == -ENOENT)
        record_cache_put(&self->cache, key, slice_of(NULL, 0));
    if (status < 0)
        return NULL;
    bool is_file = found.size > 0 && found.data[0] == TAG_FILE &&
                   value_reference_unpack(slice_of(found.data + 1, found.size - 1), ret_reference);
    rocksdb_look_end(self, pin);
    return is_file ? self->files.directory : NULL;
}

static int store_get(struct toystore_store *store, enum toystore_space space,
                     struct toystore_bytes key, toystore_value_fn *value, void *arg)
{
    struct rocksdb_store *self = rocksdb_of(store);
    rocksdb_pinnableslice_t *pin;
    struct slice found;
    if (space == TOYSTORE_RECORDS)
        return get_cached(self, slice_from(key), value, arg);
    if (space == TOYSTORE_LISTING && self->names_lost)
        return -EUCLEAN;
    int status = rocksdb_look_up(self, space, slice_from(key), &pin, &found);
    if (status < 0)
        return status;
    status = give_value(self, found, value, arg);
    rocksdb_look_end(self, pin);
    return status;
}

struct scan_value {
    toystore_entry_fn *entry;
    void *arg;
    struct toystore_bytes key;
    bool stop;
};

static void scan_value(void *arg, struct toystore_bytes value)
{
    struct scan_value *scan = arg;
    scan->stop = !scan->entry(scan->arg, scan->key, value);
}

int rocksdb_iterator_status(struct rocksdb_store *self, size_t family, rocksdb_iterator_t *at)
{
    char *text = NULL;
    rocksdb_iter_get_error(at, &text);
    if (text == NULL)
        return 0;
    return rocks_error(&self->rocks, family, text) == -EUCLEAN ? -EUCLEAN : -EIO;
}

struct range {
    enum toystore_space space;
    struct toystore_bytes from, to;
    bool keys_alone;
};

static int scan_range(struct rocksdb_store *self, const struct range *range,
                      toystore_entry_fn *entry, void *arg)
{
    struct scan_value scan = {.entry = entry, .arg = arg};
    if (range->space == TOYSTORE_LISTING && self->names_lost)
        return -EUCLEAN;
    int status = rocks_read_begin(&self->rocks);
    if (status < 0)
        return status;
    /* Without a bound the iterator walks over all that was deleted behind the range. */
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    if (range->to.size != 0)
        rocksdb_readoptions_set_iterate_upper_bound(read, range->to.data, range->to.size);
    rocksdb_iterator_t *at =
        rocksdb_create_iterator_cf(self->rocks.db, read, self->rocks.families[range->space]);
    rocksdb_iter_seek(at, range->from.size ? range->from.data : "", range->from.size);
    for (; rocksdb_iter_valid(at) && !scan.stop && status == 0; rocksdb_iter_next(at)) {
        size_t size;
        scan.key.data = rocksdb_iter_key(at, &scan.key.size);
        if (range->keys_alone) {
            scan_value(&scan, (struct toystore_bytes){0});
            continue;
        }
        const char *found = rocksdb_iter_value(at, &size);
        status = give_value(self, slice_of(found, size), scan_value, &scan);
    }
    if (status == 0)
        status = rocksdb_iterator_status(self, range->space, at);
    rocksdb_iter_destroy(at);
    rocksdb_readoptions_destroy(read);
    rocks_read_end(&self->rocks);
    return status;
}

static int store_scan(struct toystore_store *store, enum toystore_space space,
                      struct toystore_bytes from, struct toystore_bytes to,
                      toystore_entry_fn *entry, void *arg)
{
    return scan_range(rocksdb_of(store), &(struct range){space, from, to, false}, entry, arg);
}

static int store_scan_keys(struct toystore_store *store, enum toystore_space space,
                           struct toystore_bytes from, struct toystore_bytes to,
                           toystore_entry_fn *entry, void *arg)
{
    return scan_range(rocksdb_of(store), &(struct range){space, from, to, true}, entry, arg);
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
    if (status == 0)
        delta_bases_synced(&self->delta_bases, mark);
    return status;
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
