/* salvage: see salvage.h. A walk over a family ends at a damaged block. From there the next key
 * that can be read is looked for by seeking to ever higher keys, then walked back from to the
 * block's other side: what is lost is the block, and not what lies behind it. A walk merges all
 * levels, so newer copies of the keys in that block are lost with it.
 *
 * Enters from io/recovery/store_rocksdb_repair.c; leaves to io/store/rocks.c and io/recovery/database_files.c. */
#include "io/recovery/salvage.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/buf.h"
#include "io/recovery/database_files.h"
#include "io/recovery/log_mark.h"
#include "io/recovery/wal_repair.h"
#include "io/recovery/sst_repair.h"

#ifndef RENAME_EXCHANGE
#define RENAME_EXCHANGE (1 << 1)
#endif

enum {
    BATCH_SIZE = 1 << 20,
    TOKEN_KEY_AT = 1 + 16, /* in the value of a token: behind the store's tag and the digest */
};

struct copy {
    struct rocks *from, *to;
    size_t family;
    rocksdb_iterator_t *at;
    rocksdb_writebatch_t *batch;
    size_t batched;
    struct buf last; /* the highest key before a hole */
    int status;
};

static struct slice key_at(const struct copy *copy)
{
    size_t size;
    const char *key = rocksdb_iter_key(copy->at, &size);
    return slice_of(key, size);
}

static bool damaged_there(struct copy *copy)
{
    char *text = NULL;
    rocksdb_iter_get_error(copy->at, &text);
    rocksdb_free(text);
    return text != NULL;
}

/* ---- writing ---- */

static void flush(struct copy *copy)
{
    if (copy->status == 0)
        copy->status = rocks_commit(copy->to, copy->batch);
    rocksdb_writebatch_clear(copy->batch);
    copy->batched = 0;
}

static void put(struct copy *copy, struct slice key, const char *value, size_t size)
{
    rocksdb_writebatch_put_cf(copy->batch, copy->to->families[copy->family], (const char *)key.data,
                              key.size, value, size);
    copy->batched += key.size + size;
    if (copy->batched >= BATCH_SIZE)
        flush(copy);
}

static void put_this(struct copy *copy)
{
    size_t size;
    const char *value = rocksdb_iter_value(copy->at, &size);
    put(copy, key_at(copy), value, size);
}

/* ---- holes ---- */

static void remember_last(struct copy *copy)
{
    struct slice key = key_at(copy);
    copy->last.size = 0;
    buf_append(&copy->last, key.data, key.size);
}

/* The first key behind the hole that a seek finds: the bytes of `last` are raised from its end. */
static bool seek_beyond(struct copy *copy)
{
    struct slice last = buf_slice(&copy->last);
    struct buf probe = {0};
    bool found = false;
    for (size_t size = max_size(last.size, 1); size > 0 && !found; size--) {
        unsigned from = last.size > 0 ? last.data[size - 1] + 1u : 0;
        for (unsigned byte = from; byte < 256 && !found; byte++) {
            uint8_t end = (uint8_t)byte;
            probe.size = 0;
            buf_append(&probe, last.data, size - 1);
            buf_append(&probe, &end, 1);
            rocksdb_iter_seek(copy->at, (const char *)probe.blob->data, probe.size);
            found = rocksdb_iter_valid(copy->at);
        }
    }
    buf_free(&probe);
    return found;
}

/* Walks back to the hole, or to what was copied before it. */
static void copy_back(struct copy *copy)
{
    while (rocksdb_iter_valid(copy->at) &&
           slice_compare(key_at(copy), buf_slice(&copy->last)) > 0) {
        put_this(copy);
        rocksdb_iter_prev(copy->at);
    }
}

/* True: the walk can go on behind the hole. */
static bool cross_hole(struct copy *copy)
{
    if (!seek_beyond(copy)) {
        rocksdb_iter_seek_to_last(copy->at);
        copy_back(copy);
        return false;
    }
    struct slice key = key_at(copy);
    struct blob *behind = blob_copy(key);
    copy_back(copy);
    rocksdb_iter_seek(copy->at, (const char *)behind->data, behind->size);
    blob_unref(&behind);
    return rocksdb_iter_valid(copy->at);
}

/* A walk ends at a table that cannot be opened at all, while keys in other tables can still be read
 * by their names. The tokens tell them. */
static void copy_by_name(struct copy *copy)
{
    rocksdb_iterator_t *at = rocksdb_create_iterator_cf(copy->from->db, copy->from->read,
                                                        copy->from->families[TOYSTORE_TOKENS]);
    for (rocksdb_iter_seek_to_first(at); rocksdb_iter_valid(at); rocksdb_iter_next(at)) {
        size_t size;
        char *text = NULL;
        const char *token = rocksdb_iter_value(at, &size);
        if (size <= TOKEN_KEY_AT)
            continue;
        struct slice key = slice_of(token + TOKEN_KEY_AT, size - TOKEN_KEY_AT);
        char *value =
            rocksdb_get_cf(copy->from->db, copy->from->read, copy->from->families[copy->family],
                           (const char *)key.data, key.size, &size, &text);
        if (value != NULL)
            put(copy, key, value, size);
        rocksdb_free(value);
        rocksdb_free(text);
    }
    rocksdb_iter_destroy(at);
}

static void copy_family(struct copy *copy)
{
    bool more = true, holes = false;
    copy->at = rocksdb_create_iterator_cf(copy->from->db, copy->from->read,
                                          copy->from->families[copy->family]);
    copy->last.size = 0;
    rocksdb_iter_seek_to_first(copy->at);
    while (more && copy->status == 0) {
        for (; rocksdb_iter_valid(copy->at) && copy->status == 0; rocksdb_iter_next(copy->at)) {
            put_this(copy);
            remember_last(copy);
        }
        more = damaged_there(copy);
        holes = holes || more;
        more = more && cross_hole(copy);
    }
    if (holes && copy->family == TOYSTORE_RECORDS)
        copy_by_name(copy);
    flush(copy);
    rocksdb_iter_destroy(copy->at);
}

/* ---- from one database to another ---- */

static int copy_all(struct rocks *from, struct rocks *to)
{
    struct copy copy = {.from = from, .to = to, .batch = rocksdb_writebatch_create()};
    for (copy.family = 0; copy.family < ROCKS_FAMILIES; copy.family++)
        copy_family(&copy);
    rocksdb_writebatch_destroy(copy.batch);
    buf_free(&copy.last);
    return copy.status == 0 ? rocks_sync(to) : copy.status;
}

static int copy_readable(const char *path, const char *fresh, char *error, size_t error_size)
{
    struct rocks from, to;
    int status = rocks_open(&from, path, ROCKS_DAMAGED, error, error_size);
    if (status < 0)
        return status;
    status = rocks_open(&to, fresh, ROCKS_NEW, error, error_size);
    if (status == 0) {
        status = copy_all(&from, &to);
        rocks_close(&to);
    }
    rocks_close(&from);
    return status;
}

static int opens(const char *path, enum rocks_open how, char *error, size_t error_size)
{
    struct rocks rocks;
    int status = rocks_open(&rocks, path, how, error, error_size);
    if (status == 0)
        rocks_close(&rocks);
    return status;
}

/* ---- the steps of a repair ---- */

struct repair {
    const char *path;                    /* the damaged one: only read */
    char work[PATH_MAX], made[PATH_MAX]; /* its copy; what is made from that */
};

static int copy_files(struct repair *repair)
{
    int status = database_remove(repair->work);
    if (status == 0)
        status = database_remove(repair->made);
    if (status == 0)
        status = database_copy(repair->path, repair->work);
    return status == 0 ? sst_repair(repair->work) : status;
}

static int begin_anew(struct repair *repair)
{
    int status = copy_files(repair);
    return status == 0 ? wal_repair(repair->work) : status;
}

/* Returns true if the database opens with its whole log once CURRENT and the footers are restored. */
static bool repair_losslessly(struct repair *repair, char *error, size_t error_size)
{
    bool is_repaired = log_mark_proves(repair->path) && copy_files(repair) == 0 &&
                       database_repair_current(repair->work) == 0 &&
                       opens(repair->work, ROCKS_OLD, error, error_size) == 0 &&
                       rename(repair->work, repair->made) == 0;
    error[0] = '\0';
    return is_repaired;
}

/* The copy with another MANIFEST; then what can be read of it. */
static int rebuild(struct repair *repair, char *error, size_t error_size)
{
    bool lost[ROCKS_FAMILIES] = {false}, any = false;
    int status = begin_anew(repair);
    if (status == 0)
        status = rocks_repair(repair->work, lost, error, error_size);
    for (size_t i = 0; i < ROCKS_FAMILIES; i++)
        any = any || lost[i];
    if (status == 0 && any) {
        status = begin_anew(repair);
        if (status == 0)
            status = rocks_add_families(repair->work, lost, error, error_size);
        if (status == 0)
            status = rocks_repair(repair->work, lost, error, error_size);
    }
    return status == 0 ? copy_readable(repair->work, repair->made, error, error_size) : status;
}

/* Damage in the log alone needs no copy of the tables. */
static int mend(struct repair *repair, bool used, char *error, size_t error_size)
{
    int status = begin_anew(repair);
    if (status == 0)
        status = database_repair_current(repair->work);
    if (status == 0 && !used) {
        status = opens(repair->work, ROCKS_SKIP_DAMAGE, error, error_size);
        if (status == 0)
            return rename(repair->work, repair->made) < 0 ? -errno : 0;
    }
    if (status == 0 || status == -EUCLEAN)
        status = copy_readable(repair->work, repair->made, error, error_size);
    return status == -EUCLEAN ? rebuild(repair, error, error_size) : status;
}

/* One step: a crash leaves the old or the new one in place, whole. */
static int take_place(const char *made, const char *path, const char *old)
{
    /* musl has no renameat2(). */
    if (rename(made, old) < 0 ||
        syscall(SYS_renameat2, AT_FDCWD, old, AT_FDCWD, path, RENAME_EXCHANGE) < 0)
        return -errno;
    return 0;
}

int salvage(const char *path, const char *old, bool used, bool *ret_lossless, char *error,
            size_t error_size)
{
    struct repair repair = {.path = path};
    snprintf(repair.work, sizeof repair.work, "%s.work", path);
    snprintf(repair.made, sizeof repair.made, "%s.new", path);
    error[0] = '\0';
    *ret_lossless = !used && repair_losslessly(&repair, error, error_size);
    int status = *ret_lossless ? 0 : mend(&repair, used, error, error_size);
    if (status == 0)
        status = take_place(repair.made, path, old);
    database_remove(repair.work);
    database_remove(repair.made);
    log_mark_remove(repair.work);
    log_mark_remove(repair.made);
    if (status < 0 && error[0] == '\0')
        snprintf(error, error_size, "%s could not be copied: %s", path, strerror(-status));
    return status;
}
