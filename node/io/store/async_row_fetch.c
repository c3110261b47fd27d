/* async_row_fetch: the table of a store's fetches, and their life cycle; see async_row_fetch.h. The
 * reads themselves are in store_rocksdb.c and store_rocksdb_scan.c. */
#include "io/store/store_rocksdb.h"

#include <stdlib.h>

/* Bytes of written keys tracked for one fetched range; beyond that, it is fetched again. */
enum { WRITTEN_BYTES_MAX = 4 << 20 };

static struct slice name_of(struct fetch_table *table, size_t family, struct slice key)
{
    uint8_t byte = (uint8_t)family;
    table->name.size = 0;
    buf_append(&table->name, &byte, 1);
    buf_append(&table->name, key.data, key.size);
    return buf_slice(&table->name);
}

/* ---- the table ---- */

static struct fetch *first_of_kind(struct fetch_table *table, const struct fetch *fetch)
{
    return fetch->kind == FETCH_RANGE ? table->ranges
                                      : map_get(&table->rows, blob_slice(fetch->name));
}

static void set_first(struct fetch_table *table, const struct fetch *fetch, struct fetch *first)
{
    if (fetch->kind == FETCH_RANGE)
        table->ranges = first;
    else if (first != NULL)
        map_put(&table->rows, blob_slice(fetch->name), first);
    else
        map_remove(&table->rows, blob_slice(fetch->name));
}

static void invalidate(struct fetch *fetch)
{
    if (!fetch->is_current)
        return;
    struct fetch_table *table = &fetch->store->fetches;
    struct fetch *first = first_of_kind(table, fetch), **link = &first;
    while (*link != fetch)
        link = &(*link)->next_in_table;
    *link = fetch->next_in_table;
    set_first(table, fetch, first);
    fetch->is_current = false;
}

static struct fetch *fetch_new(struct rocksdb_store *self, enum fetch_kind kind, size_t family,
                               struct slice key)
{
    struct fetch_table *table = &self->fetches;
    struct fetch *fetch = base_alloc(sizeof *fetch);
    fetch->kind = kind;
    fetch->store = self;
    fetch->name = blob_copy(name_of(table, family, key));
    fetch->set = table->set;
    fetch->next_in_set = table->set->fetches;
    table->set->fetches = fetch;
    fetch->next_in_table = first_of_kind(table, fetch);
    set_first(table, fetch, fetch);
    fetch->is_current = true;
    return fetch;
}

static void fetch_free(struct fetch *fetch)
{
    blob_unref(&fetch->name);
    blob_unref(&fetch->end);
    buf_free(&fetch->written);
    arena_free(&fetch->written_keys);
    free(fetch->directory);
    blob_unref(&fetch->value);
    blob_unref(&fetch->stop);
    buf_free(&fetch->rows);
    arena_free(&fetch->arena);
    free(fetch);
}

void fetch_table_free(struct fetch_table *table)
{
    map_free(&table->rows);
    buf_free(&table->name);
    read_ahead_free(&table->ahead);
}

/* ---- reads ---- */

void rocksdb_fetch_begin(struct toystore_store *store, struct fetch_set *set)
{
    assert(rocksdb_of(store)->fetches.set == NULL);
    rocksdb_of(store)->fetches.set = set;
}

void rocksdb_fetch_end(struct toystore_store *store)
{
    rocksdb_of(store)->fetches.set = NULL;
}

static bool is_usable(const struct fetch *fetch)
{
    return fetch->is_finished &&
           (fetch->kind == FETCH_FILE || fetch->epoch == rocks_epoch(&fetch->store->rocks));
}

const struct fetch *fetch_find(struct rocksdb_store *self, size_t family, struct slice key)
{
    struct fetch_table *table = &self->fetches;
    if (table->rows.count == 0)
        return NULL;
    const struct fetch *fetch = map_get(&table->rows, name_of(table, family, key));
    while (fetch != NULL && !is_usable(fetch))
        fetch = fetch->next_in_table;
    return fetch;
}

struct fetch *fetch_find_range(struct rocksdb_store *self, const struct store_page *page)
{
    const struct fetch_set *set = self->fetches.set;
    for (struct fetch *fetch = set != NULL ? set->fetches : NULL; fetch != NULL;
         fetch = fetch->next_in_set)
        if (fetch->kind == FETCH_RANGE && fetch->is_current && is_usable(fetch) &&
            fetch->page.space == page->space && fetch->page.keys_only == page->keys_only &&
            fetch->page.may_stop == page->may_stop && slice_equal(fetch->page.from, page->from) &&
            slice_equal(fetch->page.to, page->to))
            return fetch;
    return NULL;
}

static int submit(struct fetch *fetch)
{
    fetch->set->unfinished++;
    fetch->set->submit(fetch->set, fetch);
    return -EWOULDBLOCK;
}

int fetch_row(struct rocksdb_store *self, size_t family, struct slice key)
{
    struct fetch_table *table = &self->fetches;
    for (const struct fetch *other = map_get(&table->rows, name_of(table, family, key));
         other != NULL; other = other->next_in_table)
        if (other->set == table->set && !other->is_finished)
            return -EWOULDBLOCK;
    bool is_file = family == FAMILY_OF_VALUE_FILES;
    struct fetch *fetch = fetch_new(self, is_file ? FETCH_FILE : FETCH_ROW, family, key);
    if (is_file)
        fetch->directory = base_string(slice_str(self->files.directory));
    return submit(fetch);
}

int fetch_range(struct rocksdb_store *self, const struct store_page *page)
{
    struct fetch *fetch = fetch_new(self, FETCH_RANGE, page->space, page->from);
    fetch->end = blob_copy(page->to);
    fetch->page = *page;
    fetch->page.from = fetch_key(fetch);
    fetch->page.to = blob_slice(fetch->end);
    return submit(fetch);
}

bool fetch_begins_record_read(const struct fetch_table *table, size_t family)
{
    return family == TOYSTORE_RECORDS && table->set != NULL && table->set->fetches == NULL &&
           !table->set->keeps_hits;
}

bool fetch_skips_caches(const struct fetch_table *table)
{
    enum { COLD_READS_MIN = 16, PROBE_INTERVAL = 16 };
    return table->cold_reads >= COLD_READS_MIN && table->cold_reads % PROBE_INTERVAL != 0;
}

void fetch_note_record_read(struct rocksdb_store *self, struct slice key, bool has_missed)
{
    struct fetch_table *table = &self->fetches;
    table->cold_reads = has_missed ? table->cold_reads + 1 : 0;
    size_t rows = read_ahead_note(&table->ahead, key, has_missed);
    if (rows == 0)
        return;
    struct fetch *fetch = base_alloc(sizeof *fetch);
    fetch->kind = FETCH_AHEAD;
    fetch->store = self;
    fetch->name = blob_copy(name_of(table, TOYSTORE_RECORDS, key));
    fetch->page.rows = rows;
    table->set->submit(table->set, fetch);
}

void fetch_keep_hit(struct rocksdb_store *self, size_t family, struct slice key, int status,
                    struct slice value)
{
    if (self->fetches.set == NULL || !self->fetches.set->keeps_hits)
        return;
    struct fetch *fetch = fetch_new(self, FETCH_ROW, family, key);
    fetch->status = status;
    fetch->epoch = rocks_epoch(&self->rocks);
    fetch->value = status == 0 ? blob_copy(value) : NULL;
    fetch->is_finished = true;
    atomic_init(&fetch->has_started, true);
}

struct fetch_set *fetch_finish(struct fetch *fetch, bool has_run)
{
    struct fetch_set *set = fetch->set;
    if (set == NULL) {
        fetch_free(fetch);
        return NULL;
    }
    if (!has_run)
        invalidate(fetch);
    fetch->is_finished = true;
    set->unfinished--;
    return set;
}

void fetch_set_release(struct fetch_set *set)
{
    for (struct fetch *fetch; (fetch = set->fetches) != NULL;) {
        set->fetches = fetch->next_in_set;
        invalidate(fetch);
        fetch->set = NULL;
        if (fetch->is_finished)
            fetch_free(fetch);
    }
    set->unfinished = 0;
}

/* ---- writes ---- */

static void note_in_range(struct fetch *fetch, struct slice key)
{
    const struct store_page *page = &fetch->page;
    if (slice_compare(key, page->from) < 0 ||
        (page->to.size > 0 && slice_compare(key, page->to) >= 0))
        return;
    struct slice copy = arena_copy(&fetch->written_keys, key);
    buf_append(&fetch->written, &copy, sizeof copy);
    fetch->written_bytes += sizeof copy + key.size;
    if (fetch->written_bytes > WRITTEN_BYTES_MAX)
        invalidate(fetch);
}

void fetch_note_write(struct rocksdb_store *self, size_t family, struct slice key)
{
    struct fetch_table *table = &self->fetches;
    struct fetch *next =
        table->rows.count == 0 ? NULL : map_get(&table->rows, name_of(table, family, key));
    for (struct fetch *fetch; (fetch = next) != NULL;) {
        next = fetch->next_in_table;
        if (atomic_load(&fetch->has_started))
            invalidate(fetch);
    }
    next = table->ranges;
    for (struct fetch *fetch; (fetch = next) != NULL;) {
        next = fetch->next_in_table;
        if (fetch->page.space == family && atomic_load(&fetch->has_started))
            note_in_range(fetch, key);
    }
}
