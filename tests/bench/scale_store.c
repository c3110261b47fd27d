/* scale_store: fills a stopped node with the synthetic files of scale_keys.h.
 *
 *   scale_store tree|flat DATA TABLES FILES   writes their rows as sorted tables into TABLES
 *   scale_store add DATA TABLES               moves those tables into the node's database
 *
 * DATA must have a snapshot, and 1,024 partitions. The same tables, as hard links, can be added to
 * every node of its cluster. */
#include "scale_keys.h"

#include "core/replica/grave.h"
#include "core/replica/snapshot_only_data_priv.h"
#include "core/replica/tree.h"
#include "core/shutdown_summary.h"
#include "io/store/store_rocksdb.h"
#include "rules/snapshot_settings.h"
#include "rules/key.h"
#include "rules/listing_index_rows.h"

#include <glob.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum { PARTITIONS = 1024, TABLE_BYTES = 64 << 20, ORDER_BYTES = 36, PARALLEL_KEYS_MAX = 10000000 };

static const enum toystore_space spaces[] = {TOYSTORE_RECORDS, TOYSTORE_TOKENS, TOYSTORE_LISTING,
                                             TOYSTORE_META};

static void fail_if(const char *error)
{
    if (error == NULL)
        return;
    fprintf(stderr, "scale_store: %s\n", error);
    exit(1);
}

/* ---- rows ---- */

struct row {
    struct scale_key source; /* it has no key before the first row */
    uint64_t source_number;
    struct buf name, value, record;
};

/* Returns how many rows a key can have in the space. Their numbers follow those of the key before.
 */
static uint32_t rows_per_key(enum toystore_space space)
{
    return space == TOYSTORE_LISTING || space == TOYSTORE_META ? 2 : 1;
}

static bool make_index_row(const struct scale_store *store, bool is_second, struct row *row)
{
    const struct reg *reg = &row->source.record.reg;
    struct slice key = buf_slice(&row->source.key);
    struct grave tombstone = grave_of(key, &reg->ballot, &row->source.record);
    struct hash128 token = key_token(key);
    if (!is_second && tombstone.kind != GRAVE_NONE)
        grave_row(partition_of(&token, PARTITIONS), key, &tombstone, &row->name, &row->value);
    if (is_second && reg->past_count > 0)
        retained_note_encode(key,
                             &(struct retained_note){
                                 .span = {store->snapshot_us, store->snapshot_us},
                                 .since_us = reg->past->since_us,
                                 .bytes = VERSION_OVERHEAD_BYTES + reg->past->version.value.size},
                             &row->name, &row->value);
    return row->name.size > 0;
}

struct row_choice {
    struct row *row;
    unsigned wanted, seen;
};

static void choose_row(void *arg, struct slice name, struct buf *value)
{
    struct row_choice *choice = arg;
    if (choice->seen++ != choice->wanted)
        return;
    buf_append(&choice->row->name, name.data, name.size);
    buf_append(&choice->row->value, value->blob->data, value->size);
}

static bool make_listing_row(bool is_second, struct row *row)
{
    struct slice key = buf_slice(&row->source.key);
    struct row_choice choice = {.row = row, .wanted = is_second};
    struct listing_state before = listing_state_of(NULL);
    struct listing listing;
    listing_of(&row->source.record, &listing);
    if (listing_wanted(key))
        listing_write_rows(key, &before, &listing, choose_row, &choice);
    assert(choice.seen <= rows_per_key(TOYSTORE_LISTING));
    return row->name.size > 0;
}

/* Returns false if the space has no row with this number. */
static bool make_row(const struct scale_store *store, enum toystore_space space, uint64_t number,
                     struct row *row)
{
    const struct record *record = &row->source.record;
    row->name.size = row->value.size = row->record.size = 0;
    buf_append(&row->value, &(uint8_t){TAG_INLINE}, 1);
    bool is_second = number % rows_per_key(space) == 1;
    uint64_t source_number = number / rows_per_key(space);
    if (row->source.key.size == 0 || row->source_number != source_number)
        scale_key_make(store, source_number, &row->source);
    row->source_number = source_number;
    struct slice key = buf_slice(&row->source.key);
    if (space == TOYSTORE_META)
        return make_index_row(store, is_second, row);
    if (space == TOYSTORE_LISTING)
        return make_listing_row(is_second, row);
    record_encode(&row->record, record);
    if (space == TOYSTORE_TOKENS) {
        struct hash128 token = key_token(key), digest = tree_digest(key, buf_slice(&row->record));
        buf_append(&row->name, token.bytes, sizeof token.bytes);
        token_encode(&row->value, &digest, key);
    } else {
        buf_append(&row->name, key.data, key.size);
        entry_encode(&row->value, &(struct entry){record->reg.ballot, !key_is_immutable(key),
                                                  buf_slice(&row->record)});
    }
    return true;
}

static void row_free(struct row *row)
{
    scale_key_free(&row->source);
    buf_free(&row->name);
    buf_free(&row->value);
    buf_free(&row->record);
}

/* ---- writing tables ---- */

/* Rows whose names begin alike are in the order of their keys. */
struct place {
    uint8_t name[ORDER_BYTES];
    uint32_t number;
};

static int by_name(const void *one, const void *other)
{
    const struct place *a = one, *b = other;
    int order = memcmp(a->name, b->name, ORDER_BYTES);
    return order != 0 ? order : compare_u64(a->number, b->number);
}

static size_t sort_rows(const struct scale_store *store, enum toystore_space space,
                        struct place *places)
{
    struct row row = {0};
    size_t count = 0;
    uint64_t most = store->shape->count(store) * rows_per_key(space);
    for (uint32_t number = 0; number < most; number++) {
        if (space != TOYSTORE_RECORDS && !make_row(store, space, number, &row))
            continue;
        places[count] = (struct place){.number = number};
        if (row.name.size > 0)
            memcpy(places[count].name, row.name.blob->data, min_size(row.name.size, ORDER_BYTES));
        count++;
    }
    row_free(&row);
    if (space != TOYSTORE_RECORDS)
        qsort(places, count, sizeof *places, by_name);
    return count;
}

static void write_space(const struct rocks *rocks, const struct scale_store *store,
                        enum toystore_space space, const char *directory)
{
    struct place *places =
        base_alloc(store->shape->count(store) * rows_per_key(space) * sizeof *places);
    size_t count = sort_rows(store, space, places);
    rocksdb_envoptions_t *environment = rocksdb_envoptions_create();
    struct row row = {0};
    char *error = NULL;
    for (size_t next = 0; next < count;) {
        char path[PATH_MAX];
        rocksdb_sstfilewriter_t *table = rocksdb_sstfilewriter_create(environment, rocks->options);
        snprintf(path, sizeof path, "%s/%d-%010zu.sst", directory, space, next);
        rocksdb_sstfilewriter_open(table, path, &error);
        for (uint64_t size = 0; error == NULL && next < count && size < TABLE_BYTES; next++) {
            make_row(store, space, places[next].number, &row);
            rocksdb_sstfilewriter_put(table, (const char *)row.name.blob->data, row.name.size,
                                      (const char *)row.value.blob->data, row.value.size, &error);
            rocksdb_sstfilewriter_file_size(table, &size);
        }
        fail_if(error);
        rocksdb_sstfilewriter_finish(table, &error);
        fail_if(error);
        rocksdb_sstfilewriter_destroy(table);
    }
    row_free(&row);
    rocksdb_envoptions_destroy(environment);
    free(places);
}

struct space_writer {
    pthread_t thread;
    const struct rocks *rocks;
    const struct scale_store *store;
    enum toystore_space space;
    const char *directory;
};

static void *writer_run(void *arg)
{
    const struct space_writer *writer = arg;
    write_space(writer->rocks, writer->store, writer->space, writer->directory);
    return NULL;
}

/* Writes the spaces in parallel, unless sorting them all at once would take too much memory. */
static void write_spaces(const struct rocks *rocks, const struct scale_store *store,
                         const char *directory)
{
    struct space_writer writers[ARRAY_COUNT(spaces)];
    bool is_parallel = store->shape->count(store) <= PARALLEL_KEYS_MAX;
    for (size_t i = 0; i < ARRAY_COUNT(spaces); i++) {
        writers[i] = (struct space_writer){
            .rocks = rocks, .store = store, .space = spaces[i], .directory = directory};
        if (!is_parallel)
            writer_run(&writers[i]);
        else if (pthread_create(&writers[i].thread, NULL, writer_run, &writers[i]) != 0)
            fail_if("cannot start a thread");
    }
    for (size_t i = 0; is_parallel && i < ARRAY_COUNT(spaces); i++)
        pthread_join(writers[i].thread, NULL);
}

static void read_settings(void *arg, struct toystore_bytes value)
{
    static struct history_settings settings;
    struct scale_store *store = arg;
    struct arena arena = {0};
    struct entry entry;
    struct record record;
    if (entry_decode(slice_from(value), &entry) == 0 &&
        record_decode(&arena, entry.record, &record) == 0 &&
        history_settings_decode(record.reg.version.value, &settings) && settings.name_count > 0) {
        store->ballot = record.reg.ballot;
        store->snapshot_us = settings.names[0].at_us;
    }
    arena_free(&arena);
}

static void write_tables(struct toystore_store *data, const struct scale_shape *shape,
                         const char *directory, const char *files)
{
    struct scale_store store = {.shape = shape, .files = strtoull(files, NULL, 10)};
    data->ops->get(data, TOYSTORE_RECORDS, bytes_of(slice_str(KEY_HISTORY)), read_settings, &store);
    fail_if(store.snapshot_us == 0 ? "the node has no named snapshot" : NULL);
    if (store.files == 0 || store.files % FILES_PER_DIRECTORY != 0 || store.files > 100000000)
        fail_if("FILES must be a multiple of 1000, and at most 100 million");
    write_spaces(&rocksdb_of(data)->rocks, &store, directory);
}

/* ---- adding them ---- */

struct own_rows {
    enum toystore_space space;
    struct batch batch;
};

static bool keep_row(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    struct own_rows *rows = arg;
    batch_put(&rows->batch, rows->space, slice_from(key), slice_from(value));
    return true;
}

/* The summary does not come back, because it lacks the new keys. */
static void rewrite_rows(struct toystore_store *data, const struct batch *batch, bool removes)
{
    for (size_t i = 0; i < batch->count; i++) {
        const struct batch_write *row = &batch->writes[i];
        struct toystore_write write = {.space = row->space,
                                       .remove = removes ||
                                                 key_has_prefix(blob_slice(row->key), META_SUMMARY),
                                       .key = bytes_of(blob_slice(row->key)),
                                       .value = bytes_of(blob_slice(row->value))};
        fail_if(data->ops->write(data, &write, 1) < 0 ? "cannot write to the database" : NULL);
    }
}

/* The node's own rows make way meanwhile, so that the tables enter the last level. */
static void add_space(struct toystore_store *data, enum toystore_space space, const char *directory)
{
    struct rocks *rocks = &rocksdb_of(data)->rocks;
    struct own_rows rows = {.space = space};
    struct toystore_bytes all = {0};
    char pattern[PATH_MAX], *error = NULL;
    glob_t tables;
    snprintf(pattern, sizeof pattern, "%s/%d-*.sst", directory, space);
    int found = glob(pattern, 0, NULL, &tables);
    if (found == GLOB_NOMATCH && space == TOYSTORE_META) /* a store without deletions */
        return;
    fail_if(found != 0 ? "the tables are missing" : NULL);
    fail_if(data->ops->scan(data, space, all, all, keep_row, &rows) < 0 ? "cannot read" : NULL);
    rewrite_rows(data, &rows.batch, true);
    rocksdb_compact_range_cf(rocks->db, rocks->families[space], NULL, 0, NULL, 0);
    rocksdb_ingestexternalfileoptions_t *options = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(options, 1);
    rocksdb_ingest_external_file_cf(rocks->db, rocks->families[space],
                                    (const char *const *)tables.gl_pathv, tables.gl_pathc, options,
                                    &error);
    fail_if(error);
    rewrite_rows(data, &rows.batch, false);
    rocksdb_ingestexternalfileoptions_destroy(options);
    batch_free(&rows.batch);
    globfree(&tables);
}

/* The tables have all rows of the listing index, so the node need not complete it. */
static void mark_listings_built(struct toystore_store *data)
{
    struct toystore_write write = {.space = TOYSTORE_META,
                                   .key = bytes_of(slice_str(META_LISTING_BUILD)),
                                   .value = bytes_of(slice_str(LISTING_BUILT))};
    fail_if(data->ops->write(data, &write, 1) < 0 ? "cannot write to the database" : NULL);
}

int main(int count, char **words)
{
    struct toystore_store *data;
    char error[512];
    bool is_flat = count == 5 && strcmp(words[1], "flat") == 0;
    bool writes = is_flat || (count == 5 && strcmp(words[1], "tree") == 0);
    if (!writes && (count != 4 || strcmp(words[1], "add") != 0))
        fail_if("usage: tree|flat DATA TABLES FILES | add DATA TABLES");
    fail_if(store_rocksdb.open(words[2], error, sizeof error, &data) < 0 ? error : NULL);
    if (writes)
        write_tables(data, is_flat ? &scale_flat : &scale_tree, words[3], words[4]);
    for (size_t i = 0; !writes && i < ARRAY_COUNT(spaces); i++)
        add_space(data, spaces[i], words[3]);
    if (!writes)
        mark_listings_built(data);
    fail_if(data->ops->sync(data) < 0 ? "cannot sync the database" : NULL);
    data->ops->close(data);
    return 0;
}
