/* removed_names DATA NAME COUNT: leaves in the database of a stopped node what COUNT deletions
 * leave in the listing index once their tombstones are collected: RocksDB's markers, in all three
 * ranges. It does so in the directory that has an entry NAME. Real deletions would take many
 * minutes. */
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "io/store/store_rocksdb.h"
#include "rules/listing_index_rows.h"

struct search {
    struct slice name;
    struct hash128 directory;
    bool is_found;
    rocksdb_writebatch_t *rows; /* all live ones */
};

static void read_rows(struct rocks *rocks, struct search *search)
{
    rocksdb_iterator_t *at =
        rocksdb_create_iterator_cf(rocks->db, rocks->read, rocks->families[TOYSTORE_LISTING]);
    for (rocksdb_iter_seek_to_first(at); rocksdb_iter_valid(at); rocksdb_iter_next(at)) {
        size_t key_size;
        size_t size;
        struct listing entry;
        const char *key = rocksdb_iter_key(at, &key_size);
        const char *value = rocksdb_iter_value(at, &size);
        rocksdb_writebatch_put(search->rows, key, key_size, value, size);
        if (listing_row_decode_name(slice_of(key, key_size), &entry) &&
            slice_equal(entry.name, search->name)) {
            search->is_found = true;
            memcpy(search->directory.bytes, key, sizeof search->directory.bytes);
        }
    }
    rocksdb_iter_destroy(at);
}

static void put_row(void *arg, const char *key, size_t key_size, const char *value, size_t size)
{
    struct rocks *rocks = arg;
    char *error = NULL;
    rocksdb_put_cf(rocks->db, rocks->write, rocks->families[TOYSTORE_LISTING], key, key_size, value,
                   size, &error);
    assert(error == NULL);
}

/* In an empty family, the table goes to the last level, where no automatic compaction touches it.
 */
static char *write_markers(struct rocks *rocks, struct hash128 directory, uint64_t count)
{
    char *error = NULL;
    char path[4096];
    struct buf row = {0};
    snprintf(path, sizeof path, "%s.markers", rocks->path);
    rocksdb_envoptions_t *environment = rocksdb_envoptions_create();
    rocksdb_sstfilewriter_t *writer = rocksdb_sstfilewriter_create(environment, rocks->options);
    rocksdb_sstfilewriter_open(writer, path, &error);
    for (enum listing_range range = LISTING_MAIN; range <= LISTING_SORTED; range++) {
        for (uint64_t i = 1; i <= count && error == NULL; i++) {
            char name[32];
            snprintf(name, sizeof name, "job-%09llu-gone", (unsigned long long)i);
            row.size = 0;
            listing_row(&row, range, slice_str(""), i * (INT64_MAX / count), slice_str(name));
            memcpy(row.blob->data, directory.bytes, sizeof directory.bytes);
            rocksdb_sstfilewriter_delete(writer, (const char *)row.blob->data, row.size, &error);
        }
    }
    if (error == NULL)
        rocksdb_sstfilewriter_finish(writer, &error);
    rocksdb_ingestexternalfileoptions_t *options = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(options, 1);
    if (error == NULL)
        rocksdb_ingest_external_file_cf(rocks->db, rocks->families[TOYSTORE_LISTING],
                                        (const char *[]){path}, 1, options, &error);
    rocksdb_ingestexternalfileoptions_destroy(options);
    rocksdb_sstfilewriter_destroy(writer);
    rocksdb_envoptions_destroy(environment);
    buf_free(&row);
    return error;
}

int main(int argc, char **argv)
{
    char text[300] = "usage: removed_names DATA NAME COUNT";
    struct toystore_store *store;
    if (argc != 4 || store_rocksdb.open(argv[1], text, sizeof text, &store) < 0) {
        fprintf(stderr, "%s\n", text);
        return 2;
    }
    struct rocks *rocks = &rocksdb_of(store)->rocks;
    struct search search = {.name = slice_str(argv[2]), .rows = rocksdb_writebatch_create()};
    const char *error = "no directory has this name";
    read_rows(rocks, &search);
    if (search.is_found && rocks_empty(rocks, TOYSTORE_LISTING) == 0) {
        error = write_markers(rocks, search.directory, strtoull(argv[3], NULL, 10));
        rocksdb_writebatch_iterate(search.rows, rocks, put_row, NULL);
    }
    rocksdb_writebatch_destroy(search.rows);
    if (error != NULL)
        fprintf(stderr, "%s\n", error);
    store_rocksdb.close(store);
    return error != NULL;
}
