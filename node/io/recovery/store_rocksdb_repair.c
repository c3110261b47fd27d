/* store_rocksdb_repair: repairs a corrupt store so that it opens, and quarantines the original. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "io/recovery/quarantine.h"
#include "io/store/lock_file.h"
#include "io/recovery/log_mark.h"
#include "io/recovery/salvage.h"
#include "io/store/store_rocksdb.h"

/* Rebuilds the index of value files (ROCKS_FILES), which may have been lost, from the references in
 * one space. */
static int rebuild_file_index(struct rocksdb_store *self, enum toystore_space space)
{
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    rocksdb_iterator_t *at =
        rocksdb_create_iterator_cf(self->rocks.db, self->rocks.read, self->rocks.families[space]);
    struct buf name = {0};
    for (rocksdb_iter_seek_to_first(at); rocksdb_iter_valid(at); rocksdb_iter_next(at)) {
        struct toystore_write write = {.space = space};
        size_t size;
        write.key.data = rocksdb_iter_key(at, &write.key.size);
        const char *value = rocksdb_iter_value(at, &size);
        if (size != 1 + VALUE_REFERENCE_SIZE || value[0] != TAG_FILE)
            continue;
        rocksdb_file_key(&name, &write);
        rocksdb_writebatch_put_cf(batch, self->rocks.families[ROCKS_FILES],
                                  (const char *)name.blob->data, name.size, value + 1, size - 1);
    }
    int status = rocksdb_iterator_status(self, space, at);
    if (status == 0)
        status = rocks_commit(&self->rocks, batch);
    buf_free(&name);
    rocksdb_iter_destroy(at);
    rocksdb_writebatch_destroy(batch);
    return status;
}

static bool has_value(struct rocksdb_store *self, size_t space, struct slice key)
{
    size_t size;
    char *text = NULL;
    char *value = rocksdb_get_cf(self->rocks.db, self->rocks.read, self->rocks.families[space],
                                 (const char *)key.data, key.size, &size, &text);
    rocksdb_free(text);
    rocksdb_free(value);
    return value != NULL;
}

/* Recreates lost references from the index of value files. */
static int rebuild_references(struct rocksdb_store *self)
{
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    rocksdb_iterator_t *at = rocksdb_create_iterator_cf(self->rocks.db, self->rocks.read,
                                                        self->rocks.families[ROCKS_FILES]);
    for (rocksdb_iter_seek_to_first(at); rocksdb_iter_valid(at); rocksdb_iter_next(at)) {
        size_t size, key_size;
        uint8_t tagged[1 + VALUE_REFERENCE_SIZE] = {TAG_FILE};
        const uint8_t *key = (const uint8_t *)rocksdb_iter_key(at, &key_size);
        const char *value = rocksdb_iter_value(at, &size);
        if (key_size == 0 || key[0] >= TOYSTORE_SPACES || size != VALUE_REFERENCE_SIZE ||
            has_value(self, key[0], slice_of(key + 1, key_size - 1)))
            continue;
        memcpy(tagged + 1, value, size);
        rocksdb_writebatch_put_cf(batch, self->rocks.families[key[0]], (const char *)key + 1,
                                  key_size - 1, (const char *)tagged, sizeof tagged);
    }
    int status = rocksdb_iterator_status(self, ROCKS_FILES, at);
    if (status == 0)
        status = rocks_commit(&self->rocks, batch);
    rocksdb_iter_destroy(at);
    rocksdb_writebatch_destroy(batch);
    return status;
}

/* Creates the repair marker; *ret_existed is true if it was already there. While it exists, a start
 * repairs the store again, and does not sweep value files. */
static int create_marker(const char *path, bool *ret_existed)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    *ret_existed = fd < 0 && errno == EEXIST;
    if (fd < 0)
        return *ret_existed ? 0 : -errno;
    int status = fsync(fd) < 0 ? -errno : 0;
    close(fd);
    return status;
}

static int reconcile_value_files(struct rocksdb_store *self, const char *aside)
{
    int status = 0;
    for (size_t space = 0; space < TOYSTORE_SPACES && status == 0; space++)
        status = rebuild_file_index(self, (enum toystore_space)space);
    if (status == 0)
        status = rebuild_references(self);
    if (status == 0)
        status = rocks_sync(&self->rocks);
    return status == 0 ? rocksdb_sweep_files(self, aside) : status;
}

static int repair_locked(const char *directory, char *error, size_t error_size)
{
    struct rocksdb_store self = {.lock_fd = -1};
    char mark[PATH_MAX], path[PATH_MAX], aside[PATH_MAX], old[PATH_MAX + 16], done[PATH_MAX];
    char complete[PATH_MAX];
    bool resumed, lossless = false;
    snprintf(mark, sizeof mark, "%s/db" ROCKS_MARK, directory);
    snprintf(done, sizeof done, "%s/" ROCKS_REPAIRED, directory);
    snprintf(path, sizeof path, "%s/db", directory);
    snprintf(complete, sizeof complete, "%s/" ROCKS_LOSSLESS, directory);
    error[0] = '\0';
    /* The node may not have recorded yet what an earlier repair has skipped. */
    bool was_lossless = unlink(complete) == 0 || access(done, F_OK) != 0;
    int status = create_marker(mark, &resumed);
    if (status == 0)
        status =
            quarantine_create(directory,
                              "The database as it was before a repair, and value files that no "
                              "record refers to. Remove this directory once you have checked that"
                              " no data is missing.",
                              aside);
    if (status == 0) {
        snprintf(old, sizeof old, "%s/db", aside);
        status = salvage(path, old, resumed, &lossless, error, error_size);
        if (status < 0)
            quarantine_discard(aside);
    }
    if (status == 0) { /* both marks describe the old log */
        log_mark_remove(path);
        snprintf(path, sizeof path, "%s/values" VALUES_MARK, directory);
        unlink(path);
    }
    if (status == 0)
        status = rocksdb_open_parts(&self, directory, error, error_size);
    if (status == 0) {
        status = reconcile_value_files(&self, aside);
        rocksdb_close_parts(&self);
    }
    if (status == 0 && lossless && was_lossless)
        status = create_marker(complete, &resumed);
    if (status == 0 && rename(mark, done) < 0)
        status = -errno;
    if (status < 0 && error[0] == '\0')
        snprintf(error, error_size, "%s could not be repaired: %s", directory, strerror(-status));
    return status;
}

int rocksdb_store_repair(const char *directory, char *error, size_t error_size)
{
    int lock_fd;
    int status = rocksdb_take_lock(directory, &lock_fd, error, error_size);
    if (status < 0)
        return status;
    status = rocksdb_check_formats(directory, error, error_size);
    if (status == 0)
        status = repair_locked(directory, error, error_size);
    lock_file_release(&lock_fd);
    return status;
}
