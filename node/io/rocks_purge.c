/* rocks_purge: removes overwritten and deleted values of chosen keys from a database's files.
 *
 * 1. Flush every column family, which makes the write-ahead logs obsolete.
 * 2. Compact the tables that cover the keys. Keys that share a table are compacted together, so the
 *    cost is about one table per level for each key, and at most that of the whole family.
 * 3. Wait until RocksDB has deleted the obsolete files.
 *
 * The C API reports no result for a manual compaction, so steps 2 and 3 check the files. */
#include "io/rocks_purge.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "io/value_files.h"

enum {
    COMPACT_ATTEMPTS = 3,
    DELETE_POLL_MS = 20,
    DELETE_TIMEOUT_MS = 120000,
    SPARE_BYTES = 4 << 20,          /* left for the writes that go on meanwhile */
    BOTTOMMOST_FORCE_OPTIMIZED = 3, /* rewrite the last level too, but each table only once */
};

struct key_range {
    struct slice first, last; /* both included */
};

/* The live tables of one family that overlap a key range. */
struct overlap {
    uint64_t bytes, oldest_table; /* oldest_table is 0 if there is none */
    uint64_t newest_anywhere;     /* the highest table number in the whole database */
    int deepest_level;
    size_t keys_in_deepest; /* of the keys given, how many the deepest table reaches */
};

static int compare_keys(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static uint64_t table_number(const rocksdb_livefiles_t *tables, int index)
{
    const char *name = rocksdb_livefiles_name(tables, index); /* "/000123.sst" */
    return strtoull(name + (name[0] == '/'), NULL, 10);
}

static struct key_range table_range(const rocksdb_livefiles_t *tables, int index)
{
    struct key_range range;
    range.first.data =
        (const uint8_t *)rocksdb_livefiles_smallestkey(tables, index, &range.first.size);
    range.last.data =
        (const uint8_t *)rocksdb_livefiles_largestkey(tables, index, &range.last.size);
    return range;
}

static size_t keys_up_to(const struct slice *keys, size_t count, struct slice last)
{
    size_t taken = 0;
    while (taken < count && slice_compare(keys[taken], last) <= 0)
        taken++;
    return taken;
}

/* Looks at the range from keys[0] to keys[used - 1]; `keys` has `count` sorted entries. */
static struct overlap find_overlap(struct rocks *rocks, size_t family, const struct slice *keys,
                                   size_t used, size_t count)
{
    struct overlap found = {.deepest_level = -1};
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(rocks->db);
    for (int i = 0; i < rocksdb_livefiles_count(tables); i++) {
        struct key_range range = table_range(tables, i);
        uint64_t number = table_number(tables, i);
        found.newest_anywhere = max_u64(found.newest_anywhere, number);
        if (strcmp(rocksdb_livefiles_column_family_name(tables, i), rocks_family_name(family)) !=
                0 ||
            slice_compare(range.last, keys[0]) < 0 ||
            slice_compare(range.first, keys[used - 1]) > 0)
            continue;
        found.bytes += rocksdb_livefiles_size(tables, i);
        if (found.oldest_table == 0 || number < found.oldest_table)
            found.oldest_table = number;
        if (rocksdb_livefiles_level(tables, i) > found.deepest_level) {
            found.deepest_level = rocksdb_livefiles_level(tables, i);
            found.keys_in_deepest = keys_up_to(keys, count, range.last);
        }
    }
    rocksdb_livefiles_destroy(tables);
    return found;
}

/* A flush or compaction that fills the disk would make the database refuse all writes. */
static int check_space(const struct rocks *rocks, uint64_t bytes)
{
    struct statvfs disk;
    if (statvfs(rocks->path, &disk) < 0)
        return -EIO;
    return (uint64_t)disk.f_bavail * disk.f_frsize < bytes + SPARE_BYTES ? -ENOSPC : 0;
}

static void compact(struct rocks *rocks, size_t family, struct slice first, struct slice last)
{
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
    rocksdb_compactoptions_set_bottommost_level_compaction(options, BOTTOMMOST_FORCE_OPTIMIZED);
    /* A null pointer would mean the start or the end of the family. */
    rocksdb_compact_range_cf_opt(rocks->db, rocks->families[family], options,
                                 first.size > 0 ? (const char *)first.data : "", first.size,
                                 last.size > 0 ? (const char *)last.data : "", last.size);
    rocksdb_compactoptions_destroy(options);
}

/* Compacts the first keys, as many as share a table, and stores their number in *ret_used. */
static int compact_group(struct rocks *rocks, size_t family, const struct slice *keys, size_t count,
                         size_t *ret_used)
{
    struct overlap before = find_overlap(rocks, family, keys, 1, count);
    size_t used = *ret_used = before.keys_in_deepest > 0 ? before.keys_in_deepest : 1;
    if (before.oldest_table == 0)
        return 0;
    before = find_overlap(rocks, family, keys, used, count);
    uint64_t newest_before = before.newest_anywhere;
    for (int attempt = 0; attempt < COMPACT_ATTEMPTS; attempt++) {
        int status =
            atomic_load(&rocks->purge_cancelled) ? -ESHUTDOWN : check_space(rocks, before.bytes);
        if (status < 0)
            return status;
        compact(rocks, family, keys[0], keys[used - 1]);
        struct overlap after = find_overlap(rocks, family, keys, used, count);
        bool rewritten = after.oldest_table == 0 || after.oldest_table > newest_before;
        /* An automatic compaction may have moved an old value below the last level of ours. */
        if (rewritten && after.deepest_level <= before.deepest_level)
            return 0;
        before = after;
    }
    return -EBUSY;
}

static int flush_all(struct rocks *rocks)
{
    char *text = NULL;
    int status = check_space(rocks, 0);
    if (status < 0)
        return status;
    /* RocksDB starts a new log only if there is something to flush. The empty key is never used. */
    rocksdb_delete_cf(rocks->db, rocks->write, rocks->families[ROCKS_FILES], "", 0, &text);
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    for (size_t family = 0; family < ROCKS_FAMILIES && text == NULL; family++)
        rocksdb_flush_cf(rocks->db, options, rocks->families[family], &text);
    rocksdb_flushoptions_destroy(options);
    if (text == NULL)
        return 0;
    atomic_store(&rocks->failed, true);
    return rocks_error(rocks, ROCKS_FAMILIES, text);
}

/* Adds the numbers of the database's files whose names end in `suffix`. */
static int list_files(const struct rocks *rocks, const char *suffix, struct numbers *numbers)
{
    DIR *directory = opendir(rocks->path);
    if (directory == NULL)
        return -EIO;
    for (struct dirent *item; (item = readdir(directory)) != NULL;) {
        char *end;
        uint64_t number = strtoull(item->d_name, &end, 10);
        if (end != item->d_name && strcmp(end, suffix) == 0)
            numbers_add(numbers, number);
    }
    closedir(directory);
    return 0;
}

static int compare_numbers(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static void drop_live_tables(struct rocks *rocks, struct numbers *files)
{
    struct numbers live = {0};
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(rocks->db);
    for (int i = 0; i < rocksdb_livefiles_count(tables); i++)
        numbers_add(&live, table_number(tables, i));
    rocksdb_livefiles_destroy(tables);
    if (live.count == 0)
        return;
    qsort(live.items, live.count, sizeof *live.items, compare_numbers);
    size_t kept = 0;
    for (size_t i = 0; i < files->count; i++)
        if (!bsearch(&files->items[i], live.items, live.count, sizeof *live.items, compare_numbers))
            files->items[kept++] = files->items[i];
    files->count = kept;
    numbers_free(&live);
}

static void drop_deleted(const struct rocks *rocks, const char *suffix, struct numbers *files)
{
    size_t kept = 0;
    for (size_t i = 0; i < files->count; i++) {
        char path[PATH_MAX];
        snprintf(path, sizeof path, "%s/%06llu%s", rocks->path, (unsigned long long)files->items[i],
                 suffix);
        if (access(path, F_OK) == 0 || errno != ENOENT)
            files->items[kept++] = files->items[i];
    }
    files->count = kept;
}

/* RocksDB deletes obsolete files in the background, once no iterator uses them. A table that is
 * not live may also be the output of a running compaction, and then becomes live. */
static int wait_for_deletion(struct rocks *rocks, struct numbers *logs)
{
    const struct timespec pause = {.tv_nsec = DELETE_POLL_MS * 1000000L};
    struct numbers tables = {0};
    int status = list_files(rocks, ".sst", &tables);
    for (unsigned waited_ms = 0; status == 0; waited_ms += DELETE_POLL_MS) {
        drop_live_tables(rocks, &tables);
        drop_deleted(rocks, ".sst", &tables);
        drop_deleted(rocks, ".log", logs);
        if (tables.count == 0 && logs->count == 0)
            break;
        if (atomic_load(&rocks->purge_cancelled))
            status = -ESHUTDOWN;
        else if (atomic_load(&rocks->failed))
            status = -EIO; /* a writer waits for our lock, to open the database again */
        else if (waited_ms >= DELETE_TIMEOUT_MS)
            status = -EBUSY;
        else
            nanosleep(&pause, NULL);
    }
    numbers_free(&tables);
    return status;
}

int rocks_purge(struct rocks *rocks, size_t family, struct slice *keys, size_t count)
{
    struct numbers logs = {0};
    if (atomic_load(&rocks->purge_cancelled))
        return -ESHUTDOWN;
    int status = rocks_read_begin(rocks);
    if (status < 0)
        return status;
    if (count > 0)
        qsort(keys, count, sizeof *keys, compare_keys);
    status = list_files(rocks, ".log", &logs);
    if (status == 0)
        status = flush_all(rocks);
    for (size_t done = 0, used = 0; status == 0 && done < count; done += used)
        status = compact_group(rocks, family, keys + done, count - done, &used);
    if (status == 0)
        status = wait_for_deletion(rocks, &logs);
    rocks_read_end(rocks);
    numbers_free(&logs);
    return status;
}

void rocks_purge_cancel(struct rocks *rocks)
{
    atomic_store(&rocks->purge_cancelled, true);
    if (rocks_read_begin(rocks) < 0)
        return;
    rocksdb_disable_manual_compaction(rocks->db);
    rocks_read_end(rocks);
}
