/* Finds the version of an object that a request reads. The current version is the file at its key,
 * whose stamp has its ID. So only a versionId, a lock or a missing file needs the version list. */
#include "http/headers.h"
#include "s3/versions/versioning_and_object_lock.h"

struct inspection {
    struct s3_request *request;
    struct vfs_node *bucket;
    const char *key;
    const char *wanted; /* the version ID as given, or NULL */
    bool is_source, is_versioned;
    enum versions_access access;
    struct object_version version;
    vfs_done_fn *done;
    void *arg;
};

bool s3_version_parse(struct s3_request *request, const char *text, struct version_id *ret)
{
    if (s3_version_read(text, ret))
        return true;
    s3_fail(request, S3_INVALID_VERSION);
    return false;
}

const char *s3_version_text(struct s3_request *request, const struct version_id *id)
{
    char *text = s3_alloc(request, VERSION_ID_TEXT_SIZE);
    version_id_format(id, text);
    return text;
}

void s3_fail_marker(struct s3_request *request, const struct object_version *marker)
{
    const int64_t second_ns = 1000000000;
    char date[DATE_SIZE];
    s3_reply_header(request, "x-amz-delete-marker", "true");
    s3_reply_header(request, "x-amz-version-id", s3_version_text(request, &marker->id));
    if (s3_query(request, "versionId") == NULL) {
        s3_fail(request, S3_NO_SUCH_KEY);
        return;
    }
    date_write(marker->created_ns / second_ns, date);
    s3_reply_header(request, "Last-Modified", date);
    s3_reply_header(request, "Allow", "DELETE");
    s3_fail_with(request, S3_METHOD_NOT_ALLOWED, "The version is a delete marker.");
}

static void inspect_end(struct inspection *inspection, const struct vfs_result *found)
{
    struct s3_request *request = inspection->request;
    bool is_object = found->error == 0 && S_ISREG(found->attr.st_mode);
    bool reads = request->operation == S3_GET_OBJECT || request->operation == S3_HEAD_OBJECT;
    if (is_object && inspection->is_versioned)
        s3_reply_header(request,
                        inspection->is_source ? "x-amz-copy-source-version-id" : "x-amz-version-id",
                        s3_version_text(request, &inspection->version.id));
    if (found->error == 0 && reads && request->identity.name)
        s3_lock_reply(request, &inspection->version.lock);
    if (found->error == -ENOENT && reads)
        s3_reply_header(request, "x-amz-delete-marker", "false");
    if (!inspection->is_source)
        request->version = inspection->version;
    inspection->done(inspection->arg, found);
}

static void inspect_on_version(void *arg, const struct vfs_result *found)
{
    struct inspection *inspection = arg;
    struct s3_request *request = inspection->request;
    if (found->error == -ENOENT && inspection->wanted)
        s3_fail(request, S3_NO_SUCH_VERSION);
    else if (found->error == -ENODATA && inspection->is_source && inspection->wanted)
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "The source of a copy must not be a delete marker.");
    else if (found->error == -ENODATA && inspection->is_source)
        s3_fail(request, S3_NO_SUCH_KEY);
    else if (found->error == -ENODATA)
        s3_fail_marker(request, &inspection->version);
    else
        inspect_end(inspection, found);
}

static void inspect_on_file(void *arg, const struct vfs_result *found)
{
    struct inspection *inspection = arg;
    bool is_file = found->error == 0 && S_ISREG(found->attr.st_mode);
    bool is_absent = found->error == 0 || found->error == -ENOENT || found->error == -ENOTDIR;
    if (inspection->is_versioned && is_file)
        inspection->version.id =
            versions_id_of_file(inspection->bucket, inspection->key, found->node);
    if (inspection->is_versioned && !is_file && is_absent)
        versions_open(inspection->bucket, inspection->key, NULL, inspection->access,
                      &inspection->version, inspect_on_version, inspection);
    else
        inspect_end(inspection, found);
}

static void inspect(struct inspection *inspection, struct vfs *vfs)
{
    struct s3_request *request = inspection->request;
    struct vfs_path path = {.at = inspection->bucket, .text = inspection->key};
    struct version_id id = {{0}};
    bool needs_lock = !inspection->is_source && request->settings.object_lock;
    if (inspection->wanted && !s3_version_parse(request, inspection->wanted, &id))
        return;
    if (needs_lock && s3_key_is_directory(inspection->key))
        s3_directory_open(request, inspection->wanted ? &id : NULL, &inspection->version,
                          inspect_on_version, inspection);
    else if (inspection->is_versioned && (inspection->wanted || needs_lock))
        versions_open(path.at, path.text, inspection->wanted ? &id : NULL, inspection->access,
                      &inspection->version, inspect_on_version, inspection);
    else if (!version_id_is_null(&id))
        s3_fail(request, S3_NO_SUCH_VERSION);
    else if (inspection->access == VERSIONS_OPEN)
        vfs_inspect_open(vfs, path, inspect_on_file, inspection);
    else
        vfs_inspect(vfs, path, inspect_on_file, inspection);
}

void s3_object_inspect(struct s3_request *request, enum versions_access access, vfs_done_fn *done,
                       void *arg)
{
    struct inspection *inspection = s3_alloc(request, sizeof *inspection);
    *inspection = (struct inspection){.request = request,
                                      .bucket = request->bucket_node,
                                      .key = request->key,
                                      .wanted = s3_query(request, "versionId"),
                                      .is_versioned = s3_is_versioned(request, request->key),
                                      .access = access,
                                      .done = done,
                                      .arg = arg};
    inspect(inspection, s3_vfs(request));
}

static void source_on_settings(void *arg, int error, const char *why,
                               const struct bucket_settings *settings)
{
    struct inspection *inspection = arg;
    if (error < 0) {
        s3_fail_with(inspection->request, S3_SERVICE_UNAVAILABLE,
                     "The settings of the source bucket cannot be read: %s", why);
        return;
    }
    inspection->is_versioned =
        settings->versioning != BUCKET_UNVERSIONED && !s3_key_is_directory(inspection->key);
    inspect(inspection, s3_second_vfs(inspection->request));
}

static void source_release(void *arg)
{
    vfs_node_unref(arg);
}

void s3_source_inspect(struct s3_request *request, struct vfs_node *bucket, vfs_done_fn *done,
                       void *arg)
{
    struct inspection *inspection = s3_alloc(request, sizeof *inspection);
    *inspection = (struct inspection){.request = request,
                                      .bucket = vfs_node_ref(bucket),
                                      .key = request->source_key,
                                      .wanted = request->source_version,
                                      .is_source = true,
                                      .access = VERSIONS_OPEN,
                                      .done = done,
                                      .arg = arg};
    s3_defer(request, source_release, bucket);
    if (bucket_is_marked(bucket))
        bucket_settings_read(bucket, source_on_settings, inspection);
    else
        inspect(inspection, s3_second_vfs(request));
}
