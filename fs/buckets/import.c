/* Imports the versions of an S3 object into a bucket; see import.h. */
#include "buckets/import_priv.h"

#include "vfs/trusted_expiry_clock.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

enum {
    NS_PER_S = 1000000000,
    /* Each send rewrites the key's list, and another writer waits only 3 s for its end. */
    QUEUED_VERSIONS_MAX = 1024,
    QUEUED_BYTES_MAX = 16 << 20
};

static struct slice id_bytes(const struct version_id *id)
{
    return slice_of(id->bytes, sizeof id->bytes);
}

void import_fail(struct import *import, const char *key, const struct version_id *id,
                 const char *text)
{
    import->outcome->failures++;
    import->outcome->has_outage |= reply_is_outage(&import->bucket.call);
    bucket_report(&import->bucket, key, id, text);
}

/* Records that an object lock has refused a change to a version, or withdraws that record. */
static void set_refused(struct import *import, enum refusal_kind kind, const char *key,
                        const struct version_id *id, bool is_refused)
{
    struct refusal refusal = {kind, &import->bucket, key, *id};
    if (is_refused)
        refusals_add(&import->outcome->refusals, refusal);
    else
        refusals_withdraw(&import->outcome->refusals, refusal);
}

/* ---- one change ---- */

struct clock_call {
    struct reply *reply;
    int64_t *ret_ns;
};

/* Stores the trusted clock's time. A clock that was never started gives 0, so no lock has ended. */
static void clock_on_read(void *arg, int error, const char *why, const struct trusted_time *time)
{
    const struct clock_call *call = arg;
    *call->ret_ns = time ? time->earliest_ns : 0;
    reply_store(call->reply,
                &(struct vfs_result){.error = error == -ENOENT ? 0 : error, .why = why});
}

/* Sets import->now_ns. An earlier reading will do, because it only makes locks last longer. */
static int read_clock(struct import *import)
{
    struct bucket *bucket = &import->bucket;
    if (import->knows_time)
        return 0;
    struct store_face face = remote_face(bucket->io->remote);
    struct clock_call call = {bucket_next_call(bucket), &import->now_ns};
    trusted_clock_read(&face, clock_on_read, &call);
    import->knows_time = bucket_wait(bucket) == 0;
    return bucket->call.error;
}

/* Applies `change` to a version of `key`, and returns 0 or a negative errno. Reports each error as
 * a failure, except -ESRCH (the version is gone) and the -EACCES of an object lock. */
static int change_key(struct import *import, const char *key, struct versions_change change)
{
    struct bucket *bucket = &import->bucket;
    bool meets_locks = change.action != VERSIONS_IMPORT && change.action != VERSIONS_TAG;
    int error = meets_locks ? read_clock(import) : 0;
    change.now_ns = import->now_ns;
    change.leaves_file = true;
    change.may_raise_mode = true;
    assert(!change.bypass_governance);
    if (error == 0) {
        versions_change(bucket->node, key, &change, NULL, reply_store, bucket_next_call(bucket));
        error = bucket_wait(bucket);
    }
    if (error < 0 && error != -ESRCH && !(error == -EACCES && meets_locks))
        import_fail(import, key, &change.version.id, bucket->call.why);
    return error;
}

bool import_remove(struct import *import, const char *key, const struct version_id *id)
{
    int error = change_key(import, key,
                           (struct versions_change){.action = VERSIONS_DELETE, .version.id = *id});
    set_refused(import, REFUSAL_DELETION, key, id, error == -EACCES);
    return error == 0 || error == -ESRCH;
}

/* Like import_remove(), but sends no request for a version that is known to be locked: the request
 * would read the key's whole list of versions, in every run. */
bool import_remove_version(struct import *import, const char *key,
                           const struct object_version *version)
{
    if (!import->knows_time || !version_lock_holds(&version->lock, import->now_ns, false))
        return import_remove(import, key, &version->id);
    set_refused(import, REFUSAL_DELETION, key, &version->id, true);
    return false;
}

/* ---- a key ---- */

/* Reads the key's existing versions to detect lost chunks, but only those whose data the import
 * could supply again. Returns 0 or a negative errno. */
static int verify_own(struct key_import *key)
{
    int error = 0;
    for (size_t i = 0; i < key->wanted->count && (error == 0 || error == -ENOENT); i++) {
        const struct saved_version *wanted = &key->wanted->versions[i];
        struct saved_version *own = map_get(&key->own_by_id, id_bytes(&wanted->version.id));
        if (own && saved_version_is(own, wanted) && own->data != SAVED_UNREADABLE &&
            (wanted->data == SAVED_FOLLOWS || wanted->data == SAVED_IN_FILE))
            error = bucket_verify_version(&key->import->bucket, key->own.key, own);
    }
    return error == -ENOENT ? 0 : error;
}

void key_import_begin(struct key_import *ret, struct import *import, const struct saved_key *wanted)
{
    *ret = (struct key_import){
        .import = import, .wanted = wanted, .state = KEY_READING, .markers_from = wanted->count};
    if (bucket_is_marked(import->bucket.node)) {
        key_read_start(&ret->read, &import->bucket, wanted->key);
    } else {
        import_fail(import, wanted->key, NULL, "its versions need a bucket with versioning");
        ret->state = KEY_UNREADABLE;
    }
}

bool key_import_is_long(struct key_import *key)
{
    return key->state == KEY_READING && key_read_is_long(&key->read);
}

bool key_import_read(struct key_import *key)
{
    struct import *import = key->import;
    if (key->state != KEY_READING)
        return key->state == KEY_READ;
    int error = key_read_finish(&key->read, &key->own);
    saved_key_index(&key->own, &key->own_by_id);
    if (error == 0 && key->own.count > 0)
        error = read_clock(import);
    if (error == 0)
        error = verify_own(key);
    if (error < 0)
        import_fail(import, key->wanted->key, NULL, import->bucket.call.why);
    key->state = error < 0 ? KEY_UNREADABLE : KEY_READ;
    return error == 0;
}

/* Returns the bucket's version with the ID of wanted->versions[at], or NULL. After an import, that
 * is the wanted one itself. */
static struct saved_version *own_of(const struct key_import *key, size_t at)
{
    return map_get(&key->own_by_id, id_bytes(&key->wanted->versions[at].version.id));
}

bool key_import_has(const struct key_import *key, size_t at)
{
    const struct saved_version *own = own_of(key, at);
    return own && saved_version_is(own, &key->wanted->versions[at]) &&
           own->data != SAVED_UNREADABLE;
}

/* Returns true if another version has the ID of wanted->versions[at], and is locked. */
static bool is_locked_out(const struct key_import *key, size_t at)
{
    const struct saved_version *own = own_of(key, at);
    return own && !saved_version_is(own, &key->wanted->versions[at]) &&
           version_lock_holds(&own->version.lock, key->import->now_ns, false);
}

static bool has_data(const struct saved_version *wanted)
{
    return !wanted->version.is_marker && wanted->data != SAVED_UNREADABLE;
}

/* Returns true if the bucket lacks the version or marker wanted->versions[at], and can import it.
 */
static bool lacks_version(struct key_import *key, size_t at)
{
    return key->wanted->versions[at].data != SAVED_UNREADABLE && key_import_read(key) &&
           !key_import_has(key, at) && !is_locked_out(key, at);
}

bool key_import_needs(struct key_import *key, size_t at)
{
    return !key->wanted->versions[at].version.is_marker && lacks_version(key, at);
}

bool key_import_may_need(struct key_import *key, size_t at)
{
    const struct saved_version *wanted = &key->wanted->versions[at];
    return key->state == KEY_READING && wanted->version.size <= VFS_SMALL_MAX
               ? has_data(wanted)
               : key_import_needs(key, at);
}

static struct vfs_attributes attributes_of(const struct saved_version *wanted)
{
    int64_t seconds = wanted->mtime_ns / NS_PER_S - (wanted->mtime_ns % NS_PER_S < 0);
    return (struct vfs_attributes){
        .set = VFS_SET_EXACTLY,
        .attr = {.st_mode = S_IFREG | wanted->mode,
                 .st_uid = wanted->uid,
                 .st_gid = wanted->gid,
                 .st_mtim = {seconds, (wanted->mtime_ns % NS_PER_S + NS_PER_S) % NS_PER_S}},
        .xattrs = wanted->xattrs,
        .xattr_count = wanted->xattr_count};
}

/* Stores wanted->versions[at], with the data in *file, in place of the bucket's version with its
 * ID. If that is the same version and has lost its data, repairs only the data, even under a lock.
 */
static void replace_version(struct key_import *key, size_t at, struct vfs_file **file)
{
    struct saved_version *wanted = &key->wanted->versions[at];
    struct saved_version *own = own_of(key, at);
    const char *name = key->wanted->key;
    bool heals = own->data == SAVED_UNREADABLE && saved_version_is(own, wanted);
    if (!heals) {
        int error = change_key(key->import, name,
                               (struct versions_change){.action = VERSIONS_DELETE,
                                                        .version.id = own->version.id,
                                                        .if_identity = own->version.identity});
        set_refused(key->import, REFUSAL_REPLACEMENT, name, &own->version.id, error == -EACCES);
        if (error < 0)
            return;
    }
    struct versions_change change = {.action = VERSIONS_IMPORT, .version = wanted->version};
    if (!wanted->version.is_marker) {
        change.file = file;
        change.placement.attributes = attributes_of(wanted);
    }
    if (heals)
        change.if_identity = own->version.identity;
    if (change_key(key->import, name, change) < 0)
        return;
    if (heals) {
        struct object_version kept = own->version;
        *own = *wanted;
        own->version = kept;
        bucket_report(&key->import->bucket, name, &kept.id, "was lost here, and is back");
    } else {
        map_put(&key->own_by_id, id_bytes(&wanted->version.id), wanted);
    }
}

/* ---- data ---- */

static void close_file(const struct key_import *key, struct vfs_file **file)
{
    if (!store_io_is_stuck(key->import->bucket.io))
        vfs_close(*file);
    *file = NULL;
}

void key_import_discard(struct key_import *key)
{
    close_file(key, &key->file);
}

void key_import_stage(struct key_import *key, size_t at)
{
    struct bucket *bucket = &key->import->bucket;
    assert(key->file == NULL && has_data(&key->wanted->versions[at]));
    key->file = vfs_stage(vfs_of(bucket->node));
    key->staged = at;
    key->staged_size = 0;
    /* Not the key: its path may lead through what is a file now. The data gets the bucket's class.
     */
    vfs_set_destination(key->file, (struct vfs_path){.at = bucket->node, .text = "version"});
}

void key_import_fail_staged(struct key_import *key, const char *why)
{
    import_fail(key->import, key->wanted->key, &key->wanted->versions[key->staged].version.id, why);
    key_import_discard(key);
}

void key_import_write(struct key_import *key, uint64_t offset, struct slice data)
{
    struct bucket *bucket = &key->import->bucket;
    uint64_t size = key->wanted->versions[key->staged].version.size;
    if (key->file == NULL || data.size == 0)
        return;
    if (offset > size || data.size > size - offset) {
        key_import_fail_staged(key, "it has more data than its size says");
        return;
    }
    vfs_write(key->file, offset, data, reply_store, bucket_next_call(bucket));
    if (bucket_wait(bucket) < 0)
        key_import_fail_staged(key, bucket->call.why);
    key->staged_size = max_u64(key->staged_size, offset + data.size);
}

/* ---- the queue ---- */

static void enqueue(struct key_import *key, size_t at, struct vfs_file *file)
{
    const struct saved_version *wanted = &key->wanted->versions[at];
    ARRAY_RESERVE(key->queue, key->queue_count, key->queue_capacity, 4);
    key->queued_at = base_realloc(key->queued_at, key->queue_capacity * sizeof *key->queued_at);
    key->queued_at[key->queue_count] = at;
    struct version_import *queued = &key->queue[key->queue_count++];
    *queued = (struct version_import){
        .version = wanted->version, .file = file, .attributes = attributes_of(wanted)};
    queued->version.identity = (struct toystore_op){0};
    key->import->queued_count++;
    key->import->queued_bytes += file != NULL ? wanted->version.size : 0;
}

/* Frees the queue's item `i`, which its caller then drops. */
static void dequeue(struct key_import *key, size_t i)
{
    const struct object_version *version = &key->wanted->versions[key->queued_at[i]].version;
    close_file(key, &key->queue[i].file);
    reply_clear(&key->queue[i].failure);
    key->import->queued_count--;
    key->import->queued_bytes -= version->is_marker ? 0 : version->size;
}

/* Queues the delete markers from index `first` on. A version is added in constant time only at the
 * end of the list, so markers keep their place among the versions with data. */
static void queue_markers_from(struct key_import *key, size_t first)
{
    for (; key->markers_from > first; key->markers_from--) {
        if (!key->wanted->versions[key->markers_from - 1].version.is_marker)
            continue;
        if (key->queue_count >= QUEUED_VERSIONS_MAX) {
            key_import_send(key);
            key_import_wait(key);
        }
        enqueue(key, key->markers_from - 1, NULL);
    }
}

void key_import_queue_staged(struct key_import *key)
{
    uint64_t size = key->file ? key->wanted->versions[key->staged].version.size : 0;
    if (key->file && key->staged_size < size) /* it ends with a hole */
        key_import_write(key, size - 1, slice_of("", 1));
    if (key->file)
        enqueue(key, key->staged, key->file);
    key->file = NULL;
}

void key_import_queue(struct key_import *key)
{
    if (key->file)
        queue_markers_from(key, key->staged);
    key_import_queue_staged(key);
}

void key_import_queue_markers(struct key_import *key)
{
    queue_markers_from(key, 0);
}

bool import_queue_is_full(const struct import *import)
{
    return import->queued_count >= QUEUED_VERSIONS_MAX || import->queued_bytes >= QUEUED_BYTES_MAX;
}

void key_import_send(struct key_import *key)
{
    struct bucket *bucket = &key->import->bucket;
    size_t kept = 0;
    assert(key->call != CALL_SEND && key->call != CALL_TIE);
    for (size_t i = 0; i < key->queue_count; i++) {
        size_t at = key->queued_at[i];
        bool is_needed = lacks_version(key, at) && !store_io_failed(bucket->io);
        if (is_needed && own_of(key, at) == NULL) {
            key->queue[kept] = key->queue[i];
            key->queued_at[kept++] = at;
            continue;
        }
        if (is_needed)
            replace_version(key, at, &key->queue[i].file);
        dequeue(key, i);
    }
    key->queue_count = kept;
    if (kept == 0)
        return;
    key->call = CALL_SEND;
    versions_change(bucket->node, key->wanted->key,
                    &(struct versions_change){.action = VERSIONS_IMPORT_MANY,
                                              .imports = key->queue,
                                              .import_count = kept,
                                              .expects_no_list = key->own_by_id.count == 0},
                    NULL, reply_store, &key->reply);
}

void key_import_wait(struct key_import *key)
{
    struct bucket *bucket = &key->import->bucket;
    if (key->call != CALL_SEND)
        return;
    key->call = CALL_NONE;
    bool has_succeeded = bucket_wait_for(bucket, &key->reply) == 0;
    for (size_t i = 0; i < key->queue_count; i++) {
        struct saved_version *wanted = &key->wanted->versions[key->queued_at[i]];
        struct reply *failure = &key->queue[i].failure;
        if (!has_succeeded || (failure->error < 0 && bucket_wait_for(bucket, failure) < 0))
            import_fail(key->import, key->wanted->key, &wanted->version.id, bucket->call.why);
        else
            map_put(&key->own_by_id, id_bytes(&wanted->version.id), wanted);
        dequeue(key, i);
    }
    key->queue_count = 0;
}

/* ---- all else ---- */

static bool same_retention(const struct version_lock *a, const struct version_lock *b)
{
    return a->mode == b->mode && a->until_ms == b->until_ms;
}

/* Imports a version's retention and legal hold, but never weakens its lock `own`. If each retention
 * is stronger in one respect, `own` stays: combining them would make a lock that nobody has set. */
static void update_lock(struct import *import, const char *key, const struct version_lock *own,
                        const struct object_version *wanted)
{
    struct versions_change change = {.action = VERSIONS_RETAIN, .version = *wanted};
    bool is_refused = !version_retention_covers(&wanted->lock, own, import->now_ns);
    if (!is_refused && !same_retention(own, &wanted->lock))
        is_refused = change_key(import, key, change) == -EACCES;
    set_refused(import, REFUSAL_RETENTION, key, &wanted->id, is_refused);
    if (!own->legal_hold && wanted->lock.legal_hold)
        change_key(import, key,
                   (struct versions_change){.action = VERSIONS_HOLD, .version = *wanted});
    set_refused(import, REFUSAL_HOLD, key, &wanted->id,
                own->legal_hold && !wanted->lock.legal_hold);
}

static void update_version(struct key_import *key, const struct saved_version *own,
                           const struct saved_version *wanted)
{
    const char *name = key->wanted->key;
    struct versions_change change = {.action = VERSIONS_TAG, .version = wanted->version};
    set_refused(key->import, REFUSAL_DELETION, name, &wanted->version.id, false);
    set_refused(key->import, REFUSAL_REPLACEMENT, name, &wanted->version.id, false);
    update_lock(key->import, name, &own->version.lock, &wanted->version);
    struct vfs_xattr tags = {SAVED_XATTR_TAGS, saved_version_tags(wanted)};
    change.placement.attributes = (struct vfs_attributes){.set = VFS_SET_XATTRS_BELOW,
                                                          .xattrs = &tags,
                                                          .xattr_count = tags.value.size > 0,
                                                          .xattr_prefix = SAVED_XATTR_TAGS};
    if (own->data != SAVED_UNREADABLE && wanted->data != SAVED_UNREADABLE &&
        !slice_equal(saved_version_tags(own), tags.value))
        change_key(key->import, name, change);
}

void key_import_complete(struct key_import *key)
{
    const struct saved_key *wanted = key->wanted;
    struct bucket *bucket = &key->import->bucket;
    for (size_t i = wanted->count;
         i-- > 0 && key_import_read(key) && !store_io_failed(bucket->io);) {
        const struct saved_version *own = own_of(key, i);
        if (own && saved_version_is(own, &wanted->versions[i]))
            update_version(key, own, &wanted->versions[i]);
        else if (own && wanted->versions[i].data != SAVED_UNREADABLE && is_locked_out(key, i))
            set_refused(key->import, REFUSAL_REPLACEMENT, wanted->key, &own->version.id, true);
    }
}

void key_import_remove(struct key_import *key, size_t at)
{
    struct object_version *own = &key->own.versions[at].version;
    own->is_stored = !import_remove_version(key->import, key->own.key, own);
}

void key_import_end(struct key_import *key)
{
    key_import_read(key);
    assert(key->queue_count == 0 && !key->is_opening);
    if (key->call == CALL_TIE)
        key_import_finish_tie(key);
    key_import_discard(key);
    free(key->queue);
    free(key->queued_at);
    map_free(&key->own_by_id);
    saved_key_free(&key->own);
}
