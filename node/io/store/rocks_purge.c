/* rocks_purge: removes overwritten and deleted values of chosen keys from a database's files.
 *
 * 1. Flush every column family, which makes the write-ahead logs obsolete.
 * 2. Compact the key ranges in which several tables overlap; a single table has only one value for
 *    each key. A range ends where any table ends, so that each step needs little free space. The
 *    cost is about one table per level for each key, and at most that of the whole family.
 * 3. Wait until RocksDB has deleted the obsolete files.
 *
 * The C API reports no result for a manual compaction, so steps 2 and 3 check the files. */
#include "io/store/rocks_purge.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "io/store/rocks_reserved_space.h"
#include "io/store/value_files.h"

enum {
    COMPACT_ATTEMPTS = 5,
    DELETE_POLL_MS = 20,
    DELETE_TIMEOUT_MS = 120000,
    /* How long obsolete files may remain while no flush or compaction runs. */
    DELETE_IDLE_MS = 3000,
    SPARE_BYTES = 1 << 20,          /* with less free space, no purge is tried */
    BOTTOMMOST_FORCE_OPTIMIZED = 3, /* rewrite the last level too, but each table only once */
};

struct key_range {
    struct slice first, last; /* inclusive bounds */
};

/* The live tables of one family that overlap a key range. */
struct overlap {
    size_t count;
    uint64_t bytes, oldest_table;
    uint64_t newest_anywhere; /* the highest table number in the whole database */
    int deepest_level;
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

static bool is_in_family(const rocksdb_livefiles_t *tables, int index, size_t family)
{
    return strcmp(rocksdb_livefiles_column_family_name(tables, index), rocks_family_name(family)) ==
           0;
}

static bool overlaps(const rocksdb_livefiles_t *tables, int index, size_t family,
                     struct key_range wanted)
{
    struct key_range range = table_range(tables, index);
    return is_in_family(tables, index, family) && slice_compare(range.last, wanted.first) >= 0 &&
           slice_compare(range.first, wanted.last) <= 0;
}

static struct overlap find_overlap(struct rocks *rocks, size_t family, struct key_range wanted)
{
    struct overlap found = {.oldest_table = UINT64_MAX, .deepest_level = -1};
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(rocks->db);
    for (int i = 0; i < rocksdb_livefiles_count(tables); i++) {
        found.newest_anywhere = max_u64(found.newest_anywhere, table_number(tables, i));
        if (!overlaps(tables, i, family, wanted))
            continue;
        found.count++;
        found.bytes += rocksdb_livefiles_size(tables, i);
        found.oldest_table = min_u64(found.oldest_table, table_number(tables, i));
        if (rocksdb_livefiles_level(tables, i) > found.deepest_level)
            found.deepest_level = rocksdb_livefiles_level(tables, i);
    }
    rocksdb_livefiles_destroy(tables);
    return found;
}

/* Returns a copy of the lowest key, at or after `from`, that is the last key of one of the family's
 * tables, or NULL if there is none. */
static struct blob *next_table_end(struct rocks *rocks, size_t family, struct slice from)
{
    struct slice end = {0};
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(rocks->db);
    for (int i = 0; i < rocksdb_livefiles_count(tables); i++) {
        struct slice last = table_range(tables, i).last;
        if (is_in_family(tables, i, family) && slice_compare(last, from) >= 0 &&
            (end.data == NULL || slice_compare(last, end) < 0))
            end = last;
    }
    struct blob *copy = end.data == NULL ? NULL : blob_copy(end);
    rocksdb_livefiles_destroy(tables);
    return copy;
}

static bool has_space(const struct rocks *rocks, uint64_t bytes)
{
    struct statvfs disk;
    return statvfs(rocks->path, &disk) == 0 &&
           (uint64_t)disk.f_bavail * disk.f_frsize >= bytes + SPARE_BYTES;
}

static void compact(struct rocks *rocks, size_t family, struct key_range range)
{
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
    rocksdb_compactoptions_set_bottommost_level_compaction(options, BOTTOMMOST_FORCE_OPTIMIZED);
    /* A null pointer would mean the start or the end of the family. */
    rocksdb_compact_range_cf_opt(
        rocks->db, rocks->families[family], options,
        range.first.size > 0 ? (const char *)range.first.data : "", range.first.size,
        range.last.size > 0 ? (const char *)range.last.data : "", range.last.size);
    rocksdb_compactoptions_destroy(options);
}

/* Compacts each table up to number `newest` that overlaps the range, by naming a key that the table
 * has. RocksDB skips a table that spans the range without having a key in it, which looks like a
 * failed compaction. */
static void compact_skipped(struct rocks *rocks, size_t family, struct key_range wanted,
                            uint64_t newest)
{
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(rocks->db);
    for (int i = 0; i < rocksdb_livefiles_count(tables); i++) {
        struct slice first = table_range(tables, i).first;
        if (table_number(tables, i) <= newest && overlaps(tables, i, family, wanted))
            compact(rocks, family, (struct key_range){first, first});
    }
    rocksdb_livefiles_destroy(tables);
}

/* Releases and retakes the database's read lock, so that a thread that waits to reopen the database
 * can proceed; it may be the event loop. Returns -ESHUTDOWN if the purge was cancelled, or -EBUSY
 * if the database is closed or has failed. */
static int yield_lock(struct rocks *rocks)
{
    pthread_rwlock_unlock(&rocks->lock);
    pthread_rwlock_rdlock(&rocks->lock);
    if (atomic_load(&rocks->purge_cancelled))
        return -ESHUTDOWN;
    return rocks->db == NULL || atomic_load(&rocks->failed) ? -EBUSY : 0;
}

/* Compacts the key range, and checks in the list of tables that no old value remains, retrying a
 * few times. Returns -ENOSPC or -EBUSY if that fails. Free space is not checked first: the output's
 * size is unknown, and tiny after a mass deletion, and a step normally fits into the workspace
 * (rocks_options.c). */
static int compact_and_verify(struct rocks *rocks, size_t family, struct key_range range)
{
    struct overlap before = find_overlap(rocks, family, range);
    uint64_t newest_before = before.newest_anywhere;
    if (before.count <= 1)
        return 0;
    for (int attempt = 0; attempt < COMPACT_ATTEMPTS; attempt++) {
        if (attempt > 0)
            compact_skipped(rocks, family, range, newest_before);
        compact(rocks, family, range);
        int status = yield_lock(rocks);
        if (status < 0)
            return status;
        struct overlap after = find_overlap(rocks, family, range);
        /* An automatic compaction may have moved an old value below the last level of ours. */
        if (after.count <= 1 ||
            (after.oldest_table > newest_before && after.deepest_level <= before.deepest_level))
            return 0;
        before = after;
    }
    /* After a failed compaction RocksDB starts no other until it is opened again. */
    atomic_store(&rocks->failed, true);
    return has_space(rocks, before.bytes) ? -EBUSY : -ENOSPC;
}

static int compact_keys(struct rocks *rocks, size_t family, struct slice *keys, size_t count)
{
    int status = 0;
    struct blob *end;
    qsort(keys, count, sizeof *keys, compare_keys);
    for (size_t at = 0;
         status == 0 && at < count && (end = next_table_end(rocks, family, keys[at]));) {
        struct key_range range = {.first = keys[at]};
        while (at < count && slice_compare(keys[at], blob_slice(end)) <= 0)
            range.last = keys[at++];
        blob_unref(&end);
        status = compact_and_verify(rocks, family, range);
    }
    return status;
}

static int compact_family(struct rocks *rocks, size_t family)
{
    int status = 0;
    struct buf from = {0};
    for (struct blob *end;
         status == 0 && (end = next_table_end(rocks, family, buf_slice(&from)));) {
        status = compact_and_verify(rocks, family,
                                    (struct key_range){buf_slice(&from), blob_slice(end)});
        from.size = 0;
        buf_append(&from, end->data, end->size);
        buf_append(&from, "", 1); /* the next possible key */
        blob_unref(&end);
    }
    buf_free(&from);
    return status;
}

static int flush_all(struct rocks *rocks)
{
    char *text = NULL;
    if (!has_space(rocks, 0))
        return -ENOSPC;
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

/* Adds to `numbers` the file numbers of the database's files whose names end in `suffix`. */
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

static void drop_live_tables(struct rocks *rocks, struct numbers *files)
{
    struct numbers live = {0};
    const rocksdb_livefiles_t *tables = rocksdb_livefiles(rocks->db);
    for (int i = 0; i < rocksdb_livefiles_count(tables); i++)
        numbers_add(&live, table_number(tables, i));
    rocksdb_livefiles_destroy(tables);
    if (live.count == 0)
        return;
    qsort(live.items, live.count, sizeof *live.items, numbers_compare);
    size_t kept = 0;
    for (size_t i = 0; i < files->count; i++)
        if (!bsearch(&files->items[i], live.items, live.count, sizeof *live.items, numbers_compare))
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

static bool is_idle(struct rocks *rocks)
{
    uint64_t compactions = 1, flushes = 1;
    rocksdb_property_int(rocks->db, "rocksdb.num-running-compactions", &compactions);
    rocksdb_property_int(rocks->db, "rocksdb.num-running-flushes", &flushes);
    return compactions == 0 && flushes == 0;
}

/* Makes RocksDB search its directory for obsolete files. Otherwise it deletes only those that it
 * tracks, and it does not track a log that was empty when the database was opened. */
static void delete_untracked(struct rocks *rocks)
{
    char *text = NULL;
    rocksdb_disable_file_deletions(rocks->db, &text);
    if (text == NULL) {
#ifdef HAVE_ROCKSDB_FORCED_DELETIONS /* RocksDB 9 has dropped this parameter */
        rocksdb_enable_file_deletions(rocks->db, 0, &text);
#else
        rocksdb_enable_file_deletions(rocks->db, &text);
#endif
    }
    rocksdb_free(text); /* the caller notices files that stay */
}

/* Polls until the files in `logs` and all obsolete tables are deleted; -EBUSY on a timeout. RocksDB
 * deletes obsolete files in the background, once no iterator uses them. A table that is not live
 * may also be the output of a running compaction, and then becomes live. */
static int wait_for_deletion(struct rocks *rocks, struct numbers *logs)
{
    const struct timespec pause = {.tv_nsec = DELETE_POLL_MS * 1000000L};
    struct numbers tables = {0};
    int status = list_files(rocks, ".sst", &tables);
    for (unsigned waited_ms = 0, idle_ms = 0; status == 0; waited_ms += DELETE_POLL_MS) {
        drop_live_tables(rocks, &tables);
        drop_deleted(rocks, ".sst", &tables);
        drop_deleted(rocks, ".log", logs);
        if (tables.count == 0 && logs->count == 0)
            break;
        idle_ms = is_idle(rocks) ? idle_ms + DELETE_POLL_MS : 0;
        if (idle_ms > 0)
            delete_untracked(rocks);
        /* The output of a failed compaction may stay until the database is opened again. */
        if (idle_ms >= DELETE_IDLE_MS)
            atomic_store(&rocks->failed, true);
        if (atomic_load(&rocks->purge_cancelled))
            status = -ESHUTDOWN;
        else if (atomic_load(&rocks->failed) || waited_ms >= DELETE_TIMEOUT_MS)
            status = -EBUSY; /* a failed database cannot be opened again while we hold its lock */
        else
            nanosleep(&pause, NULL);
    }
    numbers_free(&tables);
    return status;
}

static int purge(struct rocks *rocks, size_t family, struct slice *keys, size_t count)
{
    struct numbers logs = {0};
    int status = rocks_read_begin(rocks);
    if (status < 0)
        return status;
    status = list_files(rocks, ".log", &logs);
    if (status == 0)
        status = flush_all(rocks);
    if (status == 0)
        status =
            count > 0 ? compact_keys(rocks, family, keys, count) : compact_family(rocks, family);
    if (status == 0)
        status = wait_for_deletion(rocks, &logs);
    rocks_read_end(rocks);
    numbers_free(&logs);
    return status;
}

int rocks_purge(struct rocks *rocks, size_t family, struct slice *keys, size_t count)
{
    if (atomic_load(&rocks->purge_cancelled))
        return -ESHUTDOWN;
    int status = rocks_recover(rocks);
    if (status < 0)
        return status;
    if (!rocks_space_is_short(rocks))
        return purge(rocks, family, keys, count);
    for (enum reserve_loan loan = LOAN_HALF;; loan = LOAN_ALL) {
        rocks_space_borrow(rocks, loan);
        status = rocks_recover(rocks);
        if (status == 0)
            status = purge(rocks, family, keys, count);
        rocks_space_return(rocks);
        if (loan == LOAN_ALL || (status != -ENOSPC && status != -EBUSY))
            return status;
    }
}

int rocks_compact_range(struct rocks *rocks, size_t family, struct slice first, struct slice last)
{
    int status = rocks_read_begin(rocks);
    if (status < 0)
        return status;
    status = yield_lock(rocks);
    if (status == 0)
        compact(rocks, family, (struct key_range){first, last});
    rocks_read_end(rocks);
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
