/* rocks_options: the options that a database is opened with: file formats, sizes, the merge
 * operator. */
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#include "base/record_delta.h"
#include "io/recovery/database_files.h"
#include "io/store/rocks.h"
#include "io/recovery/sst_repair.h"

enum {
    SMALL_BLOCK_SIZE = 4 << 10,
    LARGE_BLOCK_SIZE = 16 << 10,
    /* Database size from which blocks are larger; a smaller database fits into the caches, even
     * uncompressed. */
    LARGE_BLOCKS_DATABASE_MIN = 8 << 20,
    METADATA_BLOCK_SIZE = 4 << 10,
    /* The top level of a table's index and filter stays in the block cache while it is open. */
    TABLE_BYTES_PER_PINNED_BYTE = 4096,
    PINNED_PER_TABLE_MAX = 24 << 10,
    MEMTABLE_MIN = 4 << 20,
    MEMTABLE_DATABASE_SHARE = 4,
    /* A memtable's Bloom filter takes 1/128 of it: about 10 bits per row. */
    MEMTABLE_FILTER_SHARE = 128,
    LEVEL_1_MAX = 128 << 20, /* about the size of level 0, with which it is rewritten each time */
    TABLE_CACHE_SHARD_BITS = 4, /* each shard rounds its part of the open tables up */
    ARENA_BLOCK_SIZE = 256 << 10,
    WAL_SIZE_MAX = 64 << 20, /* the most that a start after a crash replays */
    /* RocksDB would let the MANIFEST grow to 1 GiB, all of which a start reads. It must have room
     * for the list of all tables, about 200 bytes each, or every change would begin a new one. */
    MANIFEST_SIZE_MAX = 16 << 20,
    WAL_BYTES_PER_SYNC = 1 << 20,
    /* read-ahead of compactions, which would otherwise read each block by itself. */
    COMPACTION_READ_SIZE = 256 << 10,
    CHECKSUM_XXH3 = 4,
    PERF_COUNTERS_OFF = 1,
    WORKSPACE_MIN = 8 << 20,
    SMALL_DISK_WORKSPACE = 256 << 20,
};

/* Sets the table format, checksum, compression and log format explicitly. The defaults change with
 * the version of RocksDB. Our repair code parses these files, and a data directory must be able to
 * move to a machine with an older library. */
static void pin_formats(rocksdb_options_t *options, rocksdb_block_based_table_options_t *table)
{
    rocksdb_block_based_options_set_format_version(table, TABLE_FORMAT);
    rocksdb_block_based_options_set_checksum(table, CHECKSUM_XXH3);
    rocksdb_options_set_compression(options, rocksdb_lz4_compression);
    rocksdb_options_set_recycle_log_file_num(options, 0);
    rocksdb_options_set_wal_compression(options, rocksdb_no_compression);
#ifdef HAVE_ROCKSDB_IDENTITY_OPTION
    rocksdb_options_set_write_identity_file(options, 1); /* wal_sync_mark.c reads it */
#endif
}

bool rocks_reads_table_format(uint32_t version)
{
    char *text = NULL;
    rocksdb_env_t *memory = rocksdb_create_mem_env();
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_format_version(table, (int)version);
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_options_set_env(options, memory);
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_t *db = rocksdb_open(options, "/probe", &text);
    if (db != NULL)
        rocksdb_close(db);
    rocksdb_free(text);
    rocksdb_block_based_options_destroy(table);
    rocksdb_options_destroy(options);
    rocksdb_env_destroy(memory);
    return db != NULL;
}

/* ---- sizes ---- */

uint64_t rocks_workspace(uint64_t disk_bytes)
{
    return min_u64(disk_bytes / 16, 2ull << 30);
}

static uint64_t workspace_at(const char *path)
{
    struct statvfs disk;
    char *copy = base_string(slice_str(path)); /* the database itself may not exist yet */
    bool known = statvfs(dirname(copy), &disk) == 0 && disk.f_blocks > 0;
    free(copy);
    uint64_t disk_bytes = known ? (uint64_t)disk.f_blocks * disk.f_frsize : UINT64_MAX;
    return max_u64(WORKSPACE_MIN, rocks_workspace(disk_bytes));
}

/* Larger memtables mean fewer compactions. But a flush must fit into the reserve of a full disk,
 * which is no larger than the database, and a small node should stay small. */
static uint64_t memtable_size(const struct rocks_sizes *sizes, uint64_t table_bytes)
{
    uint64_t bytes = MEMTABLE_MIN;
    while (2 * bytes <= table_bytes / MEMTABLE_DATABASE_SHARE)
        bytes *= 2;
    uint64_t all = cache_budget_split(&sizes->budget, UINT64_MAX).memtables_bytes;
    return min_u64(bytes, min_u64(all / 2, sizes->workspace / 16));
}

/* Pinned blocks come on top of the budget, or those of thousands of tables would fill the cache. */
static uint64_t block_cache_size(const struct rocks_sizes *sizes, uint64_t table_bytes)
{
    return cache_budget_split(&sizes->budget, table_bytes).block_bytes +
           min_u64(table_bytes / TABLE_BYTES_PER_PINNED_BYTE,
                   (uint64_t)sizes->budget.open_tables * PINNED_PER_TABLE_MAX);
}

static bool set_memtable_size(struct rocks *rocks, uint64_t bytes)
{
    char number[24], *text = NULL;
    snprintf(number, sizeof number, "%llu", (unsigned long long)bytes);
    for (size_t i = 0; i < ROCKS_FAMILIES && text == NULL; i++)
        rocksdb_set_options_cf(rocks->db, rocks->families[i], 1,
                               (const char *[]){"write_buffer_size"}, (const char *[]){number},
                               &text);
    rocksdb_options_set_write_buffer_size(rocks->options, bytes); /* for the next opening */
    bool is_set = text == NULL;
    rocksdb_free(text);
    return is_set;
}

/* Files that were created together have adjacent records, and are mostly read and deleted together.
 * An uncached block costs far more for the hand-off to a thread than for its size. But a corrupt
 * block loses all its rows, so an only copy keeps small blocks.
 * The size holds for new tables. In RocksDB 7, the other families share it. A failure is not
 * retried, because each attempt writes to the disk, and blocks of either size work. */
static void fit_block_size(struct rocks *rocks, uint64_t table_bytes)
{
    struct rocks_sizes *sizes = &rocks->sizes;
    bool is_large = atomic_load(&sizes->is_replicated) &&
                    (sizes->has_large_blocks || table_bytes >= LARGE_BLOCKS_DATABASE_MIN);
    char option[32], *text = NULL;
    if (is_large == sizes->has_large_blocks || atomic_load(&rocks->failed) ||
        rocks_read_begin(rocks) < 0)
        return;
    snprintf(option, sizeof option, "{block_size=%d}",
             is_large ? LARGE_BLOCK_SIZE : SMALL_BLOCK_SIZE);
    rocksdb_set_options_cf(rocks->db, rocks->families[TOYSTORE_RECORDS], 1,
                           (const char *[]){"block_based_table_factory"}, (const char *[]){option},
                           &text);
    rocks_read_end(rocks);
    rocksdb_free(text);
    sizes->has_large_blocks = is_large;
}

void rocks_resize(struct rocks *rocks, uint64_t table_bytes)
{
    struct rocks_sizes *sizes = &rocks->sizes;
    uint64_t memtable = memtable_size(sizes, table_bytes);
    rocksdb_cache_set_capacity(rocks->cache, block_cache_size(sizes, table_bytes));
    fit_block_size(rocks, table_bytes);
    /* A size that wavers around a step must not rewrite the OPTIONS file each time. */
    bool is_fitting = memtable <= sizes->memtable_bytes &&
                      sizes->memtable_bytes <= memtable_size(sizes, table_bytes + table_bytes / 4);
    if (is_fitting || atomic_load(&rocks->failed) || rocks_read_begin(rocks) < 0)
        return;
    if (set_memtable_size(rocks, memtable))
        sizes->memtable_bytes = memtable;
    rocks_read_end(rocks);
}

/* Sets the sizes of memtables, tables, levels and logs so that one compaction fits into the
 * workspace, the bytes that a full disk keeps free: a compaction writes its output before it
 * deletes its input. From 32 GiB of disk on, tables have RocksDB's default size. */
static void set_sizes(rocksdb_options_t *options, const struct rocks_sizes *sizes)
{
    uint64_t workspace = sizes->workspace, memtable = sizes->memtable_bytes;
    uint64_t memtables = cache_budget_split(&sizes->budget, UINT64_MAX).memtables_bytes;
    rocksdb_options_set_write_buffer_size(options, memtable);
    rocksdb_options_set_db_write_buffer_size(options, memtables);
    rocksdb_options_set_max_write_buffer_number(options, 4);
    rocksdb_options_set_arena_block_size(options, min_u64(ARENA_BLOCK_SIZE, memtable / 16));
    rocksdb_options_set_max_total_wal_size(options, min_u64(WAL_SIZE_MAX, workspace / 4));
    rocksdb_options_set_target_file_size_base(options, workspace / 32);
    rocksdb_options_set_max_bytes_for_level_base(options, min_u64(LEVEL_1_MAX, workspace / 8));
    rocksdb_options_set_max_open_files(options, (int)sizes->budget.open_tables);
    rocksdb_options_set_table_cache_numshardbits(options, TABLE_CACHE_SHARD_BITS);
    /* A compaction may exceed this limit by one table's overlap, which has the same limit. */
    rocksdb_options_set_max_compaction_bytes(options, workspace / 5);
    if (workspace >= SMALL_DISK_WORKSPACE)
        return;
    /* All tables of level 0 are compacted at once. */
    rocksdb_options_set_level0_file_num_compaction_trigger(options, 2);
    rocksdb_options_set_level0_slowdown_writes_trigger(options, 6);
    rocksdb_options_set_manifest_preallocation_size(options, workspace / 64);
}

/* ---- the merge operator: see record_delta.h ---- */

/* RocksDB's full merge callback: applies the deltas to `base` in order, and returns the new value.
 * Never fails, since RocksDB would stop all writes. If a repair has lost the base, the result is
 * empty, which reads as a damaged value and is fetched again from another replica. */
static char *merge_deltas(void *state, const char *key, size_t key_size, const char *base,
                          size_t base_size, const char *const *deltas, const size_t *delta_sizes,
                          int count, unsigned char *ret_success, size_t *ret_size)
{
    (void)state, (void)key, (void)key_size;
    struct buf value = {0};
    struct slice current = slice_of(base, base == NULL ? 0 : base_size);
    for (int i = 0; i < count && current.size > 0; i++) {
        struct buf next = {0};
        if (!record_delta_apply(&next, current, slice_of(deltas[i], delta_sizes[i])))
            next.size = 0;
        buf_free(&value);
        value = next;
        current = buf_slice(&value);
    }
    char *result = base_alloc(current.size + 1);
    if (current.size > 0)
        memcpy(result, current.data, current.size);
    *ret_size = current.size;
    *ret_success = 1;
    buf_free(&value);
    return result;
}

/* RocksDB's partial merge callback. Always declines, because deltas cannot be combined without
 * their base. */
static char *keep_deltas(void *state, const char *key, size_t key_size, const char *const *deltas,
                         const size_t *delta_sizes, int count, unsigned char *ret_success,
                         size_t *ret_size)
{
    (void)state, (void)key, (void)key_size, (void)deltas, (void)delta_sizes, (void)count;
    *ret_success = 0;
    *ret_size = 0;
    return NULL;
}

static void merge_destroy(void *state)
{
    (void)state;
}

static const char *merge_name(void *state)
{
    (void)state;
    return "toystore.record_delta";
}

/* ---- all together ---- */

static void set_table_options(struct rocks *rocks)
{
    rocksdb_block_based_options_set_block_cache(rocks->table, rocks->cache);
    rocksdb_block_based_options_set_block_size(rocks->table, SMALL_BLOCK_SIZE);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(rocks->table, 1);
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(rocks->table, 1);
    /* An index in one piece is as large as a shard of the cache, or larger: it would be read and
     * unpacked again for every record. In pieces those that are used stay. */
    rocksdb_block_based_options_set_index_type(
        rocks->table, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_partition_filters(rocks->table, 1);
    rocksdb_block_based_options_set_metadata_block_size(rocks->table, METADATA_BLOCK_SIZE);
    rocksdb_block_based_options_set_pin_top_level_index_and_filter(rocks->table, 1);
    rocksdb_block_based_options_set_filter_policy(rocks->table,
                                                  rocksdb_filterpolicy_create_bloom_full(10));
}

/* We delete no ranges. If an iterator of RocksDB 7.8 looks for such deletions, it ignores an error
 * at the start of a table, and skips the rest of that level: it omits keys, and shows older
 * versions. */
rocksdb_readoptions_t *rocks_read_options_new(void)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_ignore_range_deletions(options, 1);
    return options;
}

void rocks_options_make(struct rocks *rocks)
{
    rocksdb_options_t *options = rocks->options = rocksdb_options_create();
    struct rocks_sizes *sizes = &rocks->sizes;
    uint64_t table_bytes = database_bytes(rocks->path, ".sst");
    sizes->budget = cache_budget_of_process();
    sizes->workspace = workspace_at(rocks->path);
    sizes->memtable_bytes = memtable_size(sizes, table_bytes);
    rocks->cache = rocksdb_cache_create_lru(block_cache_size(sizes, table_bytes));
    rocks->table = rocksdb_block_based_options_create();
    pin_formats(options, rocks->table);
    set_table_options(rocks);
    rocksdb_options_set_block_based_table_factory(options, rocks->table);
    set_sizes(options, sizes);
    rocksdb_options_set_merge_operator(
        options, rocksdb_mergeoperator_create(NULL, merge_destroy, merge_deltas, keep_deltas, NULL,
                                              merge_name));
    rocksdb_options_set_paranoid_checks(options, 1);
    /* Most writes look for a row that does not exist yet. */
    rocksdb_options_set_memtable_whole_key_filtering(options, 1);
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(options,
                                                         1.0 / (double)MEMTABLE_FILTER_SHARE);
    rocksdb_set_perf_level(PERF_COUNTERS_OFF); /* for this thread, which normally runs the loop */
    rocksdb_options_set_wal_bytes_per_sync(options, WAL_BYTES_PER_SYNC);
    rocksdb_options_compaction_readahead_size(options, COMPACTION_READ_SIZE);
    rocksdb_options_set_max_manifest_file_size(options, MANIFEST_SIZE_MAX);
    rocksdb_options_set_keep_log_file_num(options, 2);
    /* Headers only: RocksDB aborts the process when it adds a line to its text log after a write
     * to it failed, as happens on a full disk. */
    rocksdb_options_set_info_log_level(options, 5);
    /* A log cut off at its end is what a power loss leaves. Whatever else is wrong in it is an
     * error: the caller must know before it goes on with less (ROCKS_SKIP_DAMAGE). */
    rocksdb_options_set_wal_recovery_mode(options,
                                          rocksdb_tolerate_corrupted_tail_records_recovery);
    rocks->read = rocks_read_options_new();
    rocks->write = rocksdb_writeoptions_create();
}

void rocks_options_free(struct rocks *rocks)
{
    rocksdb_writeoptions_destroy(rocks->write);
    rocksdb_readoptions_destroy(rocks->read);
    rocksdb_options_destroy(rocks->options);
    rocksdb_block_based_options_destroy(rocks->table);
    rocksdb_cache_destroy(rocks->cache);
}
