/* Writes buckets into an archive; see bucket_export.h. */
#include "backup/bucket_export.h"

#include "base/hash.h"
#include "backup/bucket_member.h"
#include "backup/format.h"
#include "buckets/bucket.h"
#include "client/loss_guard.h"
#include "fs/core/store/keys.h"
#include "vfs/vfs_snapshots.h"
#include "wire/pack.h"

#include <stdio.h>
#include <stdlib.h>

/* A stamp's key is this prefix, the bucket's path and "//"; for a version also its key, "//" and
 * its ID. An older release takes them for deleted paths, and with this prefix they name no file. */
#define STAMP_PREFIX "/" BACKUP_RESERVED "/"

enum { REMOVED_LIST_SIZE = 1 << 20 };

/* One bucket on its way into the archive. */
struct exporter {
    struct bucket_export *export;
    struct copier *copier;
    struct bucket bucket;
    bool has_settings_member;
};

static bool can_continue(const struct copier *copier)
{
    return !store_io_failed(copier->io) && copier->output->error == 0;
}

/* ---- stamps ---- */

/* Returns the key of a stamp, which the caller frees. `key` is NULL for the settings. */
static char *stamp_name(const char *path, const char *key, const struct version_id *id)
{
    char *name = NULL, text[VERSION_ID_TEXT_SIZE] = "";
    if (key)
        version_id_format(id, text);
    if (asprintf(&name, STAMP_PREFIX "%s//%s%s%s", path, key ? key : "", key ? "//" : "", text) < 0)
        abort();
    return name;
}

/* `inode` tells whether the chain has the data, and `size` whether it has the rest. `mtime_ns` is
 * the time of a version null, whose ID is used again. */
static struct stamp stamp_of_version(const struct saved_key *saved, size_t at)
{
    const struct object_version *version = &saved->versions[at].version;
    uint64_t identity = hash64_seeded(slice_of(version->identity.session, SESSION_SIZE),
                                      version->identity.sequence);
    return (struct stamp){.inode = identity | 1,
                          .size = saved_version_digest(&saved->versions[at]),
                          .mtime_ns = version_id_is_null(&version->id) ? version->created_ns : 0,
                          .mode = S_IFREG};
}

/* Moves a stamp to the new index, and returns the old one, which is all zeros if there was none. */
static struct stamp renew_stamp(struct bucket_export *export, char *name, struct stamp stamp)
{
    const struct stamp *known = index_get(&export->before, name);
    struct stamp old = known ? *known : (struct stamp){0};
    index_remove(&export->before, name);
    index_put(&export->after, name, stamp);
    free(name);
    return old;
}

void bucket_export_begin(struct bucket_export *ret, struct copier *copier, struct index *index)
{
    *ret = (struct bucket_export){.copier = copier};
    MAP_EACH(entry, &index->stamps)
    {
        if (entry->key_size > 0 && entry->key[0] == '/')
            map_put(&ret->before.stamps, map_key(entry), entry->value);
    }
    MAP_EACH(entry, &ret->before.stamps)
    {
        map_remove(&index->stamps, map_key(entry));
    }
}

/* ---- removed versions ---- */

static void write_member(struct bucket_export *export, enum bucket_member_kind kind,
                         uint64_t number, struct buf *contents)
{
    char name[BUCKET_MEMBER_NAME_SIZE];
    if (contents->size > 0 && export->members++ == 0)
        copy_notice(export->copier);
    bucket_member_name(kind, number, NULL, name);
    copy_list(export->copier, name, contents);
}

static void write_settings(struct bucket_export *export, const char *path, struct slice settings)
{
    struct buf contents = {0};
    pack_bytes(&contents, slice_str(path));
    pack_bytes(&contents, settings);
    write_member(export, BUCKET_MEMBER_SETTINGS, hash64(slice_str(path)), &contents);
}

static void note_lost_version(struct copier *copier, struct slice bucket, struct slice key,
                              const struct version_id *id, const char *why)
{
    char *name = NULL, text[VERSION_ID_TEXT_SIZE];
    version_id_format(id, text);
    if (asprintf(&name, "%.*s%s%.*s?versionId=%s", (int)bucket.size, (const char *)bucket.data,
                 bucket.size > 0 ? "/" : "", (int)key.size, (const char *)key.data, text) < 0)
        abort();
    copy_note_lost(copier, name, why);
    free(name);
}

/* Lists the versions that still have an old stamp as removed, except in the buckets `spared`. */
static void write_removed(struct bucket_export *export, const struct map *spared)
{
    char **names = paths_sorted(&export->before.stamps);
    struct slice listed = slice_str(""); /* the bucket of `list` */
    struct buf list = {0};
    for (char **name = names; *name; name++) {
        const char *path = *name + min_size(strlen(STAMP_PREFIX), strlen(*name));
        const char *key = strstr(path, "//"), *id_text = key ? strstr(key + 2, "//") : NULL;
        struct slice bucket = slice_of(path, key ? (size_t)(key - path) : 0);
        struct version_id id;
        if (map_get(spared, bucket))
            continue;
        index_remove(&export->before, *name);
        if (!slice_equal(bucket, listed) || list.size > REMOVED_LIST_SIZE)
            write_member(export, BUCKET_MEMBER_REMOVED, export->lists++, &list);
        listed = bucket;
        if (id_text == NULL || !version_id_parse(id_text + 2, &id))
            continue;
        if (export->may_be_lost ||
            map_get(&export->lost_lists, slice_of(*name, (size_t)(id_text + 2 - *name))) != NULL) {
            note_lost_version(export->copier, bucket,
                              slice_of(key + 2, (size_t)(id_text - key - 2)), &id,
                              "is missing and may be lost, so it is not recorded as deleted");
            continue;
        }
        if (list.size == 0)
            pack_bytes(&list, bucket);
        pack_bytes(&list, slice_of(key + 2, (size_t)(id_text - key - 2)));
        pack_bytes(&list, slice_of(id.bytes, sizeof id.bytes));
    }
    write_member(export, BUCKET_MEMBER_REMOVED, export->lists++, &list);
    paths_free(names);
}

static bool entry_is_bucket(const struct scan_entry *entry)
{
    return entry->directory && entry->mark != SCAN_VANISHED &&
           bucket_is_marked(entry->directory->node);
}

void bucket_export_removed(struct bucket_export *export, const struct scan *scan)
{
    struct map present = {0};
    if (scan->errors > 0 || export->before.stamps.count == 0)
        return;
    for (size_t i = 0; i < scan->count; i++) {
        struct scan_entry *entry = &scan->entries[i];
        char *name = entry->directory ? stamp_name(entry->path, NULL, NULL) : NULL;
        if (entry_is_bucket(entry))
            map_put(&present, slice_str(entry->path), entry);
        else if (name && index_get(&export->before, name)) /* a plain directory has replaced it */
            write_settings(export, entry->path, slice_str(""));
        free(name);
    }
    write_removed(export, &present);
    map_free(&present);
}

/* ---- the scans ---- */

static void forget_buckets(struct bucket_export *export)
{
    MAP_EACH(entry, &export->buckets)
    {
        vfs_node_unref(entry->value);
    }
    map_free(&export->buckets);
    export->buckets = (struct map){0};
}

void bucket_export_note(struct bucket_export *export, const struct scan *scan)
{
    bool *in_bucket = base_alloc(scan->count + 1);
    forget_buckets(export);
    for (size_t i = 0; i < scan->count; i++) {
        const struct scan_entry *entry = &scan->entries[i];
        in_bucket[i] = in_bucket[entry->parent] || entry_is_bucket(entry);
        if (entry_is_bucket(entry))
            map_put(&export->buckets, slice_str(entry->path), vfs_node_ref(entry->directory->node));
        if (in_bucket[i] && entry->mark == SCAN_CHANGED && S_ISREG(entry->stamp.mode))
            index_put(&export->copied, entry->path, entry->stamp);
    }
    free(in_bucket);
}

/* ---- one bucket ---- */

static void fail(struct exporter *exporter, const char *key, const struct version_id *id,
                 const char *why)
{
    exporter->copier->failures++;
    bucket_report(&exporter->bucket, key, id, why);
}

static void need_settings_member(struct exporter *exporter)
{
    if (!exporter->has_settings_member)
        write_settings(exporter->export, exporter->bucket.path,
                       buf_slice(&exporter->bucket.settings));
    exporter->has_settings_member = true;
}

/* Returns true if this archive has the visible file exactly as it was when the key was read, so
 * that the data of the newest version need not be in it twice. */
static bool has_shown_file(struct exporter *exporter, const struct saved_key *saved,
                           struct toystore_op file_version)
{
    struct bucket *bucket = &exporter->bucket;
    char *path = path_join(bucket->path, saved->key);
    const struct stamp *copied = index_get(&exporter->export->copied, path);
    free(path);
    if (!saved->is_shown || copied == NULL || copied->links != 1 ||
        saved->versions[0].data == SAVED_UNREADABLE)
        return false;
    vfs_stat(vfs_of(bucket->node), (struct vfs_path){.at = bucket->node, .text = saved->key},
             reply_store, bucket_next_call(bucket));
    if (bucket_wait(bucket) < 0 || !op_equal(&bucket->call.version, &file_version))
        return false;
    struct stamp now =
        stamp_of(&bucket->call.attr, vfs_node_identity(bucket->call.node).content_version);
    return stamp_equal(&now, copied);
}

static void write_data(struct exporter *exporter, const char *key, uint64_t number,
                       const struct saved_version *version)
{
    struct bucket *bucket = &exporter->bucket;
    struct copier *copier = exporter->copier;
    uint64_t start = tar_output_position(copier->output);
    char name[BUCKET_MEMBER_NAME_SIZE];
    int error = bucket_open_version(bucket, key, version);
    struct vfs_file *file = bucket->call.file;
    bucket_member_name(BUCKET_MEMBER_DATA, number, &version->version.id, name);
    if (error == 0)
        error = copy_open_file(copier, name, file, version->version.size, &bucket->call);
    if (bucket->io->state != STORE_IO_DISCONNECTED)
        vfs_close(file);
    if (error == 0)
        return;
    if (tar_output_position(copier->output) != start && !store_io_failed(copier->io)) {
        struct buf contents = {0};
        pack_nil(&contents);
        write_member(exporter->export, BUCKET_MEMBER_VOID, number, &contents);
    }
    bool was_deleted =
        !remote_is_past(bucket->io->remote) && (error == -ENOENT || error == -ESTALE);
    fail(exporter, key, &version->version.id,
         was_deleted        ? "deleted while it was being read; back up from a snapshot"
         : bucket->call.why ? bucket->call.why
                            : strerror(-error));
}

/* Returns true if the version cannot be read because of an acknowledged loss. */
static bool is_lost(struct exporter *exporter, const char *key, const struct saved_version *version)
{
    struct bucket *bucket = &exporter->bucket;
    const struct lost_files *lost = exporter->copier->lost;
    if (lost_files_are_none(lost) || version->version.is_marker)
        return false;
    if (version->data == SAVED_UNREADABLE)
        return lost_files_have_all(lost);
    if (bucket_open_version(bucket, key, version) < 0)
        return bucket_call_found_loss(bucket) && lost_files_have_all(lost);
    bool lacks_data = lost_files_have_data(lost, bucket->io, bucket->call.file);
    if (*remote_error(bucket->io->remote) == '\0')
        vfs_close(bucket->call.file);
    return lacks_data;
}

/* Unless the chain has the data, the stamp says that it lacks it, in case a restored disk brings it
 * back. */
static void leave_out(struct exporter *exporter, struct saved_key *saved, size_t at,
                      struct stamp old)
{
    const char *path = exporter->bucket.path;
    const struct version_id *id = &saved->versions[at].version.id;
    saved->versions[at].data = SAVED_UNREADABLE;
    old.mode = S_IFREG;
    renew_stamp(exporter->export, stamp_name(path, saved->key, id), old);
    note_lost_version(exporter->copier, slice_str(path), slice_str(saved->key), id, NULL);
}

/* Takes the version null out of the key if a loss has set it back to before the chain's. */
static void drop_set_back_null(struct exporter *exporter, struct saved_key *saved)
{
    struct bucket_export *export = exporter->export;
    size_t at = 0;
    while (at < saved->count && !version_id_is_null(&saved->versions[at].version.id))
        at++;
    if (at == saved->count)
        return;
    const struct object_version *version = &saved->versions[at].version;
    char *name = stamp_name(exporter->bucket.path, saved->key, &version->id);
    const struct stamp *known = index_get(&export->before, name);
    if (known == NULL || known->mtime_ns <= version->created_ns ||
        !(export->may_be_lost || known->is_set_back)) {
        free(name);
        return;
    }
    struct stamp kept = *known;
    kept.is_set_back = true;
    renew_stamp(export, name, kept);
    note_lost_version(exporter->copier, slice_str(exporter->bucket.path), slice_str(saved->key),
                      &version->id, "was set back by a loss, so the chain keeps its later version");
    saved->is_shown = saved->is_shown && at > 0;
    saved->count--;
    memmove(&saved->versions[at], &saved->versions[at + 1],
            (saved->count - at) * sizeof *saved->versions);
}

/* Decides where the data of each version is, and returns true if the key must be written. */
static bool plan_key(struct exporter *exporter, struct saved_key *saved, bool has_file)
{
    bool has_changed = has_file;
    for (size_t i = 0; i < saved->count; i++) {
        struct saved_version *version = &saved->versions[i];
        struct stamp stamp = stamp_of_version(saved, i);
        struct stamp old =
            renew_stamp(exporter->export,
                        stamp_name(exporter->bucket.path, saved->key, &version->version.id), stamp);
        has_changed |= !stamp_equal(&old, &stamp);
        bool is_at_hand =
            version->data != SAVED_UNREADABLE && ((i == 0 && has_file) || old.inode == stamp.inode);
        if (!is_at_hand && is_lost(exporter, saved->key, version))
            leave_out(exporter, saved, i, old);
        else if (version->data == SAVED_UNREADABLE)
            fail(exporter, saved->key, &version->version.id,
                 "its data is lost; see toystore check");
        else if (i == 0 && has_file)
            version->data = SAVED_IN_FILE;
        else if (!version->version.is_marker && old.inode != stamp.inode)
            version->data = SAVED_FOLLOWS;
    }
    return has_changed;
}

static bool loss_is_acknowledged(const struct exporter *exporter)
{
    return bucket_call_found_loss(&exporter->bucket) && lost_files_have_all(exporter->copier->lost);
}

/* `key` is NULL for the settings. */
static void note_lost_record(struct exporter *exporter, const char *key)
{
    char *name = NULL;
    const char *path = exporter->bucket.path;
    if (asprintf(&name, "%s%s%s%s", path, *path ? "/" : "", key ? key : "",
                 key ? "?versions" : "?settings") < 0)
        abort();
    copy_note_lost(exporter->copier, name, NULL);
    free(name);
}

static void leave_out_list(struct exporter *exporter, const char *key)
{
    char *name = stamp_name(exporter->bucket.path, key, &(struct version_id){0});
    map_put(&exporter->export->lost_lists, slice_of(name, strlen(name) - strlen("null")),
            exporter->export);
    free(name);
    note_lost_record(exporter, key);
}

static void export_key(struct exporter *exporter, const char *key, bool trusts_files)
{
    struct bucket *bucket = &exporter->bucket;
    struct saved_key saved;
    struct toystore_op file_version;
    if (bucket_read_key(bucket, key, &saved, &file_version) < 0) {
        if (loss_is_acknowledged(exporter))
            leave_out_list(exporter, key);
        else
            fail(exporter, key, NULL, bucket->call.why);
        saved_key_free(&saved);
        return;
    }
    drop_set_back_null(exporter, &saved);
    if (plan_key(exporter, &saved,
                 trusts_files && has_shown_file(exporter, &saved, file_version))) {
        uint64_t number = hash64_seeded(slice_str(key), hash64(slice_str(bucket->path)));
        struct buf contents = {0};
        need_settings_member(exporter);
        pack_bytes(&contents, slice_str(bucket->path));
        saved_key_encode(&saved, &contents);
        write_member(exporter->export, BUCKET_MEMBER_KEY, number, &contents);
        for (size_t i = saved.count; i-- > 0 && can_continue(exporter->copier);)
            if (saved.versions[i].data == SAVED_FOLLOWS)
                write_data(exporter, key, number, &saved.versions[i]);
    }
    saved_key_free(&saved);
}

static bool may_have_loss(const struct copier *copier)
{
    uint64_t id;
    return loss_guard_last_acknowledged(copier->client, "backup", &id) != EXIT_DONE || id != 0;
}

/* Returns 0 or an error. Lost settings keep their stamp. The versions of their bucket are written
 * with plain versioning, without which a restore could not import them. */
static int export_settings(struct exporter *exporter)
{
    struct bucket *bucket = &exporter->bucket;
    struct bucket_settings settings;
    char *name = stamp_name(bucket->path, NULL, NULL);
    const struct stamp *known = index_get(&exporter->export->before, name);
    int error = bucket_read_settings(bucket, &settings);
    struct stamp stamp = {.size = hash64(buf_slice(&bucket->settings)), .mode = S_IFREG};
    bool is_lost = error < 0 ? loss_is_acknowledged(exporter)
                             : settings.versioning == BUCKET_UNVERSIONED &&
                                   bucket_lacks_settings(bucket) && may_have_loss(exporter->copier);
    if (is_lost) {
        note_lost_record(exporter, NULL);
        bucket->settings.size = 0;
        bucket_settings_encode(&(struct bucket_settings){.versioning = BUCKET_VERSIONING_ENABLED},
                               &bucket->settings);
        stamp = known != NULL ? *known : stamp;
    } else if (error < 0) {
        free(name);
        return error;
    }
    struct stamp old = renew_stamp(exporter->export, name, stamp);
    if (!stamp_equal(&old, &stamp))
        need_settings_member(exporter);
    return 0;
}

static void export_bucket(struct bucket_export *export, const char *path, bool trusts_files)
{
    struct copier *copier = export->copier;
    struct exporter exporter = {
        export,
        copier,
        {.io = copier->io, .node = map_get(&export->buckets, slice_str(path)), .path = path},
        false};
    struct bucket *bucket = &exporter.bucket;
    char *key = NULL;
    int error = export_settings(&exporter);
    while (error == 0 && can_continue(copier) && (error = bucket_next_key(bucket, &key)) == 0 &&
           key) {
        export_key(&exporter, key, trusts_files);
        free(key);
    }
    if (error < 0)
        fail(&exporter, NULL, NULL, bucket->call.why);
    bucket_close(bucket);
}

void bucket_export_finish(struct bucket_export *export, struct index *index)
{
    struct copier *copier = export->copier;
    char **paths = paths_sorted(&export->buckets);
    bool trusts_files = copier->failures == 0; /* otherwise a file in `copied` may be missing */
    for (char **path = paths; *path && can_continue(copier); path++)
        export_bucket(export, *path, trusts_files);
    if (copier->failures == 0 && can_continue(copier))
        write_removed(export, &(struct map){0});
    MAP_EACH(entry, &export->after.stamps)
    {
        if (index)
            map_put(&index->stamps, map_key(entry), base_copy(entry->value, sizeof(struct stamp)));
    }
    paths_free(paths);
    forget_buckets(export);
    index_free(&export->before);
    index_free(&export->after);
    index_free(&export->copied);
    map_free(&export->lost_lists);
}
