/* Blocking reads of a bucket's settings and versions; see bucket.h. */
#include "buckets/bucket.h"

#include "base/utf8.h"
#include "client/files/file_extents.h"
#include "client/files/erased_object_version.h"
#include "client/client.h"
#include "fs/core/store/keys.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/key.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

static void end_walk(struct bucket *bucket)
{
    if (bucket->cursor && !store_io_is_stuck(bucket->io))
        versions_cursor_free(bucket->cursor);
    bucket->cursor = NULL;
}

void bucket_close(struct bucket *bucket)
{
    end_walk(bucket);
    reply_clear(&bucket->call);
    buf_free(&bucket->settings);
}

struct reply *bucket_next_call(struct bucket *bucket)
{
    reply_clear(&bucket->call);
    return &bucket->call;
}

int bucket_wait(struct bucket *bucket)
{
    int error = store_io_wait(bucket->io, &bucket->call);
    if (error == 0)
        store_io_note_progress(bucket->io);
    return error;
}

int bucket_wait_for(struct bucket *bucket, struct reply *reply)
{
    if (store_io_wait(bucket->io, reply) == 0)
        store_io_note_progress(bucket->io);
    *bucket_next_call(bucket) = *reply;
    *reply = (struct reply){0};
    return bucket->call.error;
}

char *bucket_message(const struct bucket *bucket, const char *key, const struct version_id *id,
                     const char *text)
{
    char version[VERSION_ID_TEXT_SIZE] = "", *message;
    char *path = key ? path_join(bucket->path, key) : base_string(slice_str(bucket->path));
    if (id)
        version_id_format(id, version);
    message = base_format("%s: %s%s%s%s", *path ? quote_name(path) : ".", id ? "version " : "",
                          version, id ? ": " : "", text);
    free(path);
    return message;
}

void bucket_report(const struct bucket *bucket, const char *key, const struct version_id *id,
                   const char *text)
{
    char *message = bucket_message(bucket, key, id, text);
    if (!store_io_failed(bucket->io))
        client_say("%s", message);
    free(message);
}

/* Returns a unique name of the form NAME-locked-ID, within the 63 characters that Amazon allows for
 * a bucket. The caller frees it. */
char *bucket_name_aside(const struct store_io *io, const char *name)
{
    enum { KEPT_MAX = 47 };
    char text[VERSION_ID_TEXT_SIZE], *aside;
    struct version_id unique = version_id_new(vfs_face(io->vfs));
    size_t size = max_size(utf8_round_down(slice_str(name), min_size(strlen(name), KEPT_MAX)), 1);
    version_id_format(&unique, text);
    aside = base_format("%.*s-locked-%.8s", (int)size, name, text);
    return aside;
}

void bucket_announce_aside(const char *path, const char *new_path)
{
    client_say("%s: cannot be deleted, because it has locked versions, and is now %s",
               quote_name(path), quote_name(new_path));
}

/* ---- settings ---- */

void bucket_on_settings(void *arg, int error, const char *why,
                        const struct bucket_settings *settings)
{
    struct bucket *bucket = arg;
    struct buf encoded = {0};
    if (error == 0)
        bucket_settings_encode(settings, &encoded);
    buf_free(&bucket->settings);
    bucket->settings = encoded;
    reply_store(&bucket->call, &(struct vfs_result){.error = error, .why = why});
}

int bucket_read_settings(struct bucket *bucket, struct bucket_settings *ret)
{
    bucket_next_call(bucket);
    bucket_settings_read(bucket->node, bucket_on_settings, bucket);
    int error = bucket_wait(bucket);
    bucket_settings_decode(error == 0 ? buf_slice(&bucket->settings) : slice_str(""), ret);
    return error;
}

static void bucket_on_record(void *arg, const struct toystore_result *result)
{
    reply_store(arg, &(struct vfs_result){
                         .error = result->status == TOYSTORE_NOT_FOUND ? -ENOENT : 0, .why = ""});
}

bool bucket_lacks_settings(struct bucket *bucket)
{
    char text[PART_KEY_SIZE_MAX];
    struct op_id id = op_from_public(bucket_id(bucket->node));
    const struct store_face *face = vfs_face(vfs_of(bucket->node));
    const struct toystore_request get = {
        .type = TOYSTORE_GET, .key = key_part(text, KEY_BUCKETS, &id, NULL), .strict = 1};
    bool lacks = face->submit(face->arg, &get, bucket_on_record, bucket_next_call(bucket)) == 0 &&
                 bucket_wait(bucket) == -ENOENT;
    bucket_next_call(bucket);
    return lacks;
}

/* ---- versions ---- */

int bucket_next_key(struct bucket *bucket, char **ret_key)
{
    if (bucket->cursor == NULL)
        bucket->cursor = versions_cursor_new(bucket->node, "");
    versions_cursor_next(bucket->cursor, reply_store, bucket_next_call(bucket));
    int error = bucket_wait(bucket);
    const char *key = bucket->call.text;
    *ret_key = key && *key ? base_string(slice_str(key)) : NULL;
    if (*ret_key == NULL)
        end_walk(bucket);
    return error;
}

static int open_version(struct bucket *bucket, const char *key, const struct saved_version *version,
                        enum versions_access access)
{
    struct object_version found;
    versions_open_stored(bucket->node, key, &version->version, access, reply_store,
                         bucket_next_call(bucket));
    if (bucket_wait(bucket) != -ENOENT)
        return bucket->call.error;
    if (version_is_forgotten(bucket->io->remote, &version->version.identity))
        return -ENOENT;
    /* It is deleted, lost, or still only in the visible file. */
    versions_open(bucket->node, key, &version->version.id, access, &found, reply_store,
                  bucket_next_call(bucket));
    int error = bucket_wait(bucket);
    if (error == -ENODATA ||
        (error == 0 && !op_equal(&found.identity, &version->version.identity))) {
        vfs_close(bucket->call.file); /* another null version has replaced it */
        reply_store(bucket_next_call(bucket),
                    &(struct vfs_result){.error = -ENOENT, .why = "it has been replaced"});
    }
    return bucket->call.error;
}

int bucket_open_version(struct bucket *bucket, const char *key, const struct saved_version *version)
{
    return open_version(bucket, key, version, VERSIONS_OPEN);
}

bool bucket_call_found_loss(const struct bucket *bucket)
{
    const struct reply *call = &bucket->call;
    return call->error == -EIO && (call->status == TOYSTORE_NOT_FOUND || !reply_is_outage(call));
}

int bucket_verify_version(struct bucket *bucket, const char *key, struct saved_version *version)
{
    enum { READ_SIZE = 4 << 20 };
    uint64_t size = version->version.size;
    int error = bucket_open_version(bucket, key, version);
    struct vfs_file *file = bucket->call.file;
    uint8_t *buffer = base_realloc(NULL, min_u64(size, READ_SIZE) + 1);
    struct vfs_extent data;
    for (uint64_t at = 0; error == 0;) {
        int found = file_extent_at(bucket->io, file, at, bucket_next_call(bucket), &data);
        if (found <= 0) {
            error = found;
            break;
        }
        uint64_t wanted = min_u64(size - data.offset, READ_SIZE);
        vfs_read(file, data.offset, buffer, wanted, reply_store, bucket_next_call(bucket));
        error = bucket_wait(bucket);
        at = data.offset + READ_SIZE;
    }
    if (!store_io_is_stuck(bucket->io))
        vfs_close(file);
    free(buffer);
    if (!bucket_call_found_loss(bucket))
        return error;
    version->data = SAVED_UNREADABLE;
    bucket_next_call(bucket);
    return 0;
}

static const char *copy_text(struct arena *arena, const char *text)
{
    return (const char *)arena_copy(arena, slice_of(text, strlen(text) + 1)).data;
}

static int read_attributes(struct bucket *bucket, struct saved_key *saved,
                           struct saved_version *version, struct reply *inspected)
{
    const struct reply *found = &bucket->call;
    int error = bucket_wait_for(bucket, inspected);
    if (error == -ENOENT)
        error = open_version(bucket, saved->key, version, VERSIONS_INSPECT);
    if (bucket_call_found_loss(bucket)) {
        version->data = SAVED_UNREADABLE;
        bucket_next_call(bucket);
        return 0;
    }
    if (error < 0)
        return error;
    version->mode = found->attr.st_mode & 07777;
    version->uid = found->attr.st_uid;
    version->gid = found->attr.st_gid;
    version->mtime_ns = saved_time_ns(found->attr.st_mtim);
    version->xattr_count = found->count;
    version->xattrs = arena_alloc(&saved->arena, (found->count + 1) * sizeof *version->xattrs);
    for (size_t i = 0; i < found->count; i++)
        version->xattrs[i] = (struct vfs_xattr){copy_text(&saved->arena, found->xattrs[i].name),
                                                arena_copy(&saved->arena, found->xattrs[i].value)};
    return bucket->reads_data ? bucket_verify_version(bucket, saved->key, version) : 0;
}

/* Notes of which version, if any, the visible file is a copy. */
static int read_shown(struct bucket *bucket, const struct version_history *history,
                      struct saved_key *saved)
{
    const struct saved_version *copied = saved->versions, *end = copied + saved->count;
    while (copied < end && !op_equal(&copied->version.identity, &history->file_identity))
        copied++;
    if (copied == end || op_none(&history->file_identity))
        return 0;
    vfs_stat(vfs_of(bucket->node), (struct vfs_path){.at = bucket->node, .text = saved->key},
             reply_store, bucket_next_call(bucket));
    int error = bucket_wait(bucket);
    if (error < 0)
        return error == -ENOENT || error == -ENOTDIR ? 0 : error;
    int64_t mtime_ns = saved_time_ns(bucket->call.attr.st_mtim);
    if (copied == saved->versions && op_equal(&bucket->call.version, &history->file_version)) {
        saved->is_shown = true;
        saved->shown_mtime_ns = mtime_ns;
    } else if (copied > saved->versions && copied->mtime_ns == mtime_ns) {
        saved->returned_ns = copied->version.created_ns;
    }
    return 0;
}

/* Requests the attributes of the versions from index `first` on, as far as there are replies. */
static void read_ahead(struct key_read *read, size_t first)
{
    for (; read->started < min_size(first + KEY_READ_AHEAD, read->history.count); read->started++) {
        const struct object_version *version = &read->history.versions[read->started];
        if (!version->is_marker)
            versions_open_stored(read->bucket->node, read->key, version, VERSIONS_INSPECT,
                                 reply_store, &read->attributes[read->started % KEY_READ_AHEAD]);
    }
}

static void read_on_list(void *arg, const struct vfs_result *result)
{
    struct key_read *read = arg;
    reply_store(&read->list, result);
    if (result->error == 0)
        read_ahead(read, 0);
}

void key_read_start(struct key_read *ret, struct bucket *bucket, const char *key)
{
    *ret = (struct key_read){.bucket = bucket, .key = key};
    versions_read_stored_short(bucket->node, key, &ret->history, read_on_list, ret);
}

bool key_read_is_long(struct key_read *read)
{
    uint64_t began_ms = store_io_now_ms(read->bucket->io);
    if (store_io_run(read->bucket->io, &read->list.done))
        store_io_note_reply(read->bucket->io, &read->list, began_ms);
    return read->list.error == -EFBIG;
}

/* With `ret_file`, the history must come from versions_read_stored(). */
static int finish_read(struct key_read *read, struct saved_key *ret, struct toystore_op *ret_file)
{
    struct bucket *bucket = read->bucket;
    struct version_history *history = &read->history;
    *ret = (struct saved_key){0};
    ret->key = copy_text(&ret->arena, read->key);
    int error = bucket_wait_for(bucket, &read->list);
    if (error == -EFBIG) {
        versions_read_stored(bucket->node, read->key, history, read_on_list, read);
        error = bucket_wait_for(bucket, &read->list);
    }
    ret->versions = arena_alloc(&ret->arena, (history->count + 1) * sizeof *ret->versions);
    size_t i = 0;
    for (; error == 0 && i < history->count; i++) {
        struct saved_version *version = &ret->versions[ret->count];
        struct reply *inspected = &read->attributes[i % KEY_READ_AHEAD];
        *version = (struct saved_version){.version = history->versions[i]};
        version->version.place = copy_text(&ret->arena, history->versions[i].place);
        read_ahead(read, i);
        error = version->version.is_marker ? 0 : read_attributes(bucket, ret, version, inspected);
        ret->count += error == 0;
        error = error == -ENOENT ? 0 : error; /* deleted just now */
    }
    for (; i < read->started; i++) {
        if (!history->versions[i].is_marker)
            store_io_run(bucket->io, &read->attributes[i % KEY_READ_AHEAD].done);
        reply_clear(&read->attributes[i % KEY_READ_AHEAD]);
    }
    if (error == 0 && ret_file != NULL)
        error = read_shown(bucket, history, ret);
    if (ret_file != NULL)
        *ret_file = history->file_version;
    version_history_free(history);
    return error;
}

int key_read_finish(struct key_read *read, struct saved_key *ret)
{
    return finish_read(read, ret, NULL);
}

int bucket_read_key(struct bucket *bucket, const char *key, struct saved_key *ret,
                    struct toystore_op *ret_file)
{
    struct key_read read = {.bucket = bucket, .key = key};
    struct toystore_op file;
    versions_read_stored(bucket->node, key, &read.history, read_on_list, &read);
    return finish_read(&read, ret, ret_file != NULL ? ret_file : &file);
}
