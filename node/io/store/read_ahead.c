/* read_ahead: see read_ahead.h. */
#include "io/store/read_ahead.h"

#include "base/hash.h"
#include "io/store/rocks.h"

static uint64_t directory_hash(struct slice key)
{
    while (key.size > 0 && key.data[key.size - 1] != '/')
        key.size--;
    return hash64(key);
}

static struct read_run *find_run(struct read_ahead *ahead, uint64_t directory)
{
    for (size_t i = 0; i < READ_AHEAD_DIRECTORIES; i++)
        if (ahead->runs[i].directory == directory)
            return &ahead->runs[i];
    return NULL;
}

static struct read_run *replace_oldest_run(struct read_ahead *ahead, uint64_t directory)
{
    struct read_run *oldest = ahead->runs;
    for (size_t i = 1; i < READ_AHEAD_DIRECTORIES; i++)
        if (ahead->runs[i].used < oldest->used)
            oldest = &ahead->runs[i];
    oldest->directory = directory;
    oldest->length = oldest->key.size = 0;
    return oldest;
}

size_t read_ahead_note(struct read_ahead *ahead, struct slice key, bool has_missed)
{
    uint64_t directory = directory_hash(key);
    struct read_run *run = find_run(ahead, directory);
    if (run == NULL && !has_missed)
        return 0;
    if (run == NULL)
        run = replace_oldest_run(ahead, directory);
    int order = slice_compare(key, buf_slice(&run->key));
    run->length = order < 0 ? 1 : run->length + (order > 0);
    run->used = ++ahead->reads;
    run->key.size = 0;
    buf_append(&run->key, key.data, key.size);
    if (!has_missed || run->length < READ_AHEAD_RUN_MIN)
        return 0;
    size_t rows = min_size(READ_AHEAD_ROWS_PER_READ * run->length, READ_AHEAD_ROWS_MAX);
    run->length = 0;
    return rows;
}

void read_ahead_free(struct read_ahead *ahead)
{
    for (size_t i = 0; i < READ_AHEAD_DIRECTORIES; i++)
        buf_free(&ahead->runs[i].key);
}

void read_ahead_run(struct rocks *rocks, struct slice key, size_t rows)
{
    rocksdb_readoptions_t *options = rocks_read_options_new();
    rocksdb_readoptions_set_max_skippable_internal_keys(options, READ_AHEAD_ROWS_MAX);
    rocksdb_iterator_t *at =
        rocksdb_create_iterator_cf(rocks->db, options, rocks->families[TOYSTORE_RECORDS]);
    rocksdb_iter_seek(at, (const char *)key.data, key.size);
    for (size_t bytes = 0; rows > 0 && bytes < READ_AHEAD_BYTES_MAX && rocksdb_iter_valid(at);
         rows--) {
        size_t size;
        rocksdb_iter_value(at, &size);
        bytes += size;
        rocksdb_iter_next(at);
    }
    rocksdb_iter_destroy(at);
    rocksdb_readoptions_destroy(options);
}
