/* rocks: opening, committing to and syncing one RocksDB database.
 *
 * Enters from io/store/store_rocksdb.c; leaves to RocksDB. */
#include "io/store/rocks.h"
#include "base/clock.h"
#include "io/recovery/database_files.h"
#include "io/recovery/wal_sync_mark.h"
#include "io/store/rocks_reserved_space.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

static const char *const family_names[ROCKS_FAMILIES] = {
    [TOYSTORE_RECORDS] = "records", [TOYSTORE_TOKENS] = "tokens", [TOYSTORE_LISTING] = "listing",
    [TOYSTORE_HINTS] = "hints",     [TOYSTORE_META] = "meta",     [ROCKS_FILES] = "default",
};

const char *rocks_family_name(size_t family)
{
    return family_names[family];
}

enum {
    PROBE_SIZE = 256 << 10,
    MEND_PAUSE_MS = 2000,     /* between attempts to open it again after an error */
    FULL_DISK_LEFT = 4 << 20, /* an error with less room than this is called a full disk */
};

/* The mark outlives the process, so that the next open repairs what this one found. */
static void found_damage(struct rocks *rocks, size_t family, const char *text)
{
    char path[PATH_MAX];
    if (atomic_fetch_or(&rocks->damaged, 1u << family) != 0)
        return;
    snprintf(path, sizeof path, "%s" ROCKS_MARK, rocks->path);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    if (write(fd, text, strlen(text)) >= 0)
        fsync(fd);
    close(fd);
}

void rocks_mended(struct rocks *rocks, size_t family)
{
    char path[PATH_MAX];
    unsigned family_bit = 1u << family;
    if (atomic_fetch_and(&rocks->damaged, ~family_bit) != family_bit)
        return; /* something else is damaged, too */
    snprintf(path, sizeof path, "%s" ROCKS_MARK, rocks->path);
    unlink(path);
}

bool rocks_is_marked(const char *directory)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/db" ROCKS_MARK, directory);
    return access(path, F_OK) == 0;
}

/* RocksDB calls it corruption when a MANIFEST record, whose checksum is right, has a field from a
 * later version. */
static bool is_newer_manifest(const char *text)
{
    return strstr(text, "VersionEdit") != NULL &&
           (strstr(text, "unknown tag") != NULL || strstr(text, "not supported") != NULL);
}

/* Copies the text to `error` (may be NULL) and frees it. */
static int status_of(const struct rocks *rocks, char *text, char *error, size_t error_size)
{
    int status = -EIO;
    struct statvfs disk;
    bool newer = is_newer_manifest(text);
    if (newer)
        status = -EPROTO;
    else if (strncmp(text, "Corruption", 10) == 0 || strstr(text, "Column family not found") != NULL)
        status = -EUCLEAN; /* a family that is not there has gone with a part of the MANIFEST */
    else if (strstr(text, "Column famil") != NULL)
        status = -EPROTO; /* families that this version does not know */
    else if (strstr(text, "No space left") != NULL)
        status = -ENOSPC;
    else if (statvfs(rocks->path, &disk) == 0 && disk.f_bavail * disk.f_frsize < FULL_DISK_LEFT)
        status = -ENOSPC;
    if (error != NULL)
        snprintf(error, error_size, "%s",
                 newer ? "db/MANIFEST has a later format" ROCKS_TOO_NEW : text);
    rocksdb_free(text);
    return status;
}

int rocks_error(struct rocks *rocks, size_t family, char *text)
{
    if (strncmp(text, "Corruption", 10) == 0)
        found_damage(rocks, family, text);
    return status_of(rocks, text, NULL, 0);
}

int rocks_read_error(struct rocks *rocks, size_t family, char *text)
{
    static const char incomplete[] = "Result incomplete", late[] = "Operation timed out";
    if (strncmp(text, incomplete, sizeof incomplete - 1) != 0 &&
        strncmp(text, late, sizeof late - 1) != 0)
        return rocks_error(rocks, family, text) == -EUCLEAN ? -EUCLEAN : -EIO;
    rocksdb_free(text);
    return -EWOULDBLOCK;
}

rocksdb_readoptions_t *rocks_cached_options_new(void)
{
    enum { BLOCK_CACHE_TIER = 1 };
    rocksdb_readoptions_t *options = rocks_read_options_new();
    rocksdb_readoptions_set_read_tier(options, BLOCK_CACHE_TIER);
    /* RocksDB 7 ignores the tier for the partitions of an index. It does check the deadline before
     * each read of a file, and only then, so one that has passed prevents those reads. */
    rocksdb_readoptions_set_deadline(options, 1);
    /* Without a size of its own, an iterator calls readahead(2) even for cached blocks. */
    rocksdb_readoptions_set_readahead_size(options, 1);
    return options;
}

static int open_db(struct rocks *rocks, char *error, size_t error_size)
{
    const rocksdb_options_t *options[ROCKS_FAMILIES];
    for (size_t i = 0; i < ROCKS_FAMILIES; i++)
        options[i] = rocks->options;
    char *text = NULL;
    rocks->db = rocksdb_open_column_families(rocks->options, rocks->path, ROCKS_FAMILIES,
                                             family_names, options, rocks->families, &text);
    return text == NULL ? 0 : status_of(rocks, text, error, error_size);
}

/* Reads the log into memory and writes nothing: it can be done on a disk without room. */
static int open_to_read(struct rocks *rocks)
{
    const rocksdb_options_t *options[ROCKS_FAMILIES];
    for (size_t i = 0; i < ROCKS_FAMILIES; i++)
        options[i] = rocks->options;
    char *text = NULL;
    rocks->db = rocksdb_open_for_read_only_column_families(rocks->options, rocks->path,
                                                           ROCKS_FAMILIES, family_names, options,
                                                           rocks->families, 0, &text);
    return text == NULL ? 0 : status_of(rocks, text, NULL, 0);
}

static void close_db(struct rocks *rocks)
{
    if (rocks->db == NULL)
        return;
    for (size_t i = 0; i < ROCKS_FAMILIES; i++)
        rocksdb_column_family_handle_destroy(rocks->families[i]);
    rocksdb_close(rocks->db);
    rocks->db = NULL;
}

static int find_families(struct rocks *rocks, bool ret_there[ROCKS_FAMILIES], char *error,
                         size_t error_size)
{
    char *text = NULL;
    size_t count = 0;
    char **names = rocksdb_list_column_families(rocks->options, rocks->path, &count, &text);
    if (text != NULL) {
        rocksdb_list_column_families_destroy(names, count); /* empty, and allocated */
        return status_of(rocks, text, error, error_size);
    }
    for (size_t i = 0; i < ROCKS_FAMILIES; i++) {
        ret_there[i] = false;
        for (size_t j = 0; j < count; j++)
            ret_there[i] = ret_there[i] || strcmp(names[j], family_names[i]) == 0;
    }
    rocksdb_list_column_families_destroy(names, count);
    return 0;
}

/* Asked before it is opened: an open that fails for want of a family has written tables already. */
static int check_families(struct rocks *rocks, char *error, size_t error_size)
{
    bool there[ROCKS_FAMILIES];
    int status = find_families(rocks, there, error, error_size);
    for (size_t i = 0; i < ROCKS_FAMILIES && status == 0; i++)
        if (!there[i])
            status = -EUCLEAN;
    if (status == -EUCLEAN)
        snprintf(error, error_size, "%s: a part of the MANIFEST is missing", rocks->path);
    return status;
}

int rocks_open(struct rocks *rocks, const char *path, enum rocks_open how, char *error,
               size_t error_size)
{
    *rocks = (struct rocks){.path = base_string(slice_str(path))};
    rocks_options_make(rocks);
    rocksdb_options_set_create_if_missing(rocks->options, how == ROCKS_NEW);
    rocksdb_options_set_create_missing_column_families(rocks->options, how == ROCKS_NEW);
    if (how == ROCKS_TORN)
        rocksdb_options_set_wal_recovery_mode(rocks->options, rocksdb_point_in_time_recovery);
    if (how == ROCKS_SKIP_DAMAGE || how == ROCKS_DAMAGED)
        rocksdb_options_set_wal_recovery_mode(rocks->options,
                                              rocksdb_skip_any_corrupted_records_recovery);
    if (how == ROCKS_DAMAGED) {
        rocksdb_options_set_paranoid_checks(rocks->options, 0);
        rocksdb_options_set_disable_auto_compactions(rocks->options, 1);
    }
    int status = how == ROCKS_NEW ? 0 : check_families(rocks, error, error_size);
    if (status == 0)
        status = open_db(rocks, error, error_size);
    /* A file that the database names and that is not there was lost. Later it may be the whole disk
     * that is away. */
    if (status == -EIO && strstr(error, "No such file") != NULL)
        status = -EUCLEAN;
    /* Opened again, it is there, or its disk is away: never an empty one in its place. */
    rocksdb_options_set_create_if_missing(rocks->options, 0);
    rocksdb_options_set_create_missing_column_families(rocks->options, 0);
    if (status < 0) {
        rocks_options_free(rocks);
        free(rocks->path);
        return status;
    }
    rocks->read_cached = rocks_cached_options_new();
    pthread_rwlock_init(&rocks->lock, NULL);
    pthread_mutex_init(&rocks->turnstile, NULL);
    log_sync_init(&rocks->logs);
    markers_init(&rocks->markers);
    return 0;
}

void rocks_close(struct rocks *rocks)
{
    close_db(rocks);
    rocksdb_readoptions_destroy(rocks->read_cached);
    pthread_rwlock_destroy(&rocks->lock);
    pthread_mutex_destroy(&rocks->turnstile);
    log_sync_free(&rocks->logs);
    markers_free(&rocks->markers);
    rocks_options_free(rocks);
    free(rocks->path);
}

static void lock_exclusively(struct rocks *rocks)
{
    pthread_mutex_lock(&rocks->turnstile);
    pthread_rwlock_wrlock(&rocks->lock);
    pthread_mutex_unlock(&rocks->turnstile);
}

/* After an error RocksDB takes no more writes until it is closed and opened again. To open it takes
 * room on the disk, for what the log holds; where that is missing, it can still be read. */
static int reopen(struct rocks *rocks)
{
    char error[200] = "";
    int status = 0;
    lock_exclusively(rocks);
    if (rocks->db == NULL || atomic_load(&rocks->failed)) { /* else another thread was first */
        atomic_fetch_add(&rocks->openings, 1);
        log_sync_reset(&rocks->logs);
        close_db(rocks);
        status = open_db(rocks, error, sizeof error);
        if (status == 0)
            atomic_store(&rocks->failed, false);
        else if (status == -EUCLEAN)
            atomic_fetch_or(&rocks->damaged, 1u << ROCKS_FAMILIES);
        else if (open_to_read(rocks) == 0)
            atomic_store(&rocks->failed, true); /* still takes no writes */
        atomic_store(&rocks->mend_status, status);
        atomic_store(&rocks->mend_at_ms, status == 0 ? 0 : monotonic_ms() + MEND_PAUSE_MS);
    }
    pthread_rwlock_unlock(&rocks->lock);
    return status;
}

int rocks_empty(struct rocks *rocks, size_t family)
{
    char *text = NULL;
    rocksdb_column_family_handle_t *fresh = NULL;
    lock_exclusively(rocks);
    atomic_fetch_add(&rocks->emptyings, 1);
    if (rocks->db != NULL)
        rocksdb_drop_column_family(rocks->db, rocks->families[family], &text);
    if (rocks->db != NULL && text == NULL)
        fresh =
            rocksdb_create_column_family(rocks->db, rocks->options, family_names[family], &text);
    if (fresh != NULL && text == NULL) {
        rocksdb_column_family_handle_destroy(rocks->families[family]);
        rocks->families[family] = fresh;
    }
    pthread_rwlock_unlock(&rocks->lock);
    return text != NULL ? status_of(rocks, text, NULL, 0) : fresh == NULL ? -EIO : 0;
}

int rocks_read_begin(struct rocks *rocks)
{
    /* RocksDB otherwise counts every key comparison in a thread-local variable, which takes a fifth
     * of a write. The setting is per thread too. */
    rocksdb_set_perf_level(rocksdb_disable);
    pthread_rwlock_rdlock(&rocks->lock);
    if (rocks->db != NULL)
        return 0;
    pthread_rwlock_unlock(&rocks->lock);
    if (monotonic_ms() < atomic_load(&rocks->mend_at_ms))
        return -EIO; /* an attempt for every read would occupy the event loop */
    reopen(rocks);   /* to write, or at least to read */
    pthread_rwlock_rdlock(&rocks->lock);
    if (rocks->db != NULL)
        return 0;
    pthread_rwlock_unlock(&rocks->lock);
    return -EIO;
}

void rocks_read_end(struct rocks *rocks)
{
    pthread_rwlock_unlock(&rocks->lock);
}

int rocks_read_begin_in_turn(struct rocks *rocks)
{
    pthread_mutex_lock(&rocks->turnstile);
    pthread_mutex_unlock(&rocks->turnstile);
    return rocks_read_begin(rocks);
}

unsigned rocks_epoch(struct rocks *rocks)
{
    return atomic_load(&rocks->openings) + atomic_load(&rocks->emptyings);
}

/* Does the disk take data, and keep it? Asked before the database is closed: as long as it is open
 * it can at least be read. */
static int probe_disk(const struct rocks *rocks)
{
    static const uint8_t data[PROBE_SIZE];
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s.probe", rocks->path);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;
    int status = 0;
    for (size_t size = 0; status == 0 && size < sizeof data;) {
        ssize_t written = write(fd, data + size, sizeof data - size);
        if (written < 0)
            status = -errno;
        else
            size += (size_t)written;
    }
    if (status == 0 && fsync(fd) < 0)
        status = -errno;
    close(fd);
    unlink(path);
    return status;
}

/* After a failed write RocksDB takes no more until it is closed and opened again. On a full disk,
 * the first attempt is made whatever the probe says: closing deletes the output of the compaction
 * that may have filled the disk. */
static int mend(struct rocks *rocks)
{
    if (monotonic_ms() < atomic_load(&rocks->mend_at_ms))
        return atomic_load(&rocks->mend_status); /* readers would wait for one more vain attempt */
    int status = -ENOSPC;
    bool is_first = atomic_load(&rocks->mend_status) == 0;
    for (enum reserve_loan loan = LOAN_HALF; loan <= LOAN_ALL; loan++) {
        rocks_space_borrow(rocks, loan);
        status = probe_disk(rocks);
        if (status == 0 || (status == -ENOSPC && is_first && loan == LOAN_ALL))
            status = reopen(rocks);
        rocks_space_return(rocks);
        if (status != -ENOSPC && status != -EDQUOT)
            break;
    }
    return status;
}

int rocks_commit(struct rocks *rocks, rocksdb_writebatch_t *batch)
{
    int status = 0;
    bool failed = atomic_load(&rocks->failed);
    for (int attempt = 0; attempt < 2; attempt++) {
        if (failed)
            status = mend(rocks);
        if (status < 0)
            break;
        if (rocks_read_begin(rocks) < 0)
            return -EIO;
        char *text = NULL;
        rocksdb_write(rocks->db, rocks->write, batch, &text);
        rocks_read_end(rocks);
        if (text == NULL)
            return 0;
        status = rocks_error(rocks, ROCKS_FAMILIES, text);
        atomic_store(&rocks->failed, failed = true);
        if (status == -EUCLEAN)
            return status;
    }
    if (status == -EUCLEAN)
        return status;
    return status == -ENOSPC || status == -EDQUOT ? -ENOSPC : -EIO;
}

int rocks_commit_once(struct rocks *rocks, rocksdb_writebatch_t *batch, unsigned openings)
{
    char *text = NULL;
    if (rocks_read_begin(rocks) < 0)
        return -EIO;
    bool unchanged = !atomic_load(&rocks->failed) && atomic_load(&rocks->openings) == openings;
    if (unchanged)
        rocksdb_write(rocks->db, rocks->write, batch, &text);
    rocks_read_end(rocks);
    if (text == NULL)
        return unchanged ? 0 : -EIO;
    atomic_store(&rocks->failed, true);
    return rocks_error(rocks, ROCKS_FAMILIES, text);
}

int rocks_recover(struct rocks *rocks)
{
    return atomic_load(&rocks->failed) ? mend(rocks) : 0;
}

uint64_t rocks_table_bytes(struct rocks *rocks)
{
    uint64_t total = 0, bytes;
    if (pthread_rwlock_tryrdlock(&rocks->lock) != 0)
        return 0;
    for (size_t i = 0; i < ROCKS_FAMILIES && rocks->db != NULL; i++)
        if (rocksdb_property_int_cf(rocks->db, rocks->families[i], "rocksdb.live-sst-files-size",
                                    &bytes) == 0)
            total += bytes;
    rocks_read_end(rocks);
    return total;
}

int rocks_sync(struct rocks *rocks)
{
    /* What a failed sync left unwritten, the next one would take for written. */
    int status = rocks_recover(rocks);
    if (status == 0)
        status = log_sync_run(&rocks->logs, rocks->path);
    if (status < 0)
        atomic_store(&rocks->failed, true); /* opening again writes what the log holds anew */
    return status;
}

/* A new database with a table for each of these families, in which the empty key is deleted. */
static int make_tables(const char *path, const bool wanted[ROCKS_FAMILIES], char *error,
                       size_t error_size)
{
    struct rocks rocks;
    int status = rocks_open(&rocks, path, ROCKS_NEW, error, error_size);
    if (status < 0)
        return status;
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    for (size_t i = 0; i < ROCKS_FAMILIES && status == 0; i++) {
        char *text = NULL;
        if (!wanted[i])
            continue;
        rocksdb_delete_cf(rocks.db, rocks.write, rocks.families[i], "", 0, &text);
        if (text == NULL)
            rocksdb_flush_cf(rocks.db, flush, rocks.families[i], &text);
        if (text != NULL)
            status = status_of(&rocks, text, error, error_size);
    }
    rocksdb_flushoptions_destroy(flush);
    rocks_close(&rocks);
    return status;
}

int rocks_repair(const char *path, bool ret_lost[ROCKS_FAMILIES], char *error, size_t error_size)
{
    struct rocks rocks = {.path = base_string(slice_str(path))};
    char *text = NULL;
    rocks_options_make(&rocks);
    rocksdb_repair_db(rocks.options, path, &text);
    int status = text == NULL ? 0 : status_of(&rocks, text, error, error_size);
    if (status == 0)
        status = find_families(&rocks, ret_lost, error, error_size);
    for (size_t i = 0; i < ROCKS_FAMILIES; i++)
        ret_lost[i] = !ret_lost[i];
    rocks_options_free(&rocks);
    free(rocks.path);
    return status;
}

int rocks_add_families(const char *path, const bool wanted[ROCKS_FAMILIES], char *error,
                       size_t error_size)
{
    char tables[PATH_MAX];
    snprintf(tables, sizeof tables, "%s.tables", path);
    int status = database_remove(tables);
    if (status == 0)
        status = make_tables(tables, wanted, error, error_size);
    if (status == 0)
        status = database_add_tables(tables, path);
    database_remove(tables);
    return status;
}
