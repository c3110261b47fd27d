/* Stores an object: a staged file is installed under the key (vfs/vfs_install.h).
 *
 * With conditions, the key is inspected first, and the installation is tied to the version that was
 * found. If another client is faster, the conditions are evaluated again for the new version. */
#include "s3/object/object_priv.h"
#include "s3/versions/versioned.h"
#include "fs/core/store/keys.h"
#include "fs/core/store/xattr_list.h"
#include "vfs/vfs_expendable.h"

/* The error for If-Match on a missing object. -ENOENT means that the bucket is missing. */
enum { NO_OBJECT = -ENODATA };
/* The error for an append-only access key if the name exists. */
enum { APPEND_ONLY = -EKEYREJECTED };

void s3_fail_write(struct s3_request *request, const struct vfs_result *result)
{
    switch (result->error) {
    case NO_OBJECT:
        s3_fail(request, S3_NO_SUCH_KEY);
        break;
    case APPEND_ONLY:
        s3_fail_with(request, S3_ACCESS_DENIED,
                     "The object exists, and the access key %s is append-only.",
                     request->identity.name);
        break;
    case -ENOENT:
        s3_fail(request, S3_NO_SUCH_BUCKET);
        break;
    case -ECANCELED:
        s3_fail(request, S3_PRECONDITION_FAILED);
        break;
    case -EBUSY:
        s3_fail(request, S3_CONDITIONAL_CONFLICT);
        break;
    case -EAGAIN:
        s3_fail_with(request, S3_SLOW_DOWN, "Other clients keep changing this key; try again.");
        break;
    case -EMLINK:
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "A key can have %d versions; delete some of them.", VERSIONS_MAX);
        break;
    case -EACCES:
        s3_fail_with(
            request, S3_ACCESS_DENIED,
            "This would replace the version null, which is locked, or which an append-only "
            "key must keep.");
        break;
    case -E2BIG:
        s3_fail_with(request, S3_METADATA_TOO_LARGE,
                     "The metadata and the file's other extended attributes exceed 64 KiB.");
        break;
    case -EOPNOTSUPP:
        s3_fail_with(request, S3_SERVICE_UNAVAILABLE,
                     "A member of the cluster is too old for this request, or the upgrade is "
                     "held; see toystore upgrade.");
        break;
    default:
        s3_fail_vfs(request, result);
    }
}

unsigned s3_directories_kept(struct s3_request *request, const char *key)
{
    unsigned kept = 0;
    for (const char *slash = strchr(key, '/'); slash; slash = strchr(slash + 1, '/'), kept++)
        if (s3_allows(request, S3_CREATE, request->bucket,
                      s3_string(request, slice_of(key, (size_t)(slash - key)))))
            break;
    return kept;
}

static void writer_on_request_freed(void *arg)
{
    struct s3_writer *writer = arg;
    vfs_close(writer->file);
}

struct s3_writer *s3_writer_alloc(struct s3_request *request, struct s3_metadata *metadata)
{
    struct s3_writer *writer = s3_alloc(request, sizeof *writer);
    writer->request = request;
    writer->metadata = metadata;
    writer->conditions = s3_conditions_of(request, "if-");
    s3_defer(request, writer_on_request_freed, writer);
    return writer;
}

struct s3_writer *s3_writer_new(struct s3_request *request, struct s3_metadata *metadata)
{
    struct s3_writer *writer = s3_writer_alloc(request, metadata);
    s3_version_choose(request, NULL);
    if (!s3_key_is_directory(request->key)) {
        writer->file = vfs_stage(s3_vfs(request));
        vfs_set_destination(writer->file, s3_object_path(request, request->key));
    }
    return writer;
}

/* ---- publishing ---- */

static void writer_on_pruned(void *arg, const struct vfs_result *result)
{
    struct s3_writer *writer = arg;
    (void)result; /* the client needs the first error */
    writer->done(writer->arg, &writer->failure, NULL);
}

/* Removes the empty implicit directories of the failed object's key, and then reports the error to
 * the writer's callback. Skips the pruning after -EIO or -ETIMEDOUT: without a quorum it would only
 * add delay. A request that was refused before any installation has made no directories. */
static void writer_fail(struct s3_writer *writer, const struct vfs_result *result)
{
    struct s3_request *request = writer->request;
    writer->failure = (struct vfs_result){.error = result->error,
                                          .status = result->status,
                                          .why = s3_string(request, slice_str(result->why))};
    if (result->error == -EIO || result->error == -ETIMEDOUT || !writer->has_tried)
        writer_on_pruned(writer, result);
    else
        vfs_prune_expendable(s3_vfs(request), s3_object_path(request, request->key),
                             S3_XATTR_IMPLICIT, s3_directories_kept(request, request->key),
                             writer_on_pruned, writer);
}

static void writer_refuse(struct s3_writer *writer, int error)
{
    writer_fail(writer, &(struct vfs_result){.error = error, .why = "a condition does not hold"});
}

static void writer_inspect(struct s3_writer *writer);

static void writer_on_installed(void *arg, const struct vfs_result *result)
{
    struct s3_writer *writer = arg;
    if (result->error == -EEXIST || result->error == -ECANCELED)
        writer_inspect(writer);
    else if (result->error < 0)
        writer_fail(writer, result);
    else
        writer->done(writer->arg, result, writer->etag);
}

static void writer_install(struct s3_writer *writer, struct vfs_placement placement)
{
    struct s3_request *request = writer->request;
    struct vfs_path path = s3_object_path(request, request->key);
    writer->has_tried = true;
    placement.mark = S3_XATTR_IMPLICIT;
    placement.attributes = (struct vfs_attributes){.set = VFS_SET_MTIME | VFS_SET_XATTRS_BELOW,
                                                   .attr.st_mtim = writer->modified,
                                                   .xattrs = writer->metadata->xattrs,
                                                   .xattr_count = writer->metadata->count,
                                                   .xattr_prefix = S3_XATTR_PREFIX};
    if (s3_is_versioned(request, request->key))
        s3_version_install(writer, &placement, writer_on_installed, writer);
    else if (writer->file)
        vfs_install(writer->file, path, &placement, writer_on_installed, writer);
    else if (s3_has_stand_in(request, request->key))
        s3_directory_install(writer, &placement, writer_on_installed, writer);
    else
        vfs_install_directory(s3_vfs(request), path, &placement, writer_on_installed, writer);
}

static bool is_own_object(const struct s3_writer *writer, const struct vfs_result *found)
{
    const struct slice *upload = vfs_xattr_find(found, S3_XATTR_UPLOAD);
    return writer->upload && upload && slice_equal(*upload, slice_str(writer->upload));
}

static void writer_on_inspected(void *arg, const struct vfs_result *found)
{
    struct s3_writer *writer = arg;
    struct s3_object_info object;
    int error = s3_object_find(found, writer->request->key, &object);
    bool replaces = writer->file && found->error == 0 && !S_ISDIR(found->attr.st_mode);
    if (error < 0 && error != -ENOENT)
        writer_fail(writer, found);
    else if (error < 0 && writer->conditions.match)
        writer_refuse(writer, NO_OBJECT);
    else if (error == 0 && !is_own_object(writer, found) &&
             s3_conditions_check(&writer->conditions, &object) != S3_HOLDS)
        writer_refuse(writer, -ECANCELED);
    else if ((replaces || error == 0) && !is_own_object(writer, found) &&
             !s3_may_replace(writer->request))
        writer_refuse(writer, APPEND_ONLY);
    else if (replaces && op_none(&found->version))
        writer_inspect(writer);
    else if (replaces)
        writer_install(writer, (struct vfs_placement){.if_version = found->version});
    else /* all versions of a directory have the same ETag */
        writer_install(writer, (struct vfs_placement){.exclusive = error < 0});
}

static void writer_inspect(struct s3_writer *writer)
{
    struct s3_request *request = writer->request;
    if (++writer->tries > S3_TRIES_MAX)
        writer_refuse(writer, -EBUSY);
    else
        vfs_inspect(s3_vfs(request), s3_object_path(request, request->key), writer_on_inspected,
                    writer);
}

/* Versioning may have been turned on while the data arrived. */
static void writer_on_settings(void *arg)
{
    struct s3_writer *writer = arg;
    bool exclusive = writer->conditions.none_match || !s3_may_replace(writer->request);
    s3_version_choose(writer->request, writer->upload);
    if (writer->conditions.match)
        writer_inspect(writer);
    else
        writer_install(writer, (struct vfs_placement){.exclusive = exclusive});
}

/* The data may have taken hours. If the bucket was renamed meanwhile, its directory is no longer
 * the place that the request names, and that the access key allows. */
static void writer_on_bucket(void *arg, const struct vfs_result *bucket)
{
    struct s3_writer *writer = arg;
    if (bucket->error < 0)
        writer->done(writer->arg, bucket, NULL);
    else if (bucket->attr.st_ino != writer->request->bucket_attr.st_ino)
        writer->done(writer->arg, &(struct vfs_result){.error = -ENOENT, .why = "another bucket"},
                     NULL);
    else
        s3_settings_load(writer->request, writer_on_settings, writer);
}

void s3_writer_publish(struct s3_writer *writer, s3_writer_done_fn *done, void *arg)
{
    const int64_t second_ns = 1000000000;
    const struct store_face *face = s3_face(writer->request);
    int64_t now_ns = face->wall_ns(face->arg);
    char value[S3_ETAG_XATTR_SIZE];
    writer->done = done;
    writer->arg = arg;
    if (writer->modified.tv_sec == 0)
        writer->modified = (struct timespec){now_ns / second_ns, now_ns % second_ns};
    s3_metadata_simplify(writer->metadata, writer->request->key);
    if (writer->size > VFS_SMALL_MAX || writer->upload)
        s3_metadata_set(writer->metadata, XATTR_ETAG,
                        s3_etag_xattr(writer->etag, writer->size, writer->modified, value));
    s3_writer_store_checksum(writer);
    vfs_stat(s3_vfs(writer->request), (struct vfs_path){.text = writer->request->bucket},
             writer_on_bucket, writer);
}

/* ---- writing piece by piece ---- */

static void writer_on_written(void *arg, const struct vfs_result *result)
{
    struct s3_writer *writer = arg;
    writer->done(writer->arg, result, NULL);
}

static void writer_on_data_for_directory(void *arg)
{
    writer_on_written(arg, &(struct vfs_result){.error = -EISDIR,
                                                .why = "a key that ends with / is a directory"});
}

void s3_writer_write(struct s3_writer *writer, struct slice data, s3_writer_done_fn *done,
                     void *arg)
{
    const struct store_face *face = s3_face(writer->request);
    writer->done = done;
    writer->arg = arg;
    if (writer->file == NULL) {
        face->after(face->arg, 0, writer_on_data_for_directory, writer);
        return;
    }
    vfs_write(writer->file, writer->size, data, writer_on_written, writer);
    writer->size += data.size;
}

void s3_writer_commit(struct s3_writer *writer, const struct s3_checksum *md5,
                      const struct s3_checksum *checksum, s3_writer_done_fn *done, void *arg)
{
    writer->checksum.sum = *checksum;
    s3_hex_encode(slice_of(md5->bytes, S3_MD5_SIZE), writer->etag);
    s3_writer_publish(writer, done, arg);
}
