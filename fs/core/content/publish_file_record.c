/* publish_file_record: the publication step that puts a file record, which makes all changes of a
 * large file visible at once.
 *
 * To promote an inline file, the record is put first, and notes the inline version from which it
 * was made. A reference then replaces exactly that version. If two mounts do this at once, a record
 * that was made from the current inline version is built upon, and any other is replaced. So the
 * record has the changes of both, whichever mount puts the reference.
 *
 * After an interrupted rename, two inline files may share a FILEID. The first that needs a record
 * keeps it, and the other gets a new FILEID. A rename that is still running looks the same, but
 * its mount would lose the open file under a new FILEID. So a record counts as another file's only
 * if it can take effect there. */
#include "fs/core/chunks/deleted_open_file_record.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/content/file_id.h"
#include "fs/core/content/publish_file_changes.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/store/pending_file_cleanups.h"

#include "rules/torn_files.h"
#include "wire/hard_link_list.h"

#include <stdlib.h>

/* ---- a conflict with another record ---- */

/* A check whether any name in the conflicting record still has this FILEID. */
struct sharing {
    struct publication *publication;
    struct toystore_op record_op;
    struct blob *value;
    struct file_record record;
    size_t at;
};

static void next_name(struct sharing *sharing);

static void sharing_end(struct sharing *sharing, int error, bool shared)
{
    struct publication *publication = sharing->publication;
    struct content *content = publication->content;
    struct toystore_op record_op = sharing->record_op;
    file_record_free(&sharing->record);
    blob_unref(&sharing->value);
    free(sharing);
    if (error < 0) {
        publish_end(publication, error);
    } else if (shared) {
        content->file = file_id_successor(publication->fs, &content->file);
        content->base.record_op = (struct toystore_op){0};
        content_notify(content, CONTENT_MOVED);
        publish_next(publication, PUBLISH_CHUNKS);
    } else {
        /* One of the two records is outdated. Read the entry now, after the record: if it still has
         * the version from which ours is made, the other record can never take effect. */
        publication->stale_record = record_op;
        publish_next(publication, PUBLISH_CONFLICT);
    }
}

static bool shows(const struct sharing *sharing, int error, const struct seen *seen)
{
    return error == 0 && op_equal(&seen->file, &sharing->publication->content->file);
}

/* Returns true if the entry is an inline version that the record was not made from. No reference to
 * the record can then replace it. */
static bool outdates_record(const struct sharing *sharing, const struct seen *seen)
{
    struct toystore_op original = copied_from(seen->extra);
    return seen->kind == TOYSTORE_FILE && seen->equal == NULL && !seen->conflict &&
           !op_equal(&sharing->record.made_from, op_none(&original) ? &seen->op : &original);
}

/* The names were read after the record, which may since have been made again from our version. */
static void sharing_on_record_read(void *arg, const struct toystore_result *result)
{
    struct sharing *sharing = arg;
    struct file_record record;
    bool shared = false;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        sharing_end(sharing, error_of(result), false);
        return;
    }
    if (result->version_count > 0 &&
        file_record_decode(slice_from(result->versions[0].value),
                           &sharing->publication->content->file, &record) == 0) {
        shared = op_equal(&record.made_from, &sharing->record.made_from);
        file_record_free(&record);
    }
    sharing_end(sharing, 0, shared);
}

/* The FILEID is shared only if our own name still has the file; otherwise the file was renamed, and
 * the record is its own. */
static void own_name_seen(void *arg, int error, const struct seen *seen)
{
    struct sharing *sharing = arg;
    const struct content *content = sharing->publication->content;
    struct file_key key;
    file_record_key(&key, &content->file);
    if (shows(sharing, error, seen))
        fs_get(content->fs, file_key_slice(&key), 0, sharing_on_record_read, sharing);
    else
        sharing_end(sharing, error == -ENOENT ? 0 : error, false);
}

static void rival_name_seen(void *arg, int error, const struct seen *seen)
{
    struct sharing *sharing = arg;
    const struct content *content = sharing->publication->content;
    if (error < 0 && error != -ENOENT)
        sharing_end(sharing, error, false);
    else if (shows(sharing, error, seen) && !outdates_record(sharing, seen))
        dentry_read(content->fs, content->key, own_name_seen, sharing);
    else
        next_name(sharing);
}

static void next_name(struct sharing *sharing)
{
    const struct content *content = sharing->publication->content;
    while (sharing->at < sharing->record.name_count) {
        struct slice name = sharing->record.names[sharing->at++];
        if (file_name_is_bucket(name)) { /* there are many */
            sharing_end(sharing, 0, true);
            return;
        }
        if (!slice_equal(name, content->key)) {
            dentry_read(content->fs, name, rival_name_seen, sharing);
            return;
        }
    }
    sharing_end(sharing, 0, false);
}

/* Handles a conflicting record while the file is still inline, as far as this mount knows. The
 * record is built upon, replaced, or checked for a shared FILEID. */
static void rival_of_name(struct publication *publication, const struct toystore_version *version)
{
    struct content *content = publication->content;
    struct file_record record;
    struct blob *value = blob_copy(slice_from(version->value));
    if (file_record_decode(blob_slice(value), &content->file, &record) < 0) {
        blob_unref(&value);
        publish_end(publication, -EIO);
        return;
    }
    if (content->base.born && !op_equal(&record.made_from, &publication->made_from)) {
        struct sharing *sharing = base_alloc(sizeof *sharing);
        *sharing = (struct sharing){publication, version->op, value, record, 0};
        next_name(sharing);
        return;
    }
    file_record_free(&record);
    blob_unref(&value);
    content->base.record_op = version->op;
    /* Replace the record of an earlier attempt that no other mount has seen. */
    if (!content->base.born || op_equal(&version->op, &publication->put_record)) {
        publish_next(publication, PUBLISH_RECORD);
        return;
    }
    content->base.name_pending = true;
    content_load_record(content, version, publish_on_loaded, publication);
}

/* The view of a deleted file is all that its handles get, so it must be based on the last version.
 */
static void rival_on_last_version(void *arg, const struct toystore_version *record)
{
    struct publication *publication = arg;
    struct content *content = publication->content;
    if (record != NULL && !op_equal(&record->op, &content->base.record_op) &&
        !content_nameless(content))
        content_load_record(content, record, publish_on_loaded, publication);
    else
        publish_next(publication, PUBLISH_CONFLICT);
}

static void got_rival(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    struct published *base = &publication->content->base;
    bool none = result->status == TOYSTORE_NOT_FOUND ||
                (result->status == TOYSTORE_OK && result->version_count == 0);
    bool lacks_page = publication->lacks_page;
    publication->lacks_page = false;
    if (lacks_page && (!base->reference || (result->status == TOYSTORE_OK && !none &&
                                            op_equal(&result->versions[0].op, &base->record_op)))) {
        publication->why = "a page of its extents is lost; see toystore check";
        publish_end(publication, -EIO);
    } else if (none && base->reference && content_may_find_last_version(publication->content)) {
        last_version_fetch(publication->fs, &publication->content->file, rival_on_last_version,
                           publication);
    } else if (none &&
               base->reference) { /* its last name is gone, or a raw put has made it small */
        publish_next(publication, PUBLISH_CONFLICT);
    } else if (none) {
        base->record_op = (struct toystore_op){0};
        publish_next(publication, PUBLISH_RECORD);
    } else if (result->status != TOYSTORE_OK) {
        publish_end(publication, error_of(result));
    } else if (base->reference) {
        content_load_record(publication->content, &result->versions[0], publish_on_loaded,
                            publication);
    } else {
        rival_of_name(publication, &result->versions[0]);
    }
}

void publish_rival(struct publication *publication)
{
    struct file_key key;
    file_record_key(&key, &publication->content->file);
    if (publish_again(publication))
        fs_get(publication->fs, file_key_slice(&key), 0, got_rival, publication);
}

/* ---- the put ---- */

/* Schedules the deletion of the chunks and pages that only the replaced version, `old`, used.
 * Returns true if there are any. */
static bool replaced(struct publication *publication, const struct toystore_op *old, bool sloppy)
{
    struct content *content = publication->content;
    struct published *base = &content->base;
    uint64_t bytes = base->image.extents.bytes, now = publication->target.extents.bytes;
    uint64_t reused = content->replacing ? 0 : now - min_u64(now, publication->written_bytes);
    struct replaced_record record = {.old = *old,
                                     .now = base->record_op,
                                     .gone = &publication->garbage,
                                     .map = &publication->target.extents,
                                     .durable = publication->durable,
                                     .content_version = content_version_of(&base->image.attributes),
                                     .bytes = bytes - min_u64(bytes, reused),
                                     .key = content->key};
    if (!sloppy)
        reclaim_replaced(content->fs, &content->file, &record);
    bool has_garbage = !sloppy && publication->garbage.count > 0;
    piece_list_free(&publication->garbage);
    publication->replaced_ns = fs_now_ns(content->fs);
    return has_garbage;
}

static void record_on_delayed(void *arg)
{
    publish_end(arg, 0);
}

/* Marks the new chunks and pages as used by a record, so that they outlive their segments. */
static void mark_named(struct publication *publication)
{
    for (size_t i = 0; i < publication->chunks.count; i++)
        publication->chunks.items[i]->named = true;
    for (size_t i = 0; i < publication->changes.pages.count; i++)
        publication->changes.pages.items[i]->named = true;
}

static void record_put(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    struct content *content = publication->content;
    struct published *base = &content->base;
    struct file_key key;
    file_record_key(&key, &content->file);
    if (result->status != TOYSTORE_CONFLICT) /* any other put may have been applied */
        mark_named(publication);
    if (publish_unsynced(publication, file_key_slice(&key), result, record_put))
        return;
    if (result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_TOO_LATE) {
        publish_next(publication, PUBLISH_RIVAL);
        return;
    }
    /* This mount was declared dead: the record's chunks need keys of the new session. */
    if (result->status == TOYSTORE_RETIRED && !session_none(&content->locked_by)) {
        publish_next(publication, PUBLISH_RETIRED);
        return;
    }
    if (result->status == TOYSTORE_RETIRED && fs_now_ns(publication->fs) <= publication->until_ns) {
        publish_next(publication, PUBLISH_CHUNKS);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        publish_end_put(publication, result);
        return;
    }
    struct toystore_op old = base->record_op;
    publish_stands(publication, file_key_slice(&key), result);
    base->record_op = result->op;
    bool has_garbage = publication->replaces && replaced(publication, &old, result->sloppy);
    if (base->reference && !base->name_pending) {
        if (!has_garbage || !reclaim_delays(publication->fs, record_on_delayed, publication))
            publish_end(publication, 0);
        return;
    }
    if (!op_none(&old) && !op_equal(&old, &publication->put_record))
        publication->others_record = true;
    publication->put_record = result->op;
    publication->put_record_from = publication->made_from;
    publish_next(publication, PUBLISH_SYNC_RECORD);
}

bool publish_lists(const struct published *base, struct slice key)
{
    for (size_t i = 0; i < base->name_count; i++)
        if (slice_equal(blob_slice(base->names[i]), key))
            return true;
    return false;
}

static void encode_target(struct publication *publication, struct buf *out)
{
    const struct content *content = publication->content;
    const struct published *base = &content->base;
    const struct image *target = &publication->target;
    const struct extent_map *map = &target->extents;
    struct file_record record = {.made_from = publication->made_from,
                                 .extents = map->top,
                                 .usage_page_count = page_tree_page_count(&map->usage),
                                 .is_durable = publish_notes_durability(publication) &&
                                               extent_map_is_durable(map),
                                 .compaction_offset = map->compaction_offset,
                                 .stored = map->bytes,
                                 .xattrs = blob_slice(target->xattrs)};
    record.names = base_alloc((base->name_count + 2) * sizeof *record.names);
    record.sure_count = base->sure_count;
    for (; record.name_count < base->name_count; record.name_count++)
        record.names[record.name_count] = blob_slice(base->names[record.name_count]);
    if (record.name_count == 0 || (base->name_pending && !publish_lists(base, content->key)))
        record.names[record.name_count++] = content->key;
    struct slice further = publish_options_of(content).further_name;
    if (!base->reference && base->name_count == 0 && further.size > 0 &&
        !slice_equal(further, content->key))
        record.names[record.name_count++] = further;
    size_t extent_pages = page_tree_page_count(&map->pages);
    record.page_count = extent_pages + record.usage_page_count;
    record.is_indexed = record.is_durable || record.usage_page_count > 0 || map->pages.height > 1;
    record.pages = base_alloc((record.page_count + 1) * sizeof *record.pages);
    for (size_t i = 0; i < record.page_count; i++)
        record.pages[i] = i < extent_pages ? page_tree_page(&map->pages, i)
                                           : page_tree_page(&map->usage, i - extent_pages);
    assert(map->holes.count == 0 && map->older.count == 0);
    file_record_encode(out, &record);
    free(record.pages);
    free(record.names);
}

/* Returns the inline version from which the record is made. An unchanged copy that a rename made
 * counts as its original. */
static struct toystore_op made_from(const struct published *base)
{
    if (base->reference)
        return base->made_from;
    if (!base->born)
        return (struct toystore_op){0};
    struct toystore_op original = copied_from(base->extra);
    return op_none(&original) ? base->name_op : original;
}

/* Returns the bytes in the file's holes. They are stored in the attributes, because usage is
 * counted from an index that has nothing else. */
static uint64_t holes_of(const struct image *target)
{
    uint64_t size = target->attributes.size;
    return size - min_u64(size, target->extents.bytes);
}

void publish_record(struct publication *publication)
{
    struct fs *fs = publication->fs;
    const struct content *content = publication->content;
    const struct published *base = &content->base;
    struct toystore_op now = fs_session(fs), locked_by = content->locked_by;
    if (!session_none(&locked_by) && !session_equal(&locked_by, &now)) {
        publish_next(publication, PUBLISH_RETIRED);
        return;
    }
    if (publish_is_stale(publication, &now)) {
        publish_next(publication, PUBLISH_CHUNKS);
        return;
    }
    if (publish_must_renew(publication)) {
        publish_next(publication, PUBLISH_RENEW);
        return;
    }
    publication->target.attributes.flags &= ~(uint32_t)(FLAG_CLOSING | FLAG_UNSYNCED);
    if (publish_is_unsynced(publication))
        publication->target.attributes.flags |= FLAG_UNSYNCED;
    publication->made_from = made_from(base);
    struct buf value = {0};
    encode_target(publication, &value);
    struct file_key key;
    file_record_key(&key, &content->file);
    bool known = !op_none(&base->record_op);
    publication->replaces = known && base->reference;
    struct toystore_request request = {
        .type = TOYSTORE_PUT,
        .key = bytes_of(file_key_slice(&key)),
        .op = now, /* in this session or not at all */
        .condition = TOYSTORE_IF_MATCH,
        .match = &base->record_op,
        .match_count = known ? 1 : 0,
        /* Replace a version only with an exclusive put, even if that version is unknown, so that
         * its chunks can be deleted. */
        .exclusive = known || base->reference || publish_options_of(content).majority,
        .strict = *locked_beside(fs, content->key) > 0,
        .change = TOYSTORE_SET,
        .kind = TOYSTORE_INTERNAL,
        .attributes = publication->target.attributes,
        .value = bytes_of(buf_slice(&value)),
    };
    request.attributes.file = content->file;
    mode_t mode = request.attributes.mode;
    if (!S_ISCHR(mode) && !S_ISBLK(mode)) /* of a device it says which one */
        request.attributes.rdev = fs_allows(fs, PROTOCOL_SUMS) ? holes_of(&publication->target) : 0;
    publish_durably(publication, &request);
    publication->put_record_ns = fs_now_ns(fs);
    if (!base->born)
        leftovers_note_name(fs, &content->file, slice_of(NULL, 0));
    fs_submit(fs, &request, record_put, publication);
    buf_free(&value);
}
