/* rocks_options: the options that a database is opened with: file formats, sizes, the merge
 * operator. */
#include <libgen.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#include "base/record_delta.h"
#include "io/store/rocks.h"
#include "io/recovery/sst_repair.h"

enum {
    BLOCK_CACHE_SIZE = 12 << 20,
    METADATA_BLOCK_SIZE = 4 << 10,
    MEMTABLES_SIZE = 16 << 20, /* of all families together; an idle node stays small */
    MEMTABLE_SIZE = 4 << 20,
    ARENA_BLOCK_SIZE = 256 << 10,
    WAL_SIZE_MAX = 64 << 20, /* seldom written families hold no more log than this */
    WAL_BYTES_PER_SYNC = 1 << 20,
    COMPACTION_READ_SIZE = 256 << 10, /* else each block is read by itself */
    OPEN_FILES_MAX = 512,
    CHECKSUM_XXH3 = 4,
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
    rocksdb_options_set_write_identity_file(options, 1); /* log_mark.c reads it */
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

/* Sets the sizes of memtables, tables, levels and logs so that one compaction fits into
 * `workspace`, the bytes that a full disk keeps free: a compaction writes its output before it
 * deletes its input. From 32 GiB of disk on, tables and levels have RocksDB's default sizes. */
static void set_sizes(rocksdb_options_t *options, uint64_t workspace)
{
    uint64_t memtable = min_u64(MEMTABLE_SIZE, workspace / 16);
    rocksdb_options_set_write_buffer_size(options, memtable);
    rocksdb_options_set_db_write_buffer_size(options, MEMTABLES_SIZE);
    rocksdb_options_set_max_write_buffer_number(options, 4);
    rocksdb_options_set_arena_block_size(options, min_u64(ARENA_BLOCK_SIZE, memtable / 16));
    rocksdb_options_set_max_total_wal_size(options, min_u64(WAL_SIZE_MAX, workspace / 4));
    rocksdb_options_set_target_file_size_base(options, workspace / 32);
    rocksdb_options_set_max_bytes_for_level_base(options, workspace / 8);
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

void rocks_options_make(struct rocks *rocks)
{
    rocksdb_options_t *options = rocks->options = rocksdb_options_create();
    rocks->cache = rocksdb_cache_create_lru(BLOCK_CACHE_SIZE);
    rocks->table = rocksdb_block_based_options_create();
    pin_formats(options, rocks->table);
    set_table_options(rocks);
    rocksdb_options_set_block_based_table_factory(options, rocks->table);
    set_sizes(options, workspace_at(rocks->path));
    rocksdb_options_set_merge_operator(
        options, rocksdb_mergeoperator_create(NULL, merge_destroy, merge_deltas, keep_deltas, NULL,
                                              merge_name));
    rocksdb_options_set_paranoid_checks(options, 1);
    rocksdb_options_set_wal_bytes_per_sync(options, WAL_BYTES_PER_SYNC);
    rocksdb_options_compaction_readahead_size(options, COMPACTION_READ_SIZE);
    rocksdb_options_set_max_open_files(options, OPEN_FILES_MAX);
    rocksdb_options_set_keep_log_file_num(options, 2);
    /* Headers only: RocksDB aborts the process when it adds a line to its text log after a write
     * to it failed, as happens on a full disk. */
    rocksdb_options_set_info_log_level(options, 5);
    /* A log cut off at its end is what a power loss leaves. Whatever else is wrong in it is an
     * error: the caller must know before it goes on with less (ROCKS_SKIP_DAMAGE). */
    rocksdb_options_set_wal_recovery_mode(options,
                                          rocksdb_tolerate_corrupted_tail_records_recovery);
    rocks->read = rocksdb_readoptions_create();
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
