/* Restores buckets from an archive; see bucket_restore.h.
 *
 * A key member opens an import, which its data members feed, and which any other member closes. The
 * data of a version is queued only when the next member or the intact end shows that it is whole.
 * Closed keys wait in a batch, which then goes through each step of the import together.
 */
#include "backup/restore/bucket_restore.h"

#include "backup/restore/deferred_bucket_members.h"
#include "backup/restore/object_lock_refusals.h"
#include "buckets/import.h"
#include "fs/core/store/keys.h"
#include "vfs/vfs_rename_and_update.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

/* What the command knows about a bucket. */
struct known {
    enum import_authority authority;
    bool has_rules; /* true if the bucket has lifecycle rules in the last archive */
};

enum { BATCH_KEYS_MAX = 128, BATCH_VERSIONS_MAX = 4096 };

struct restored_key {
    struct bucket_member member;
    struct key_import import;
    bool *is_supplied; /* for each version: true if the archive has supplied its data */
    size_t unseen;     /* the archive is beyond the data of the versions from this index on */
    bool has_file;     /* true if the key's visible file is a copy of a version, and was restored */
};

struct bucket_restore {
    struct extraction *extraction;
    bool activates_rules;
    struct store_io io; /* uses durable writes and strict quorums, unlike the restore of files */
    struct import_outcome outcome;
    struct path_map known; /* a bucket's path in the archive -> struct known */
    bool is_supported; /* true if all members supported bucket settings when the command began */
    struct path_map skipped; /* set of the buckets' paths in the archive, unless `is_supported` */

    char *path; /* the open bucket's path in the archive; NULL if none is open */
    char *store_path;
    /* Import into the open bucket; its node is NULL if the directory is missing. */
    struct import import;

    /* The keys in progress, which are distinct and all of the open bucket. */
    struct restored_key *current; /* the key to which the next data members belong, or NULL */
    struct restored_key *batch[BATCH_KEYS_MAX];
    size_t batch_count, batch_versions;

    /* Lists of removed versions, and keys to retry after them, at the end of the archive. */
    struct bucket_backlog removals, ties;
};

struct bucket_restore *bucket_restore_new(struct extraction *extraction, bool activates_rules)
{
    struct bucket_restore *restore = base_alloc(sizeof *restore);
    struct remote *remote = extraction->io->remote;
    struct vfs_config config = {.face = remote_face(remote), .durable = true, .strict = 1};
    restore->extraction = extraction;
    restore->activates_rules = activates_rules;
    restore->is_supported = config.face.protocol(config.face.arg) >= PROTOCOL_BUCKET_SETTINGS;
    restore->io = (struct store_io){.remote = remote, .vfs = vfs_new(&config)};
    return restore;
}

/* Adds the failures of bucket imports to the extraction's count. If either store_io has failed,
 * marks both as failed. */
static void settle(struct bucket_restore *restore)
{
    struct store_io *files = restore->extraction->io;
    restore->extraction->failures += restore->outcome.failures;
    restore->outcome.failures = 0;
    files->state = restore->io.state =
        files->state > restore->io.state ? files->state : restore->io.state;
}

bool bucket_member_read(struct tar_reader *reader, const struct member *member,
                        struct bucket_member *ret)
{
    struct buf contents = {0};
    struct slice data;
    uint64_t offset;
    bool is_data = bucket_member_kind_of(member->path) == BUCKET_MEMBER_DATA;
    while (!is_data && member->attr.st_size <= BUCKET_MEMBER_SIZE_MAX &&
           tar_reader_data(reader, &offset, &data))
        buf_append(&contents, data.data, data.size);
    bool valid = bucket_member_decode(member->path, buf_slice(&contents), ret);
    buf_free(&contents);
    return valid && !tar_reader_is_broken(reader);
}

/* ---- the open bucket ---- */

static void finish_keys(struct bucket_restore *restore);

static void close_bucket(struct bucket_restore *restore)
{
    finish_keys(restore);
    vfs_node_unref(restore->import.bucket.node);
    bucket_close(&restore->import.bucket);
    free(restore->path);
    free(restore->store_path);
    restore->path = restore->store_path = NULL;
    restore->import = (struct import){0};
}

/* Checks that bucket->call.node, which was found from the root, is what the restore's target has at
 * `path`. Otherwise the target was renamed, and another bucket must not get versions that may be
 * locked. Returns 0 or a negative errno, with the cause in the bucket's call. */
static int require_in_target(struct bucket_restore *restore, const char *path)
{
    struct extraction *extraction = restore->extraction;
    struct bucket *bucket = &restore->import.bucket;
    struct reply own = {0};
    struct toystore_op file = vfs_node_identity(bucket->call.node).file;
    vfs_stat(extraction->io->vfs, (struct vfs_path){.at = extraction->top, .text = path},
             reply_store, &own);
    struct vfs_result result = {.error = store_io_wait(extraction->io, &own)};
    result.why = own.why;
    if (result.error == 0) {
        struct toystore_op own_file = vfs_node_identity(own.node).file;
        result.error = op_equal(&file, &own_file) ? 0 : -ESTALE;
        result.why =
            "was replaced during the restore, and gets no archived versions; repeat the command";
    }
    if (result.error < 0)
        reply_store(bucket_next_call(bucket), &result);
    reply_clear(&own);
    return result.error;
}

/* Opens the bucket at `path`, following no symbolic link, so that it is inside the target. Returns
 * 0 or a negative errno, with the cause in the bucket's call. */
static int open_bucket(struct bucket_restore *restore, const char *path)
{
    struct bucket *bucket = &restore->import.bucket;
    const char *top = restore->extraction->top_path;
    if (restore->path && bucket->node && strcmp(restore->path, path) == 0)
        return 0;
    close_bucket(restore);
    restore->path = base_string(slice_str(path));
    restore->store_path = *path ? path_join(top, path) : base_string(slice_str(top));
    restore->import = (struct import){.bucket = {.io = &restore->io, .path = restore->store_path},
                                      .outcome = &restore->outcome};
    vfs_stat(restore->io.vfs, (struct vfs_path){.text = restore->store_path}, reply_store,
             &bucket->call);
    if (bucket_wait(bucket) < 0 || require_in_target(restore, path) < 0)
        return bucket->call.error;
    if (*restore->store_path && S_ISDIR(bucket->call.attr.st_mode))
        bucket->node = vfs_node_ref(bucket->call.node);
    else
        reply_store(bucket_next_call(bucket),
                    &(struct vfs_result){
                        .error = -ENOTDIR,
                        .why = *restore->store_path
                                   ? "is no directory, so it cannot take the archived S3 bucket"
                                   : "the root of the store cannot take the settings and versions "
                                     "of the archived S3 bucket; give a DIR"});
    return bucket->call.error;
}

static bool is_missing(int error)
{
    return error == -ENOENT || error == -ENOTDIR;
}

bool bucket_restore_has_bucket(struct bucket_restore *restore, const char *path)
{
    int error = open_bucket(restore, path);
    if (error < 0 && !is_missing(error))
        import_fail(&restore->import, NULL, NULL, restore->import.bucket.call.why);
    settle(restore);
    return error == 0 && bucket_is_marked(restore->import.bucket.node);
}

static void restore_settings(struct bucket_restore *restore, const struct bucket_member *member)
{
    struct bucket *bucket = &restore->import.bucket;
    struct bucket_settings own = {0};
    finish_keys(restore);
    if (open_bucket(restore, member->path) < 0 || bucket_read_settings(bucket, &own) < 0) {
        import_fail(&restore->import, NULL, NULL, bucket->call.why);
        return;
    }
    bool has_own = own.versioning != BUCKET_UNVERSIONED || own.lifecycle.size > 0;
    struct known known = {.authority = has_own ? IMPORT_ADDS : IMPORT_FOLLOWS};
    path_map_read(&restore->known, slice_str(member->path), &known, sizeof known);
    known.has_rules = member->settings.lifecycle.size > 0;
    path_map_put(&restore->known, slice_str(member->path), BYTES_OF(known));
    import_settings(&restore->import, &member->settings, known.authority,
                    restore->activates_rules || own.lifecycle_paused);
}

/* ---- keys ---- */

static void send_queues(struct restored_key *const *keys, size_t count)
{
    for (size_t i = 0; i < count; i++)
        key_import_send(&keys[i]->import);
    for (size_t i = 0; i < count; i++)
        key_import_wait(&keys[i]->import);
}

static bool is_in_file(const struct saved_key *saved)
{
    return saved->count > 0 && saved->versions[0].data == SAVED_IN_FILE;
}

/* Reports each needed version whose data the archive lacks, and opens the visible file if that has
 * the newest one. */
static void find_data(struct bucket_restore *restore, struct restored_key *key)
{
    const struct saved_key *saved = &key->member.saved;
    for (size_t i = saved->count; i-- > 0;)
        if (saved->versions[i].data == SAVED_FOLLOWS && !key->is_supplied[i] &&
            key_import_needs(&key->import, i))
            import_fail(&restore->import, saved->key, &saved->versions[i].version.id,
                        "not restored: the archive lacks its data");
    if (is_in_file(saved) && key->has_file)
        key_import_open_file(&key->import);
}

static void queue_rest(struct bucket_restore *restore, struct restored_key *key)
{
    const struct saved_key *saved = &key->member.saved;
    if (is_in_file(saved) && !key_import_from_file(&key->import) &&
        key_import_needs(&key->import, 0))
        import_fail(&restore->import, saved->key, &saved->versions[0].version.id,
                    "not restored, because its file was not, or has been changed since");
    key_import_queue_markers(&key->import);
}

/* Takes closed keys through the remaining steps of their import, and frees them. */
static void finish_together(struct bucket_restore *restore, struct restored_key *const *keys,
                            size_t count)
{
    for (size_t i = 0; i < count; i++)
        find_data(restore, keys[i]);
    for (size_t i = 0; i < count; i++) {
        if (import_queue_is_full(&restore->import))
            send_queues(keys, count);
        queue_rest(restore, keys[i]);
    }
    send_queues(keys, count);
    for (size_t i = 0; i < count; i++) {
        key_import_complete(&keys[i]->import);
        if (keys[i]->has_file && !key_import_tie(&keys[i]->import))
            bucket_backlog_add(&restore->ties, &keys[i]->member); /* newer versions may go yet */
    }
    for (size_t i = 0; i < count; i++) {
        key_import_end(&keys[i]->import);
        bucket_member_free(&keys[i]->member);
        free(keys[i]->is_supplied);
        free(keys[i]);
    }
}

static void finish_batch(struct bucket_restore *restore)
{
    size_t count = 0;
    for (size_t i = 0; i < restore->batch_count; i++)
        if (key_import_is_long(&restore->batch[i]->import))
            finish_together(restore, &restore->batch[i], 1);
        else
            restore->batch[count++] = restore->batch[i];
    finish_together(restore, restore->batch, count);
    restore->batch_count = restore->batch_versions = 0;
}

static void close_key(struct bucket_restore *restore)
{
    struct restored_key *key = restore->current;
    if (key == NULL)
        return;
    const struct saved_key *saved = &key->member.saved;
    char *path = path_join(key->member.path, saved->key);
    key_import_queue(&key->import);
    key->has_file = saved_key_current(saved) < saved->count &&
                    !extraction_has_failed(restore->extraction, path);
    free(path);
    restore->current = NULL;
    restore->batch[restore->batch_count++] = key;
    restore->batch_versions += saved->count + key->import.own.count;
    if (restore->batch_count == BATCH_KEYS_MAX || restore->batch_versions >= BATCH_VERSIONS_MAX ||
        import_queue_is_full(&restore->import))
        finish_batch(restore);
}

static void finish_keys(struct bucket_restore *restore)
{
    close_key(restore);
    finish_batch(restore);
}

static bool batch_has(const struct bucket_restore *restore, const char *name)
{
    for (size_t i = 0; i < restore->batch_count; i++)
        if (strcmp(restore->batch[i]->member.saved.key, name) == 0)
            return true;
    return false;
}

static void open_key(struct bucket_restore *restore, struct bucket_member *member)
{
    if (open_bucket(restore, member->path) < 0) {
        import_fail(&restore->import, member->saved.key, NULL, restore->import.bucket.call.why);
        return;
    }
    struct known known = {.authority = IMPORT_ADDS};
    if (!path_map_has(&restore->known, member->path)) /* with --only */
        path_map_put(&restore->known, slice_str(member->path), BYTES_OF(known));
    if (batch_has(restore, member->saved.key))
        finish_batch(restore);
    struct restored_key *key = restore->current = base_alloc(sizeof *key);
    key->member = *member;
    *member = (struct bucket_member){0};
    key->unseen = key->member.saved.count;
    key->is_supplied = base_alloc((key->unseen + 1) * sizeof *key->is_supplied);
    key_import_begin(&key->import, &restore->import, &key->member.saved);
}

static void discard_data(struct bucket_restore *restore)
{
    struct restored_key *key = restore->current;
    if (key == NULL || key->import.file == NULL)
        return;
    key_import_discard(&key->import);
    key->is_supplied[key->unseen++] = false;
}

/* Stages the data of version `id` from `reader`. An archive has a key's oldest version first. */
static void stage_data(struct bucket_restore *restore, struct tar_reader *reader,
                       const struct version_id *id)
{
    struct restored_key *key = restore->current;
    size_t at = key != NULL ? key->unseen : 0;
    struct slice data;
    uint64_t offset;
    while (at > 0 && !version_id_equal(&key->member.saved.versions[at - 1].version.id, id))
        at--;
    if (at == 0) /* its key has failed, or is not selected */
        return;
    key_import_queue(&key->import);
    if (import_queue_is_full(&restore->import)) {
        send_queues(&key, 1);
        finish_batch(restore);
    }
    key->unseen = --at;
    key->is_supplied[at] = true;
    if (!key_import_may_need(&key->import, at))
        return;
    key_import_stage(&key->import, at);
    while (key->import.file && tar_reader_data(reader, &offset, &data))
        key_import_write(&key->import, offset, data);
    if (tar_reader_is_broken(reader))
        discard_data(restore);
}

void bucket_restore_end_key(struct bucket_restore *restore)
{
    settle(restore);
    close_key(restore);
    settle(restore);
}

void bucket_restore_decoded(struct bucket_restore *restore, struct tar_reader *reader,
                            struct bucket_member *member)
{
    if (!restore->is_supported) {
        if (member->path && !path_map_has(&restore->skipped, member->path))
            path_map_add(&restore->skipped, member->path);
        bucket_member_free(member);
        return;
    }
    settle(restore);
    if (member->kind != BUCKET_MEMBER_DATA && member->kind != BUCKET_MEMBER_VOID)
        close_key(restore);
    if (member->kind == BUCKET_MEMBER_SETTINGS)
        restore_settings(restore, member);
    else if (member->kind == BUCKET_MEMBER_KEY)
        open_key(restore, member);
    else if (member->kind == BUCKET_MEMBER_DATA)
        stage_data(restore, reader, &member->id);
    else if (member->kind == BUCKET_MEMBER_VOID)
        discard_data(restore);
    else
        bucket_backlog_add(&restore->removals, member);
    bucket_member_free(member);
    settle(restore);
}

void bucket_restore_member(struct bucket_restore *restore, struct tar_reader *reader,
                           const struct member *member)
{
    struct bucket_member decoded;
    if (bucket_member_read(reader, member, &decoded)) {
        bucket_restore_decoded(restore, reader, &decoded);
        return;
    }
    bucket_member_free(&decoded);
    close_key(restore); /* the data that follows belongs to another key */
    report_path(member->path, "not restored: it is malformed, or a newer toystore wrote it");
    restore->outcome.failures++;
    settle(restore);
}

/* ---- removing ---- */

/* Performs the queued deletions of versions in buckets within `top`. False if a version remains. */
static bool remove_within(struct bucket_restore *restore, const char *top)
{
    struct import *import = &restore->import;
    bool are_gone = true;
    struct backlog_cursor at = {0};
    while (!store_io_failed(&restore->io) && bucket_backlog_next(&restore->removals, top, &at)) {
        const struct bucket_member *list = &at.member;
        if (!bucket_restore_has_bucket(restore, list->path))
            continue;
        for (size_t i = list->removed_count; i-- > 0 && !store_io_failed(&restore->io);)
            are_gone &= import_remove(import, list->removed[i].key, &list->removed[i].id);
        bucket_backlog_drop(&restore->removals, &at);
    }
    bucket_member_free(&at.member);
    return are_gone;
}

/* Renames the directory at `path` within its parent. */
static void move_aside(struct bucket_restore *restore, const char *path)
{
    struct bucket *bucket = &restore->import.bucket;
    if (open_bucket(restore, path) < 0)
        return;
    const char *slash = strrchr(bucket->path, '/');
    char *parent = base_string(slice_of(bucket->path, slash ? (size_t)(slash - bucket->path) : 0));
    char *name = bucket_name_aside(&restore->io, slash ? slash + 1 : bucket->path);
    char *aside = path_join(parent, name);
    vfs_stat(restore->io.vfs, (struct vfs_path){.text = parent}, reply_store,
             bucket_next_call(bucket));
    if (bucket_wait(bucket) == 0) {
        struct vfs_node *directory = vfs_node_ref(bucket->call.node);
        vfs_rename(restore->io.vfs, (struct vfs_path){.text = bucket->path},
                   (struct vfs_path){.at = directory, .text = name}, reply_store,
                   bucket_next_call(bucket));
        vfs_node_unref(directory);
    }
    if (bucket_wait(bucket) < 0)
        import_fail(&restore->import, NULL, NULL, bucket->call.why);
    else
        bucket_announce_aside(bucket->path, aside);
    free(parent);
    free(name);
    free(aside);
}

void bucket_restore_make_way(struct bucket_restore *restore, const char *path)
{
    finish_keys(restore);
    if (!remove_within(restore, path) && restore->outcome.failures == 0)
        move_aside(restore, path);
    close_bucket(restore);
    settle(restore);
}

static void tie_late(struct bucket_restore *restore, const struct bucket_member *member)
{
    struct key_import key;
    if (!bucket_restore_has_bucket(restore, member->path))
        return;
    key_import_begin(&key, &restore->import, &member->saved);
    key_import_tie(&key);
    key_import_end(&key);
}

void bucket_restore_end_archive(struct bucket_restore *restore, bool complete)
{
    bool has_removals = restore->removals.bytes.size > 0;
    settle(restore);
    if (!complete)
        discard_data(restore);
    finish_keys(restore);
    settle(restore);
    if (complete && restore->extraction->failures == 0) {
        remove_within(restore, "");
        for (struct backlog_cursor at = {0};
             has_removals && bucket_backlog_next(&restore->ties, "", &at);)
            tie_late(restore, &at.member);
    } else if (has_removals) {
        fputs("toystore: the versions that the archive lists as deleted were kept, because not all "
              "of "
              "it was restored\n",
              stderr);
    }
    bucket_backlog_free(&restore->removals);
    bucket_backlog_free(&restore->ties);
    close_bucket(restore);
    settle(restore);
}

/* ---- the end of the command ---- */

static void finish_rules(struct bucket_restore *restore, const char *path,
                         const struct known *known, bool has_succeeded)
{
    struct bucket *bucket = &restore->import.bucket;
    struct bucket_settings settings;
    if (!bucket_restore_has_bucket(restore, path))
        return;
    if (bucket_read_settings(bucket, &settings) < 0)
        import_fail(&restore->import, NULL, NULL, bucket->call.why);
    else if (settings.lifecycle.size > 0 && !settings.lifecycle_paused)
        bucket_report(bucket, NULL, NULL,
                      "its own lifecycle rules are active, and also apply to what was restored");
    else if (known->has_rules && restore->activates_rules && has_succeeded)
        import_activate_rules(&restore->import);
    else if (known->has_rules)
        bucket_report(bucket, NULL, NULL,
                      restore->activates_rules
                          ? "its lifecycle rules are disabled, because not everything was restored"
                          : "its lifecycle rules are restored, but disabled; to let them delete "
                            "objects, restore with --lifecycle, or enable them through S3");
}

/* Prints each bucket that the cluster is too old to restore. Returns true if there is one. */
static bool report_skipped(struct bucket_restore *restore)
{
    struct path_sorter skipped;
    bool has_any = false;
    path_map_sort(&restore->skipped, PATHS_PARENTS_FIRST, &skipped);
    for (; path_sorter_next(&skipped); has_any = true) {
        char *store_path = path_join(restore->extraction->top_path, skipped.path);
        report_path(store_path,
                    "the settings and versions of this S3 bucket were not restored, because a "
                    "member runs an older version of toystore, or the upgrade is held; see "
                    "toystore upgrade, and restore again afterwards");
        free(store_path);
    }
    path_sorter_clear(&skipped);
    return has_any;
}

bool bucket_restore_finish(struct bucket_restore *restore, bool has_succeeded)
{
    unsigned failures = restore->extraction->failures;
    struct path_sorter buckets;
    path_map_sort(&restore->known, PATHS_PARENTS_FIRST, &buckets);
    settle(restore);
    while (!store_io_failed(&restore->io) && path_sorter_next(&buckets)) {
        struct known known;
        sorter_value_take(buckets.value, &known, sizeof known);
        finish_rules(restore, buckets.path, &known, has_succeeded);
    }
    bool is_accepted =
        refusal_store_report(&restore->io, restore->extraction->top, &restore->outcome.refusals);
    path_sorter_clear(&buckets);
    bool has_skipped = report_skipped(restore);
    close_bucket(restore);
    store_io_close(&restore->io);
    settle(restore);
    bool is_done = is_accepted && !has_skipped && restore->extraction->failures == failures;
    path_map_free(&restore->skipped);
    path_map_free(&restore->known);
    refusals_free(&restore->outcome.refusals);
    free(restore);
    return is_done;
}
