/* CompleteMultipartUpload. It continues from the state in which it finds the upload
 * (multipart_upload.h):
 *
 *   open                 checks the listed parts, gathers them, and installs the file
 *   gathered, installed  installs the file, if its ETag is that of the listed parts
 *   gone                 succeeds, if the object still has this upload's ID and that ETag
 *
 * The gathered version is published only once the conditions and quotas have been checked, so a
 * refused completion normally leaves the upload open. */
#include "http/headers.h"
#include "s3/lifecycle/lifecycle.h"
#include "s3/object/multipart_upload.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "vfs/vfs_extents.h"
#include "vfs/vfs_uploads.h"
#include "wire/messages.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

struct completion {
    struct s3_request *request;
    struct s3_upload *upload;
    struct s3_part *parts;
    size_t count;
    char etag[S3_ETAG_SIZE];
    struct s3_object_checksum checksum;
    struct s3_writer *writer;
    uint64_t stored; /* bytes of the upload, before its parts were gathered */
    unsigned tries;
};

static void completion_reply(struct completion *completion)
{
    struct s3_request *request = completion->request;
    const char *host = s3_header(request, "host");
    struct buf key = {0};
    struct s3_xml xml;
    s3_url_encode(slice_str(request->key), true, &key);
    s3_xml_begin(&xml, "CompleteMultipartUploadResult");
    s3_xml_text(&xml, "Location",
                s3_format(request, "http%s://%s/%s%s%s", request->secure ? "s" : "",
                          host ? host : "", request->virtual_host ? "" : request->bucket,
                          request->virtual_host ? "" : "/", s3_string(request, buf_slice(&key))));
    buf_free(&key);
    s3_xml_text(&xml, "Bucket", request->bucket);
    s3_xml_text(&xml, "Key", request->key);
    s3_xml_text(&xml, "ETag", s3_etag_quoted(request, completion->etag));
    s3_xml_checksums(&xml, &completion->checksum, 1);
    s3_reply_xml(request, 200, &xml);
}

/* Fails the request and returns false if its x-amz-checksum-type is not that of the object. */
static bool check_checksum_type(const struct completion *completion)
{
    const char *given = s3_header(completion->request, "x-amz-checksum-type");
    const char *type = s3_object_checksum_type(&completion->checksum);
    if (given == NULL || completion->checksum.sum.kind == S3_CHECKSUM_NONE ||
        strcasecmp(given, type) == 0)
        return true;
    s3_fail_with(completion->request, S3_BAD_DIGEST,
                 "x-amz-checksum-type must be %s, the type of this upload.", type);
    return false;
}

static void completion_on_upload(void *arg, const struct vfs_result *found);

/* ---- installing ---- */

static void completion_close(struct completion *completion)
{
    vfs_close(completion->writer->file);
    vfs_close(completion->upload->file);
    completion->writer->file = completion->upload->file = NULL;
}

/* Closes the upload and starts the completion again, because another request has added a part, or
 * has completed or aborted the upload, or to use a credit. Fails the request after S3_TRIES_MAX
 * tries. */
static void completion_retry(struct completion *completion)
{
    completion_close(completion);
    if (++completion->tries < S3_TRIES_MAX)
        s3_upload_edit(completion->upload, completion_on_upload, completion);
    else
        s3_fail(completion->request, S3_OPERATION_ABORTED);
}

/* Replies to the completion once the upload's ID has been removed. Fails the request if the removal
 * failed: with the ID left, a repeated request could install the object over a newer one. */
static void completion_on_removed(void *arg, const struct vfs_result *result)
{
    struct completion *completion = arg;
    if (result->error < 0 && result->error != -ENOENT) {
        s3_fail_write(completion->request, result);
        return;
    }
    s3_lifecycle_reply_stored(completion->request, completion->writer->size,
                              completion->writer->metadata);
    completion_reply(completion);
}

/* If the object is a second name of the upload's file, quotas have counted that file twice, and
 * removing the ID does not correct this. */
static void completion_on_counted(void *arg, const struct vfs_result *upload)
{
    struct completion *completion = arg;
    vfs_discount(completion->upload->directory, 1, completion->stored);
    vfs_discount_end(s3_vfs(completion->request), upload->error == 0 && upload->attr.st_nlink > 1);
    s3_upload_remove(completion->upload, completion_on_removed, completion);
}

static void completion_on_credit(void *arg, const struct vfs_result *result)
{
    struct completion *completion = arg;
    if (result->error < 0)
        s3_fail_write(completion->request, result);
    else
        completion_retry(completion);
}

static void completion_on_published(void *arg)
{
    struct completion *completion = arg;
    const struct s3_writer *writer = completion->writer;
    if (s3_upload_find_credit(completion->upload, S3_CREDIT_OTHER_UPLOADS, &writer->cause,
                              completion_on_credit, completion))
        return;
    if (writer->result == S3_WRITE_CONTENDED) {
        completion_retry(completion);
    } else if (writer->result != S3_WRITE_OK) {
        s3_fail_result(completion->request, writer->result, &writer->cause);
    } else {
        completion_close(completion);
        vfs_stat(s3_vfs(completion->request), s3_upload_path(completion->upload),
                 completion_on_counted, completion);
    }
}

static void completion_publish(struct completion *completion)
{
    struct s3_writer *writer = completion->writer;
    struct s3_upload *upload = completion->upload;
    if (!check_checksum_type(completion))
        return;
    writer->file = upload->file;
    upload->file = NULL;
    writer->upload = upload->id;
    memcpy(writer->etag, completion->etag, sizeof writer->etag);
    writer->checksum = completion->checksum;
    s3_metadata_set(writer->metadata, S3_XATTR_UPLOAD, slice_str(upload->id));
    s3_metadata_set(writer->metadata, S3_XATTR_GATHERED_KEY, slice_str(completion->request->key));
    s3_writer_publish(writer, completion_on_published, completion);
}

/* ---- an open upload ---- */

/* Returns true if `given` is the full-object or the composite checksum of the listed parts. Clients
 * send a composite checksum with or without the number of parts. */
static bool checksum_matches(const struct completion *completion, enum s3_checksum_kind kind,
                             const char *given)
{
    for (enum s3_checksum_type type = S3_COMPOSITE; type <= S3_FULL_OBJECT; type++) {
        struct s3_object_checksum checksum;
        char text[S3_OBJECT_CHECKSUM_SIZE];
        if (!s3_parts_checksum(completion->parts, completion->count, kind, type, &checksum))
            continue;
        s3_object_checksum_format(&checksum, text);
        if (strcmp(given, text) == 0 ||
            slice_equal(slice_str(given), slice_of(text, strcspn(text, "-"))))
            return true;
    }
    return false;
}

/* Checks the request's x-amz-mp-object-size and x-amz-checksum-* headers against `size` and the
 * parts' checksums. Fails the request and returns false on a mismatch. */
static bool check_whole_object(const struct completion *completion, uint64_t size)
{
    struct s3_request *request = completion->request;
    const char *header = s3_header(request, "x-amz-mp-object-size");
    uint64_t expected;
    if (header && !(number_read(slice_str(header), &expected) && expected == size)) {
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "The parts have %" PRIu64 " bytes, not x-amz-mp-object-size.", size);
        return false;
    }
    for (enum s3_checksum_kind kind = S3_CHECKSUM_CRC32; kind < S3_CHECKSUM_MD5; kind++) {
        header = s3_header(request, s3_checksum_info(kind)->header);
        if (header && !checksum_matches(completion, kind, header)) {
            s3_fail_with(request, S3_BAD_DIGEST, "%s does not match the checksums of the parts.",
                         s3_checksum_info(kind)->header);
            return false;
        }
    }
    return true;
}

/* Derives the object's checksum, and stores those of the parts if they have at most `room` bytes.
 * If the upload names no algorithm, it has the one with which all parts were sent, and the
 * request may choose the type. */
static void completion_take_checksums(struct completion *completion, size_t room)
{
    const struct s3_upload *upload = completion->upload;
    enum s3_checksum_kind kind = upload->checksum.algorithm;
    enum s3_checksum_type type = upload->checksum.type;
    struct buf all = {0};
    if (kind == S3_CHECKSUM_NONE) {
        kind = completion->parts[0].checksum.kind;
        const char *given = s3_header(completion->request, "x-amz-checksum-type");
        bool is_composite =
            !s3_checksum_is_crc(kind) || (given && strcasecmp(given, "COMPOSITE") == 0);
        type = is_composite ? S3_COMPOSITE : S3_FULL_OBJECT;
    }
    completion->checksum = (struct s3_object_checksum){0};
    if (!s3_parts_checksum(completion->parts, completion->count, kind, type, &completion->checksum))
        return;
    for (size_t i = 0; i < completion->count; i++)
        buf_append(&all, completion->parts[i].checksum.bytes, s3_checksum_info(kind)->size);
    if (all.size <= room && s3_cluster_allows(completion->request, PROTOCOL_OBJECT_CHECKSUMS))
        s3_metadata_set(completion->writer->metadata, S3_XATTR_PART_CHECKSUMS, buf_slice(&all));
    buf_free(&all);
}

static void completion_gather(struct completion *completion)
{
    struct vfs_range *ranges = base_alloc(completion->count * sizeof *ranges);
    struct buf sizes = {0};
    for (size_t i = 0; i < completion->count; i++)
        ranges[i] = (struct vfs_range){completion->parts[i].number * S3_SLOT_SIZE,
                                       completion->parts[i].size};
    vfs_gather(completion->upload->file, ranges, completion->count);
    free(ranges);
    s3_part_sizes_encode(completion->parts, completion->count, &sizes);
    if (sizes.size <= S3_PART_SIZES_MAX)
        s3_metadata_set(completion->writer->metadata, S3_XATTR_PARTS, buf_slice(&sizes));
    completion_take_checksums(
        completion, sizes.size <= S3_PART_SIZES_MAX ? S3_PART_XATTRS_MAX - sizes.size : 0);
    buf_free(&sizes);
}

static void completion_on_extents(void *arg, const struct vfs_result *result)
{
    struct completion *completion = arg;
    if (result->error == -ESTALE) {
        completion_retry(completion);
    } else if (result->error < 0) {
        s3_upload_fail(completion->upload, result);
    } else {
        completion_gather(completion);
        completion_publish(completion);
    }
}

static void completion_on_table(void *arg, const struct vfs_result *result)
{
    struct completion *completion = arg;
    struct s3_upload *upload = completion->upload;
    if (result->error == -ESTALE) {
        completion_retry(completion);
        return;
    }
    if (result->error < 0) {
        s3_upload_fail(upload, result);
        return;
    }
    unsigned number;
    enum s3_error error = s3_part_list_match(completion->parts, completion->count, upload->parts,
                                             upload->part_count, &number);
    if (error != S3_OK) {
        s3_fail_with(completion->request, error, "Part %u: %s", number,
                     s3_error_info(error)->message);
        return;
    }
    completion->writer->size = 0;
    for (size_t i = 0; i < completion->count; i++)
        completion->writer->size += completion->parts[i].size;
    if (check_whole_object(completion, completion->writer->size))
        vfs_load_extents(upload->file, completion_on_extents, completion);
}

/* ---- the other states ---- */

static void completion_on_object(void *arg, const struct vfs_result *found)
{
    struct completion *completion = arg;
    struct s3_object_info object;
    int error = s3_object_find(found, completion->request->key, &object);
    const struct slice *id = error == 0 ? vfs_xattr_find(found, S3_XATTR_UPLOAD) : NULL;
    if (id)
        completion->checksum = s3_stored_checksum(found, &object);
    if (error < 0 && error != -ENOENT) {
        s3_fail_vfs(completion->request, found);
    } else if (id == NULL || !slice_equal(*id, slice_str(completion->upload->id)) ||
               strcmp(object.etag, completion->etag) != 0) {
        s3_fail(completion->request, S3_NO_SUCH_UPLOAD);
    } else if (check_checksum_type(completion)) {
        s3_lifecycle_reply(completion->request, &found->attr, vfs_xattr_find(found, S3_XATTR_TAGS));
        completion_reply(completion);
    }
}

static void completion_resume(struct completion *completion, const struct vfs_result *found)
{
    struct s3_writer *writer = completion->writer;
    struct s3_object_info object;
    s3_object_describe(found, &object);
    if (!object.etag_stored || strcmp(object.etag, completion->etag) != 0) {
        s3_fail_with(completion->request, S3_INVALID_PART,
                     "An earlier request began to complete this upload with other parts; repeat "
                     "that request, or abort the upload.");
        return;
    }
    s3_metadata_copy_parts(writer->metadata, found);
    completion->checksum = s3_stored_checksum(found, &object);
    writer->size = object.size;
    writer->modified = object.modified;
    completion_publish(completion);
}

static void completion_on_upload(void *arg, const struct vfs_result *found)
{
    struct completion *completion = arg;
    struct s3_request *request = completion->request;
    if (found->error == -ENOENT) {
        vfs_inspect(s3_vfs(request), s3_object_path(request, request->key), completion_on_object,
                    completion);
        return;
    }
    if (found->error < 0) {
        s3_upload_fail(completion->upload, found);
        return;
    }
    completion->stored = vfs_stored(completion->upload->file);
    s3_upload_discount(completion->upload, 1, completion->stored);
    struct s3_metadata *metadata = s3_metadata_new(request);
    s3_metadata_copy(metadata, found, request->key, S3_METADATA_HEADERS | S3_METADATA_TAGS);
    s3_lock_restore(metadata, found);
    completion->writer = s3_writer_alloc(request, metadata);
    unsigned first = completion->parts[0].number;
    unsigned last = completion->parts[completion->count - 1].number;
    if (completion->upload->is_open)
        s3_upload_read_parts(completion->upload, first, last, last - first + 1, completion_on_table,
                             completion);
    else
        completion_resume(completion, found);
}

void s3_complete_multipart_upload(struct s3_request *request)
{
    struct completion *completion = s3_alloc(request, sizeof *completion);
    completion->request = request;
    completion->upload = s3_upload_new(request);
    enum s3_error error =
        s3_part_list_parse(request->document, &completion->parts, &completion->count);
    s3_defer(request, free, completion->parts);
    if (error != S3_OK) {
        s3_fail(request, error);
        return;
    }
    s3_parts_etag(completion->parts, completion->count, completion->etag);
    s3_version_choose(request, completion->upload->id);
    s3_keep_alive(request);
    s3_upload_edit(completion->upload, completion_on_upload, completion);
}
