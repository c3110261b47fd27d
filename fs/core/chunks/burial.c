/* burial: the cleanup after an unlink. Drops from a file record the names that no longer refer to
 * it (chunks/hard_links.c has the rules). If none is left, deletes the record, and then its chunks
 * (chunks/reclaim.c). For a name in a link bucket, all of this happens to the bucket, and if the
 * bucket is deleted, to the record, of which the bucket is a name.
 *
 * A mount runs one cleanup per file, and names that are removed meanwhile join it. If they are
 * many, further removals wait. Otherwise, removing all names of a file would keep changing its
 * record before a cleanup can, and every stat would read all the names in doubt.
 *
 * The usual case, the unlink of a closed file's only name, starts in BATCH, which makes the
 * tombstones of many files durable together (chunks/unlink_sync_batch.h). It then checks the name,
 * and deletes the record that the unlink has read. That record may be out of date, but the delete
 * is conditional. After a conflict the cleanup reads it again and waits for no batch, or a writer
 * on another mount would win every time.
 *
 * A cleanup that fails leaves its names in the notes of the process
 * (store/pending_file_cleanups.h). */
#include "fs/core/chunks/deleted_open_file_record.h"
#include "fs/core/chunks/hard_link_overflow.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/chunks/record_chunk_refs.h"
#include "fs/core/chunks/segments.h"
#include "fs/core/store/directory_delegation.h"
#include "fs/core/store/pending_file_cleanups.h"

#include <stdlib.h>

enum {
    UNLINK_TRIES = 10,
    UNLINK_WAIT_MS = 15000,
    UNLINK_STEP_MS = 1000,
    UNLINK_JOIN_MS = 1000, /* a cleanup that takes longer may be waiting for a hung disk */
    UNLINK_GONE_MAX = 16,  /* removed names at which the next removal waits for the cleanup */
    UNLINK_BEHIND = 4096   /* unfinished cleanups at which all removals are delayed */
};

#define STATE(name) UNLINK_##name
#define TO(name)    (1u << UNLINK_##name)
#define UNLINK_STATES(S)                                                                           \
    S(NEW, NULL, TO(READ) | TO(BATCH))                                                             \
    S(BATCH, unlink_batch, TO(CHECK) | TO(END))                                                    \
    S(READ, unlink_read, TO(CHECK) | TO(END))                                                      \
    S(CHECK, unlink_check, TO(WAIT) | TO(SYNC) | TO(RECOUNT))                                      \
    S(WAIT, unlink_wait, TO(READ))                                                                 \
    S(SYNC, unlink_sync, TO(PUT) | TO(LOAD) | TO(END))                                             \
    S(PUT, unlink_put, TO(RECOUNT) | TO(READ) | TO(END))                                           \
    S(RECOUNT, unlink_recount, TO(END))                                                            \
    S(LOAD, unlink_load, TO(DELETE) | TO(END))                                                     \
    S(DELETE, unlink_delete, TO(READ) | TO(END))                                                   \
    S(END, unlink_end, TO(READ))
enum { UNLINK_STATES(OPERATION_ENUM) };

struct unlink {
    struct fs *fs;
    uint8_t state;
    int error;
    struct file_key key; /* of the record or bucket */
    struct links_version version;
    struct name_reader reader;
    struct slice *gone; /* owned: the removed names; an empty one stands for any name */
    size_t gone_count;
    size_t gone_before; /* those removed before the record was read; later ones need another read */
    uint64_t read_ns;   /* when that read began */
    struct toystore_op batched; /* the tombstone for BATCH; none once the record is read again */
    struct waitq held;          /* removals that wait for this cleanup */
    bool is_recheck;            /* no name was removed; see links_recheck() */
    bool quiet;                 /* no mount is adding or removing a name; see links_quiet() */
    bool is_undecided;          /* a name could not be read, or the record could not be deleted */
    size_t sure;                /* names that were not in doubt when the record was read */
    unsigned tries, waited_ms;
    struct piece_list pieces; /* of the record that is to be deleted */
    links_count_fn *done;     /* NULL once it has been called */
    void *arg;
};

static void unlink_batch(struct unlink *), unlink_read(struct unlink *),
    unlink_check(struct unlink *), unlink_wait(struct unlink *), unlink_sync(struct unlink *),
    unlink_put(struct unlink *), unlink_recount(struct unlink *), unlink_load(struct unlink *),
    unlink_delete(struct unlink *), unlink_end(struct unlink *);

static bool unlink_invariant(const struct unlink *op)
{
    if (op->gone_before > op->gone_count || op->reader.pending > 0)
        return false;
    if (!op_none(&op->batched) && op->version.names.count + op->version.names.forgotten != 1)
        return false;
    switch (op->state) {
    case UNLINK_READ:
        return op->tries < UNLINK_TRIES;
    case UNLINK_PUT:
        return op->done == NULL && op->version.names.count > 0;
    case UNLINK_LOAD:
    case UNLINK_DELETE:
        return op->done == NULL && op->version.names.count == 0;
    default:
        return true;
    }
}

static void unlink_trace(const struct unlink *op, const char *type, const char *from,
                         const char *to)
{
    fs_trace(op->fs, file_key_slice(&op->key), type, from, to);
}

STATE_MACHINE(unlink, UNLINK_STATES, unlink_invariant, unlink_trace)

static void unlink_finish(struct unlink *op, int error)
{
    op->error = error;
    unlink_move(op, UNLINK_END);
}

/* Starts again, because the record was changed meanwhile. */
static void unlink_retry(struct unlink *op)
{
    if (++op->tries < UNLINK_TRIES)
        unlink_move(op, UNLINK_READ);
    else
        unlink_finish(op, -ETIMEDOUT);
}

static void report_count(struct unlink *op, int error, size_t count)
{
    links_count_fn *done = op->done;
    op->done = NULL;
    if (done)
        done(op->arg, error, (unsigned)count);
}

static size_t sure_count(const struct unlink *op)
{
    size_t count = 0;
    for (size_t i = 0; i < op->version.names.count; i++)
        count += op->version.names.items[i].sure;
    return count;
}

/* Cleans up the file record after the deletion of one of its buckets. */
static void bucket_gone(const struct unlink *op)
{
    struct toystore_op file = links_file(&op->version.file);
    links_settle(op->fs, &file, file_key_slice(&op->key), NULL, NULL);
}

/* ---- the removed names ---- */

static void add_gone(struct unlink *op, struct slice key)
{
    op->gone = base_realloc(op->gone, (op->gone_count + 1) * sizeof *op->gone);
    op->gone[op->gone_count++] = slice_of(base_string(key), key.size);
}

static bool has_gone(const struct unlink *op, struct slice key)
{
    for (size_t i = 0; i < op->gone_before; i++)
        if (op->gone[i].size == 0 || slice_equal(op->gone[i], key))
            return true;
    return false;
}

/* Forgets the first `count` removed names. */
static void drop_gone(struct unlink *op, size_t count)
{
    for (size_t i = 0; i < count; i++)
        slice_free(op->gone[i]);
    op->gone_count -= count;
    op->gone_before = 0;
    for (size_t i = 0; i < op->gone_count; i++)
        op->gone[i] = op->gone[i + count];
}

/* Passes the removed names that belong to buckets on to those buckets. Returns true if that leaves
 * nothing to do. */
static bool pass_to_buckets(struct unlink *op)
{
    const struct links_version *version = &op->version;
    size_t kept = 0, before = op->gone_before;
    for (size_t i = 0; i < op->gone_count; i++) {
        struct toystore_op bucket;
        struct slice key = op->gone[i];
        if (i < before && link_buckets_own_name(op->fs, version, key, false) &&
            link_buckets_find(blob_slice(version->value), &version->file, key, &bucket)) {
            links_settle(op->fs, &bucket, key, NULL, NULL);
            leftovers_end_name(op->fs, &version->file, key, true);
            slice_free(key);
            op->gone_before--;
        } else {
            op->gone[kept++] = key;
        }
    }
    op->gone_count = kept;
    return before > 0 && op->gone_before == 0 && op->done == NULL;
}

/* ---- BATCH ---- */

static void unlink_on_batch_synced(void *arg, int error)
{
    if (error == 0)
        unlink_move(arg, UNLINK_CHECK);
    else
        unlink_finish(arg, error);
}

/* The name is read after this SYNC, because a power cut may undo the removal while the batch waits,
 * and a SYNC cannot always detect that (protocol/exclusive-put.md#durable-puts). A delegation may
 * end meanwhile without having published the tombstone, so its holder syncs whichever version the
 * replicas have. */
static void unlink_batch(struct unlink *op)
{
    struct file_name name = {.key = op->gone[0]};
    if (!fs_delegates(op->fs))
        name.shown = op->batched;
    name_sync_batched(op->fs, &name, unlink_on_batch_synced, op);
}

/* ---- READ, CHECK and WAIT: which names still refer to the file? ---- */

bool links_quiet(struct fs *fs, const struct toystore_version *version)
{
    return fs_wall_ns(fs) / 1000 - (int64_t)version->time_us > LINKS_QUIET_MS * 1000ll;
}

static void unlink_on_record_read(void *arg, const struct toystore_result *result)
{
    struct unlink *op = arg;
    int error = links_take(&op->version, result);
    op->quiet = error == 0 && links_quiet(op->fs, &result->versions[0]);
    op->sure = error == 0 ? sure_count(op) : 0;
    if (error == -ENOENT && is_bucket(&op->version.file))
        bucket_gone(op); /* the mount that deleted it may have died before doing this */
    if (error < 0 || (op->is_recheck && !op->quiet) || pass_to_buckets(op))
        unlink_finish(op, error == -ENOENT ? 0 : error);
    else
        unlink_move(op, UNLINK_CHECK);
}

static void unlink_read(struct unlink *op)
{
    op->gone_before = op->gone_count;
    op->read_ns = fs_now_ns(op->fs);
    op->is_undecided = false;
    op->batched = (struct toystore_op){0};
    links_get(op->fs, &op->version.file, 1, unlink_on_record_read, op);
}

/* Returns true if the last of several names gets a grace period. Another mount may have removed a
 * name to put another file there; if it finds that file gone, it restores the name. An unmount does
 * not wait, and for a bucket the file record does. */
static bool must_wait(const struct unlink *op)
{
    const struct file_names *names = &op->version.names;
    bool several =
        names->count > 1 || (names->count == 1 && file_name_is_bucket(names->items->key));
    return !is_bucket(&op->version.file) && file_names_count(names) == 0 && several && !op->quiet &&
           !reclaim_is_hurried(op->fs) && op->waited_ms < UNLINK_WAIT_MS;
}

/* Applies what was read to the list of names. Returns true if the list has changed. */
static bool reconcile_names(struct unlink *op)
{
    struct file_names *names = &op->version.names;
    bool changed = file_names_reconcile(names, slice_of(NULL, 0), op->quiet);
    size_t forgotten = names->forgotten;
    for (size_t i = 0; i < op->gone_before; i++) {
        changed = file_names_reconcile(names, op->gone[i], op->quiet) || changed;
        forgotten += names->forgotten;
    }
    names->forgotten = forgotten;
    return changed;
}

static void unlink_on_names_read(struct name_reader *reader)
{
    struct unlink *op = container_of(reader, struct unlink, reader);
    for (size_t i = 0; i < op->version.names.count; i++)
        op->is_undecided = op->is_undecided || op->version.names.items[i].found == NAME_UNKNOWN;
    report_count(op, 0, file_names_links(&op->version.names));
    if (must_wait(op))
        unlink_move(op, UNLINK_WAIT);
    else if (reconcile_names(op) || op->version.names.count == 0)
        unlink_move(op, UNLINK_SYNC);
    else
        unlink_move(op, UNLINK_RECOUNT);
}

static void unlink_check(struct unlink *op)
{
    const struct file_names *names = &op->version.names;
    for (size_t i = 0; i < names->count; i++)
        if (has_gone(op, names->items[i].key))
            names->items[i].found = NAME_DOUBTED;
    op->reader = (struct name_reader){.fs = op->fs,
                                      .version = &op->version,
                                      .strict = 1,
                                      .checks_buckets = !op->is_recheck,
                                      .done = unlink_on_names_read};
    name_reader_run(&op->reader);
}

static void unlink_on_timer(void *arg)
{
    struct unlink *op = arg;
    op->waited_ms += UNLINK_STEP_MS;
    unlink_move(op, UNLINK_READ);
}

static void unlink_wait(struct unlink *op)
{
    op->fs->face.after(op->fs->face.arg, UNLINK_STEP_MS, unlink_on_timer, op);
}

/* ---- SYNC, PUT and RECOUNT: the record drops names ---- */

static void unlink_on_synced(void *arg, int error)
{
    struct unlink *op = arg;
    if (error == 0)
        unlink_move(op, op->version.names.count > 0 ? UNLINK_PUT : UNLINK_LOAD);
    else
        unlink_finish(op, error);
}

static void unlink_sync(struct unlink *op)
{
    const struct file_names *names = &op->version.names;
    const struct file_name *dropped = names->items + names->count;
    bool is_batched = !op_none(&op->batched);
    if (names->forgotten == 0 || (is_batched && op_equal(&dropped->shown, &op->batched)))
        unlink_on_synced(op, 0);
    else if (is_batched && !fs_delegates(op->fs)) /* the name has been used again */
        name_sync_batched(op->fs, dropped, unlink_on_synced, op);
    else
        name_sync_now(op->fs, dropped, names->forgotten, unlink_on_synced, op);
}

static void unlink_on_put(void *arg, const struct toystore_result *result)
{
    struct unlink *op = arg;
    if (result->status == TOYSTORE_CONFLICT) {
        unlink_retry(op);
    } else if (result->status == TOYSTORE_OK) {
        links_put_done(op->fs, &op->version, &result->op);
        unlink_move(op, UNLINK_RECOUNT);
    } else {
        unlink_finish(op, error_of(result));
    }
}

static void unlink_put(struct unlink *op)
{
    links_put(op->fs, &op->version, unlink_on_put, op);
}

static void unlink_on_recounted(void *arg, int error, const struct links_record *record)
{
    (void)error; /* the next stat of the file checks again */
    (void)record;
    unlink_finish(arg, 0);
}

/* Corrects the file record's count of a bucket's names. A path-based RPC removes a name without
 * changing that count first. */
static void unlink_recount(struct unlink *op)
{
    const struct toystore_op *list = &op->version.file;
    size_t count = sure_count(op);
    if (is_bucket(list) && op->quiet)
        links_set_bucket_count(op->fs, list, count, unlink_on_recounted, op);
    else if (is_bucket(list) && count != op->sure)
        links_adjust_bucket_count(op->fs, &(struct seen){.file = links_file(list)}, list,
                                  (int)count - (int)op->sure, false, unlink_on_recounted, op);
    else
        unlink_finish(op, 0);
}

/* ---- LOAD and DELETE: no name is left ---- */

/* A file that has lost an extent page must be removable too. A repair then finds its chunks, but
 * only once members can be asked for open files; until then the record stays. */
static void unlink_on_loaded(void *arg, int error)
{
    struct unlink *op = arg;
    if (error == -EBADMSG || (error < 0 && !fs_allows(op->fs, PROTOCOL_IN_USE)))
        unlink_finish(op, error == -EBADMSG ? -EIO : error);
    else
        unlink_move(op, UNLINK_DELETE);
}

static void unlink_load(struct unlink *op)
{
    const struct links_version *version = &op->version;
    op->pieces.count = 0;
    record_list_pieces(op->fs, &version->file, blob_slice(version->value), &op->pieces,
                       unlink_on_loaded, op);
}

/* Passes the pieces on after the record's delete has ended with `result`. If the record may have
 * been deleted, the next attempt cannot find them. */
static void release_pieces(const struct unlink *op, const struct toystore_result *result)
{
    static const struct extent_map nothing;
    const struct toystore_attributes *attributes = &op->version.attributes;
    struct replaced_record replaced = {
        .old = op->version.op,
        .gone = &op->pieces,
        .map = &nothing,
        .bytes = attributes->size - min_u64(attributes->size, attributes->rdev), /* its holes */
        .key = op->gone_count > 0 ? op->gone[0] : slice_of(NULL, 0)};
    bool is_deleted = result->status == TOYSTORE_OK && !result->sloppy;
    if (!fs_delegates(op->fs)) /* a delegation may never publish the tombstone */
        replaced.tombstone = result->op;
    if (is_deleted) {
        reclaim_replaced(op->fs, &op->version.file, &replaced);
        last_version_save(op->fs, &op->version);
    }
    for (size_t i = 0; !is_deleted && i < op->pieces.count; i++)
        leftovers_note_piece(op->fs, &op->version.file, op->pieces.items[i]);
}

static void unlink_on_deleted(void *arg, const struct toystore_result *result)
{
    struct unlink *op = arg;
    if (result->status == TOYSTORE_CONFLICT) {
        unlink_retry(op);
        return;
    }
    bool deleted = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    if (deleted)
        op->fs->deleted(op->fs, &op->version.file);
    if (deleted && is_bucket(&op->version.file)) {
        bucket_gone(op);
    } else if (result->status != TOYSTORE_NOT_FOUND) {
        release_pieces(op, result);
    }
    op->is_undecided = !deleted;
    unlink_finish(op, 0);
}

static void unlink_delete(struct unlink *op)
{
    fs_delete(op->fs, file_key_slice(&op->key), &op->version.op, unlink_on_deleted, op);
}

/* ---- END ---- */

static bool is_behind(const struct reclaim_throttle *throttle)
{
    return throttle->added - throttle->removed >= UNLINK_BEHIND;
}

static void unlink_free(struct unlink *op)
{
    struct chunks *chunks = op->fs->chunks;
    if (map_get(&chunks->settling, file_key_slice(&op->key)) == op)
        map_remove(&chunks->settling, file_key_slice(&op->key));
    chunks->link_cleanups--;
    chunks->cleanup_throttle.removed++;
    reclaim_throttle_release(&chunks->cleanup_throttle, !is_behind(&chunks->cleanup_throttle));
    drop_gone(op, op->gone_count);
    piece_list_free(&op->pieces);
    links_version_free(&op->version);
    free(op->gone);
    free(op);
}

static void unlink_end(struct unlink *op)
{
    struct fs *fs = op->fs;
    struct waitq held = {0};
    waitq_move(&held, &op->held);
    report_count(op, op->error, 0);
    for (size_t i = 0; i < op->gone_before; i++)
        leftovers_end_name(fs, &op->version.file, op->gone[i], op->error == 0 && !op->is_undecided);
    if (op->error == 0)
        drop_gone(op, op->gone_before);
    if (op->gone_count > op->gone_before) {
        op->tries = op->waited_ms = 0;
        unlink_move(op, UNLINK_READ);
    } else {
        unlink_free(op);
    }
    waitq_wake(&held, 0);
    reclaim_run(fs);
}

/* ---- entry points ---- */

static struct unlink *unlink_new(struct fs *fs, const struct toystore_op *file,
                                 links_count_fn *done, void *arg)
{
    struct unlink *op = base_alloc(sizeof *op);
    *op = (struct unlink){.fs = fs, .version = {.file = *file}, .done = done, .arg = arg};
    file_record_key(&op->key, file);
    fs->chunks->link_cleanups++;
    fs->chunks->cleanup_throttle.added++;
    return op;
}

/* Returns the file's running cleanup if removed names may join it, or NULL. */
static struct unlink *find_joinable(struct fs *fs, const struct toystore_op *file)
{
    struct file_key record;
    file_record_key(&record, file);
    struct unlink *op = map_get(&fs->chunks->settling, file_key_slice(&record));
    bool stuck = op && fs_now_ns(fs) - op->read_ns > UNLINK_JOIN_MS * 1000000ull;
    return stuck ? NULL : op;
}

bool links_hold(struct fs *fs, const struct toystore_op *file, waitq_fn *go, void *arg)
{
    struct unlink *op = find_joinable(fs, file);
    if (op == NULL || op->gone_count < UNLINK_GONE_MAX || op->waited_ms > 0)
        return false;
    waitq_add(&op->held, go, arg);
    return true;
}

bool links_delay(struct fs *fs, void (*resume)(void *arg), void *arg)
{
    struct reclaim_throttle *throttle = &fs->chunks->cleanup_throttle;
    bool delays = is_behind(throttle) && !reclaim_is_coming_to_rest(fs);
    if (delays)
        reclaim_throttle_wait(throttle, resume, arg);
    else
        reclaim_throttle_pass(throttle);
    return delays;
}

void links_settle(struct fs *fs, const struct toystore_op *file, struct slice key,
                  links_count_fn *done, void *arg)
{
    struct unlink *op = done ? NULL : find_joinable(fs, file);
    if (done == NULL)
        leftovers_note_name(fs, file, key);
    if (op) {
        add_gone(op, key);
        return;
    }
    op = unlink_new(fs, file, done, arg);
    add_gone(op, key);
    if (done == NULL)
        map_put(&fs->chunks->settling, file_key_slice(&op->key), op);
    unlink_move(op, UNLINK_READ);
}

void links_settle_unlink(struct fs *fs, const struct toystore_op *file, struct slice key,
                         struct toystore_op tombstone, struct links_version *read)
{
    /* The publications of an open file wait for the outcome (NAME_DELETE_PENDING). */
    if (read->value == NULL || op_none(&tombstone) || fs->shows(fs, file, UINT64_MAX) ||
        find_joinable(fs, file)) {
        links_settle(fs, file, key, NULL, NULL);
        return;
    }
    struct unlink *op = unlink_new(fs, file, NULL, NULL);
    leftovers_note_name(fs, file, key);
    add_gone(op, key);
    map_put(&fs->chunks->settling, file_key_slice(&op->key), op);
    op->version = *read;
    *read = (struct links_version){0};
    op->batched = tombstone;
    op->gone_before = op->gone_count;
    op->read_ns = fs_now_ns(fs);
    op->quiet = links_quiet(fs, &(struct toystore_version){.time_us = op->version.time_us});
    unlink_move(op, UNLINK_BATCH);
}

void links_recheck(struct fs *fs, const struct toystore_op *file)
{
    struct unlink *op = unlink_new(fs, file, NULL, NULL);
    op->is_recheck = true;
    unlink_move(op, UNLINK_READ);
}

void links_check(struct fs *fs, const struct toystore_op *bucket)
{
    struct file_key key;
    file_record_key(&key, bucket);
    if (find_joinable(fs, bucket) == NULL) /* its own key is none of its names */
        links_settle(fs, bucket, file_key_slice(&key), NULL, NULL);
}

void links_check_key(struct fs *fs, const struct toystore_op *file, struct slice bucket_key)
{
    struct toystore_op bucket = *file;
    uint64_t number = 0;
    if (!file_name_is_bucket(bucket_key))
        return;
    for (unsigned i = 0; i < 2; i++) {
        uint8_t digit = bucket_key.data[strlen(FILE_BUCKETS) + 2 * sizeof file->session + i];
        number = number << 4 | (uint64_t)(digit < 'a' ? digit - '0' : digit - 'a' + 10);
    }
    bucket.sequence |= number << BUCKET_SHIFT;
    links_check(fs, &bucket);
}

void reclaim_file(struct fs *fs, const struct toystore_op *file)
{
    links_settle(fs, file, slice_of(NULL, 0), NULL, NULL);
}
