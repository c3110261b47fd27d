/* The steps of a key's import that use its visible file (import.h): the file supplies the data of
 * the newest version, and is then *tied* to the version of which it is a copy. */
#include "buckets/import_priv.h"

#include "vfs/vfs_snapshot_exclusion.h"

enum { TIE_ATTEMPTS_MAX = 5 };

/* Returns the size and mtime of the source's visible file; any write would have changed the mtime.
 */
static struct tied_file shown_file(const struct saved_key *wanted)
{
    const struct saved_version *current = &wanted->versions[saved_key_current(wanted)];
    return (struct tied_file){.size = current->version.size,
                              .mtime_ns =
                                  wanted->is_shown ? wanted->shown_mtime_ns : current->mtime_ns};
}

static bool is_shown_file(const struct saved_key *wanted, const struct stat *attr)
{
    struct tied_file shown = shown_file(wanted);
    return S_ISREG(attr->st_mode) && (uint64_t)attr->st_size == shown.size &&
           saved_time_ns(attr->st_mtim) == shown.mtime_ns;
}

static struct vfs_path visible_path(const struct key_import *key)
{
    return (struct vfs_path){.at = key->import->bucket.node, .text = key->wanted->key};
}

void key_import_open_file(struct key_import *key)
{
    if (!key->wanted->is_shown || !key_import_needs(key, 0))
        return;
    key->is_opening = true;
    vfs_open(vfs_of(key->import->bucket.node), visible_path(key), reply_store, &key->opened);
}

bool key_import_from_file(struct key_import *key)
{
    struct bucket *bucket = &key->import->bucket;
    if (!key->is_opening)
        return false;
    key->is_opening = false;
    bool is_found = bucket_wait_for(bucket, &key->opened) == 0 &&
                    is_shown_file(key->wanted, &bucket->call.attr);
    struct vfs_file *from = bucket->call.file;
    uint64_t size = key->wanted->versions[0].version.size;
    if (is_found)
        key_import_stage(key, 0);
    for (uint64_t at = 0; key->file && at < size; at += bucket->call.size) {
        vfs_copy(key->file, at, from, at, size - at, reply_store, bucket_next_call(bucket));
        if (bucket_wait(bucket) < 0 || bucket->call.size == 0)
            key_import_fail_staged(key, bucket->call.why ? bucket->call.why
                                                         : "its file has become shorter");
        key->staged_size = at + bucket->call.size;
    }
    if (!store_io_is_stuck(bucket->io))
        vfs_close(from);
    key_import_queue_staged(key);
    return is_found;
}

/* ---- the tie ---- */

/* Returns true if the bucket has no version of the key that is newer than the imported ones. */
static bool wanted_is_newest(const struct key_import *key)
{
    const struct object_version *newest = &key->wanted->versions[0].version;
    for (size_t i = 0; i < key->own.count; i++) {
        const struct object_version *own = &key->own.versions[i].version;
        if (own->is_stored && own->order >= newest->order &&
            !version_id_equal(&own->id, &newest->id))
            return false;
    }
    return true;
}

static const struct version_id *current_id(const struct key_import *key)
{
    return &key->wanted->versions[saved_key_current(key->wanted)].version.id;
}

/* A file with several names may be several keys. Their ties would overwrite each other's stamps
 * (vfs/versions/version_id_xattr.c), so they are left to key_import_end(). */
static void tie_start(struct key_import *key)
{
    struct tied_file file = shown_file(key->wanted);
    file.may_have_links = key->ties_alone;
    key->call = CALL_TIE;
    versions_tie(key->import->bucket.node, key->wanted->key, current_id(key), file, reply_store,
                 &key->reply);
}

bool key_import_tie(struct key_import *key)
{
    size_t at = saved_key_current(key->wanted);
    assert(key->call == CALL_NONE);
    if (at == key->wanted->count || !key_import_read(key) || !key_import_has(key, at))
        return true;
    if (!wanted_is_newest(key))
        return false;
    tie_start(key);
    return true;
}

void key_import_finish_tie(struct key_import *key)
{
    struct bucket *bucket = &key->import->bucket;
    int error = bucket_wait_for(bucket, &key->reply);
    key->ties_alone = true;
    /* A file also gets a new version without a write, as when it has just lost another name. */
    for (unsigned attempts = 0; error == -ECANCELED && attempts < TIE_ATTEMPTS_MAX; attempts++) {
        tie_start(key);
        error = bucket_wait_for(bucket, &key->reply);
    }
    if (error < 0)
        import_fail(key->import, key->wanted->key, current_id(key),
                    error == -ECANCELED ? "is not the current version, because its file keeps "
                                          "changing; stop the writer, and repeat the command"
                                        : bucket->call.why);
}
