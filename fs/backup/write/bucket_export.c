/* Writes buckets into an archive; see bucket_export.h. */
#include "backup/write/bucket_export.h"

#include "base/hash.h"
#include "backup/format/bucket_member.h"
#include "backup/format/format.h"
#include "buckets/bucket.h"
#include "client/losses/backup_mirror_loss_guard.h"
#include "client/spill_file.h"
#include "fs/core/store/keys.h"
#include "vfs/vfs_snapshot_exclusion.h"
#include "wire/pack.h"

#include <stdio.h>
#include <stdlib.h>

enum { REMOVED_LIST_SIZE = 1 << 20 };

/* One bucket on its way into the archive. */
struct exporter {
    struct bucket_export *export;
    struct copier *copier;
    struct bucket bucket;
    struct row_cursor files; /* cursor in the scan, at or before the current key's file */
    bool has_settings_member;
};

/* Returns the index entry for saved->versions[at]. Its `inode` identifies the data, and `size` is a
 * hash of the metadata. `mtime_ns` is the creation time if the ID is the reusable "null". */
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

void bucket_export_begin(struct bucket_export *ret, struct copier *copier, struct row_table *stamps)
{
    *ret = (struct bucket_export){.copier = copier};
    bucket_stamps_begin(&ret->stamps, stamps);
}

/* ---- removed versions ---- */

static void write_member(struct bucket_export *export, enum bucket_member_kind kind,
                         uint64_t number, struct buf *contents)
{
    char name[BUCKET_MEMBER_NAME_SIZE];
    if (contents->size > 0 && !spill_has_failed() && export->members++ == 0)
        copy_notice(export->copier);
    bucket_member_name(kind, number, NULL, name);
    copy_contents_as(export->copier, name, contents);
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
    name = base_format("%.*s%s%.*s?versionId=%s", (int)bucket.size, (const char *)bucket.data,
                       bucket.size > 0 ? "/" : "", (int)key.size, (const char *)key.data, text);
    copy_note_lost(copier, name, why);
    free(name);
}

/* A list of removed versions that is being filled. */
struct removed_list {
    char *bucket;
    struct buf contents;
};

static void flush_removed(struct bucket_export *export, struct removed_list *list)
{
    write_member(export, BUCKET_MEMBER_REMOVED, export->lists++, &list->contents);
}

static void add_removed(struct bucket_export *export, struct removed_list *list,
                        const struct bucket_stamp_name *name, bool may_be_lost)
{
    if (may_be_lost) {
        note_lost_version(export->copier, name->bucket, name->key, &name->id,
                          "is missing and may be lost, so it is not recorded as deleted");
        return;
    }
    if (list->contents.size > REMOVED_LIST_SIZE)
        flush_removed(export, list);
    if (list->contents.size == 0)
        pack_bytes(&list->contents, name->bucket);
    pack_bytes(&list->contents, name->key);
    pack_bytes(&list->contents, slice_of(name->id.bytes, sizeof name->id.bytes));
}

static bool is_present_bucket(const struct row *row)
{
    return row != NULL && row->is_bucket && row_is_present(row);
}

/* Lists in the archive, as removed, the indexed versions that this backup has not seen. Skips the
 * buckets that are present in the table `spared`. */
static void write_removed(struct bucket_export *export, struct row_table *spared)
{
    struct row_cursor files = {.rows = spared};
    struct removed_list list = {0};
    for (struct row_cursor at = {.rows = export->stamps.old}; row_cursor_next(&at);) {
        struct bucket_stamp_name name;
        if (!at.row->is_known || !bucket_stamp_parse(at.path, &name))
            continue;
        if (list.bucket == NULL || !slice_equal(name.bucket, slice_str(list.bucket))) {
            flush_removed(export, &list);
            free(list.bucket);
            list.bucket = base_string(name.bucket);
        }
        const struct row *directory = row_cursor_seek(&files, list.bucket);
        if (is_present_bucket(directory))
            continue;
        at.row->is_known = false;
        if (name.key.size > 0)
            add_removed(export, &list, &name, export->may_be_lost || at.row->is_candidate);
        else if (directory != NULL && directory->is_directory) /* a plain one has replaced it */
            write_settings(export, list.bucket, slice_str(""));
    }
    flush_removed(export, &list);
    free(list.bucket);
    row_cursor_end(&files);
}

void bucket_export_removed(struct bucket_export *export, const struct tree_scan *scan)
{
    if (scan->errors == 0)
        write_removed(export, scan->rows);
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

/* Returns the row of the file at the key's path, if this archive has that file and it is a copy of
 * a version. Otherwise returns NULL. */
static const struct row *find_copied_file(struct exporter *exporter, const struct saved_key *saved)
{
    char *path = path_join(exporter->bucket.path, saved->key);
    const struct row *file = row_cursor_seek(&exporter->files, path);
    free(path);
    return saved_key_current(saved) < saved->count && file != NULL && file->is_known &&
                   file->stamp_state == ROW_STAMP_COPIED && S_ISREG(file->known.mode)
               ? file
               : NULL;
}

/* Returns true if the archive's `file` is exactly as it was when the key was read, so that the data
 * of the newest version need not be in the archive twice. The member of a hard link has no data. */
static bool has_newest_data(struct exporter *exporter, const struct saved_key *saved,
                            const struct row *file, struct toystore_op file_version)
{
    struct bucket *bucket = &exporter->bucket;
    if (!saved->is_shown || file == NULL || file->known.links != 1 ||
        saved->versions[0].data == SAVED_UNREADABLE)
        return false;
    vfs_stat(vfs_of(bucket->node), (struct vfs_path){.at = bucket->node, .text = saved->key},
             reply_store, bucket_next_call(bucket));
    if (bucket_wait(bucket) < 0 || !op_equal(&bucket->call.version, &file_version))
        return false;
    struct stamp now =
        stamp_of(&bucket->call.attr, vfs_node_identity(bucket->call.node).content_version);
    return stamp_equal(&now, &file->known);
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

/* Leaves the lost saved->versions[at] out of the archive, and reports it. It keeps its `old` index
 * entry, so a later backup archives the data if a restored disk brings it back. */
static void leave_out(struct exporter *exporter, struct saved_key *saved, size_t at,
                      struct stamp old)
{
    const char *path = exporter->bucket.path;
    const struct version_id *id = &saved->versions[at].version.id;
    saved->versions[at].data = SAVED_UNREADABLE;
    old.mode = S_IFREG;
    bucket_stamps_renew(&exporter->export->stamps, id, old);
    note_lost_version(exporter->copier, slice_str(path), slice_str(saved->key), id, NULL);
}

/* Removes the version "null" from `saved` if data loss has made it older than the archived one. */
static void drop_set_back_null(struct exporter *exporter, struct saved_key *saved)
{
    struct bucket_export *export = exporter->export;
    size_t at = 0;
    while (at < saved->count && !version_id_is_null(&saved->versions[at].version.id))
        at++;
    if (at == saved->count)
        return;
    const struct object_version *version = &saved->versions[at].version;
    const struct stamp *known = bucket_stamps_get(&export->stamps, &version->id);
    if (known == NULL || known->mtime_ns <= version->created_ns ||
        !(export->may_be_lost || known->is_set_back))
        return;
    struct stamp kept = *known;
    kept.is_set_back = true;
    bucket_stamps_renew(&export->stamps, &version->id, kept);
    note_lost_version(exporter->copier, slice_str(exporter->bucket.path), slice_str(saved->key),
                      &version->id, "was set back by a loss, so the chain keeps its later version");
    saved->is_shown = saved->is_shown && at > 0;
    saved->count--;
    memmove(&saved->versions[at], &saved->versions[at + 1],
            (saved->count - at) * sizeof *saved->versions);
}

/* Decides which versions need their data archived. Returns true if a version has changed. */
static bool plan_key(struct exporter *exporter, struct saved_key *saved, bool has_file)
{
    bool has_changed = false;
    for (size_t i = 0; i < saved->count; i++) {
        struct saved_version *version = &saved->versions[i];
        struct stamp stamp = stamp_of_version(saved, i);
        struct stamp old =
            bucket_stamps_renew(&exporter->export->stamps, &version->version.id, stamp);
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

/* Reports that the list of versions of `key` is lost, or with NULL the bucket's settings. */
static void note_lost_record(struct exporter *exporter, const char *key)
{
    const char *path = exporter->bucket.path;
    char *name = base_format("%s%s%s%s", path, *path ? "/" : "", key ? key : "",
                             key ? "?versions" : "?settings");
    copy_note_lost(exporter->copier, name, NULL);
    free(name);
}

static void leave_out_list(struct exporter *exporter, const char *key)
{
    bucket_stamps_doubt_key(&exporter->export->stamps);
    note_lost_record(exporter, key);
}

static void export_key(struct exporter *exporter, const char *key, bool trusts_files)
{
    struct bucket *bucket = &exporter->bucket;
    struct saved_key saved;
    struct toystore_op file_version;
    bucket_stamps_seek(&exporter->export->stamps, bucket->path, key);
    if (bucket_read_key(bucket, key, &saved, &file_version) < 0) {
        if (loss_is_acknowledged(exporter))
            leave_out_list(exporter, key);
        else
            fail(exporter, key, NULL, bucket->call.why);
        saved_key_free(&saved);
        return;
    }
    drop_set_back_null(exporter, &saved);
    const struct row *file = find_copied_file(exporter, &saved);
    bool has_changed = plan_key(
        exporter, &saved, trusts_files && has_newest_data(exporter, &saved, file, file_version));
    /* A restore replaces the file, and needs the key to make the new one its current version. */
    if (has_changed || file != NULL) {
        uint64_t number = hash64_seeded(slice_str(key), hash64(slice_str(bucket->path)));
        struct buf contents = {0};
        need_settings_member(exporter);
        bucket_member_encode(&(struct bucket_member){.kind = BUCKET_MEMBER_KEY,
                                                     .path = bucket->path,
                                                     .saved = saved},
                             &contents);
        write_member(exporter->export, BUCKET_MEMBER_KEY, number, &contents);
        for (size_t i = saved.count; i-- > 0 && copier_can_continue(exporter->copier);)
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

/* Archives the bucket's settings if they have changed; returns 0 or a negative errno. Plain
 * versioning stands in for lost settings, because a restore needs it to import the versions. */
static int export_settings(struct exporter *exporter)
{
    struct bucket *bucket = &exporter->bucket;
    struct bucket_settings settings;
    struct bucket_stamps *stamps = &exporter->export->stamps;
    bucket_stamps_seek(stamps, bucket->path, NULL);
    const struct stamp *known = bucket_stamps_get(stamps, NULL);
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
        return error;
    }
    struct stamp old = bucket_stamps_renew(stamps, NULL, stamp);
    if (!stamp_equal(&old, &stamp))
        need_settings_member(exporter);
    return 0;
}

/* Archives the bucket's changed keys in path order; if the listing fails, those listed so far. */
static void export_keys(struct exporter *exporter, bool trusts_files)
{
    struct bucket *bucket = &exporter->bucket;
    struct path_sorter keys;
    char *key = NULL;
    int error = 0;
    path_sorter_init(&keys, spill_space(), PATHS_PARENTS_FIRST);
    while (copier_can_continue(exporter->copier) && (error = bucket_next_key(bucket, &key)) == 0 &&
           key != NULL) {
        path_sorter_add(&keys, key);
        free(key);
    }
    if (error < 0)
        fail(exporter, NULL, NULL, bucket->call.why);
    while (copier_can_continue(exporter->copier) && path_sorter_next(&keys))
        export_key(exporter, keys.path, trusts_files);
    path_sorter_clear(&keys);
}

/* Archives the bucket at the cursor `at`. A live backup skips one removed since the scan. */
static void export_bucket(struct bucket_export *export, const struct tree_scan *scan,
                          const struct row_cursor *at, bool trusts_files)
{
    struct copier *copier = export->copier;
    struct reply found = {0};
    int error = tree_scan_open(scan, at->row, &found);
    struct exporter exporter = {.export = export,
                                .copier = copier,
                                .bucket = {.io = copier->io, .node = found.node, .path = at->path},
                                .files = row_cursor_fork(at)};
    if (error == 0 && export_settings(&exporter) == 0)
        export_keys(&exporter, trusts_files);
    else if (error != -ENOENT || remote_is_past(copier->io->remote))
        fail(&exporter, NULL, NULL, error < 0 ? found.why : exporter.bucket.call.why);
    bucket_close(&exporter.bucket);
    row_cursor_end(&exporter.files);
    reply_clear(&found);
}

void bucket_export_finish(struct bucket_export *export, const struct tree_scan *scan)
{
    struct copier *copier = export->copier;
    struct row_cursor at = {.rows = scan->rows};
    bool trusts_files = copier->failures == 0; /* otherwise a copied file may have been replaced */
    while (scan->bucket_count > 0 && copier_can_continue(copier) && row_cursor_next(&at))
        if (is_present_bucket(at.row))
            export_bucket(export, scan, &at, trusts_files);
    row_cursor_end(&at);
    if (copier->failures == 0 && copier_can_continue(copier))
        write_removed(export, &(struct row_table){0});
    bucket_stamps_finish(&export->stamps);
}
