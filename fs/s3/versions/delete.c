/* One deletion in a versioned bucket: it adds a delete marker, or deletes a version for good.
 *
 * With conditions, the version is inspected first, and the change is conditional on that version. A
 * missing version counts as deleted. No condition holds for a key that a delete marker hides, so
 * only one of several clients deletes an object. A marker that the request names is judged as an
 * empty object without an ETag. */
#include "fs/core/store/keys.h"
#include "s3/versions/object_lock_parser.h"
#include "s3/versions/versioning_and_object_lock.h"

static void removal_inspect(struct s3_version_delete *removal);

static const char *lock_message(const struct s3_version_delete *removal)
{
    const struct version_lock *lock = &removal->found.lock;
    char date[S3_LOCK_DATE_SIZE];
    if (lock->legal_hold || lock->mode == RETENTION_NONE)
        return "The version is protected by object lock: it has a legal hold.";
    s3_lock_date_format(lock->until_ms, date);
    return s3_format(removal->request, "The version is protected by object lock: %s until %s.%s",
                     s3_lock_mode_name(lock->mode), date,
                     lock->mode == RETENTION_COMPLIANCE
                         ? ""
                         : " Bypassing that needs the header x-amz-bypass-governance-retention and "
                           "an access key with --bypass-governance.");
}

static void removal_fail(struct s3_version_delete *removal, const struct vfs_result *result)
{
    removal->done(removal->arg, s3_error_from_errno(result->error),
                  s3_string(removal->request, slice_str(result->why)));
}

static void removal_on_changed(void *arg, const struct vfs_result *result)
{
    struct s3_version_delete *removal = arg;
    if (result->error == 0 && removal->found.is_marker)
        removal->marker = s3_version_text(removal->request, &removal->found.id);
    if (result->error == 0 || result->error == -ESRCH)
        removal->done(removal->arg, S3_OK, NULL);
    else if (result->error == -ECANCELED && ++removal->tries < S3_TRIES_MAX)
        removal_inspect(removal);
    else if (result->error == -ECANCELED)
        removal->done(removal->arg, S3_CONDITIONAL_CONFLICT, NULL);
    else if (result->error == -EACCES && removal->version)
        removal->done(removal->arg, S3_ACCESS_DENIED, lock_message(removal));
    else if (result->error == -EISDIR)
        removal->done(removal->arg, S3_PATH_CONFLICT,
                      "This delete marker stands for a missing file, and a directory or another "
                      "file is in the way of its path. Delete that, or the versions below.");
    else
        removal_fail(removal, result);
}

/* Deletes the version, or adds the delete marker, if the visible file has `if_version` and the
 * version has `if_identity`. A condition of zero always holds. */
static void removal_change(struct s3_version_delete *removal, struct toystore_op if_version,
                           struct toystore_op if_identity)
{
    struct s3_request *request = removal->request;
    struct versions_change change =
        s3_version_change(request, removal->version ? VERSIONS_DELETE : VERSIONS_MARK);
    change.version.id = removal->id;
    change.if_identity = if_identity;
    change.placement.if_version = if_version;
    s3_versions_change(request, removal->key, &change, &removal->found, removal_on_changed,
                       removal);
}

static void removal_on_inspected(void *arg, const struct vfs_result *found)
{
    const int64_t second_ns = 1000000000;
    struct s3_version_delete *removal = arg;
    struct s3_object_info object = {.modified.tv_sec = removal->found.created_ns / second_ns};
    bool is_marker = found->error == -ENODATA;
    if (found->error == 0)
        s3_object_describe(found, &object);
    if (found->error < 0 && found->error != -ENOENT && !is_marker)
        removal_fail(removal, found);
    else if (found->error == -ENOENT)
        removal_on_changed(removal, &(struct vfs_result){0}); /* it is deleted already */
    else if ((is_marker && removal->version == NULL) || !removal->holds(removal->arg, &object))
        removal->done(removal->arg, S3_PRECONDITION_FAILED, NULL);
    else
        removal_change(removal, found->version, removal->found.identity);
}

static void removal_inspect(struct s3_version_delete *removal)
{
    versions_open(removal->request->bucket_node, removal->key,
                  removal->version ? &removal->id : NULL, VERSIONS_INSPECT, &removal->found,
                  removal_on_inspected, removal);
}

void s3_version_delete(struct s3_version_delete *removal)
{
    struct s3_request *request = removal->request;
    if (removal->version) {
        bool is_valid = s3_version_read(removal->version, &removal->id);
        assert(is_valid);
    } else if (request->settings.versioning == BUCKET_VERSIONING_ENABLED) {
        removal->id = version_id_new(s3_face(request));
    }
    if (removal->holds)
        removal_inspect(removal);
    else
        removal_change(removal, (struct toystore_op){0}, (struct toystore_op){0});
}
