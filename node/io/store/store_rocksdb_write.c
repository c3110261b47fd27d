/* store_rocksdb_write: writes batches to RocksDB, and creates, indexes and replaces their value
 * files. */
#include "io/store/store_rocksdb.h"
#include "base/record_delta.h"
#include "io/store/rocks_reserved_space.h"

#include <stdlib.h>

struct added_file {
    const struct toystore_write *write; /* the write whose value the file holds */
    uint64_t number;
    bool created_here; /* created by this batch, not staged by the caller */
};

/* The state of one write call: the batch, the value files that it adds, and those that it
 * replaces. */
struct batch_state {
    rocksdb_writebatch_t *batch;
    struct added_file *added;
    size_t added_count;
    struct numbers replaced;
    const struct toystore_write *writes; /* all writes of the batch */
    enum rocksdb_deltas deltas;
    bool has_deltas;
};

enum {
    DELTA_SHARE = 2, /* a delta is used if it takes at most 1/2 of its value's size */
    /* Replaces RECORD_DELTA_VALUE_MIN when space matters more than time. */
    FULL_DISK_DELTA_MIN = 1024
};

void rocksdb_file_key(struct buf *out, const struct toystore_write *write)
{
    uint8_t space = (uint8_t)write->space;
    out->size = 0;
    buf_append(out, &space, 1);
    buf_append(out, write->key.data, write->key.size);
}

static bool is_large(const struct toystore_write *write)
{
    return !write->remove && (write->staged != NULL || write->value.size > VALUE_FILE_MIN);
}

/* Updates the garbage estimate and the record cache with the writes of a successful commit. */
static void note_writes(struct rocksdb_store *self, const struct toystore_write *writes,
                        size_t count)
{
    struct record_cache *cache = rocksdb_cache(self);
    for (size_t i = 0; i < count; i++) {
        const struct toystore_write *write = &writes[i];
        struct slice key = slice_from(write->key), value = slice_from(write->value), old;
        if (write->space != TOYSTORE_RECORDS)
            continue;
        size_t old_size = garbage_take_read(&self->garbage, key);
        if (record_cache_get(cache, key, &old))
            old_size = old.size;
        garbage_note_write(&self->garbage, key, old_size,
                           write->remove || is_large(write) ? 0 : value.size);
        if (write->remove)
            record_cache_put(cache, key, slice_of(NULL, 0));
        else if (is_large(write))
            record_cache_drop(cache, key);
        else
            record_cache_put(cache, key, value.size > 0 ? value : slice_str(""));
    }
}

static bool same_key(const struct toystore_write *a, const struct toystore_write *b)
{
    return a->space == b->space && slice_equal(slice_from(a->key), slice_from(b->key));
}

/* Returns true if the key is cached, which implies that it has no value file. */
static bool is_cached(struct rocksdb_store *self, const struct toystore_write *write)
{
    struct slice value;
    return write->space == TOYSTORE_RECORDS &&
           record_cache_get(rocksdb_cache(self), slice_from(write->key), &value);
}

/* If the write replaces a value file, removes the file from the index and lists it for deletion. */
static int replace_file(struct rocksdb_store *self, struct batch_state *state,
                        const struct toystore_write *write, struct slice name)
{
    struct value_reference reference;
    rocksdb_pinnableslice_t *pin;
    struct slice found;
    bool any = false;
    for (size_t i = 0; i < state->added_count; i++) {
        if (same_key(state->added[i].write, write)) {
            numbers_add(&state->replaced, state->added[i].number);
            any = true;
        }
    }
    int status =
        is_cached(self, write) ? -ENOENT : rocksdb_look_up(self, ROCKS_FILES, name, &pin, &found);
    if (status == 0) {
        if (value_reference_unpack(found, &reference)) {
            numbers_add(&state->replaced, reference.number);
            any = true;
        }
        rocksdb_look_end(self, pin);
    }
    if (any)
        rocksdb_writebatch_delete_cf(state->batch, self->rocks.families[ROCKS_FILES],
                                     (const char *)name.data, name.size);
    return status == -ENOENT ? 0 : status;
}

static int file_status(int status)
{
    if (status == 0)
        return 0;
    return status == -ENOSPC || status == -EDQUOT ? -ENOSPC : -EIO;
}

int rocksdb_store_stage(struct toystore_store *store, const struct toystore_bytes parts[2],
                        struct toystore_staged *ret_staged)
{
    struct rocksdb_store *self = rocksdb_of(store);
    struct slice slices[2] = {slice_from(parts[0]), slice_from(parts[1])};
    struct value_reference reference;
    int status = value_files_write(&self->files, slices, &reference);
    /* The ledger refuses new data long before the disk does, so a deletion needs this file. */
    if (file_status(status) == -ENOSPC) {
        rocks_space_borrow(&self->rocks, LOAN_ALL);
        status = value_files_write(&self->files, slices, &reference);
        rocks_space_return(&self->rocks);
    }
    if (status == 0)
        *ret_staged =
            (struct toystore_staged){reference.number, reference.size, reference.checksum};
    return file_status(status);
}

void rocksdb_store_unstage(struct toystore_store *store, const struct toystore_staged *staged)
{
    value_files_remove(&rocksdb_of(store)->files, staged->number);
    rocksdb_of(store)->settled_files++;
}

static bool key_exists(struct rocksdb_store *self, const struct toystore_write *write)
{
    rocksdb_pinnableslice_t *pin;
    struct slice found;
    if (write->space == TOYSTORE_RECORDS &&
        record_cache_get(rocksdb_cache(self), slice_from(write->key), &found))
        return found.data != NULL;
    int status = rocksdb_look_up(self, write->space, slice_from(write->key), &pin, &found);
    if (status == 0)
        rocksdb_look_end(self, pin);
    return status != -ENOENT;
}

static int put_file(struct rocksdb_store *self, struct batch_state *state,
                    const struct toystore_write *write, struct slice name)
{
    struct toystore_staged staged = {0};
    uint8_t tagged[1 + VALUE_REFERENCE_SIZE] = {TAG_FILE};
    if (write->staged != NULL) {
        staged = *write->staged;
    } else {
        const struct toystore_bytes parts[2] = {write->value};
        int status = rocksdb_store_stage(&self->store, parts, &staged);
        if (status < 0)
            return status;
    }
    if (key_exists(self, write))
        value_files_hurry(&self->files, staged.number);
    state->added[state->added_count++] =
        (struct added_file){write, staged.number, write->staged == NULL};
    self->has_files[write->space] = true;
    value_reference_pack(&(struct value_reference){staged.number, staged.size, staged.checksum},
                         tagged + 1);
    rocksdb_writebatch_put_cf(state->batch, self->rocks.families[write->space], write->key.data,
                              write->key.size, (const char *)tagged, sizeof tagged);
    rocksdb_writebatch_put_cf(state->batch, self->rocks.families[ROCKS_FILES],
                              (const char *)name.data, name.size, (const char *)tagged + 1,
                              sizeof tagged - 1);
    return 0;
}

static void put_inline(struct rocksdb_store *self, struct batch_state *state,
                       const struct toystore_write *write)
{
    const char tag = TAG_INLINE, *key = write->key.data;
    const char *value[2] = {&tag, write->value.size ? write->value.data : ""};
    size_t sizes[2] = {1, write->value.size};
    rocksdb_writebatch_putv_cf(state->batch, self->rocks.families[write->space], 1, &key,
                               &write->key.size, 2, value, sizes);
}

static void append_inline(struct buf *out, struct slice value)
{
    const char tag = TAG_INLINE;
    buf_reserve(out, 1 + value.size);
    buf_append(out, &tag, 1);
    buf_append(out, value.data, value.size);
}

/* Appends to `out` the stored value of a record, with its tag, or nothing if it is not inline. */
static void find_stored(struct rocksdb_store *self, struct slice key, struct buf *out)
{
    rocksdb_pinnableslice_t *pin;
    struct slice found;
    if (record_cache_get(rocksdb_cache(self), key, &found)) {
        if (found.data != NULL)
            append_inline(out, found);
        return;
    }
    if (rocksdb_look_up(self, TOYSTORE_RECORDS, key, &pin, &found) < 0)
        return;
    if (found.size > 0 && found.size <= RECORD_DELTA_VALUE_MAX && found.data[0] == TAG_INLINE)
        buf_append(out, found.data, found.size);
    rocksdb_look_end(self, pin);
}

/* Whether a write of an inline record may become a delta, if its previous value is similar. */
static bool wants_base(const struct rocksdb_store *self, enum rocksdb_deltas deltas,
                       const struct toystore_write *write)
{
    if (write->space != TOYSTORE_RECORDS || deltas == DELTAS_NEVER)
        return false;
    if (deltas == DELTAS_ALWAYS)
        return write->value.size >= FULL_DISK_DELTA_MIN;
    return write->value.size >= RECORD_DELTA_VALUE_MIN &&
           delta_bases_allow(&self->delta_bases, slice_from(write->key));
}

/* Appends to `out` the value, with its tag, that `write` will replace, if that value may be the
 * base of a delta. Only DELTAS_ALWAYS builds on an earlier write of the same batch. */
static void find_base(struct rocksdb_store *self, const struct batch_state *state,
                      const struct toystore_write *write, struct buf *out)
{
    const struct toystore_write *first = state->deltas == DELTAS_ALWAYS ? state->writes : write;
    for (const struct toystore_write *earlier = write; earlier > first;) {
        if (!same_key(--earlier, write))
            continue;
        if (!earlier->remove && !is_large(earlier))
            append_inline(out, slice_from(earlier->value));
        return;
    }
    find_stored(self, slice_from(write->key), out);
}

/* Adds the write to the batch as a delta against the key's previous value. Returns false, and adds
 * nothing, if the value is better written whole. */
static bool put_delta(struct rocksdb_store *self, struct batch_state *state,
                      const struct toystore_write *write)
{
    struct buf base = {0}, value = {0}, delta = {0};
    if (!wants_base(self, state->deltas, write))
        return false;
    find_base(self, state, write, &base);
    if (base.size >= write->value.size / DELTA_SHARE && base.size > 0) {
        append_inline(&value, slice_from(write->value));
        record_delta_make(&delta, buf_slice(&base), buf_slice(&value));
    }
    bool worth = delta.size > 0 && delta.size <= value.size / DELTA_SHARE;
    if (worth)
        rocksdb_writebatch_merge_cf(state->batch, self->rocks.families[write->space],
                                    write->key.data, write->key.size,
                                    (const char *)delta.blob->data, delta.size);
    state->has_deltas = state->has_deltas || worth;
    buf_free(&base);
    buf_free(&value);
    buf_free(&delta);
    return worth;
}

static int add_write(struct rocksdb_store *self, struct batch_state *state,
                     const struct toystore_write *write, struct buf *name)
{
    int status = 0;
    if (is_large(write) || self->has_files[write->space]) {
        rocksdb_file_key(name, write);
        status = replace_file(self, state, write, buf_slice(name));
    }
    if (status < 0)
        return status;
    bool is_delta = !write->remove && !is_large(write) && put_delta(self, state, write);
    if (write->space == TOYSTORE_RECORDS)
        delta_bases_note_write(&self->delta_bases, slice_from(write->key), is_delta);
    if (is_large(write))
        return put_file(self, state, write, buf_slice(name));
    if (write->remove)
        rocksdb_writebatch_delete_cf(state->batch, self->rocks.families[write->space],
                                     write->key.data, write->key.size);
    else if (!is_delta)
        put_inline(self, state, write);
    return 0;
}

static void read_row(struct rocksdb_store *self, size_t family, struct slice key)
{
    rocksdb_pinnableslice_t *pin;
    struct slice found;
    if (rocksdb_look_up(self, family, key, &pin, &found) == 0)
        rocksdb_look_end(self, pin);
}

/* Follows the look-ups of add_write(). */
void rocksdb_read_before_write(struct toystore_store *store, const struct toystore_write *writes,
                               size_t count)
{
    struct rocksdb_store *self = rocksdb_of(store);
    bool has_files[ROCKS_FAMILIES];
    struct buf name = {0};
    memcpy(has_files, self->has_files, sizeof has_files);
    for (size_t i = 0; i < count; i++) {
        const struct toystore_write *write = &writes[i];
        bool reads_value =
            is_large(write) || (!write->remove && wants_base(self, self->deltas, write));
        has_files[write->space] = has_files[write->space] || is_large(write);
        if ((!has_files[write->space] && !reads_value) || is_cached(self, write))
            continue;
        if (reads_value)
            read_row(self, write->space, slice_from(write->key));
        if (has_files[write->space]) {
            rocksdb_file_key(&name, write);
            read_row(self, ROCKS_FILES, buf_slice(&name));
        }
    }
    buf_free(&name);
}

static void invalidate_fetches(struct rocksdb_store *self, const struct batch_state *state,
                               size_t count, struct buf *name)
{
    if (self->fetches.rows.count == 0 && self->fetches.ranges == NULL)
        return;
    for (size_t i = 0; i < count; i++) {
        const struct toystore_write *write = &state->writes[i];
        fetch_note_write(self, write->space, slice_from(write->key));
        if (state->added_count + state->replaced.count == 0)
            continue;
        rocksdb_file_key(name, write);
        fetch_note_write(self, ROCKS_FILES, buf_slice(name));
    }
}

enum { BATCH_KEPT_MAX = 256 << 10 };

static rocksdb_writebatch_t *batch_take(struct rocksdb_store *self)
{
    rocksdb_writebatch_t *batch = self->batch;
    self->batch = NULL;
    return batch != NULL ? batch : rocksdb_writebatch_create();
}

static void batch_give_back(struct rocksdb_store *self, rocksdb_writebatch_t *batch)
{
    size_t size;
    rocksdb_writebatch_data(batch, &size);
    if (size > BATCH_KEPT_MAX) {
        rocksdb_writebatch_destroy(batch);
        return;
    }
    rocksdb_writebatch_clear(batch);
    self->batch = batch;
}

static int write_batch(struct rocksdb_store *self, const struct toystore_write *writes,
                       size_t count, enum rocksdb_deltas deltas, bool *ret_had_deltas)
{
    struct batch_state state = {.batch = batch_take(self),
                                .added = base_alloc(count * sizeof *state.added),
                                .writes = writes,
                                .deltas = deltas};
    unsigned openings = atomic_load(&self->rocks.openings);
    struct buf name = {0};
    /* A batch stores only the numbers of its column families. The handles, which another thread may
     * replace when it reopens the database, are needed only while the batch is built. */
    int status = rocks_read_begin(&self->rocks);
    bool open = status == 0;
    if (!open && atomic_load(&self->rocks.damaged))
        status = -EUCLEAN; /* needs a repair, which only the next start can do */
    for (size_t i = 0; i < count && status == 0; i++)
        status = add_write(self, &state, &writes[i], &name);
    if (open)
        rocks_read_end(&self->rocks);
    if (status == 0)
        status = state.has_deltas ? rocks_commit_once(&self->rocks, state.batch, openings)
                                  : rocks_commit(&self->rocks, state.batch);
    delta_bases_end_batch(&self->delta_bases);
    invalidate_fetches(self, &state, count, &name);
    *ret_had_deltas = state.has_deltas;
    if (status == 0)
        note_writes(self, writes, count);
    else
        record_cache_clear(&self->cache); /* only the database knows the outcome */
    for (size_t i = 0; status < 0 && i < state.added_count; i++)
        if (state.added[i].created_here)
            value_files_remove(&self->files, state.added[i].number);
    for (size_t i = 0; status == 0 && i < state.replaced.count; i++)
        value_files_bury(&self->files, state.replaced.items[i]);
    if (status == 0 && state.added_count > 0)
        self->settled_files += state.added_count;
    numbers_free(&state.replaced);
    free(state.added);
    buf_free(&name);
    batch_give_back(self, state.batch);
    return status;
}

int rocksdb_store_write(struct toystore_store *store, const struct toystore_write *writes,
                        size_t count)
{
    struct rocksdb_store *self = rocksdb_of(store);
    struct fetch_set *set = self->fetches.set;
    bool had_deltas;
    self->fetches.set = NULL; /* a write cannot be repeated, so it waits for what it lacks */
    int status = write_batch(self, writes, count, self->deltas, &had_deltas);
    /* Whole values override whatever a failed attempt with deltas has left. */
    if (status < 0 && had_deltas)
        status = write_batch(self, writes, count, DELTAS_NEVER, &had_deltas);
    for (size_t i = 0; i < count; i++)
        if (is_large(&writes[i]))
            self->is_mark_due = true;
    self->fetches.set = set;
    return status;
}
