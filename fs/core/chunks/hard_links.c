/* hard_links: maintains the list of names in a file record.
 *
 * The record is deleted only after every listed name has been read, and none refers to the file. So
 * every name that has been reported to a caller must be listed.
 *
 * A name is listed first, then its reference is put, and then the record is put again. A mount that
 * read the name before the reference existed, and is about to drop the name or delete the record,
 * then gets a conflict and reads again. If that mount was faster, the name is listed again; or the
 * record is gone, and the reference, which no caller has seen, is deleted too.
 *
 * The record marks the names that are being added or removed as *in doubt*. All others refer to the
 * file, so they can be counted without reading them. One of several names is put in doubt before it
 * is deleted. The removal of a file's only name is not recorded, so that name is in doubt once a
 * second one is listed.
 *
 * The mount that removes a name also drops it from the record. If a mount is killed, its names stay
 * in doubt until the record has not been put for some minutes. No mount can then still be adding or
 * removing them, and the next check of the names ends the doubt.
 *
 * The entry or tombstone that replaces a name is made durable before the record drops the name.
 * Otherwise a power cut could bring back a reference that is not listed.
 *
 * If a file has many names, link buckets list some of them; chunks/hard_link_overflow.c changes
 * those with the same functions. chunks/burial.c checks the names and drops the dead ones. */
#include "fs/core/chunks/hard_links.h"
#include "fs/core/chunks/hard_link_overflow.h"
#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/store/pending_file_cleanups.h"

#include <stdlib.h>

/* ---- one version of the record, or of a bucket ---- */

struct toystore_op links_file(const struct toystore_op *list)
{
    struct toystore_op file = *list;
    file.sequence &= ((uint64_t)1 << BUCKET_SHIFT) - 1;
    return file;
}

void links_get(struct fs *fs, const struct toystore_op *file, int strict, toystore_done_fn *done,
               void *arg)
{
    struct file_key key;
    file_record_key(&key, file);
    fs_get(fs, file_key_slice(&key), strict, done, arg);
}

void seen_take_links(struct seen *seen, const struct links_record *record)
{
    if (record == NULL)
        return;
    seen->record_op = record->op;
    seen->attributes = record->attributes;
    blob_unref(&seen->value);
    seen->value = blob_ref(record->value);
}

void links_version_free(struct links_version *version)
{
    arena_free(&version->arena);
    blob_unref(&version->value);
    blob_unref(&version->put);
}

static int open_names(struct links_version *version)
{
    arena_free(&version->arena);
    int error = file_names_open(&version->arena, blob_slice(version->value), &version->names);
    version->names.told = is_bucket(&version->file);
    return error < 0 ? -EIO : 0;
}

int links_take(struct links_version *version, const struct toystore_result *result)
{
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        return error_of(result);
    if (result->sloppy || result->version_count > 1)
        return -EIO;
    if (result->status == TOYSTORE_NOT_FOUND || result->version_count == 0)
        return -ENOENT;
    const struct toystore_version *stored = &result->versions[0];
    blob_unref(&version->value);
    version->op = stored->op;
    version->attributes = stored->attributes;
    version->time_us = stored->time_us;
    version->value = blob_copy(slice_from(stored->value));
    return open_names(version);
}

void links_put(struct fs *fs, struct links_version *version, toystore_done_fn *done, void *arg)
{
    struct file_key key;
    file_record_key(&key, &version->file);
    struct buf value = {0};
    file_names_encode(&value, blob_slice(version->value), &version->names);
    blob_unref(&version->put);
    version->put = buf_take(&value);
    struct match match;
    match_of(&match, &version->op, NULL);
    struct toystore_request request = put_over(file_key_slice(&key), TOYSTORE_INTERNAL, &match);
    request.attributes = version->attributes;
    request.value = bytes_of(blob_slice(version->put));
    request.attributes.file = links_file(&version->file);
    fs_submit(fs, &request, done, arg);
}

/* Reports to chunks/reclaim.c that version `op` has replaced `version` of the record. Garbage that
 * was waiting for the replaced version can wait for the new one instead, which uses the same
 * chunks. */
void links_put_done(struct fs *fs, const struct links_version *version,
                    const struct toystore_op *op)
{
    static const struct piece_list nothing;
    reclaim_replaced(fs, &version->file,
                     &(struct replaced_record){.old = version->op, .now = *op, .gone = &nothing});
}

/* ---- editing the list of names ---- */

enum { NOTHING_TO_PUT = 1, READ_IT_FIRST };

struct update {
    struct fs *fs;
    struct links_version version;
    struct slice key, old_key; /* the name being changed and, for a rename, the old name; owned */
    /* Changes `names`. Returns 0, NOTHING_TO_PUT, READ_IT_FIRST or a negative errno. */
    int (*edit)(struct update *update, struct file_names *names);
    enum links_change change;
    bool from_caller; /* `version` came from the caller, and may be out of date */
    bool may_be_gone; /* a deleted record counts as success */
    int more;         /* change in the number of the file's confirmed names (those not in doubt) */
    int count_arg;    /* argument of links_adjust_bucket_count() or links_set_bucket_count() */
    bool confirm;     /* true to list the link bucket again if the file record has dropped it */
    /* the file record's expected version, for links_seal() and links_confirm_late() */
    struct toystore_op expected;
    /* output of links_prepare_unlink(): the record that was read; may be NULL */
    struct links_version *ret_read;
    unsigned tries;
    links_done_fn *done;
    void *arg;
};

static void update_free(struct update *update)
{
    links_version_free(&update->version);
    slice_free(update->key);
    slice_free(update->old_key);
    free(update);
}

static void update_end(struct update *update, int error, const struct links_record *record)
{
    update->done(update->arg, error, record);
    update_free(update);
}

static void update_on_record_read(void *arg, const struct toystore_result *result);

static void update_on_put(void *arg, const struct toystore_result *result)
{
    struct update *update = arg;
    struct links_version *version = &update->version;
    if (result->status == TOYSTORE_CONFLICT) {
        if (++update->tries < CONFLICTS_MAX)
            links_get(update->fs, &version->file, 1, update_on_record_read, update);
        else
            update_end(update, -ETIMEDOUT, NULL);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        update_end(update, error_of(result), NULL);
        return;
    }
    links_put_done(update->fs, version, &result->op);
    struct links_record record = {version->op, result->op, version->attributes, version->put,
                                  update->more};
    if (is_bucket(&version->file))
        link_buckets_cache_put(update->fs, &version->file, &record);
    update_end(update, 0, &record);
}

static void update_apply(struct update *update)
{
    struct links_version *version = &update->version;
    bool may_be_new = update->change != LINKS_IN_DOUBT;
    if (link_buckets_own_name(update->fs, version, update->key, may_be_new) ||
        link_buckets_own_name(update->fs, version, update->old_key, false)) {
        link_buckets_change(update->fs, version, update->change, update->key, update->old_key,
                            update->done, update->arg);
        update_free(update);
        return;
    }
    update->more = 0;
    int error = update->edit(update, &version->names);
    if (error == READ_IT_FIRST)
        links_get(update->fs, &version->file, 1, update_on_record_read, update);
    else if (error == 0)
        links_put(update->fs, version, update_on_put, update);
    else
        update_end(update, error < 0 ? error : 0, NULL);
}

static void update_on_record_read(void *arg, const struct toystore_result *result)
{
    struct update *update = arg;
    update->from_caller = false;
    int error = links_take(&update->version, result);
    if (error == 0)
        update_apply(update);
    else
        update_end(update, error == -ENOENT && update->may_be_gone ? 0 : error, NULL);
}

static struct update *update_new(struct fs *fs, const struct seen *file, enum links_change change,
                                 struct slice key, links_done_fn *done, void *arg)
{
    struct update *update = base_alloc(sizeof *update);
    *update = (struct update){.fs = fs, .change = change, .done = done, .arg = arg};
    update->version = (struct links_version){.file = file->file,
                                             .op = file->record_op,
                                             .attributes = file->attributes,
                                             .value = blob_ref(file->value)};
    update->key = slice_of(base_string(key), key.size);
    return update;
}

static void update_begin(struct update *update)
{
    struct links_version *version = &update->version;
    update->from_caller = version->value != NULL;
    if (!update->from_caller)
        links_get(update->fs, &version->file, 1, update_on_record_read, update);
    else if (open_names(version) < 0)
        update_end(update, -EIO, NULL);
    else
        update_apply(update);
}

/* ---- adding a name ---- */

/* A name that is added again, as by a repeated rename or a link that will fail, stays sure in its
 * bucket, because the file record goes on counting it. */
static int edit_add(struct update *update, struct file_names *names)
{
    update->version.attributes.ctime_ns = fs_wall_ns(update->fs);
    const struct file_name *listed = file_names_find(names, update->key);
    if (is_bucket(&update->version.file) && listed && listed->sure)
        return 0;
    int error = update->old_key.size > 0 ? file_names_add(names, update->old_key) : 0;
    return error < 0 ? error : file_names_add(names, update->key);
}

void links_add(struct fs *fs, const struct seen *file, struct slice key, struct slice old_key,
               links_done_fn *done, void *arg)
{
    struct update *update = update_new(fs, file, LINKS_ADD, key, done, arg);
    update->edit = edit_add;
    update->old_key = slice_of(base_string(old_key), old_key.size);
    update_begin(update);
}

/* Edits the list for links_confirm(): adds the name if it is missing, and clears its in-doubt mark
 * only if the record is still the caller's version. In a later one, another mount may already be
 * removing the name. For a bucket, and a name in a bucket, the mark is always cleared: a bucket's
 * last names are checked before it is deleted, and its count must not miss a name that was added
 * concurrently with another. */
static int edit_confirm(struct update *update, struct file_names *names)
{
    const struct file_name *listed = file_names_find(names, update->key);
    bool always_sure = names->told || file_name_is_bucket(update->key);
    bool now_sure = (update->from_caller && listed) || always_sure,
         was_sure = listed && listed->sure;
    int error = file_names_add(names, update->key);
    if (error == 0)
        file_names_find(names, update->key)->sure = now_sure;
    update->more = now_sure - was_sure;
    return error;
}

void links_confirm(struct fs *fs, const struct seen *file, struct slice key, links_done_fn *done,
                   void *arg)
{
    struct update *update = update_new(fs, file, LINKS_CONFIRM, key, done, arg);
    update->edit = edit_confirm;
    update_begin(update);
}

/* A new session shows a stall that the clock has missed, as in a paused virtual machine. */
bool links_name_is_late(struct fs *fs, const struct toystore_op *record_op, uint64_t record_ns)
{
    struct toystore_op session = fs_session(fs);
    return fs_now_ns(fs) - record_ns > FILE_NAME_LATE_MS * 1000000ULL ||
           !session_equal(record_op, &session);
}

static int edit_confirm_late(struct update *update, struct file_names *names)
{
    return op_equal(&update->version.op, &update->expected) ? NOTHING_TO_PUT
                                                            : edit_confirm(update, names);
}

void links_confirm_late(struct fs *fs, const struct toystore_op *file,
                        const struct toystore_op *record_op, struct slice key, links_done_fn *done,
                        void *arg)
{
    struct update *update =
        update_new(fs, &(struct seen){.file = *file}, LINKS_CONFIRM, key, done, arg);
    update->edit = edit_confirm_late;
    update->expected = *record_op;
    update_begin(update);
}

/* ---- removing a name ---- */

static int edit_doubt(struct update *update, struct file_names *names)
{
    struct file_name *name = file_names_find(names, update->key);
    bool only = names->count == 1 && !names->told;
    if ((name == NULL || only) && update->from_caller)
        return READ_IT_FIRST; /* another mount may have added a link since the record was read */
    if (name != NULL && only && update->ret_read != NULL) {
        *update->ret_read = update->version;
        update->version = (struct links_version){0};
    }
    if (name == NULL || only)
        return NOTHING_TO_PUT;
    update->more = name->sure ? -1 : 0;
    name->sure = false;
    update->version.attributes.ctime_ns = fs_wall_ns(update->fs);
    return 0;
}

/* Resumes a links_mark_in_doubt() that has waited for a cleanup. Rereads the record, which has
 * changed during the wait. */
static void doubt_on_resume(void *arg, int error)
{
    struct update *update = arg;
    (void)error;
    blob_unref(&update->version.value);
    update_begin(update);
}

static void doubt_on_delayed(void *arg)
{
    struct update *update = arg;
    if (!links_hold(update->fs, &update->version.file, doubt_on_resume, update))
        doubt_on_resume(update, 0);
}

void links_prepare_unlink(struct fs *fs, const struct seen *file, struct slice key,
                          struct links_version *ret_read, links_done_fn *done, void *arg)
{
    struct update *update = update_new(fs, file, LINKS_IN_DOUBT, key, done, arg);
    update->edit = edit_doubt;
    update->may_be_gone = true;
    update->ret_read = ret_read;
    leftovers_note_name(fs, &file->file, key);
    if (!is_bucket(&file->file) &&
        (reclaim_delays(fs, doubt_on_delayed, update) || links_delay(fs, doubt_on_delayed, update)))
        return;
    if (!links_hold(fs, &file->file, doubt_on_resume, update))
        update_begin(update);
}

void links_mark_in_doubt(struct fs *fs, const struct seen *file, struct slice key,
                         links_done_fn *done, void *arg)
{
    links_prepare_unlink(fs, file, key, NULL, done, arg);
}

static int edit_seal(struct update *update, struct file_names *names)
{
    (void)names;
    update->version.attributes.flags |= FLAG_CLOSING;
    return op_equal(&update->version.op, &update->expected) ? 0 : -ECANCELED;
}

void links_seal(struct fs *fs, const struct seen *file, links_done_fn *done, void *arg)
{
    struct update *update = update_new(fs, file, LINKS_IN_DOUBT, slice_of(NULL, 0), done, arg);
    update->edit = edit_seal;
    update->expected = file->record_op;
    update_begin(update);
}

/* ---- the number of names in a bucket ---- */

static int edit_adjust_count(struct update *update, struct file_names *names)
{
    struct file_name *bucket = file_names_find(names, update->key);
    if (bucket == NULL && (update->from_caller || !update->confirm))
        return update->from_caller ? READ_IT_FIRST : NOTHING_TO_PUT;
    int error = bucket ? 0 : file_names_add(names, update->key);
    if (error < 0)
        return error;
    bucket = file_names_find(names, update->key);
    bucket->sure = true;
    bucket->changed = true;
    int64_t links = (int64_t)bucket->links + update->count_arg;
    bucket->links = links > 0 ? (uint32_t)links : 0;
    update->version.attributes.ctime_ns = fs_wall_ns(update->fs);
    return 0;
}

void links_adjust_bucket_count(struct fs *fs, const struct seen *file,
                               const struct toystore_op *bucket, int more, bool confirm,
                               links_done_fn *done, void *arg)
{
    struct file_key key;
    file_record_key(&key, bucket);
    struct update *update =
        update_new(fs, file, LINKS_BUCKET_COUNT, file_key_slice(&key), done, arg);
    update->edit = edit_adjust_count;
    update->count_arg = more;
    update->confirm = confirm;
    update_begin(update);
}

static int edit_set_count(struct update *update, struct file_names *names)
{
    struct file_name *bucket = file_names_find(names, update->key);
    uint32_t count = (uint32_t)update->count_arg;
    if (bucket == NULL || (bucket->links == count && !bucket->changed))
        return NOTHING_TO_PUT;
    bucket->links = count;
    bucket->changed = false;
    return 0;
}

void links_set_bucket_count(struct fs *fs, const struct toystore_op *bucket, size_t count,
                            links_done_fn *done, void *arg)
{
    struct file_key key;
    file_record_key(&key, bucket);
    struct update *update = update_new(fs, &(struct seen){.file = links_file(bucket)},
                                       LINKS_BUCKET_COUNT, file_key_slice(&key), done, arg);
    update->edit = edit_set_count;
    update->may_be_gone = true;
    update->count_arg = (int)count;
    update_begin(update);
}

/* ---- queries ---- */

bool links_lists(struct slice record_value, struct slice key)
{
    struct file_pieces pieces;
    struct slice name;
    if (file_pieces_open(record_value, &pieces) < 0)
        return false;
    while (pieces.names.size > 0 && file_name_take(&pieces.names, &name) == 0)
        if (slice_equal(name, key))
            return true;
    return false;
}

/* ---- a record that cannot be read ---- */

void links_delete_lost_record(struct fs *fs, const struct toystore_op *file)
{
    struct file_key key;
    file_record_key(&key, file);
    struct toystore_request request = put_over(file_key_slice(&key), TOYSTORE_TOMBSTONE, NULL);
    request.condition = TOYSTORE_ALWAYS;
    /* On failure the record remains, and `toystore status` reports it. */
    fs_submit(fs, &request, NULL, NULL);
}

/* ---- a reference without a record ---- */

struct orphan {
    struct fs *fs;
    struct toystore_op name_op;
    struct slice key; /* key of the directory entry whose file record is missing; owned */
    void (*done)(void *arg, int error);
    void *arg;
};

static void orphan_end(struct orphan *orphan, int error)
{
    orphan->done(orphan->arg, error);
    slice_free(orphan->key);
    free(orphan);
}

static void orphan_on_deleted(void *arg, const struct toystore_result *result)
{
    int error = result->status == TOYSTORE_OK         ? -ENOENT
                : result->status == TOYSTORE_CONFLICT ? -EAGAIN
                                                      : error_of(result);
    orphan_end(arg, error);
}

/* Deletes the reference if the file record has a tombstone. Without a tombstone the record may have
 * been lost, and the name is the last trace of the file. */
static void orphan_on_record_read(void *arg, const struct toystore_result *result)
{
    struct orphan *orphan = arg;
    bool deleted = result->status == TOYSTORE_NOT_FOUND && !result->sloppy && !op_none(&result->op);
    if (!deleted) {
        orphan_end(orphan, result->status == TOYSTORE_OK ? -EAGAIN : -EIO);
        return;
    }
    if (orphan->fs->config.is_snapshot)
        orphan_end(orphan, -ENOENT);
    else
        fs_delete(orphan->fs, orphan->key, &orphan->name_op, orphan_on_deleted, orphan);
}

void links_orphan(struct fs *fs, const struct toystore_op *file, struct slice key,
                  const struct toystore_op *name_op, void (*done)(void *arg, int error), void *arg)
{
    struct orphan *orphan = base_alloc(sizeof *orphan);
    *orphan = (struct orphan){.fs = fs, .name_op = *name_op, .done = done, .arg = arg};
    orphan->key = slice_of(base_string(key), key.size);
    links_get(fs, file, 1, orphan_on_record_read, orphan);
}
