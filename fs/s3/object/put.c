/* PutObject and CopyObject: the data goes into a staged file, which is installed once all of it has
 * arrived and been verified. */
#include "s3/lifecycle/lifecycle.h"
#include "s3/object/object_priv.h"

enum { EARLY_QUOTA_CHECK_MIN = 256 * 1024 };

struct put {
    struct s3_request *request;
    struct s3_metadata *metadata;
    unsigned copied; /* the parts of the metadata that come from the copy source */
    struct s3_transfer *transfer;
    struct s3_writer *writer;
};

static void put_on_published(void *arg, const struct vfs_result *result, const char *etag)
{
    struct put *put = arg;
    struct s3_request *request = put->request;
    if (result->error < 0) {
        s3_fail_write(request, result);
        return;
    }
    s3_lifecycle_reply_stored(request, put->writer->size, put->metadata);
    if (request->source_key) {
        struct s3_xml xml;
        s3_xml_begin(&xml, "CopyObjectResult");
        s3_xml_time(&xml, "LastModified", put->writer->modified.tv_sec);
        s3_xml_text(&xml, "ETag", s3_etag_quoted(request, etag));
        s3_xml_checksums(&xml, &put->writer->checksum, 1);
        s3_reply_xml(request, 200, &xml);
    } else {
        s3_reply_header(request, "ETag", s3_etag_quoted(request, etag));
        if (put->writer->checksum.sum.kind != S3_CHECKSUM_NONE)
            s3_reply_header(request, "x-amz-checksum-type", "FULL_OBJECT");
        s3_reply(request, 200);
    }
}

static void put_on_transferred(void *arg)
{
    struct put *put = arg;
    put->writer->size = put->transfer->size;
    if (put->transfer->keeps_etag) {
        memcpy(put->writer->etag, put->transfer->source_etag, S3_ETAG_SIZE);
    } else {
        s3_hex_encode(slice_of(put->transfer->md5, S3_MD5_SIZE), put->writer->etag);
        put->writer->checksum = (struct s3_object_checksum){put->transfer->checksum, 0};
    }
    s3_writer_publish(put->writer, put_on_published, put);
}

static void put_stage(struct put *put)
{
    put->writer = s3_writer_new(put->request, put->metadata);
    put->transfer->to = put->writer->file;
}

static void put_transfer(struct put *put)
{
    s3_transfer_run(put->transfer, put_on_transferred, put);
}

static void put_on_quota_checked(void *arg, const struct vfs_result *result)
{
    struct put *put = arg;
    if (result->error < 0)
        s3_fail_write(put->request, result);
    else
        put_transfer(put);
}

/* Starts the transfer, for a large object of known size only after a quota check, so that it is
 * refused before it is sent. The installation checks quotas in any case. */
static void put_check_quota(struct put *put)
{
    struct s3_request *request = put->request;
    uint64_t size = put->transfer->range.size;
    if (size >= EARLY_QUOTA_CHECK_MIN && size != S3_SIZE_UNKNOWN)
        vfs_check_quota(s3_vfs(request), s3_object_path(request, request->key), size,
                        put_on_quota_checked, put);
    else
        put_transfer(put);
}

/* Allocates a put, and takes its metadata from the request's headers. Fails the request and returns
 * NULL if they are invalid. */
static struct put *put_new(struct s3_request *request, unsigned copied)
{
    struct put *put = s3_alloc(request, sizeof *put);
    *put = (struct put){.request = request,
                        .metadata = s3_metadata_new(request),
                        .copied = copied,
                        .transfer = s3_transfer_new(request)};
    return s3_metadata_take(put->metadata, request, ~copied) ? put : NULL;
}

void s3_put_object(struct s3_request *request)
{
    struct put *put = put_new(request, 0);
    if (put == NULL)
        return;
    put_stage(put);
    put_check_quota(put);
}

/* A large copy takes over the source's ETag, parts and checksum, and so reads no data. A small one
 * computes its digests, and so does one that asks for a checksum that the source lacks. */
static void copy_digests(struct put *put, const struct vfs_result *source)
{
    const char *algorithm = s3_header(put->request, "x-amz-checksum-algorithm");
    struct s3_transfer *transfer = put->transfer;
    struct s3_object_info object;
    s3_object_describe(source, &object);
    struct s3_object_checksum stored = s3_stored_checksum(source, &object);
    enum s3_checksum_kind kind = algorithm ? s3_checksum_named(algorithm) : stored.sum.kind;
    transfer->keeps_etag = object.size > VFS_SMALL_MAX &&
                           (algorithm == NULL || (kind == stored.sum.kind && stored.parts == 0));
    if (!transfer->keeps_etag) {
        transfer->wanted = kind;
        return;
    }
    put->writer->checksum = stored;
    if (object.etag_stored)
        s3_metadata_copy_parts(put->metadata, source);
}

static void copy_on_source(void *arg, const struct vfs_result *source)
{
    struct put *put = arg;
    s3_metadata_copy(put->metadata, source, put->request->source_key, put->copied);
    put_stage(put);
    copy_digests(put, source);
    if (put->writer->file)
        vfs_limit_access(put->writer->file, source);
    put_check_quota(put);
}

/* Adds `part` to `*copied` unless the header says REPLACE. Returns false for an unknown value. */
static bool read_directive(const char *header, unsigned part, unsigned *copied)
{
    bool copies = header == NULL || strcmp(header, "COPY") == 0;
    *copied |= copies ? part : 0;
    return copies || strcmp(header, "REPLACE") == 0;
}

void s3_copy_object(struct s3_request *request)
{
    unsigned copied = 0;
    if (!read_directive(s3_header(request, "x-amz-metadata-directive"), S3_METADATA_HEADERS,
                        &copied) ||
        !read_directive(s3_header(request, "x-amz-tagging-directive"), S3_METADATA_TAGS, &copied)) {
        s3_fail_with(request, S3_INVALID_ARGUMENT, "A directive must be COPY or REPLACE.");
        return;
    }
    if (copied == (S3_METADATA_HEADERS | S3_METADATA_TAGS) && request->source_version == NULL &&
        strcmp(request->source_bucket, request->bucket) == 0 &&
        strcmp(request->source_key, request->key) == 0) {
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "Copying an object to itself needs x-amz-metadata-directive: REPLACE.");
        return;
    }
    struct put *put = put_new(request, copied);
    if (put)
        s3_transfer_open_source(put->transfer, copy_on_source, put);
}
