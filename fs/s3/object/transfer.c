/* Moves the data of an upload or a copy into a file, one piece at a time, and digests it. A copy
 * reads one version of its source through a vfs of its own, since source and target may be the same
 * file. It shares the source's chunks, and then reads them only if it needs a digest. Before each
 * step, and once its chunks are stored, it checks that its access key has not been revoked. */
#include "s3/object/object_priv.h"
#include "s3/versions/versioned.h"
#include "s3/object/parts.h"
#include "s3/object/reopen.h"
#include "vfs/vfs_uploads.h"

static void transfer_on_request_freed(void *arg)
{
    struct s3_transfer *transfer = arg;
    vfs_close(transfer->from);
    vfs_node_unref(transfer->source_bucket);
    blob_unref(&transfer->read);
    s3_hasher_free(&transfer->md5_hasher);
    s3_hasher_free(&transfer->hasher);
}

struct s3_transfer *s3_transfer_new(struct s3_request *request)
{
    struct s3_transfer *transfer = s3_alloc(request, sizeof *transfer);
    transfer->request = request;
    transfer->range.size = request->body_size;
    s3_defer(request, transfer_on_request_freed, transfer);
    return transfer;
}

/* ---- the copy source ---- */

static bool take_range(struct s3_transfer *transfer, uint64_t size)
{
    struct s3_request *request = transfer->request;
    const char *header = s3_header(request, "x-amz-copy-source-range");
    uint64_t first = 0, last = 0;
    if (header && !s3_copy_range_parse(slice_str(header), &first, &last)) {
        s3_fail_with(request, S3_INVALID_ARGUMENT,
                     "x-amz-copy-source-range must have the form bytes=FIRST-LAST.");
        return false;
    }
    if (header && last >= size) {
        s3_fail(request, S3_INVALID_RANGE);
        return false;
    }
    transfer->range = (struct vfs_range){first, header ? last - first + 1 : size};
    if (transfer->range.size > S3_BODY_MAX) {
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "One request can copy at most 5 GiB; use UploadPartCopy with ranges.");
        return false;
    }
    return true;
}

static void source_on_inspected(void *arg, const struct vfs_result *found)
{
    struct s3_transfer *transfer = arg;
    struct s3_request *request = transfer->request;
    struct s3_conditions conditions = s3_conditions_of(request, "x-amz-copy-source-if-");
    struct s3_object_info object;
    int error = s3_object_find(found, request->source_key, &object);
    transfer->from = found->file;
    if (error == 0) {
        memcpy(transfer->source_etag, object.etag, S3_ETAG_SIZE);
        transfer->reopen = s3_reopen_new(request, transfer->source_bucket, request->source_key,
                                         request->source_version, found, &transfer->from);
    }
    if (error == -ENOENT)
        s3_fail(request, S3_NO_SUCH_KEY);
    else if (error < 0)
        s3_fail_vfs(request, found);
    else if (s3_conditions_check(&conditions, &object) != S3_HOLDS)
        s3_fail(request, S3_PRECONDITION_FAILED);
    else if (take_range(transfer, object.size))
        transfer->found(transfer->arg, found);
}

static void source_on_bucket(void *arg, const struct vfs_result *bucket)
{
    struct s3_transfer *transfer = arg;
    struct s3_request *request = transfer->request;
    if (bucket->error == 0)
        transfer->source_bucket = vfs_node_ref(bucket->node);
    if (bucket->error == -ENOENT || (bucket->error == 0 && !S_ISDIR(bucket->attr.st_mode)))
        s3_fail(request, S3_NO_SUCH_BUCKET);
    else if (bucket->error < 0)
        s3_fail_vfs(request, bucket);
    else
        s3_source_inspect(request, bucket->node, source_on_inspected, transfer);
}

void s3_transfer_open_source(struct s3_transfer *transfer,
                             void (*done)(void *arg, const struct vfs_result *source), void *arg)
{
    struct s3_request *request = transfer->request;
    transfer->found = done;
    transfer->arg = arg;
    s3_keep_alive(request);
    vfs_stat(s3_second_vfs(request), (struct vfs_path){.text = request->source_bucket},
             source_on_bucket, transfer);
}

/* ---- the data ---- */

static void transfer_next(struct s3_transfer *transfer);

static void transfer_end(struct s3_transfer *transfer)
{
    const struct s3_request *request = transfer->request;
    if (request->source_key)
        memcpy(transfer->md5, s3_hasher_end(&transfer->md5_hasher).bytes, S3_MD5_SIZE);
    else
        memcpy(transfer->md5, request->body_md5, S3_MD5_SIZE);
    transfer->checksum = transfer->hasher.kind != S3_CHECKSUM_NONE
                             ? s3_hasher_end(&transfer->hasher)
                             : request->body_checksum;
    vfs_close(transfer->from);
    transfer->from = NULL;
    if (request->source_key || transfer->size > VFS_SMALL_MAX)
        s3_await_data(transfer->request, transfer->done, transfer->arg);
    else
        transfer->done(transfer->arg);
}

static void transfer_on_written(void *arg, const struct vfs_result *result)
{
    struct s3_transfer *transfer = arg;
    if (result->error < 0)
        s3_fail_write(transfer->request, result);
    else if (transfer->last)
        transfer_end(transfer);
    else
        transfer_next(transfer);
}

static void transfer_digest(void *arg)
{
    struct s3_transfer *transfer = arg;
    s3_hasher_add(&transfer->md5_hasher, transfer->data);
    s3_hasher_add(&transfer->hasher, transfer->data);
}

static void transfer_on_digested(void *arg)
{
    struct s3_transfer *transfer = arg;
    uint64_t offset = transfer->offset + transfer->size;
    transfer->size += transfer->data.size;
    if (transfer->copied > 0)
        transfer_on_written(transfer, &(struct vfs_result){0});
    else
        vfs_write(transfer->to, offset, transfer->data, transfer_on_written, transfer);
}

static void transfer_write(struct s3_transfer *transfer, struct slice data, bool last)
{
    transfer->last = last;
    if (data.size == 0) {
        transfer_on_written(transfer, &(struct vfs_result){0});
    } else if (transfer->to == NULL) {
        s3_fail_with(transfer->request, S3_INVALID_REQUEST,
                     "A key that ends with / is a directory, and cannot hold data.");
    } else {
        bool has_digest = transfer->md5_hasher.kind != S3_CHECKSUM_NONE ||
                          transfer->hasher.kind != S3_CHECKSUM_NONE;
        transfer->data = data;
        s3_compute(transfer->request, has_digest ? data.size : 0, transfer_digest,
                   transfer_on_digested, transfer);
    }
}

static void transfer_on_piece(void *arg, const struct s3_piece *piece)
{
    struct s3_transfer *transfer = arg;
    if (piece->error != S3_OK)
        s3_fail(transfer->request, piece->error);
    else
        transfer_write(transfer, piece->data, piece->last);
}

static void transfer_read(void *arg);

static void transfer_on_read(void *arg, const struct vfs_result *result)
{
    struct s3_transfer *transfer = arg;
    if (s3_reopen(transfer->reopen, result, transfer_read, transfer))
        return;
    if (result->error < 0)
        s3_fail_vfs(transfer->request, result);
    else if (result->size == 0 || s3_client_gone(transfer->request))
        s3_fail(transfer->request, S3_INCOMPLETE_BODY);
    else
        transfer_write(transfer, blob_slice(transfer->read),
                       transfer->size + result->size == transfer->range.size);
}

static void transfer_read(void *arg)
{
    struct s3_transfer *transfer = arg;
    blob_unref(&transfer->read);
    vfs_read_shared(transfer->from, transfer->range.offset + transfer->size,
                    min_u64(transfer->range.size - transfer->size, S3_READ_SIZE), &transfer->read,
                    transfer_on_read, transfer);
}

static void transfer_next(struct s3_transfer *transfer)
{
    if (transfer->request->source_key == NULL)
        s3_body_read(transfer->request, transfer_on_piece, transfer);
    else
        s3_recheck_key(transfer->request, transfer_read, transfer);
}

static void transfer_on_copied(void *arg, const struct vfs_result *result);

static void transfer_copy(void *arg)
{
    struct s3_transfer *transfer = arg;
    vfs_copy(transfer->to, transfer->offset + transfer->copied, transfer->from,
             transfer->range.offset + transfer->copied, transfer->range.size - transfer->copied,
             transfer_on_copied, transfer);
}

/* The failed step may have copied bytes of another version, so all of it is repeated. */
static void transfer_copy_again(void *arg)
{
    struct s3_transfer *transfer = arg;
    vfs_copy_again(transfer->to);
    transfer_copy(transfer);
}

static void transfer_on_copied(void *arg, const struct vfs_result *result)
{
    struct s3_transfer *transfer = arg;
    if (s3_reopen(transfer->reopen, result, transfer_copy_again, transfer))
        return;
    transfer->copied += result->size;
    if (result->error < 0) {
        s3_fail_write(transfer->request, result);
    } else if (result->size == 0 || s3_client_gone(transfer->request)) {
        s3_fail(transfer->request, S3_INCOMPLETE_BODY);
    } else if (transfer->copied < transfer->range.size) {
        s3_recheck_key(transfer->request, transfer_copy, transfer);
    } else if (transfer->keeps_etag) {
        transfer->size = transfer->copied;
        transfer_end(transfer);
    } else {
        transfer_next(transfer);
    }
}

/* Returns true if the server verifies a checksum of this kind, which need not be computed twice. */
static bool body_has_checksum(const struct s3_request *request, enum s3_checksum_kind kind)
{
    const char *header = s3_checksum_info(kind)->header;
    const char *trailer = s3_header(request, "x-amz-trailer");
    return request->source_key == NULL &&
           (s3_header(request, header) || (trailer && strcmp(trailer, header) == 0));
}

void s3_transfer_run(struct s3_transfer *transfer, void (*done)(void *arg), void *arg)
{
    struct s3_request *request = transfer->request;
    transfer->done = done;
    transfer->arg = arg;
    if (transfer->wanted != S3_CHECKSUM_NONE && !body_has_checksum(request, transfer->wanted))
        s3_hasher_begin(&transfer->hasher, transfer->wanted);
    if (request->source_key)
        s3_hasher_begin(&transfer->md5_hasher, S3_CHECKSUM_MD5);
    if (request->source_key && transfer->range.size == 0)
        transfer_end(transfer);
    else if (request->source_key && transfer->to && transfer->range.size > VFS_SMALL_MAX)
        transfer_copy(transfer);
    else
        transfer_next(transfer);
}
