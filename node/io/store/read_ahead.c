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

static void run_restart(struct read_run *run, size_t patience)
{
    run->hits = run->misses = 0;
    run->patience = min_size(patience, READ_AHEAD_PATIENCE_MAX);
}

static struct read_run *replace_oldest_run(struct read_ahead *ahead, uint64_t directory)
{
    struct read_run *oldest = ahead->runs;
    for (size_t i = 1; i < READ_AHEAD_DIRECTORIES; i++)
        if (ahead->runs[i].used < oldest->used)
            oldest = &ahead->runs[i];
    oldest->directory = directory;
    oldest->key.size = 0;
    run_restart(oldest, READ_AHEAD_RUN_MIN);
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
    run->used = ++ahead->reads;
    if (order == 0)
        return 0;
    if (order < 0)
        run_restart(run, READ_AHEAD_RUN_MIN);
    run->key.size = 0;
    buf_append(&run->key, key.data, key.size);
    ++*(has_missed ? &run->misses : &run->hits);
    bool was_useful = run->hits >= READ_AHEAD_RUN_MIN;
    if (!has_missed || (!was_useful && run->misses < run->patience))
        return 0;
    size_t rows = READ_AHEAD_ROWS_PER_HIT * max_size(run->hits, READ_AHEAD_RUN_MIN);
    run_restart(run, was_useful ? READ_AHEAD_RUN_MIN : 2 * run->patience);
    return min_size(rows, READ_AHEAD_ROWS_MAX);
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
