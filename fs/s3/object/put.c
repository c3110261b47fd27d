/* PutObject and CopyObject: the data goes into a staged file, which is installed once all of it has
 * arrived and been verified. */
#include "s3/lifecycle/lifecycle.h"
#include "s3/object/object_priv.h"

enum { EARLY_QUOTA_CHECK_MIN = 256 * 1024 };

struct s3_put {
    struct s3_request *request;
    uint8_t state;
    struct s3_metadata *metadata;
    unsigned copied; /* S3_METADATA_* flags of the metadata that comes from the copy source */
    struct s3_transfer *transfer;
    struct s3_writer *writer;
};

/*   SOURCE    opens the source of a copy, and takes its metadata
 *   QUOTA     refuses a large object that exceeds a quota, before its data is sent
 *   TRANSFER  moves the data into the staged file (upload_and_copy_data.c)
 *   PUBLISH   installs the file under its key (store_staged_object.c), and replies
 *
 * An error response ends the request in any state. */
#define STATE(name) PUT_##name
#define TO(name)    (1u << PUT_##name)
#define PUT_STATES(S)                                                                              \
    S(NEW, NULL, TO(SOURCE) | TO(QUOTA))                                                           \
    S(SOURCE, put_open_source, TO(QUOTA))                                                          \
    S(QUOTA, put_check_quota, TO(TRANSFER))                                                        \
    S(TRANSFER, put_transfer, TO(PUBLISH))                                                         \
    S(PUBLISH, put_publish, 0)
enum { PUT_STATES(OPERATION_ENUM) };

typedef void put_state_fn(struct s3_put *put);
static put_state_fn put_open_source, put_check_quota, put_transfer, put_publish;
static vfs_done_fn put_on_source, put_on_quota_checked;
static s3_step_fn put_on_transferred, put_on_published;

/* Only a copy has a source, and the file that is published is the one that received the data. */
static bool put_invariant(const struct s3_put *put)
{
    if (put->state == PUT_SOURCE)
        return put->request->source_key != NULL;
    return put->writer && (put->state != PUT_PUBLISH || put->transfer->to == put->writer->file);
}

STATE_MACHINE(s3_put, PUT_STATES, put_invariant, S3_TRACE)

/* Allocates a put, and takes its metadata from the request's headers. Fails the request and returns
 * NULL if they are invalid. */
static struct s3_put *put_new(struct s3_request *request, unsigned copied)
{
    struct s3_put *put = s3_alloc(request, sizeof *put);
    *put = (struct s3_put){.request = request,
                           .metadata = s3_metadata_new(request),
                           .copied = copied,
                           .transfer = s3_transfer_new(request)};
    return s3_metadata_take(put->metadata, request, ~copied) ? put : NULL;
}

void s3_put_object(struct s3_request *request)
{
    struct s3_put *put = put_new(request, 0);
    if (put == NULL)
        return;
    put->writer = s3_writer_new(request, put->metadata);
    s3_put_move(put, PUT_QUOTA);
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
    struct s3_put *put = put_new(request, copied);
    if (put)
        s3_put_move(put, PUT_SOURCE);
}

static void put_open_source(struct s3_put *put)
{
    s3_transfer_open_source(put->transfer, put_on_source, put);
}

/* A large copy takes over the source's ETag, parts and checksum, and so reads no data. A small one
 * computes its digests, and so does one that asks for a checksum that the source lacks. */
static void copy_digests(struct s3_put *put, const struct vfs_result *source)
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

static void put_on_source(void *arg, const struct vfs_result *source)
{
    struct s3_put *put = arg;
    s3_metadata_copy(put->metadata, source, put->request->source_key, put->copied);
    put->writer = s3_writer_new(put->request, put->metadata);
    copy_digests(put, source);
    if (put->writer->file)
        vfs_limit_access(put->writer->file, source);
    s3_put_move(put, PUT_QUOTA);
}

/* Skips an object that is small or of unknown size. The installation checks quotas in any case. */
static void put_check_quota(struct s3_put *put)
{
    struct s3_request *request = put->request;
    uint64_t size = put->transfer->range.size;
    if (size >= EARLY_QUOTA_CHECK_MIN && size != S3_SIZE_UNKNOWN)
        vfs_check_quota(s3_vfs(request), s3_object_path(request, request->key), size,
                        put_on_quota_checked, put);
    else
        s3_put_move(put, PUT_TRANSFER);
}

static void put_on_quota_checked(void *arg, const struct vfs_result *result)
{
    struct s3_put *put = arg;
    if (result->error < 0)
        s3_fail_write(put->request, result);
    else
        s3_put_move(put, PUT_TRANSFER);
}

static void put_transfer(struct s3_put *put)
{
    put->transfer->to = put->writer->file;
    s3_transfer_run(put->transfer, put_on_transferred, put);
}

static void put_on_transferred(void *arg)
{
    s3_put_move(arg, PUT_PUBLISH);
}

static void put_publish(struct s3_put *put)
{
    put->writer->size = put->transfer->size;
    if (put->transfer->keeps_etag) {
        memcpy(put->writer->etag, put->transfer->source_etag, S3_ETAG_SIZE);
    } else {
        s3_hex_encode(slice_of(put->transfer->md5, S3_MD5_SIZE), put->writer->etag);
        put->writer->checksum = (struct s3_object_checksum){put->transfer->checksum, 0};
    }
    s3_writer_publish(put->writer, put_on_published, put);
}

static void put_on_published(void *arg)
{
    struct s3_put *put = arg;
    struct s3_request *request = put->request;
    if (put->writer->result != S3_WRITE_OK) {
        s3_fail_result(request, put->writer->result, &put->writer->cause);
        return;
    }
    s3_lifecycle_reply_stored(request, put->writer->size, put->metadata);
    if (request->source_key) {
        struct s3_xml xml;
        s3_xml_begin(&xml, "CopyObjectResult");
        s3_xml_time(&xml, "LastModified", put->writer->modified.tv_sec);
        s3_xml_text(&xml, "ETag", s3_etag_quoted(request, put->writer->etag));
        s3_xml_checksums(&xml, &put->writer->checksum, 1);
        s3_reply_xml(request, 200, &xml);
    } else {
        s3_reply_header(request, "ETag", s3_etag_quoted(request, put->writer->etag));
        if (put->writer->checksum.sum.kind != S3_CHECKSUM_NONE)
            s3_reply_header(request, "x-amz-checksum-type", "FULL_OBJECT");
        s3_reply(request, 200);
    }
}
