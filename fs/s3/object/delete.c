/* DeleteObject and DeleteObjects. First all objects are removed, several at a time; then the
 * implicit directories that have become empty. A directory object is removed by making it implicit.
 *
 * Deleting a missing key succeeds, whatever its conditions, and prunes too. The retry of an
 * interrupted request therefore finishes its work. */
#include "http/headers.h"
#include "s3/object/object_priv.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "vfs/vfs_empty_dir_pruning.h"
#include "fs/core/store/keys.h"

enum { KEYS_MAX = 1000, RUNNING_MAX = 16 };

struct deletion {
    struct batch *batch;
    const char *given, *key; /* the object key as in the request, and without leading slashes */
    const char *version;     /* ID of the version to delete, or NULL */
    const char *match;       /* the conditions; NULL: none */
    const char *size, *time;
    struct s3_version_delete versioned;
    bool is_running;
    bool has_passed_lock; /* true once the object lock of a directory object has been dealt with */
    unsigned tries;
    enum s3_error error;
    const char *why; /* the error message; NULL: the default message of `error` */
};

enum phase { PHASE_REMOVE, PHASE_PRUNE };

struct batch {
    struct s3_request *request;
    struct deletion *deletions;
    size_t count, started, running;
    enum phase phase;
    const char *pruned;            /* the directory of the latest pruning */
    const struct deletion *outage; /* a deletion that found no quorum; the rest is not tried */
    bool quiet;
};

static void batch_continue(struct batch *batch);

static void deletion_end(struct deletion *deletion, enum s3_error error)
{
    deletion->error = error;
    deletion->is_running = false;
    if (error == S3_SERVICE_UNAVAILABLE)
        deletion->batch->outage = deletion;
    deletion->batch->running--;
    batch_continue(deletion->batch);
}

static void deletion_fail(struct deletion *deletion, const struct vfs_result *result)
{
    deletion->why = s3_string(deletion->batch->request, slice_str(result->why));
    deletion_end(deletion, s3_error_from_errno(result->error));
}

/* ---- removing ---- */

static bool is_conditional(const struct deletion *deletion)
{
    return deletion->match || deletion->size || deletion->time;
}

static bool conditions_hold(const struct deletion *deletion, const struct s3_object_info *object)
{
    uint64_t size;
    int64_t time;
    if (deletion->match && !s3_etag_matches(deletion->match, object->etag))
        return false;
    if (deletion->size && !(number_read(slice_str(deletion->size), &size) && size == object->size))
        return false;
    return deletion->time == NULL || ((date_read(slice_str(deletion->time), &time) ||
                                       s3_time_parse(slice_str(deletion->time), &time)) &&
                                      time == object->modified.tv_sec);
}

static void deletion_look(struct deletion *deletion);

static void deletion_retry(struct deletion *deletion)
{
    if (++deletion->tries < S3_TRIES_MAX)
        deletion_look(deletion);
    else
        deletion_end(deletion, S3_CONDITIONAL_CONFLICT);
}

static void deletion_on_removed(void *arg, const struct vfs_result *result)
{
    int error = result->error < 0 ? result->error : result->xattr_error;
    if (error == 0 || error == -ENOENT || error == -ENOTDIR || error == -EISDIR)
        deletion_end(arg, S3_OK);
    else if (error == -ECANCELED || error == -ESTALE)
        deletion_retry(arg);
    else if (result->error < 0)
        deletion_fail(arg, result);
    else
        deletion_fail(arg, &(struct vfs_result){
                               .error = error, .why = "the directory takes no extended attribute"});
}

/* Makes the directory implicit. Its present owner, mode and ACL then no longer keep it. */
static void deletion_mark(struct deletion *deletion, const struct vfs_result *found)
{
    char value[VFS_MARK_SIZE];
    vfs_mark_of_deleted(found->node, value);
    const struct slice *stored = vfs_xattr_find(found, S3_XATTR_IMPLICIT);
    struct vfs_xattr mark = {S3_XATTR_IMPLICIT, slice_str(value)};
    struct vfs_attributes implicit = {.set = VFS_SET_XATTRS_BELOW,
                                      .xattrs = &mark,
                                      .xattr_count = 1,
                                      .xattr_prefix = S3_XATTR_PREFIX};
    if (stored && slice_equal(*stored, mark.value))
        deletion_end(deletion, S3_OK);
    else
        vfs_set(s3_vfs(deletion->batch->request), (struct vfs_path){.at = found->node}, &implicit,
                deletion_on_removed, deletion);
}

static void deletion_remove(struct deletion *deletion, const struct vfs_result *found)
{
    struct s3_request *request = deletion->batch->request;
    struct vfs_condition condition = {.if_version = found->version};
    if (s3_key_is_directory(deletion->key))
        deletion_mark(deletion, found);
    else if (is_conditional(deletion) && op_none(&found->version))
        deletion_retry(deletion);
    else
        vfs_remove(s3_vfs(request), s3_object_path(request, deletion->key), VFS_UNLINK_UNWRITTEN,
                   is_conditional(deletion) ? &condition : NULL, deletion_on_removed, deletion);
}

/* A directory object that is locked can be deleted, but its version null stays, below a marker. */
static void deletion_on_stand_in(void *arg, const struct vfs_result *result)
{
    struct deletion *deletion = arg;
    struct s3_request *request = deletion->batch->request;
    const char *version = deletion->versioned.version;
    struct version_id implied = version_id_implied(), id;
    int error = result->error;
    if (error == -EACCES && version) {
        deletion->why = "The version is protected by object lock.";
        deletion_end(deletion, S3_ACCESS_DENIED);
    } else if (error < 0 && error != -EACCES && error != -ESRCH && error != -ENOENT &&
               error != -EEXIST) {
        deletion_fail(deletion, result);
    } else if (version && s3_version_read(version, &id) && !version_id_is_null(&id)) {
        deletion->versioned.marker = error == 0 ? version : NULL;
        deletion_end(deletion, S3_OK);
    } else {
        deletion->versioned.marker = error == -EACCES ? s3_version_text(request, &implied) : NULL;
        deletion->has_passed_lock = true;
        deletion_look(deletion);
    }
}

static void deletion_on_inspected(void *arg, const struct vfs_result *found)
{
    struct deletion *deletion = arg;
    struct s3_object_info object;
    int error = s3_object_find(found, deletion->key, &object);
    struct s3_request *request = deletion->batch->request;
    const char *version = deletion->versioned.version;
    struct version_id id = {{0}};
    bool names_version = version && s3_version_read(version, &id);
    bool is_implicit = error == -ENOENT && found->error == 0 && S_ISDIR(found->attr.st_mode);
    if (error < 0 && error != -ENOENT)
        deletion_fail(deletion, found);
    else if (error == 0 && !conditions_hold(deletion, &object))
        deletion_end(deletion, S3_PRECONDITION_FAILED);
    else if (s3_has_stand_in(request, deletion->key) && !deletion->has_passed_lock &&
             (error == 0 || names_version))
        s3_directory_delete_version(request, deletion->key, &id, deletion_on_stand_in, deletion);
    else if (is_implicit && s3_key_is_directory(deletion->key))
        deletion_mark(deletion, found);
    else if (error == -ENOENT)
        deletion_end(deletion, S3_OK);
    else
        deletion_remove(deletion, found);
}

/* Removes the entry that the stat found if it is a regular file or corrupt; a missing key or
 * another file type counts as deleted. The contents are not read, so a corrupt file can be
 * deleted. */
static void deletion_on_stat(void *arg, const struct vfs_result *found)
{
    if (found->error == 0 ? S_ISREG(found->attr.st_mode) : found->status == TOYSTORE_IO)
        deletion_remove(arg, found);
    else if (found->error == 0 || found->error == -ENOENT || found->error == -ENOTDIR)
        deletion_end(arg, S3_OK);
    else
        deletion_fail(arg, found);
}

static bool versioned_holds(void *arg, const struct s3_object_info *object)
{
    return conditions_hold(arg, object);
}

static void versioned_on_done(void *arg, enum s3_error error, const char *why)
{
    struct deletion *deletion = arg;
    deletion->why = why;
    deletion_end(deletion, error);
}

static void deletion_look(struct deletion *deletion)
{
    struct s3_request *request = deletion->batch->request;
    struct vfs_path path = s3_object_path(request, deletion->key);
    const char *version = deletion->version;
    deletion->versioned =
        (struct s3_version_delete){.request = request,
                                   .key = deletion->key,
                                   .version = version && version[0] != '\0' ? version : NULL,
                                   .holds = is_conditional(deletion) ? versioned_holds : NULL,
                                   .done = versioned_on_done,
                                   .arg = deletion,
                                   .marker = deletion->versioned.marker};
    deletion->is_running = s3_is_versioned(request, deletion->key);
    if (deletion->is_running)
        s3_version_delete(&deletion->versioned);
    else if (is_conditional(deletion) || s3_key_is_directory(deletion->key))
        vfs_inspect(s3_vfs(request), path, deletion_on_inspected, deletion);
    else
        vfs_stat(s3_vfs(request), path, deletion_on_stat, deletion);
}

/* ---- pruning ---- */

/* Ends a deletion with the result of pruning its empty parent directories. -ENOSPC counts as
 * success: deleting must work on a full disk, even if an empty directory then has to stay. */
static void deletion_on_pruned(void *arg, const struct vfs_result *result)
{
    if (result->error == 0 || result->error == -ENOTDIR || result->error == -ENOSPC)
        deletion_end(arg, S3_OK);
    else
        deletion_fail(arg, result);
}

/* Starts to remove the deleted key's empty implicit parent directories. Returns false, and starts
 * nothing, if the key has no directory or the same one as the previous key. */
static bool deletion_prune(struct deletion *deletion)
{
    struct batch *batch = deletion->batch;
    struct s3_request *request = batch->request;
    const char *slash = strrchr(deletion->key, '/');
    if (slash == NULL)
        return false;
    struct slice directory = slice_of(deletion->key, (size_t)(slash - deletion->key));
    if (batch->pruned && slice_equal(directory, slice_str(batch->pruned)))
        return false;
    batch->pruned = s3_string(request, directory);
    vfs_prune_expendable(s3_vfs(request), s3_object_path(request, batch->pruned), S3_XATTR_IMPLICIT,
                         s3_directories_kept(request, deletion->key), deletion_on_pruned, deletion);
    return true;
}

/* ---- the batch ---- */

static bool has_version_ids(const struct s3_request *request, const char *key)
{
    return s3_is_versioned(request, key) || s3_has_stand_in(request, key);
}

static const char *message_of(const struct deletion *deletion)
{
    return deletion->why ? deletion->why : s3_error_info(deletion->error)->message;
}

static void batch_reply(struct batch *batch)
{
    struct s3_request *request = batch->request;
    const struct deletion *first = batch->deletions;
    if (request->key) {
        const char *version =
            first->versioned.marker ? first->versioned.marker : first->versioned.version;
        if (first->error == S3_OK && first->versioned.marker)
            s3_reply_header(request, "x-amz-delete-marker", "true");
        if (first->error == S3_OK && version && has_version_ids(request, first->key))
            s3_reply_header(request, "x-amz-version-id", version);
        if (first->error == S3_OK)
            s3_reply(request, 204);
        else
            s3_fail_with(request, first->error, "%s", message_of(first));
        return;
    }
    struct s3_xml xml;
    s3_xml_begin(&xml, "DeleteResult");
    for (const struct deletion *deletion = first; deletion < first + batch->count; deletion++) {
        if (deletion->error == S3_OK && batch->quiet)
            continue;
        s3_xml_open(&xml, deletion->error == S3_OK ? "Deleted" : "Error");
        s3_xml_text(&xml, "Key", deletion->given);
        if (deletion->version)
            s3_xml_text(&xml, "VersionId", deletion->version);
        if (deletion->error == S3_OK && deletion->versioned.marker) {
            s3_xml_bool(&xml, "DeleteMarker", true);
            s3_xml_text(&xml, "DeleteMarkerVersionId", deletion->versioned.marker);
        }
        if (deletion->error != S3_OK) {
            s3_xml_text(&xml, "Code", s3_error_info(deletion->error)->code);
            s3_xml_text(&xml, "Message", message_of(deletion));
        }
        s3_xml_close(&xml);
    }
    s3_reply_xml(request, 200, &xml);
}

/* The versions of one key are deleted in turn, because all of them change its list. */
static bool next_must_wait(const struct batch *batch)
{
    const struct deletion *next = &batch->deletions[batch->started];
    for (const struct deletion *other = batch->deletions; other < next; other++)
        if (other->is_running && strcmp(other->key, next->key) == 0)
            return true;
    return false;
}

static void batch_start_deletions(struct batch *batch)
{
    while (batch->started < batch->count && batch->running < RUNNING_MAX &&
           !next_must_wait(batch)) {
        struct deletion *deletion = &batch->deletions[batch->started++];
        if (deletion->error != S3_OK)
            continue;
        if (batch->outage && batch->phase == PHASE_REMOVE) {
            deletion->error = batch->outage->error;
            deletion->why = batch->outage->why;
        } else if (batch->phase == PHASE_REMOVE) {
            batch->running++;
            deletion_look(deletion);
        } else {
            batch->running += batch->outage == NULL && deletion_prune(deletion);
        }
    }
}

static void batch_continue(struct batch *batch)
{
    batch_start_deletions(batch);
    if (batch->running == 0 && batch->phase == PHASE_REMOVE) {
        batch->phase = PHASE_PRUNE;
        batch->started = 0;
        batch_start_deletions(batch);
    }
    if (batch->running == 0)
        batch_reply(batch);
}

static struct batch *batch_new(struct s3_request *request, size_t count)
{
    struct batch *batch = s3_alloc(request, sizeof *batch);
    batch->request = request;
    batch->deletions = s3_alloc(request, count * sizeof *batch->deletions);
    return batch;
}

static enum s3_error check_version(const struct deletion *deletion)
{
    struct version_id id;
    if (deletion->version == NULL || strcmp(deletion->version, "null") == 0)
        return S3_OK;
    if (!has_version_ids(deletion->batch->request, deletion->key))
        return S3_NO_SUCH_VERSION;
    return s3_version_read(deletion->version, &id) ? S3_OK : S3_INVALID_VERSION;
}

void s3_delete_object(struct s3_request *request)
{
    struct batch *batch = batch_new(request, 1);
    batch->deletions[batch->count++] =
        (struct deletion){.batch = batch,
                          .key = request->key,
                          .version = s3_query(request, "versionId"),
                          .match = s3_header(request, "if-match"),
                          .size = s3_header(request, "x-amz-if-match-size"),
                          .time = s3_header(request, "x-amz-if-match-last-modified-time")};
    batch->deletions->error = check_version(batch->deletions);
    batch_continue(batch);
}

static void batch_add(struct batch *batch, const struct s3_element *object)
{
    struct s3_request *request = batch->request;
    struct deletion *deletion = &batch->deletions[batch->count++];
    *deletion = (struct deletion){.batch = batch,
                                  .given = s3_xml_child_text(object, "Key"),
                                  .version = s3_xml_child_text(object, "VersionId"),
                                  .match = s3_xml_child_text(object, "ETag"),
                                  .size = s3_xml_child_text(object, "Size"),
                                  .time = s3_xml_child_text(object, "LastModifiedTime")};
    const char *version = deletion->version;
    deletion->key = deletion->given;
    deletion->error = s3_key_check(&deletion->key);
    if (deletion->error != S3_OK)
        return;
    if (deletion->key[0] == '\0')
        deletion->error = S3_INVALID_KEY;
    else if (!s3_allows(request, S3_WRITE, request->bucket, deletion->key))
        deletion->error = S3_ACCESS_DENIED;
    else if (version && version[0] != '\0')
        deletion->error = check_version(deletion);
}

void s3_delete_objects(struct s3_request *request)
{
    const struct s3_element *document = request->document, *child;
    bool valid = true;
    size_t count = 0;
    for (child = document->child; child; child = child->next) {
        bool is_object = strcmp(child->name, "Object") == 0;
        valid = valid && (!is_object || s3_xml_child(child, "Key") != NULL);
        count += is_object;
    }
    if (!valid || count == 0 || count > KEYS_MAX) {
        s3_fail_with(request, S3_MALFORMED_XML,
                     "The document must be a Delete with 1 to %d Objects, each with a Key.",
                     KEYS_MAX);
        return;
    }
    struct batch *batch = batch_new(request, count);
    const char *quiet = s3_xml_child_text(document, "Quiet");
    batch->quiet = quiet && strcasecmp(quiet, "true") == 0;
    for (child = document->child; child; child = child->next)
        if (strcmp(child->name, "Object") == 0)
            batch_add(batch, child);
    batch_continue(batch);
}
