/* store_rocksdb_repair: repairs a corrupt store so that it opens, and quarantines the original. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/recovery/quarantine.h"
#include "io/store/lock_file.h"
#include "io/recovery/wal_sync_mark.h"
#include "io/recovery/salvage_priv.h"
#include "io/store/store_rocksdb.h"

enum { BATCH_ROWS = 4096, FINDING_SIZE = PATH_MAX + 300 };

/* Adds to `batch` what follows from one row. Returns 0 or a negative errno. */
typedef int derive_fn(struct rocksdb_store *self, size_t family, struct slice key,
                      struct slice value, rocksdb_writebatch_t *batch);

/* Rebuilds the index of value files (ROCKS_FILES), which may have been lost, from a reference. */
static int derive_index_row(struct rocksdb_store *self, size_t family, struct slice key,
                            struct slice value, rocksdb_writebatch_t *batch)
{
    struct buf name = {0};
    if (value.size != 1 + VALUE_REFERENCE_SIZE || value.data[0] != TAG_FILE)
        return 0;
    rocksdb_file_key(&name, &(struct toystore_write){.space = (enum toystore_space)family,
                                                     .key = bytes_of(key)});
    rocksdb_writebatch_put_cf(batch, self->rocks.families[ROCKS_FILES],
                              (const char *)name.blob->data, name.size,
                              (const char *)value.data + 1, value.size - 1);
    buf_free(&name);
    return 0;
}

/* Recreates a lost reference from the index of value files. */
static int derive_reference(struct rocksdb_store *self, size_t family, struct slice key,
                            struct slice value, rocksdb_writebatch_t *batch)
{
    size_t size;
    char *text = NULL;
    uint8_t tagged[1 + VALUE_REFERENCE_SIZE] = {TAG_FILE};
    (void)family;
    if (key.size == 0 || key.data[0] >= TOYSTORE_SPACES || value.size != VALUE_REFERENCE_SIZE)
        return 0;
    rocksdb_column_family_handle_t *space = self->rocks.families[key.data[0]];
    char *stored = rocksdb_get_cf(self->rocks.db, self->rocks.read, space,
                                  (const char *)key.data + 1, key.size - 1, &size, &text);
    memcpy(tagged + 1, value.data, value.size);
    if (stored == NULL && text == NULL)
        rocksdb_writebatch_put_cf(batch, space, (const char *)key.data + 1, key.size - 1,
                                  (const char *)tagged, sizeof tagged);
    rocksdb_free(stored);
    return text == NULL ? 0 : rocks_error(&self->rocks, key.data[0], text);
}

/* How far the scans of reconcile_value_files() are. It is saved as a checkpoint. */
struct reconciling {
    uint64_t database; /* inode number of the database, since an administrator may replace it */
    uint64_t family, rows;
    struct bound cursor;
};

static int derive_family(struct rocksdb_store *self, struct reconciling *state,
                         const char *checkpoint, struct repair_progress *progress)
{
    struct range_walk walk;
    derive_fn *derive = state->family == ROCKS_FILES ? derive_reference : derive_index_row;
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    int status = 0;
    range_walk_begin(&walk, &self->rocks, &(struct key_range){.family = (uint8_t)state->family},
                     bound_slice(&state->cursor));
    for (; rocksdb_iter_valid(walk.at) && status == 0; rocksdb_iter_next(walk.at), state->rows++) {
        bool is_due = progress_is_due(progress, 1);
        status = derive(self, state->family, range_walk_key(&walk), range_walk_value(&walk), batch);
        if (status == 0 && (is_due || rocksdb_writebatch_count(batch) == BATCH_ROWS)) {
            status = rocks_commit_once(&self->rocks, batch, 0); /* reopening would free `walk` */
            rocksdb_writebatch_clear(batch);
        }
        if (status < 0 || !is_due || (status = rocks_sync(&self->rocks)) < 0)
            continue;
        state->cursor = bound_at_or_below(range_walk_key(&walk));
        checkpoint_save(checkpoint, state, sizeof *state);
        progress_report(progress, "searching for references to value files: %llu keys",
                        (unsigned long long)state->rows);
    }
    if (status == 0)
        status = rocksdb_iterator_status(self, state->family, walk.at);
    range_walk_end(&walk);
    if (status == 0)
        status = rocks_commit(&self->rocks, batch);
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

/* Reads the text of the repair marker, or "". */
static void read_marker(const char *path, char ret_text[FINDING_SIZE])
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, ret_text, FINDING_SIZE - 1);
    ret_text[size < 0 ? 0 : size] = '\0';
    if (fd >= 0)
        close(fd);
}

/* The marker holds the checkpoint. A finding of new damage overwrites its start, so the next repair
 * begins again. */
static int reconcile_value_files(struct rocksdb_store *self, struct reconciling *state,
                                 const char *mark, const char *aside,
                                 struct repair_progress *progress)
{
    static_assert(ROCKS_FILES == ROCKS_FAMILIES - 1, "the index is complete before it is read");
    int status = 0;
    for (; state->family < ROCKS_FAMILIES && status == 0; state->family++, state->cursor.size = 0)
        status = derive_family(self, state, mark, progress);
    if (status == 0)
        status = rocks_sync(&self->rocks);
    return status == 0 ? rocksdb_sweep_files(self, aside) : status;
}

/* Replaces the database, and moves the damaged one to a new quarantine, `ret_aside`. */
static int replace_database(const char *directory, const char *mark, char ret_aside[PATH_MAX],
                            bool *ret_lossless, struct repair_progress *progress, char *error,
                            size_t error_size)
{
    char path[PATH_MAX], old[PATH_MAX + 16], finding[FINDING_SIZE];
    struct salvage_request request = {path, old, .finding = finding, .progress = progress};
    snprintf(path, sizeof path, "%s/db", directory);
    read_marker(mark, finding);
    int status = create_marker(mark, &request.suspects_tables);
    if (status == 0 && quarantine_newest(directory, ret_aside))
        quarantine_discard(ret_aside); /* if an interrupted repair has left it empty */
    if (status == 0)
        status =
            quarantine_create(directory,
                              "The database as it was before a repair, and value files that no "
                              "record refers to. Remove this directory once you have checked that"
                              " no data is missing.",
                              ret_aside);
    if (status < 0)
        return status;
    snprintf(old, sizeof old, "%s/db", ret_aside);
    status = salvage(&request, ret_lossless, error, error_size);
    if (status < 0) {
        quarantine_discard(ret_aside);
        return status;
    }
    log_mark_remove(path); /* both marks describe the old log */
    snprintf(path, sizeof path, "%s/values" VALUES_MARK, directory);
    unlink(path);
    return 0;
}

static uint64_t database_inode(const char *directory)
{
    char path[PATH_MAX];
    struct stat st;
    snprintf(path, sizeof path, "%s/db", directory);
    return stat(path, &st) == 0 ? st.st_ino : 0;
}

/* Opens the database of a repair that was interrupted after it had replaced the damaged one. */
static bool resume(struct rocksdb_store *self, const char *directory, const char *mark,
                   struct reconciling *ret_state, char ret_aside[PATH_MAX])
{
    char error[300];
    return checkpoint_load(mark, ret_state, sizeof *ret_state) &&
           ret_state->database == database_inode(directory) &&
           quarantine_newest(directory, ret_aside) &&
           rocksdb_open_parts(self, directory, error, sizeof error) == 0;
}

static int repair_locked(const char *directory, struct repair_progress *progress, char *error,
                         size_t error_size)
{
    struct rocksdb_store self = {.lock_fd = -1};
    struct reconciling state;
    char mark[PATH_MAX], aside[PATH_MAX], done[PATH_MAX], complete[PATH_MAX];
    bool existed, lossless = false;
    snprintf(mark, sizeof mark, "%s/db" ROCKS_MARK, directory);
    snprintf(done, sizeof done, "%s/" ROCKS_REPAIRED, directory);
    snprintf(complete, sizeof complete, "%s/" ROCKS_LOSSLESS, directory);
    error[0] = '\0';
    /* The node may not have recorded yet what an earlier repair has skipped. */
    bool was_lossless = unlink(complete) == 0 || access(done, F_OK) != 0;
    int status = 0;
    if (!resume(&self, directory, mark, &state, aside)) {
        status = replace_database(directory, mark, aside, &lossless, progress, error, error_size);
        state = (struct reconciling){.database = database_inode(directory)};
        if (status == 0) {
            checkpoint_save(mark, &state, sizeof state);
            status = rocksdb_open_parts(&self, directory, error, error_size);
        }
    }
    if (status == 0) {
        status = reconcile_value_files(&self, &state, mark, aside, progress);
        rocksdb_close_parts(&self);
    }
    if (status == 0 && lossless && was_lossless)
        status = create_marker(complete, &existed);
    if (status == 0 && rename(mark, done) < 0)
        status = -errno;
    if (status < 0 && error[0] == '\0')
        snprintf(error, error_size, "%s could not be repaired: %s", directory, strerror(-status));
    return status;
}

int rocksdb_repair_with_progress(const char *directory, struct repair_progress *progress,
                                 char *error, size_t error_size)
{
    int lock_fd;
    int status = rocksdb_take_lock(directory, &lock_fd, error, error_size);
    if (status < 0)
        return status;
    status = rocksdb_check_formats(directory, error, error_size);
    if (status == 0)
        status = repair_locked(directory, progress, error, error_size);
    lock_file_release(&lock_fd);
    return status;
}

int rocksdb_store_repair(const char *directory, char *error, size_t error_size)
{
    return rocksdb_repair_with_progress(directory, &(struct repair_progress){0}, error, error_size);
}
