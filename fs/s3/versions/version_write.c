/* Turns the requests that store or change an object into changes of its versions. */
#include "fs/core/store/xattr_list.h"
#include "s3/versions/versioning_and_object_lock.h"

#include <stdlib.h>

struct vfs_xattr s3_keep_etag(const struct vfs_result *file)
{
    static thread_local char value[S3_ETAG_XATTR_SIZE];
    struct s3_object_info object;
    s3_object_describe(file, &object);
    if (object.etag_stored || object.size <= VFS_SMALL_MAX)
        return (struct vfs_xattr){0};
    return (struct vfs_xattr){XATTR_ETAG,
                              s3_etag_xattr(object.etag, object.size, object.modified, value)};
}

struct versions_change s3_version_change(struct s3_request *request, enum versions_action action)
{
    const struct store_face *face = s3_face(request);
    const char *bypass = s3_header(request, "x-amz-bypass-governance-retention");
    bool asks = action == VERSIONS_HOLD || (bypass && strcasecmp(bypass, "true") == 0);
    int64_t now_ns = request->settings.object_lock
                         ? request->latest_offset_ns + (int64_t)face->now_ns(face->arg)
                         : face->wall_ns(face->arg);
    return (struct versions_change){.action = action,
                                    .version.created_ns = now_ns,
                                    .on_adoption = s3_keep_etag,
                                    .now_ns = request->earliest_ns,
                                    .bypass_governance =
                                        asks && request->identity.grant.bypass_governance};
}

void s3_version_choose(struct s3_request *request, const char *upload)
{
    if (request->settings.versioning != BUCKET_VERSIONING_ENABLED ||
        s3_key_is_directory(request->key)) {
        request->version.id = (struct version_id){{0}};
        request->new_version = NULL;
        return;
    }
    if (request->new_version)
        return;
    request->version.id =
        upload ? version_id_from(slice_str(upload)) : version_id_new(s3_face(request));
    request->new_version = s3_version_text(request, &request->version.id);
}

void s3_version_install(struct s3_writer *writer, const struct vfs_placement *placement,
                        vfs_done_fn *done, void *arg)
{
    const int64_t second_ns = 1000000000;
    struct s3_request *request = writer->request;
    struct versions_change change = s3_version_change(request, VERSIONS_PUT);
    change.version.id = request->version.id;
    /* Unless the node's clock is off, listings then agree with the header Last-Modified. */
    int64_t modified_ns = writer->modified.tv_sec * second_ns + writer->modified.tv_nsec;
    if (llabs(change.version.created_ns - modified_ns) < second_ns)
        change.version.created_ns = modified_ns;
    change.version.lock =
        s3_lock_of_upload(request, writer->metadata->lock, change.version.created_ns);
    change.file = &writer->file;
    change.placement = *placement;
    change.keeps_null = !s3_may_replace(request);
    s3_versions_change(request, request->key, &change, NULL, done, arg);
}

void s3_version_set(struct s3_request *request, const struct vfs_attributes *attributes,
                    vfs_done_fn *done, void *arg)
{
    struct versions_change change = s3_version_change(request, VERSIONS_TAG);
    change.version.id = request->version.id;
    change.on_current =
        s3_query(request, "versionId") == NULL && version_id_is_null(&change.version.id);
    change.placement.attributes = *attributes;
    s3_versions_change(request, request->key, &change, NULL, done, arg);
}
