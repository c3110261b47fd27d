/* Stores an object: a staged file is installed under the key (vfs/vfs_file_install.h).
 *
 * With conditions, the key is inspected first, and the installation is tied to the version that was
 * found. If another client is faster, the conditions are evaluated again for the new version. */
#include "s3/object/object_priv.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "fs/core/store/keys.h"
#include "fs/core/store/xattr_list.h"
#include "vfs/vfs_empty_dir_pruning.h"

/*   BUCKET    checks that the bucket's name still refers to the same directory
 *   SETTINGS  reads the bucket's settings again; if that fails, the request ends here
 *   INSPECT   evaluates the conditions and the access key's rights for the current object
 *   INSTALL   gives the file its name, or creates the directory; a lost race leads to INSPECT
 *   PRUNE     removes the empty implicit directories that a failed INSTALL has left
 *   END       calls `done` */
#define STATE(name) WRITER_##name
#define TO(name)    (1u << WRITER_##name)
#define WRITER_STATES(S)                                                                           \
    S(NEW, NULL, TO(BUCKET))                                                                       \
    S(BUCKET, writer_check_bucket, TO(SETTINGS) | TO(END))                                         \
    S(SETTINGS, writer_load_settings, TO(INSPECT) | TO(INSTALL))                                   \
    S(INSPECT, writer_inspect, TO(INSPECT) | TO(INSTALL) | TO(PRUNE) | TO(END))                    \
    S(INSTALL, writer_install, TO(INSPECT) | TO(PRUNE) | TO(END))                                  \
    S(PRUNE, writer_prune, TO(END))                                                                \
    S(END, writer_end, 0)
enum { WRITER_STATES(OPERATION_ENUM) };

typedef void writer_state_fn(struct s3_writer *writer);
static writer_state_fn writer_check_bucket, writer_load_settings, writer_inspect, writer_install,
    writer_prune, writer_end;
static vfs_done_fn writer_on_bucket, writer_on_inspected, writer_on_installed, writer_on_pruned;
static s3_step_fn writer_on_settings;
static void writer_fail(struct s3_writer *writer, enum s3_write_result result);
static void writer_fail_vfs(struct s3_writer *writer, const struct vfs_result *cause);

/* Success needs an installation. A conditional request, or one with an append-only access key,
 * never replaces a file that it has not inspected. */
static bool writer_invariant(const struct s3_writer *writer)
{
    const struct s3_request *request = writer->request;
    switch (writer->state) {
    case WRITER_INSTALL:
        return writer->placement.exclusive || !op_none(&writer->placement.if_version) ||
               writer->file == NULL || s3_key_is_directory(request->key) ||
               (!writer->conditions.match && !writer->conditions.none_match &&
                s3_may_replace(request));
    case WRITER_PRUNE:
        return writer->result != S3_WRITE_OK && writer->has_tried;
    case WRITER_END:
        return writer->result != S3_WRITE_OK || writer->has_tried;
    default:
        return writer->result == S3_WRITE_OK;
    }
}

STATE_MACHINE(s3_writer, WRITER_STATES, writer_invariant, S3_TRACE)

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

void s3_writer_publish(struct s3_writer *writer, s3_step_fn *done, void *arg)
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
    s3_writer_move(writer, WRITER_BUCKET);
}

/* The data may have taken hours. If the bucket was renamed meanwhile, its directory is no longer
 * the place that the request names, and that the access key allows. */
static void writer_check_bucket(struct s3_writer *writer)
{
    vfs_stat(s3_vfs(writer->request), (struct vfs_path){.text = writer->request->bucket},
             writer_on_bucket, writer);
}

static void writer_on_bucket(void *arg, const struct vfs_result *bucket)
{
    struct s3_writer *writer = arg;
    if (bucket->error < 0)
        writer_fail_vfs(writer, bucket);
    else if (bucket->attr.st_ino != writer->request->bucket_attr.st_ino)
        writer_fail(writer, S3_WRITE_NO_BUCKET);
    else
        s3_writer_move(writer, WRITER_SETTINGS);
}

/* Versioning may have been turned on while the data arrived. */
static void writer_load_settings(struct s3_writer *writer)
{
    s3_settings_load(writer->request, writer_on_settings, writer);
}

static void writer_on_settings(void *arg)
{
    struct s3_writer *writer = arg;
    writer->placement.exclusive = writer->conditions.none_match || !s3_may_replace(writer->request);
    s3_version_choose(writer->request, writer->upload);
    s3_writer_move(writer, writer->conditions.match ? WRITER_INSPECT : WRITER_INSTALL);
}

static void writer_inspect(struct s3_writer *writer)
{
    struct s3_request *request = writer->request;
    if (++writer->tries > S3_TRIES_MAX)
        writer_fail(writer, S3_WRITE_CONFLICT);
    else
        vfs_inspect(s3_vfs(request), s3_object_path(request, request->key), writer_on_inspected,
                    writer);
}

/* Returns true if an earlier completion of the same multipart upload has installed `found`. */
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
    bool exists = error == 0;
    bool replaces = writer->file && found->error == 0 && !S_ISDIR(found->attr.st_mode);
    /* A directory needs no `if_version`: all its versions have the same ETag. */
    writer->placement = replaces ? (struct vfs_placement){.if_version = found->version}
                                 : (struct vfs_placement){.exclusive = !exists};
    if (error < 0 && error != -ENOENT)
        writer_fail_vfs(writer, found);
    else if (!exists && writer->conditions.match)
        writer_fail(writer, S3_WRITE_NO_OBJECT);
    else if (exists && !is_own_object(writer, found) &&
             s3_conditions_check(&writer->conditions, &object) != S3_HOLDS)
        writer_fail(writer, S3_WRITE_CONDITION_FAILED);
    else if ((replaces || exists) && !is_own_object(writer, found) &&
             !s3_may_replace(writer->request))
        writer_fail(writer, S3_WRITE_APPEND_ONLY);
    else if (replaces && op_none(&found->version))
        s3_writer_move(writer, WRITER_INSPECT);
    else
        s3_writer_move(writer, WRITER_INSTALL);
}

static void writer_install(struct s3_writer *writer)
{
    struct s3_request *request = writer->request;
    struct vfs_path path = s3_object_path(request, request->key);
    struct vfs_placement placement = writer->placement;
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

static void writer_on_installed(void *arg, const struct vfs_result *result)
{
    struct s3_writer *writer = arg;
    if (result->error == -EEXIST || result->error == -ECANCELED)
        s3_writer_move(writer, WRITER_INSPECT);
    else if (result->error < 0)
        writer_fail_vfs(writer, result);
    else
        s3_writer_move(writer, WRITER_END);
}

static void writer_end(struct s3_writer *writer)
{
    writer->done(writer->arg);
}

/* ---- failures ---- */

/* Names an error of vfs_install(), versions_change() or another vfs call that changes a bucket. */
static enum s3_write_result result_of(const struct vfs_result *cause)
{
    switch (cause->error) {
    case -ENOENT: /* missing directories below the bucket are created */
        return S3_WRITE_NO_BUCKET;
    case -EBUSY:
        return S3_WRITE_CONFLICT;
    case -EAGAIN:
        return S3_WRITE_CONTENDED;
    case -EMLINK:
        return S3_WRITE_TOO_MANY_VERSIONS;
    case -EACCES:
        return S3_WRITE_VERSION_PROTECTED;
    case -E2BIG:
        return S3_WRITE_METADATA_TOO_LARGE;
    case -EOPNOTSUPP:
        return S3_WRITE_MEMBER_TOO_OLD;
    default:
        return S3_WRITE_VFS_ERROR;
    }
}

static void writer_fail_vfs(struct s3_writer *writer, const struct vfs_result *cause)
{
    writer->cause = (struct vfs_result){.error = cause->error,
                                        .status = cause->status,
                                        .why = s3_string(writer->request, slice_str(cause->why))};
    writer_fail(writer, result_of(cause));
}

/* Ends the writer with `result`. Only an installation makes directories that need pruning, and
 * without a quorum the pruning would only add delay. */
static void writer_fail(struct s3_writer *writer, enum s3_write_result result)
{
    bool is_outage = writer->cause.error == -EIO || writer->cause.error == -ETIMEDOUT;
    writer->result = result;
    s3_writer_move(writer, writer->has_tried && !is_outage ? WRITER_PRUNE : WRITER_END);
}

static void writer_prune(struct s3_writer *writer)
{
    struct s3_request *request = writer->request;
    vfs_prune_expendable(s3_vfs(request), s3_object_path(request, request->key), S3_XATTR_IMPLICIT,
                         s3_directories_kept(request, request->key), writer_on_pruned, writer);
}

static void writer_on_pruned(void *arg, const struct vfs_result *result)
{
    (void)result; /* the client needs the first error */
    s3_writer_move(arg, WRITER_END);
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

/* ---- error responses ---- */

void s3_fail_write(struct s3_request *request, const struct vfs_result *cause)
{
    s3_fail_result(request, result_of(cause), cause);
}

void s3_fail_result(struct s3_request *request, enum s3_write_result result,
                    const struct vfs_result *cause)
{
    switch (result) {
    case S3_WRITE_NO_OBJECT:
        s3_fail(request, S3_NO_SUCH_KEY);
        break;
    case S3_WRITE_APPEND_ONLY:
        s3_fail_with(request, S3_ACCESS_DENIED,
                     "The object exists, and the access key %s is append-only.",
                     request->identity.name);
        break;
    case S3_WRITE_NO_BUCKET:
        s3_fail(request, S3_NO_SUCH_BUCKET);
        break;
    case S3_WRITE_CONDITION_FAILED:
        s3_fail(request, S3_PRECONDITION_FAILED);
        break;
    case S3_WRITE_CONFLICT:
        s3_fail(request, S3_CONDITIONAL_CONFLICT);
        break;
    case S3_WRITE_CONTENDED:
        s3_fail_with(request, S3_SLOW_DOWN, "Other clients keep changing this key; try again.");
        break;
    case S3_WRITE_TOO_MANY_VERSIONS:
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "A key can have %d versions; delete some of them.", VERSIONS_MAX);
        break;
    case S3_WRITE_VERSION_PROTECTED:
        s3_fail_with(
            request, S3_ACCESS_DENIED,
            "This would replace the version null, which is locked, or which an append-only "
            "key must keep.");
        break;
    case S3_WRITE_METADATA_TOO_LARGE:
        s3_fail_with(request, S3_METADATA_TOO_LARGE,
                     "The metadata and the file's other extended attributes exceed 64 KiB.");
        break;
    case S3_WRITE_MEMBER_TOO_OLD:
        s3_fail_with(request, S3_SERVICE_UNAVAILABLE,
                     "A member of the cluster is too old for this request, or the upgrade is "
                     "held; see toystore upgrade.");
        break;
    case S3_WRITE_VFS_ERROR:
        s3_fail_vfs(request, cause);
        break;
    case S3_WRITE_OK:
        assert(false);
    }
}
