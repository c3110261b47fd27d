/* Moves the data of an upload or a copy into a file, one piece at a time, and digests it. A copy
 * reads one version of its source through a vfs of its own, since source and target may be the same
 * file. A large copy shares the source's chunks, and then reads them only if it needs a digest. */
#include "s3/object/object_priv.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "s3/object/multipart_parts.h"
#include "s3/object/stale_read_recovery.h"
#include "vfs/vfs_uploads.h"

/*   OPEN     finds and opens the source of a copy, and then waits for s3_transfer_run()
 *   SHARE    gives the file some of the source's chunks, without reading them
 *   RECHECK  checks that the access key of a copy has not been revoked
 *   READ     reads a piece of the source
 *   RECEIVE  reads a piece of the request's body, which checks the access key too
 *   DIGEST   adds the piece to the MD5 and the checksum
 *   WRITE    writes the piece to the file, unless the file shares it
 *   FINISH   waits until the chunks are stored, checks the access key, and calls `done`
 *
 * SHARE and READ repeat if the source was replaced and could be reopened (stale_read_recovery.h).
 * An error response ends the request in any state. */
#define STATE(name) TRANSFER_##name
#define TO(name)    (1u << TRANSFER_##name)
#define NEXT_PIECE  (TO(RECEIVE) | TO(RECHECK) | TO(FINISH))
#define TRANSFER_STATES(S)                                                                         \
    S(NEW, NULL, TO(OPEN) | TO(RECEIVE))                                                           \
    S(OPEN, transfer_open, TO(SHARE) | TO(RECHECK) | TO(FINISH))                                   \
    S(SHARE, transfer_share, TO(SHARE) | TO(RECHECK) | TO(FINISH))                                 \
    S(RECHECK, transfer_recheck, TO(SHARE) | TO(READ))                                             \
    S(READ, transfer_read, TO(READ) | TO(DIGEST))                                                  \
    S(RECEIVE, transfer_receive, TO(DIGEST))                                                       \
    S(DIGEST, transfer_digest, TO(WRITE) | NEXT_PIECE)                                             \
    S(WRITE, transfer_write, NEXT_PIECE)                                                           \
    S(FINISH, transfer_finish, 0)
enum { TRANSFER_STATES(OPERATION_ENUM) };

typedef void transfer_state_fn(struct s3_transfer *transfer);
static transfer_state_fn transfer_open, transfer_share, transfer_recheck, transfer_read,
    transfer_receive, transfer_digest, transfer_write, transfer_next_piece, transfer_finish;
static vfs_done_fn source_on_bucket, source_on_inspected, transfer_on_shared, transfer_on_read,
    transfer_on_written;
static s3_step_fn transfer_on_reopened, transfer_on_rechecked, transfer_hash, transfer_on_digested;
static s3_piece_fn transfer_on_piece;

/* The data is either all shared or all written, and a transfer finishes only with all of it. */
static bool transfer_invariant(const struct s3_transfer *transfer)
{
    switch (transfer->state) {
    case TRANSFER_SHARE:
        return transfer->to && transfer->size == 0 && transfer->shared < transfer->range.size;
    case TRANSFER_WRITE:
        return transfer->to && transfer->shared == 0;
    case TRANSFER_FINISH:
        return transfer->request->source_key ? transfer->size == transfer->range.size
                                             : transfer->last;
    default:
        return true;
    }
}

STATE_MACHINE(s3_transfer, TRANSFER_STATES, transfer_invariant, S3_TRACE)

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

void s3_transfer_open_source(struct s3_transfer *transfer, vfs_done_fn *done, void *arg)
{
    transfer->found = done;
    transfer->arg = arg;
    s3_transfer_move(transfer, TRANSFER_OPEN);
}

static void transfer_open(struct s3_transfer *transfer)
{
    struct s3_request *request = transfer->request;
    s3_keep_alive(request);
    vfs_stat(s3_second_vfs(request), (struct vfs_path){.text = request->source_bucket},
             source_on_bucket, transfer);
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

/* ---- the data ---- */

/* Returns true if the server verifies a checksum of this kind, which need not be computed twice. */
static bool body_has_checksum(const struct s3_request *request, enum s3_checksum_kind kind)
{
    const char *header = s3_checksum_info(kind)->header;
    const char *trailer = s3_header(request, "x-amz-trailer");
    return request->source_key == NULL &&
           (s3_header(request, header) || (trailer && strcmp(trailer, header) == 0));
}

void s3_transfer_run(struct s3_transfer *transfer, s3_step_fn *done, void *arg)
{
    struct s3_request *request = transfer->request;
    transfer->done = done;
    transfer->arg = arg;
    if (transfer->wanted != S3_CHECKSUM_NONE && !body_has_checksum(request, transfer->wanted))
        s3_hasher_begin(&transfer->hasher, transfer->wanted);
    if (request->source_key)
        s3_hasher_begin(&transfer->md5_hasher, S3_CHECKSUM_MD5);
    if (request->source_key == NULL)
        s3_transfer_move(transfer, TRANSFER_RECEIVE);
    else if (transfer->range.size == 0)
        s3_transfer_move(transfer, TRANSFER_FINISH);
    else if (transfer->to && transfer->range.size > VFS_SMALL_MAX)
        s3_transfer_move(transfer, TRANSFER_SHARE);
    else
        s3_transfer_move(transfer, TRANSFER_RECHECK);
}

static void transfer_share(struct s3_transfer *transfer)
{
    vfs_copy(transfer->to, transfer->offset + transfer->shared, transfer->from,
             transfer->range.offset + transfer->shared, transfer->range.size - transfer->shared,
             transfer_on_shared, transfer);
}

static void transfer_on_shared(void *arg, const struct vfs_result *result)
{
    struct s3_transfer *transfer = arg;
    if (s3_reopen(transfer->reopen, result, transfer_on_reopened, transfer))
        return;
    transfer->shared += result->size;
    if (result->error < 0) {
        s3_fail_write(transfer->request, result);
    } else if (result->size == 0 || s3_client_gone(transfer->request)) {
        s3_fail(transfer->request, S3_INCOMPLETE_BODY);
    } else if (transfer->shared < transfer->range.size || !transfer->keeps_etag) {
        s3_transfer_move(transfer, TRANSFER_RECHECK);
    } else {
        transfer->size = transfer->shared;
        s3_transfer_move(transfer, TRANSFER_FINISH);
    }
}

/* Repeats the whole SHARE or READ that failed: it may have copied bytes of another version. */
static void transfer_on_reopened(void *arg)
{
    struct s3_transfer *transfer = arg;
    if (transfer->state == TRANSFER_SHARE)
        vfs_copy_again(transfer->to);
    s3_transfer_move(transfer, transfer->state);
}

static void transfer_recheck(struct s3_transfer *transfer)
{
    s3_recheck_key(transfer->request, transfer_on_rechecked, transfer);
}

static void transfer_on_rechecked(void *arg)
{
    struct s3_transfer *transfer = arg;
    bool is_sharing = transfer->shared > 0 && transfer->shared < transfer->range.size;
    s3_transfer_move(transfer, is_sharing ? TRANSFER_SHARE : TRANSFER_READ);
}

static void transfer_read(struct s3_transfer *transfer)
{
    blob_unref(&transfer->read);
    vfs_read_shared(transfer->from, transfer->range.offset + transfer->size,
                    min_u64(transfer->range.size - transfer->size, S3_READ_SIZE), &transfer->read,
                    transfer_on_read, transfer);
}

static void transfer_on_read(void *arg, const struct vfs_result *result)
{
    struct s3_transfer *transfer = arg;
    if (s3_reopen(transfer->reopen, result, transfer_on_reopened, transfer))
        return;
    if (result->error < 0) {
        s3_fail_vfs(transfer->request, result);
    } else if (result->size == 0 || s3_client_gone(transfer->request)) {
        s3_fail(transfer->request, S3_INCOMPLETE_BODY);
    } else {
        transfer->data = blob_slice(transfer->read);
        transfer->last = transfer->size + result->size == transfer->range.size;
        s3_transfer_move(transfer, TRANSFER_DIGEST);
    }
}

static void transfer_receive(struct s3_transfer *transfer)
{
    s3_body_read(transfer->request, transfer_on_piece, transfer);
}

static void transfer_on_piece(void *arg, const struct s3_piece *piece)
{
    struct s3_transfer *transfer = arg;
    transfer->data = piece->data;
    transfer->last = piece->last;
    if (piece->error != S3_OK)
        s3_fail(transfer->request, piece->error);
    else
        s3_transfer_move(transfer, TRANSFER_DIGEST);
}

static void transfer_digest(struct s3_transfer *transfer)
{
    bool has_digest =
        transfer->md5_hasher.kind != S3_CHECKSUM_NONE || transfer->hasher.kind != S3_CHECKSUM_NONE;
    if (transfer->data.size == 0)
        transfer_next_piece(transfer);
    else if (transfer->to == NULL)
        s3_fail_with(transfer->request, S3_INVALID_REQUEST,
                     "A key that ends with / is a directory, and cannot hold data.");
    else
        s3_compute(transfer->request, has_digest ? transfer->data.size : 0, transfer_hash,
                   transfer_on_digested, transfer);
}

static void transfer_hash(void *arg)
{
    struct s3_transfer *transfer = arg;
    s3_hasher_add(&transfer->md5_hasher, transfer->data);
    s3_hasher_add(&transfer->hasher, transfer->data);
}

static void transfer_on_digested(void *arg)
{
    struct s3_transfer *transfer = arg;
    if (transfer->shared > 0)
        transfer_next_piece(transfer);
    else
        s3_transfer_move(transfer, TRANSFER_WRITE);
}

static void transfer_write(struct s3_transfer *transfer)
{
    vfs_write(transfer->to, transfer->offset + transfer->size, transfer->data, transfer_on_written,
              transfer);
}

static void transfer_on_written(void *arg, const struct vfs_result *result)
{
    struct s3_transfer *transfer = arg;
    if (result->error < 0)
        s3_fail_write(transfer->request, result);
    else
        transfer_next_piece(transfer);
}

static void transfer_next_piece(struct s3_transfer *transfer)
{
    unsigned next = transfer->request->source_key ? TRANSFER_RECHECK : TRANSFER_RECEIVE;
    transfer->size += transfer->data.size;
    s3_transfer_move(transfer, transfer->last ? TRANSFER_FINISH : next);
}

static void transfer_finish(struct s3_transfer *transfer)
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
