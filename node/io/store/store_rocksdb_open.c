/* store_rocksdb_open: opens and closes the store on disk.
 *
 * After a crash, a start replays the log, checks the format of every table, and sweeps the value
 * files. A clean stop leaves a short log and a note (io/recovery/clean_stop.h) instead. */
#include <dirent.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/name_quoting.h"
#include "io/recovery/clean_stop.h"
#include "io/recovery/database_files.h"
#include "io/store/lock_file.h"
#include "io/recovery/wal_sync_mark.h"
#include "io/recovery/quarantine.h"
#include "io/recovery/wal_repair.h"
#include "io/store/rocks_reserved_space.h"
#include "io/store/store_rocksdb.h"
#include "io/recovery/sst_repair.h"

enum { REPLAY_AFTER_STOP_MAX = 4 << 20 }; /* bytes of log */

/* *ret_known: the file is there, so the database was once complete. */
static int check_format(const char *directory, bool *ret_known, char *error, size_t error_size)
{
    char path[PATH_MAX], text[64];
    snprintf(path, sizeof path, "%s/FORMAT", directory);
    FILE *file = fopen(path, "re");
    *ret_known = file != NULL;
    if (file == NULL && errno == ENOENT)
        return 0;
    if (file == NULL) {
        int status = -errno;
        snprintf(error, error_size, "%s: %s", path, strerror(errno));
        return status;
    }
    unsigned format = 0;
    if (fgets(text, sizeof text, file) != NULL)
        format = (unsigned)strtoul(text, NULL, 10);
    fclose(file);
    if (format > STORE_FORMAT)
        snprintf(error, error_size,
                 "%s was made by a newer toystore, in format %u; this one reads up to format "
                 "%d. Keep the directory, and install the newer version again",
                 directory, format, STORE_FORMAT);
    else if (format == 0)
        snprintf(error, error_size,
                 "%s is damaged; if no newer toystore has used this directory, recreate the "
                 "file: echo 1 >%s",
                 path, quote_shell(path));
    return format == 0 ? -EBADMSG : format > STORE_FORMAT ? -EPROTO : 0;
}

/* Written last: what is there without it is a first start that did not come to its end. */
static int write_format(const char *directory, char *error, size_t error_size)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/FORMAT", directory);
    FILE *file = fopen(path, "wxe");
    bool failed = file == NULL || fprintf(file, "%d\n", STORE_FORMAT) < 0;
    if (file != NULL) {
        failed = fflush(file) != 0 || fsync(fileno(file)) < 0 || failed;
        failed = fclose(file) != 0 || failed;
    }
    if (failed) {
        unlink(path);
        snprintf(error, error_size, "%s could not be written; check the disk and its free space",
                 path);
    }
    return failed ? -EIO : 0;
}

/* RocksDB takes a directory without CURRENT for a new one, and deletes what it finds there. */
static int check_database(const char *path, char *error, size_t error_size)
{
    char current[PATH_MAX + 16];
    snprintf(current, sizeof current, "%s/CURRENT", path);
    if (access(current, F_OK) == 0)
        return 0;
    if (errno != ENOENT) {
        int status = -errno;
        snprintf(error, error_size, "%s: %s", current, strerror(errno));
        return status;
    }
    bool any = database_has_data(path);
    snprintf(error, error_size,
             any ? "%s is missing"
                 : "%s is missing, and all of the database with it; bring it back, or move the "
                   "directory away (mv) to begin as a new member",
             current);
    return any ? -EUCLEAN : -ENODATA;
}

/* A first start ends before it has any data; so where there are some the store was complete. */
static bool was_complete(const char *directory)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/values", directory);
    bool any = false;
    DIR *values = opendir(path);
    for (struct dirent *item; values != NULL && !any && (item = readdir(values)) != NULL;)
        any = item->d_name[0] != '.';
    if (values != NULL)
        closedir(values);
    snprintf(path, sizeof path, "%s/packs", directory);
    any = any || access(path, F_OK) == 0;
    snprintf(path, sizeof path, "%s/db", directory);
    return any || database_has_data(path);
}

int rocksdb_sweep_files(struct rocksdb_store *self, const char *aside)
{
    struct numbers live = {0};
    static const char end = TOYSTORE_SPACES; /* ROCKSDB_BODY_INDEX follows */
    rocksdb_readoptions_t *read = rocks_read_options_new();
    rocksdb_readoptions_set_iterate_upper_bound(read, &end, 1);
    rocksdb_iterator_t *at =
        rocksdb_create_iterator_cf(self->rocks.db, read, self->rocks.families[ROCKS_FILES]);
    for (rocksdb_iter_seek_to_first(at); rocksdb_iter_valid(at); rocksdb_iter_next(at)) {
        size_t key_size, size;
        const char *key = rocksdb_iter_key(at, &key_size);
        const char *value = rocksdb_iter_value(at, &size);
        struct value_reference reference;
        if (key_size == 0 || (uint8_t)key[0] >= TOYSTORE_SPACES ||
            !value_reference_unpack(slice_of(value, size), &reference))
            continue;
        self->has_files[(uint8_t)key[0]] = true;
        numbers_add(&live, reference.number);
    }
    int status = rocksdb_iterator_status(self, ROCKS_FILES, at);
    rocksdb_iter_destroy(at);
    rocksdb_readoptions_destroy(read);
    if (live.count > 0)
        qsort(live.items, live.count, sizeof *live.items, numbers_compare);
    if (status == 0)
        status = value_files_sweep(&self->files, &live, aside);
    self->is_mark_due = live.count > 0;
    numbers_free(&live);
    return status;
}

void rocksdb_close_parts(struct rocksdb_store *self)
{
    rocks_close(&self->rocks);
    value_files_close(&self->files);
}

int rocksdb_check_formats(const char *directory, char *error, size_t error_size)
{
    char path[PATH_MAX];
    bool has_format;
    uint32_t table_format;
    snprintf(path, sizeof path, "%s/db", directory);
    int status = check_format(directory, &has_format, error, error_size);
    if (status == 0)
        status = sst_check_formats(path, &table_format, error, error_size);
    return status == 0 ? wal_check_formats(path, error, error_size) : status;
}

/* RocksDB opens most tables only when it needs them, so it would notice a later format too late. */
static int check_tables(struct rocksdb_store *self, const char *path, const struct clean_stop *stop,
                        char *error, size_t error_size)
{
    if (stop == NULL || (stop->table_format > TABLE_FORMAT &&
                         !rocks_reads_table_format((uint32_t)stop->table_format)))
        return sst_check_formats(path, &self->table_format, error, error_size);
    self->table_format = (uint32_t)stop->table_format;
    return 0;
}

/* `stop` is NULL unless the last stop was clean. */
static int open_parts(struct rocksdb_store *self, const char *directory,
                      const struct clean_stop *stop, char *error, size_t error_size)
{
    char path[PATH_MAX];
    bool has_format;
    int status = check_format(directory, &has_format, error, error_size);
    bool known = has_format || was_complete(directory);
    snprintf(path, sizeof path, "%s/db", directory);
    if (status == 0)
        status = check_tables(self, path, stop, error, error_size);
    if (status == 0 && known)
        status = check_database(path, error, error_size);
    if (status == 0 && known)
        status = log_mark_check(path, error, error_size);
    if (status < 0)
        return status;
    snprintf(path, sizeof path, "%s/values", directory);
    status = value_files_open(&self->files, path);
    if (status < 0) {
        snprintf(error, error_size, "%s: %s", path, strerror(-status));
        return status;
    }
    snprintf(path, sizeof path, "%s/db", directory);
    status = rocks_open(&self->rocks, path, known ? ROCKS_OLD : ROCKS_NEW, error, error_size);
    if (status == -EUCLEAN && rocksdb_check_formats(directory, error, error_size) < 0)
        status = -EPROTO;
    if (status == -EUCLEAN && log_mark_torn(path))
        status = rocks_open(&self->rocks, path, ROCKS_TORN, error, error_size);
    if (status < 0) {
        value_files_close(&self->files);
        return status;
    }
    if (!has_format)
        status = write_format(directory, error, error_size);
    if (status < 0)
        rocksdb_close_parts(self);
    return status;
}

int rocksdb_open_parts(struct rocksdb_store *self, const char *directory, char *error,
                       size_t error_size)
{
    return open_parts(self, directory, NULL, error, error_size);
}

static int check_mark(const char *directory, char *error, size_t error_size)
{
    if (!rocks_is_marked(directory))
        return 0;
    snprintf(error, error_size, "its database was found damaged while it was in use");
    return -EUCLEAN;
}

int rocksdb_take_lock(const char *directory, int *ret_fd, char *error, size_t error_size)
{
    char path[PATH_MAX];
    long holder = 0;
    snprintf(path, sizeof path, "%s/LOCK", directory);
    int status = lock_file_take(path, ret_fd, &holder);
    if (status == -EBUSY)
        snprintf(error, error_size, "%s is in use by process %ld", directory, holder);
    else if (status < 0)
        snprintf(error, error_size, "%s: %s", path, strerror(-status));
    return status;
}

/* Sets what the sweep would set, with one seek for each space. */
static int skip_sweep(struct rocksdb_store *self, const struct clean_stop *stop)
{
    int status = 0;
    self->files.next = stop->next_value_file;
    for (char space = 0; space < TOYSTORE_SPACES && status == 0; space++) {
        const char end = (char)(space + 1);
        rocksdb_readoptions_t *read = rocks_read_options_new();
        rocksdb_readoptions_set_iterate_upper_bound(read, &end, 1);
        rocksdb_iterator_t *at =
            rocksdb_create_iterator_cf(self->rocks.db, read, self->rocks.families[ROCKS_FILES]);
        rocksdb_iter_seek(at, &space, 1);
        if (rocksdb_iter_valid(at))
            self->is_mark_due = self->has_files[(size_t)space] = true;
        status = rocksdb_iterator_status(self, ROCKS_FILES, at);
        rocksdb_iter_destroy(at);
        rocksdb_readoptions_destroy(read);
    }
    return status;
}

/* Only a database that is known to be current has its unreferenced value files deleted, as the
 * leftovers of a crash. While a quarantine exists, the databases may be exchanged. */
static int sweep_at_start(struct rocksdb_store *self, const char *directory, bool is_foreign,
                          const struct clean_stop *stop)
{
    char aside[PATH_MAX];
    if (quarantine_newest(directory, aside))
        return rocksdb_sweep_files(self, aside);
    if (!is_foreign)
        return stop != NULL ? skip_sweep(self, stop) : rocksdb_sweep_files(self, NULL);
    int status = quarantine_create(directory,
                                   "Value files of a database that another one has replaced. Remove "
                                   "this directory once you have checked that no data is missing.",
                                   aside);
    if (status == 0) {
        status = rocksdb_sweep_files(self, aside);
        quarantine_discard(aside);
    }
    return status;
}

void rocksdb_set_replicated(struct toystore_store *store, bool is_replicated)
{
    atomic_store(&rocksdb_of(store)->rocks.sizes.is_replicated, is_replicated);
}

void rocksdb_store_resize(struct rocksdb_store *self)
{
    uint64_t table_bytes = rocks_table_bytes(&self->rocks);
    struct cache_sizes sizes = cache_budget_split(&self->rocks.sizes.budget, table_bytes);
    atomic_store(&self->cache.limit, sizes.record_bytes);
    if (table_bytes != 0) /* 0 may mean that the database is being reopened */
        rocks_resize(&self->rocks, table_bytes);
    rocks_space_fit(&self->rocks, table_bytes);
}

int rocksdb_store_open(const char *directory, char *error, size_t error_size,
                       struct toystore_store **ret_store)
{
    char database[PATH_MAX], values_mark[PATH_MAX];
    struct rocksdb_store *self = base_alloc(sizeof *self);
    self->store.ops = &store_rocksdb;
    record_cache_init(&self->cache, 0);
    int status = rocksdb_take_lock(directory, &self->lock_fd, error, error_size);
    if (status < 0)
        goto free_self;
    reserve_file_open(&self->reserve, directory);
    snprintf(database, sizeof database, "%s/db", directory);
    snprintf(values_mark, sizeof values_mark, "%s/values" VALUES_MARK, directory);
    bool is_foreign = !log_mark_restore(database, values_mark);
    struct clean_stop note;
    const struct clean_stop *stop = clean_stop_read(directory, &note) ? &note : NULL;
    status = check_mark(directory, error, error_size);
    if (status == 0)
        status = open_parts(self, directory, stop, error, error_size);
    if (status < 0)
        goto release_lock;
    status = sweep_at_start(self, directory, is_foreign, stop);
    if (status < 0) {
        snprintf(error, error_size, "%s/values: %s", directory, strerror(-status));
        goto close_parts;
    }
    if (is_foreign)
        unlink(values_mark);
    self->settled_files = self->files.next;
    self->rocks.reserve = &self->reserve;
    rocksdb_store_resize(self);
    *ret_store = &self->store;
    return 0;

close_parts:
    rocksdb_close_parts(self);
release_lock:
    reserve_file_close(&self->reserve);
    lock_file_release(&self->lock_fd);
free_self:
    free(self);
    return status;
}

/* Writes the memtables to tables, so that the next start need not replay the log. If that fails,
 * the log stays. */
static void shorten_log(struct rocks *rocks)
{
    char *text = NULL;
    struct statvfs disk;
    uint64_t log_bytes = database_bytes(rocks->path, ".log");
    if (log_bytes <= REPLAY_AFTER_STOP_MAX || statvfs(rocks->path, &disk) < 0 ||
        (uint64_t)disk.f_bavail * disk.f_frsize < 2 * log_bytes)
        return;
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    for (size_t i = 0; i < ROCKS_FAMILIES && text == NULL; i++) {
        /* A flush would otherwise wait for compactions while level 0 is crowded. */
        rocksdb_set_options_cf(rocks->db, rocks->families[i], 1,
                               (const char *[]){"disable_auto_compactions"},
                               (const char *[]){"true"}, &text);
        if (text == NULL)
            rocksdb_flush_cf(rocks->db, flush, rocks->families[i], &text);
    }
    rocksdb_flushoptions_destroy(flush);
    rocksdb_free(text);
}

void rocksdb_store_close(struct toystore_store *store)
{
    struct rocksdb_store *self = rocksdb_of(store);
    char directory[PATH_MAX];
    snprintf(directory, sizeof directory, "%s", self->rocks.path);
    bool is_sound = rocksdb_store_sync(store) == 0 && self->rocks.db != NULL &&
                    atomic_load(&self->rocks.damaged) == 0;
    /* A disk that has failed meanwhile may have kept value files that were to be removed. */
    bool is_clean = is_sound && atomic_load(&self->rocks.openings) == 0 &&
                    self->settled_files == self->files.next;
    struct clean_stop note = {self->files.next, self->table_format};
    if (is_sound)
        shorten_log(&self->rocks);
    rocksdb_close_parts(self);
    if (is_clean)
        clean_stop_write(dirname(directory), &note);
    reserve_file_close(&self->reserve);
    lock_file_release(&self->lock_fd);
    record_cache_clear(&self->cache);
    fetch_table_free(&self->fetches);
    garbage_clear(&self->garbage);
    if (self->batch != NULL)
        rocksdb_writebatch_destroy(self->batch);
    free(self);
}
