/* publish_name: the put of a file's name: a small file is all of it, a large one a reference to its
 * file record. And what to do when something else stands there.
 *
 * Enters from content/publish.c; leaves to entries/look.c and store/submit.c. */
#include "chunks/links.h"
#include "content/publish.h"
#include "entries/look.h"

#include <stdlib.h>

/* The record lists this name beside others: from now on nobody passes over it. */
static void stood(void *arg, int error, const struct links_record *record)
{
    struct publication *publication = arg;
    (void)record;
    if (error == -ENOENT) /* deleted with the others */
        publish_next(publication, PUBLISH_CONFLICT);
    else
        publish_end(publication, error);
}

static void name_put(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    struct published *base = &publication->content->base;
    if (publish_unsynced(publication, publication->content->key, result, name_put))
        return;
    if (result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_TOO_LATE) {
        publish_next(publication, PUBLISH_CONFLICT);
        return;
    }
    if (result->status == TOYSTORE_RETIRED) {
        publish_retired(publication);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        publish_end_put(publication, result);
        return;
    }
    publish_stands(publication, publication->content->key, result);
    base->name_op = result->op;
    blob_unref(&base->extra);
    base->extra = publication->extra;
    publication->extra = NULL;
    blob_unref(&base->equal); /* these were replaced with it */
    base->born = true;
    base->file = publication->content->file;
    base->reference = publication->kind == TOYSTORE_REFERENCE;
    base->name_pending = false;
    if (base->reference) /* who moves it from now on knows */
        publication->content->unsure = false;
    if (base->reference && base->name_count > 0)
        links_stand(publication->fs, &(struct seen){.file = base->file}, publication->content->key,
                    stood, publication);
    else
        publish_end(publication, 0);
}

/* What the name remembers; but it is no copy of what stood at the file's old name any more. */
static struct blob *extra_of(const struct published *base)
{
    struct came came;
    return moves_came(blob_slice(base->extra), &came)
               ? moves_with_came(blob_slice(base->extra), (struct came){.replaces = came.replaces})
               : blob_ref(base->extra);
}

static void put_name(struct publication *publication, enum toystore_kind kind)
{
    const struct content *content = publication->content;
    const struct image *target = &publication->target;
    uint8_t bytes[INLINE_SIZE_MAX];
    size_t size = 0;
    if (kind == TOYSTORE_FILE) {
        size = target->attributes.size;
        extent_map_copy_bytes(&target->extents, 0, bytes, size);
    }
    blob_unref(&publication->extra);
    publication->extra = extra_of(&content->base);
    struct match match;
    match_of(&match, &content->base.name_op, content->base.equal);
    struct toystore_request request = {
        .type = TOYSTORE_PUT,
        .key = bytes_of(content->key),
        /* A version of nothing may become sloppy in a split, as any publication may; an if-absent
         * could not. */
        .condition = content->exclusive ? TOYSTORE_IF_ABSENT : TOYSTORE_IF_MATCH,
        .exclusive = content->exclusive || content->never_sloppy || content->one_version,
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
    publish_durably(publication, &request);
    publication->kind = kind;
    fs_submit(publication->fs, &request, name_put, publication);
}

void publish_name(struct publication *publication)
{
    put_name(publication, TOYSTORE_FILE);
}

void publish_reference(struct publication *publication)
{
    put_name(publication, TOYSTORE_REFERENCE);
}

/* ---- taken for dead, while the file is locked ---- */

static void once_more(void *arg)
{
    publish_next(arg, PUBLISH_PREPARE);
}

void publish_retired(struct publication *publication)
{
    struct store_face *face = &publication->fs->face;
    content_tell(publication->content, CONTENT_RETIRED);
    if (publish_again(publication))
        face->after(face->arg, LOCKED_PAUSE_MS, once_more, publication);
}

/* ---- something else stands there ---- */

void publish_rebased(void *arg, int error)
{
    struct publication *publication = arg;
    struct content *content = publication->content;
    bool other =
        !op_none(&content->only_over) && !op_equal(&content->only_over, content_op(content));
    if (error < 0 || other) {
        publish_end(publication, other ? -ESTALE : error);
        return;
    }
    if (content->included && !content->base.name_pending) { /* others have put the name, too */
        image_copy(&publication->target, &content->base.image);
        publish_end(publication, 0);
        return;
    }
    if (content->base.image.attributes.mtime_ns != publication->mtime_ns) /* not names alone */
        changes_restamp(&content->log, content->frozen, fs_wall_ns(publication->fs));
    publication->mtime_ns = content->base.image.attributes.mtime_ns;
    image_copy(&publication->target, &content->base.image);
    if (!content->included)
        image_replay(&publication->target, &content->log, 0, content->frozen);
    publish_next(publication, PUBLISH_PREPARE);
}

static void name_load(struct publication *publication, const struct seen *seen)
{
    content_load(publication->content, seen, publish_rebased, publication);
}

/* As of a lock file: it was opened, and nothing more. */
static bool is_unchanged(const struct content *content)
{
    return content->log.count == 0 ||
           (changes_only_empty(&content->log) && content->base.image.attributes.size == 0);
}

/* `unsure`: or it was moved by who did not know that it is open. */
static void is_unlinked(struct publication *publication)
{
    struct content *content = publication->content;
    if (content->unsure && !is_unchanged(content)) {
        publication->why = "another mount removed or renamed it at the same time";
        publish_end(publication, -EIO);
        return;
    }
    content->astray = content->unsure;
    content_unlink(content);
    content_tell(content, CONTENT_GONE);
    publish_end(publication, 0);
}

/* A new file finds another one at its name. A rename that may replace files has replaced it; behind
 * any other, and behind a link, it is late. One that was made there at the same moment is the same
 * file, for both: it goes on as that one, in a record, since its maker has it open, too. */
static void name_meets(struct publication *publication, const struct seen *seen)
{
    struct content *content = publication->content;
    struct came came;
    bool has_come = moves_came(blob_slice(seen->extra), &came);
    if (content->exclusive || (has_come && !came.replaces)) {
        publish_end(publication, -EEXIST);
    } else if (has_come) {
        is_unlinked(publication);
    } else if (!kind_is_file(seen->kind)) {
        publish_end(publication, seen->kind == TOYSTORE_DIRECTORY ? -EISDIR : -EEXIST);
    } else {
        if (!op_none(&publication->put_record))
            publication->abandoned = content->file;
        publication->put_record = (struct toystore_op){0};
        content->recorded = false;
        content->as_record = true;
        content->unsure = seen->kind != TOYSTORE_REFERENCE; /* its maker may move it as it is */
        name_load(publication, seen);
    }
}

/* ---- the name is not the file's any more ---- */

static void go_on_in(struct publication *publication, const struct toystore_version *version)
{
    struct content *content = publication->content;
    content->base.name_pending = false; /* who moved the file has put it */
    content_load_record(content, version, publish_rebased, publication);
}

/* It is known in a moment where the file is. */
static void name_look_again(void *arg)
{
    publish_next(arg, PUBLISH_CONFLICT);
}

/* A rename from here is under way, or was since the name was looked at. */
static bool is_moved_here(struct publication *publication)
{
    struct fs *fs = publication->fs;
    const struct content *content = publication->content;
    if (!content->moving && hash64(content->key) == publication->looked_at)
        return false;
    fs->face.after(fs->face.arg, MOVING_PAUSE_MS, name_look_again, publication);
    return true;
}

/* The record that this publication has put itself is nobody's, unless another mount has one there,
 * too. */
static bool is_nobodys(const struct publication *publication, const struct toystore_op *record)
{
    return (op_equal(record, &publication->put_record) && !publication->others_record) ||
           op_equal(record, &publication->content->orphan);
}

/* None: it was removed, or has moved as it was, to a name that nobody knows here. */
static void names_counted(void *arg, int error, unsigned count)
{
    struct publication *publication = arg;
    if (error < 0) {
        publish_end(publication, error);
    } else if (count == 0) {
        publication->content->unsure = !publication->content->removed;
        is_unlinked(publication);
    } else {
        publication->is_named = true;
        publish_next(publication, PUBLISH_CONFLICT);
    }
}

static void got_own_record(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    bool none = result->status == TOYSTORE_NOT_FOUND ||
                (result->status == TOYSTORE_OK && result->version_count == 0);
    if (!none && result->status != TOYSTORE_OK)
        publish_end(publication, error_of(result));
    else if (none && is_moved_here(publication))
        return;
    else if (none || is_nobodys(publication, &result->versions[0].op))
        is_unlinked(publication);
    else if (!publication->is_named &&
             (publication->content->base.name_pending || !publication->content->base.reference))
        links_settle(publication->fs, &publication->content->base.file, slice_of(NULL, 0),
                     names_counted, publication);
    else
        go_on_in(publication, &result->versions[0]);
}

/* Who has moved it has given it a record first (requests/own.c). There is none: it was removed. */
static void misses(struct publication *publication)
{
    struct fs *fs = publication->fs;
    const struct content *content = publication->content;
    struct file_key key;
    if (!op_equal(
            &content->file,
            &content->base.file)) { /* the record is the other file's: content/publish_record.c */
        publish_end(publication, -EIO);
        return;
    }
    file_record_key(&key, &content->base.file);
    struct toystore_request request = {.type = TOYSTORE_GET, .key = bytes_of(file_key_slice(&key))};
    fs_submit(fs, &request, got_own_record, publication);
}

static bool follow_move(struct publication *publication, const struct seen *seen)
{
    struct content *content = publication->content;
    struct slice to;
    if (!content->base.born || !moves_follow(&publication->trail, seen, &content->base.file, &to))
        return false;
    content_rename(content, to);
    content_tell(content, CONTENT_MOVED);
    publish_next(publication, PUBLISH_CONFLICT);
    return true;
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
        name_load(publication, seen);
    }
}

static void name_looked(void *arg, int error, const struct seen *seen)
{
    struct publication *publication = arg;
    const struct content *content = publication->content;
    bool same = error == 0 && op_equal(&seen->file, &content->base.file);
    if (error < 0 && error != -ENOENT)
        publish_end(publication, error);
    else if (same)
        same_file(publication, seen);
    else if ((content->base.born && is_moved_here(publication)) || follow_move(publication, seen))
        return;
    else if (content->base.born && error == 0 && seen->conflict)
        publish_end(publication, -ESTALE); /* a sibling since a split cannot be changed there */
    else if (content->base.born)
        misses(publication);
    else if (error == 0)
        name_meets(publication, seen);
    else /* made and unlinked elsewhere meanwhile */
        publish_next(publication, PUBLISH_PREPARE);
}

void publish_conflict(struct publication *publication)
{
    struct slice key = publication->content->key;
    publication->looked_at = hash64(key);
    if (publish_again(publication))
        look(publication->fs, key, name_looked, publication);
}
