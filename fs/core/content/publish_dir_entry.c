/* publish_dir_entry: the publication step that puts a file's directory entry: the whole of an
 * inline file, or a reference to the file record. Also handles a conflict at that name. */
#include "fs/core/chunks/hard_links.h"
#include "fs/core/content/publish_file_changes.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/store/directory_delegation.h"
#include "fs/core/store/pending_file_cleanups.h"
#include "fs/core/store/xattr_list.h"

#include <stdlib.h>

/* Ends the publication once the file record has confirmed the new name beside its others, so that
 * no link cleanup can miss it. If the record is gone, handles that as a conflict. */
static void name_on_link_confirmed(void *arg, int error, const struct links_record *record)
{
    struct publication *publication = arg;
    (void)record;
    if (error == -ENOENT) /* the record was deleted with its other names */
        publish_next(publication, PUBLISH_CONFLICT);
    else
        publish_end(publication, error);
}

/* If the record is gone, so is the data, and the next lookup deletes the name. After any other
 * error the record probably has the changes. They must not be applied twice, nor be overwritten
 * from a base that lacks them, so the next publication has to read the record. */
static void name_on_late_confirmed(void *arg, int error, const struct links_record *record)
{
    struct publication *publication = arg;
    (void)record;
    if (error == -ENOENT)
        publication->why = "another client deleted it, perhaps in lost+found, while this mount "
                           "was stalled";
    else if (error < 0)
        publication->content->base.record_op = (struct toystore_op){0};
    publication->last_try = publication->last_try || error < 0;
    publish_end(publication, error == -ENOENT ? -EIO : error);
}

/* Returns the twin number that the entry gets, or NULL. A base that has names was loaded from
 * another client's record. */
static struct promotion_twin *twin_of(const struct publication *publication)
{
    const struct published *base = &publication->content->base;
    struct promotion_twin *twin = publish_options_of(publication->content).twin;
    return twin != NULL && publication->state == PUBLISH_REFERENCE && base->name_count == 0 &&
                   op_equal(&base->name_op, &twin->over)
               ? twin
               : NULL;
}

static void name_on_put(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    struct published *base = &publication->content->base;
    if (publish_unsynced(publication, publication->content->key, result, name_on_put))
        return;
    if (result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_TOO_LATE) {
        publish_next(publication, PUBLISH_CONFLICT);
        return;
    }
    if (result->status == TOYSTORE_RETIRED) {
        publish_next(publication, PUBLISH_RETIRED);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        publish_end_put(publication, result);
        return;
    }
    publish_stands(publication, publication->content->key, result);
    if (publication->state == PUBLISH_REFERENCE)
        leftovers_end_name(publication->fs, &publication->content->file, slice_of(NULL, 0), true);
    if (twin_of(publication) != NULL)
        twin_of(publication)->is_put = true;
    base->name_op = result->op;
    blob_unref(&base->extra);
    base->extra = publication->extra;
    publication->extra = NULL;
    blob_unref(&base->equal); /* the put has replaced these versions too */
    base->born = true;
    base->file = publication->content->file;
    base->reference = publication->state == PUBLISH_REFERENCE;
    base->name_pending = false;
    if (base->reference) /* a rename now keeps the file record */
        content_name_event(publication->content, NAME_ON_PROMOTED);
    if (base->reference && base->name_count > 0)
        links_confirm(publication->fs, &(struct seen){.file = base->file},
                      publication->content->key, name_on_link_confirmed, publication);
    else if (base->reference &&
             links_name_is_late(publication->fs, &base->record_op, publication->put_record_ns))
        links_confirm_late(publication->fs, &base->file, &base->record_op,
                           publication->content->key, name_on_late_confirmed, publication);
    else
        publish_end(publication, 0);
}

void publish_name(struct publication *publication)
{
    enum toystore_kind kind =
        publication->state == PUBLISH_NAME ? TOYSTORE_FILE : TOYSTORE_REFERENCE;
    const struct content *content = publication->content;
    const struct image *target = &publication->target;
    uint8_t bytes[INLINE_SIZE_MAX];
    size_t size = 0;
    if (kind == TOYSTORE_FILE) {
        size = target->attributes.size;
        extent_map_copy_bytes(&target->extents, 0, bytes, size);
    }
    blob_unref(&publication->extra);
    publication->extra = changed_extra(content->base.extra);
    struct publish_options options = publish_options_of(content);
    struct match match;
    match_of(&match, &content->base.name_op, content->base.equal);
    struct toystore_request request = {
        .type = TOYSTORE_PUT,
        .key = bytes_of(content->key),
        /* A new file uses IF_MATCH with no versions, because that can become a sloppy put during a
         * network partition, like any publication. IF_ABSENT cannot. */
        .condition = options.exclusive ? TOYSTORE_IF_ABSENT : TOYSTORE_IF_MATCH,
        .exclusive = options.exclusive || content->never_sloppy || options.majority,
        .op = content->locked_by,
        .match = match.ops,
        .match_count = content->base.born ? match.count : 0,
        .change = TOYSTORE_SET,
        .kind = kind,
        .attributes = target->attributes,
        .value = {bytes, size},
        .extra = bytes_of(blob_slice(publication->extra)),
    };
    request.attributes.file = content->file;
    if (twin_of(publication) != NULL)
        request.attributes.rdev = twin_of(publication)->number;
    publish_durably(publication, &request);
    fs_submit(publication->fs, &request, name_on_put, publication);
}

/* ---- the session was retired while the file was locked ---- */

static void retired_on_timer(void *arg)
{
    publish_next(arg, PUBLISH_PREPARE);
}

void publish_retired(struct publication *publication)
{
    struct store_face *face = &publication->fs->face;
    content_notify(publication->content, CONTENT_RETIRED);
    if (publish_again(publication))
        face->after(face->arg, LOCKED_PAUSE_MS, retired_on_timer, publication);
}

/* ---- conflicts at the name ---- */

void publish_on_loaded(void *arg, int error)
{
    struct publication *publication = arg;
    const struct content *content = publication->content;
    bool other =
        (!op_none(&content->only_over) && !op_equal(&content->only_over, content_op(content))) ||
        (content->only_marked &&
         !xattr_has(blob_slice(content->base.image.xattrs), content->only_marked));
    if (error < 0 || other)
        publish_end(publication, other ? -ESTALE : error);
    else
        publish_next(publication, PUBLISH_REBASE);
}

void publish_rebase(struct publication *publication)
{
    struct content *content = publication->content;
    publish_undo_pages(publication);
    if (publication->included &&
        !content->base.name_pending) { /* another mount has put the entry */
        image_copy(&publication->target, &content->base.image);
        publish_end(publication, 0);
        return;
    }
    /* More than names changed. */
    if (content->base.image.attributes.mtime_ns != publication->mtime_ns)
        changes_restamp(&content->log, content->frozen, fs_wall_ns(publication->fs));
    publication->mtime_ns = content->base.image.attributes.mtime_ns;
    image_copy(&publication->target, &content->base.image);
    if (!publication->included)
        publish_replay(publication);
    publish_next(publication, PUBLISH_PREPARE);
}

/* Returns true if the file was opened but not changed, as a lock file is. */
static bool is_unchanged(const struct content *content)
{
    return content->log.count == 0 ||
           (changes_only_empty(&content->log) && content->base.image.attributes.size == 0);
}

/* Ends the publication of a file that has lost its name. If it is NAME_UNVERIFIED, another mount
 * may have renamed it without knowing that it is open, so any changes fail with -EIO. */
void publish_end_unlinked(struct publication *publication)
{
    struct content *content = publication->content;
    if (content->name == NAME_UNVERIFIED && !is_unchanged(content)) {
        publication->why = "another mount removed or renamed it at the same time";
        publish_end(publication, -EIO);
        return;
    }
    content_name_event(content, NAME_ON_NOT_FOUND);
    content_notify(content, CONTENT_GONE);
    publish_end(publication, 0);
}

/* Handles a new file that finds another entry at its name. If the two merge, this content continues
 * as the other file, promoted to a file record because its creator has it open too. */
static void handle_create_conflict(struct publication *publication, const struct seen *seen)
{
    struct content *content = publication->content;
    enum create_outcome outcome = create_outcome(seen);
    if (publish_options_of(content).exclusive || outcome == CREATE_FAILS) {
        publish_end(publication, -EEXIST);
    } else if (outcome == CREATE_FINDS_DIRECTORY) {
        publish_end(publication, -EISDIR);
    } else if (outcome == CREATE_REPLACED) {
        publish_end_unlinked(publication);
    } else {
        if (!op_none(&publication->put_record))
            publication->abandoned = content->file;
        publication->put_record = (struct toystore_op){0};
        content->as_record = true;
        content_name_event(content,
                           seen->kind == TOYSTORE_REFERENCE ? NAME_ON_PROMOTED : NAME_ON_SHARED);
        content_load(content, seen, publish_on_loaded, publication);
    }
}

/* ---- the file is no longer at its name ---- */

static void conflict_on_unpinned(void *arg, int error)
{
    (void)error;
    publish_next(arg, PUBLISH_CONFLICT);
}

/* If this mount is renaming the file, or has done so since the name was read, arranges for the name
 * to be read again after the rename and returns true. Otherwise returns false. */
static bool wait_for_local_rename(struct publication *publication)
{
    const struct content *content = publication->content;
    if (content->pin->count > 0)
        waitq_add(&content->pin->waiters, conflict_on_unpinned, publication);
    else if (hash64(content->key) != publication->looked_at)
        publish_next(publication, PUBLISH_CONFLICT);
    else
        return false;
    return true;
}

/* Returns true if `record` is an unreferenced file record that this mount has put. The record of
 * this publication does not count if another mount has put one there too. */
static bool is_orphan_record(const struct publication *publication,
                             const struct toystore_op *record)
{
    return (op_equal(record, &publication->put_record) && !publication->others_record) ||
           op_equal(record, &publication->content->orphan);
}

/* Continues a conflict once the file's names are counted: reads the entry again if there are any.
 * With none, ends the publication as unlinked: the file was removed, and its record is about to be
 * deleted, or it is NAME_UNVERIFIED and may have been renamed inline. */
static void conflict_on_links_counted(void *arg, int error, unsigned count)
{
    struct publication *publication = arg;
    if (error < 0) {
        publish_end(publication, error);
    } else if (count == 0) {
        content_name_event(publication->content, NAME_ON_UNTRACEABLE);
        publish_end_unlinked(publication);
    } else {
        publication->is_named = true;
        publish_next(publication, PUBLISH_CONFLICT);
    }
}

static void conflict_on_record_read(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    struct content *content = publication->content;
    bool none = result->status == TOYSTORE_NOT_FOUND ||
                (result->status == TOYSTORE_OK && result->version_count == 0);
    if (!none && result->status != TOYSTORE_OK)
        publish_end(publication, error_of(result));
    else if (none && wait_for_local_rename(publication))
        return;
    else if (none || is_orphan_record(publication, &result->versions[0].op))
        publish_end_unlinked(publication);
    else if (!publication->is_named && (content->base.name_pending || !content->base.reference))
        links_settle(publication->fs, &content->base.file, slice_of(NULL, 0),
                     conflict_on_links_counted, publication);
    else {
        content->base.name_pending = false; /* the renaming mount has put the entry */
        content_load_record(content, &result->versions[0], publish_on_loaded, publication);
    }
}

/* Reads the file record of a file that is missing at its name. A mount that renames the file
 * promotes it first (requests/promote_inline_file.c), so a file without a record was removed. */
static void handle_missing_file(struct publication *publication)
{
    struct fs *fs = publication->fs;
    const struct content *content = publication->content;
    if (!op_equal(&content->file, &content->base.file)) { /* the record is another file's; see
                                                             content/publish_file_record.c */
        publish_end(publication, -EIO);
        return;
    }
    links_get(fs, &content->base.file, 0, conflict_on_record_read, publication);
}

static bool follow_forwarding(struct publication *publication, const struct seen *seen)
{
    struct content *content = publication->content;
    struct slice to;
    if (!content->base.born || !moves_follow(&publication->trail, seen, &content->base.file, &to))
        return false;
    content_rename(content, to);
    content_notify(content, CONTENT_MOVED);
    publish_next(publication, PUBLISH_CONFLICT);
    return true;
}

/* Continues at the conflict file that the file has become, if it was in a delegated backlog and has
 * lost the race for its name. */
static void conflict_on_delegation_read(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    struct content *content = publication->content;
    if (result->status != TOYSTORE_OK ||
        slice_equal(slice_from(result->versions[0].value), content->key)) {
        handle_missing_file(publication);
        return;
    }
    content_rename(content, slice_from(result->versions[0].value));
    content_notify(content, CONTENT_MOVED);
    publish_next(publication, PUBLISH_CONFLICT);
}

static void same_file(struct publication *publication, const struct seen *seen)
{
    struct content *content = publication->content;
    struct toystore_op stale = publication->stale_record;
    publication->stale_record = (struct toystore_op){0};
    if (!op_none(&stale) && !content->base.reference && content_matches(content, seen)) {
        content->base.record_op = stale;
        publish_next(publication, PUBLISH_RECORD);
    } else {
        content_load(content, seen, publish_on_loaded, publication);
    }
}

static void conflict_on_entry_read(void *arg, int error, const struct seen *seen)
{
    struct publication *publication = arg;
    const struct content *content = publication->content;
    bool same = error == 0 && op_equal(&seen->file, &content->base.file);
    if (error < 0 && error != -ENOENT)
        publish_end(publication, error);
    else if (same)
        same_file(publication, seen);
    else if ((content->base.born && wait_for_local_rename(publication)) ||
             follow_forwarding(publication, seen))
        return;
    else if (content->base.born && error == 0 && seen->conflict)
        publish_end(publication, -ESTALE); /* it has become a sibling, which is read-only */
    else if (content->base.born && fs_delegates(publication->fs))
        delegation_get(publication->fs, KEY_DELEGATION_MOVED, &content->base.file,
                       conflict_on_delegation_read, publication);
    else if (content->base.born)
        handle_missing_file(publication);
    else if (error == 0)
        handle_create_conflict(publication, seen);
    else /* another mount created and removed a file there */
        publish_next(publication, PUBLISH_PREPARE);
}

void publish_conflict(struct publication *publication)
{
    struct slice key = publication->content->key;
    publication->looked_at = hash64(key);
    if (publish_again(publication))
        dentry_read(publication->fs, key, conflict_on_entry_read, publication);
}
