/* hard_link_overflow: changes a name that is listed in a link bucket instead of the file record
 * (see chunks/hard_link_overflow.h). Each step changes one list, the record's or the bucket's,
 * through chunks/hard_links.c. */
#include "fs/core/chunks/hard_link_overflow.h"
#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/segments.h"

#include "base/hash.h"

#include <stdlib.h>

enum { BUCKETS_TRIES = 10 };

static void bucket_of(const struct toystore_op *file, struct slice key, struct toystore_op *ret)
{
    *ret = *file;
    ret->sequence |= (1 + hash64(key) % FILE_BUCKETS_MAX) << BUCKET_SHIFT;
}

bool link_buckets_match(struct slice listed_name, const struct toystore_op *file, struct slice key,
                        struct toystore_op *ret_bucket)
{
    struct file_key text;
    if (!file_name_is_bucket(listed_name) || is_bucket(file))
        return false;
    bucket_of(file, key, ret_bucket);
    file_record_key(&text, ret_bucket);
    return listed_name.size == text.size + FILE_BUCKET_COUNT_SIZE &&
           memcmp(listed_name.data, text.text, text.size) == 0;
}

bool link_buckets_find(struct slice record_value, const struct toystore_op *file, struct slice key,
                       struct toystore_op *ret_bucket)
{
    struct file_pieces pieces;
    struct slice listed_name;
    if (file_pieces_open(record_value, &pieces) < 0 || !pieces.buckets)
        return false;
    while (pieces.names.size > 0 && file_name_take(&pieces.names, &listed_name) == 0)
        if (link_buckets_match(listed_name, file, key, ret_bucket))
            return true;
    return false;
}

bool link_buckets_own_name(const struct fs *fs, const struct links_version *record,
                           struct slice key, bool may_be_new)
{
    const struct file_names *names = &record->names;
    struct toystore_op bucket;
    struct file_key text;
    if (key.size == 0 || is_bucket(&record->file) || file_name_is_bucket(key) ||
        file_names_find(names, key))
        return false;
    bucket_of(&record->file, key, &bucket);
    file_record_key(&text, &bucket);
    if (file_names_find(names, file_key_slice(&text)))
        return true;
    return may_be_new && names->count >= fs->chunks->names_in_record &&
           fs_allows(fs, PROTOCOL_MANY_NAMES);
}

/* ---- cache of the last bucket that this mount has put ---- */

void link_buckets_cache_clear(struct fs *fs)
{
    blob_unref(&fs->chunks->last_bucket.value);
    fs->chunks->last_bucket = (struct last_bucket){0};
}

void link_buckets_cache_put(struct fs *fs, const struct toystore_op *bucket,
                            const struct links_record *put)
{
    link_buckets_cache_clear(fs);
    fs->chunks->last_bucket =
        (struct last_bucket){*bucket, put->op, put->attributes, blob_ref(put->value)};
}

/* ---- changing one name ---- */

struct bucket_op {
    struct fs *fs;
    enum links_change change;
    struct seen file; /* the latest known version of the file record */
    struct toystore_op bucket;
    struct slice key; /* the name (hard link) being changed; owned */
    unsigned tries;
    links_done_fn *done;
    void *arg;
};

static void bucket_op_end(void *arg, int error, const struct links_record *record)
{
    struct bucket_op *bucket_op = arg;
    bucket_op->done(bucket_op->arg, error, record);
    blob_unref(&bucket_op->file.value);
    slice_free(bucket_op->key);
    free(bucket_op);
}

static void change_bucket(struct bucket_op *bucket_op);

/* ---- creating a bucket ---- */

static void create_on_confirmed(void *arg, int error, const struct links_record *record)
{
    struct bucket_op *bucket_op = arg;
    /* The file was deleted meanwhile; no other mount will delete the bucket. */
    if (error == -ENOENT)
        links_settle(bucket_op->fs, &bucket_op->bucket, bucket_op->key, NULL, NULL);
    if (error < 0) {
        bucket_op_end(bucket_op, error, NULL);
        return;
    }
    seen_take_links(&bucket_op->file, record);
    change_bucket(bucket_op);
}

static void create_on_put(void *arg, const struct toystore_result *result)
{
    struct bucket_op *bucket_op = arg;
    struct file_key text;
    file_record_key(&text, &bucket_op->bucket);
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_CONFLICT) /* or it exists */
        links_confirm(bucket_op->fs, &bucket_op->file, file_key_slice(&text), create_on_confirmed,
                      bucket_op);
    else
        bucket_op_end(bucket_op, error_of(result), NULL);
}

static void create_on_listed(void *arg, int error, const struct links_record *record)
{
    struct bucket_op *bucket_op = arg;
    if (error < 0) {
        bucket_op_end(bucket_op, error, NULL);
        return;
    }
    seen_take_links(&bucket_op->file, record);
    struct file_key text;
    struct buf value = {0};
    file_record_key(&text, &bucket_op->bucket);
    file_record_encode(&value, &(struct file_record){.names = &bucket_op->key, .name_count = 1});
    struct toystore_request request = put_over(file_key_slice(&text), TOYSTORE_INTERNAL, NULL);
    request.attributes = (struct toystore_attributes){.mode = S_IFREG};
    request.attributes.file = bucket_op->file.file;
    request.value = bytes_of(buf_slice(&value));
    fs_submit(bucket_op->fs, &request, create_on_put, bucket_op);
    buf_free(&value);
}

static void create_bucket(struct bucket_op *bucket_op)
{
    struct file_key text;
    file_record_key(&text, &bucket_op->bucket);
    if (++bucket_op->tries < BUCKETS_TRIES)
        links_add(bucket_op->fs, &bucket_op->file, file_key_slice(&text), slice_of(NULL, 0),
                  create_on_listed, bucket_op);
    else
        bucket_op_end(bucket_op, -ETIMEDOUT, NULL);
}

/* ---- updating the bucket, then the file record ---- */

static void change_on_bucket_updated(void *arg, int error, const struct links_record *record)
{
    struct bucket_op *bucket_op = arg;
    enum links_change change = bucket_op->change;
    if (error == -ENOENT && change != LINKS_IN_DOUBT)
        create_bucket(bucket_op);
    else if (error < 0 || change == LINKS_ADD || record == NULL)
        bucket_op_end(bucket_op, error, NULL);
    else
        links_adjust_bucket_count(bucket_op->fs, &bucket_op->file, &bucket_op->bucket, record->more,
                                  change == LINKS_CONFIRM, bucket_op_end, bucket_op);
}

static void change_bucket(struct bucket_op *bucket_op)
{
    struct fs *fs = bucket_op->fs;
    const struct last_bucket *last = &fs->chunks->last_bucket;
    struct seen bucket = {.file = bucket_op->bucket};
    if (op_equal(&last->file, &bucket.file)) {
        bucket.record_op = last->op;
        bucket.attributes = last->attributes;
        bucket.value = last->value;
    }
    if (bucket_op->change == LINKS_ADD)
        links_add(fs, &bucket, bucket_op->key, slice_of(NULL, 0), change_on_bucket_updated,
                  bucket_op);
    else if (bucket_op->change == LINKS_CONFIRM)
        links_confirm(fs, &bucket, bucket_op->key, change_on_bucket_updated, bucket_op);
    else
        links_mark_in_doubt(fs, &bucket, bucket_op->key, change_on_bucket_updated, bucket_op);
}

/* Adds the new name, now that the old name of the rename is in doubt. The new name may belong in
 * the file record itself. */
static void change_on_old_name_marked(void *arg, int error, const struct links_record *record)
{
    struct bucket_op *bucket_op = arg;
    if (error < 0) {
        bucket_op_end(bucket_op, error, NULL);
        return;
    }
    seen_take_links(&bucket_op->file, record);
    links_add(bucket_op->fs, &bucket_op->file, bucket_op->key, slice_of(NULL, 0), bucket_op_end,
              bucket_op);
}

void link_buckets_change(struct fs *fs, const struct links_version *record,
                         enum links_change change, struct slice key, struct slice old_key,
                         links_done_fn *done, void *arg)
{
    if (change == LINKS_ADD && file_names_links(&record->names) >= LINKS_MAX) {
        done(arg, -EMLINK, NULL);
        return;
    }
    struct bucket_op *bucket_op = base_alloc(sizeof *bucket_op);
    *bucket_op = (struct bucket_op){.fs = fs, .change = change, .done = done, .arg = arg};
    bucket_op->file = (struct seen){.file = record->file,
                                    .record_op = record->op,
                                    .attributes = record->attributes,
                                    .value = blob_ref(record->value)};
    bucket_op->key = slice_of(base_string(key), key.size);
    bucket_of(&record->file, key, &bucket_op->bucket);
    if (old_key.size > 0)
        links_mark_in_doubt(fs, &bucket_op->file, old_key, change_on_old_name_marked, bucket_op);
    else
        change_bucket(bucket_op);
}

/* ---- checking whether a name is listed ---- */

struct name_check {
    struct fs *fs;
    struct toystore_op bucket;
    struct slice key; /* the name (hard link) being checked; owned */
    void (*done)(void *arg, bool listed);
    void *arg;
};

static void check_on_bucket_read(void *arg, const struct toystore_result *result)
{
    struct name_check *check = arg;
    bool known = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    struct slice value = exists ? slice_from(result->versions[0].value) : slice_of(NULL, 0);
    struct file_pieces pieces;
    check->done(check->arg, !known || (exists && links_lists(value, check->key)));
    if (exists && links_quiet(check->fs, &result->versions[0]) &&
        file_pieces_open(value, &pieces) == 0 && pieces.sure_count < pieces.name_count)
        links_check(check->fs, &check->bucket); /* a killed mount has left a name in doubt */
    slice_free(check->key);
    free(check);
}

void link_buckets_check_name(struct fs *fs, const struct seen *file, struct slice key,
                             void (*done)(void *arg, bool listed), void *arg)
{
    struct toystore_op bucket;
    bool listed = links_lists(blob_slice(file->value), key);
    bool in_bucket =
        !listed && link_buckets_find(blob_slice(file->value), &file->file, key, &bucket);
    if (!in_bucket || fs->config.is_snapshot) { /* snapshots do not include buckets */
        done(arg, listed || in_bucket);
        return;
    }
    struct name_check *check = base_alloc(sizeof *check);
    *check = (struct name_check){.fs = fs, .bucket = bucket, .done = done, .arg = arg};
    check->key = slice_of(base_string(key), key.size);
    links_get(fs, &bucket, 0, check_on_bucket_read, check);
}

void link_buckets_recount(struct fs *fs, const struct seen *file)
{
    struct file_pieces pieces;
    struct arena arena = {0};
    struct file_names names;
    int64_t quiet_ns = fs_wall_ns(fs) - file->attributes.ctime_ns;
    if (quiet_ns < LINKS_QUIET_MS * 1000000ll || fs->config.is_snapshot || file->value == NULL ||
        file_pieces_open(blob_slice(file->value), &pieces) < 0 || !pieces.buckets ||
        file_names_open(&arena, blob_slice(file->value), &names) < 0)
        return;
    for (size_t i = 0; i < names.count; i++) {
        if (!names.items[i].changed)
            continue;
        links_check_key(fs, &file->file, names.items[i].key);
        break;
    }
    arena_free(&arena);
}
