/* UploadPart and UploadPartCopy. The part's slot is emptied, and the data and the table entry are
 * written; one publication then shows all of it. Parts that other requests publish meanwhile are
 * kept, because the file layer replays these changes on the newest version. */
#include "s3/object/multipart_upload.h"
#include "vfs/vfs_uploads.h"

#include <limits.h>

enum { LONG_UPLOAD_PARTS = 64 }; /* from this part on, the upload stays open between requests */

struct part_upload {
    struct s3_request *request;
    struct s3_upload *upload;
    struct s3_transfer *transfer;
    struct s3_part part;
    uint64_t freed; /* bytes of the earlier part with this number */
    uint64_t more;  /* additional bytes that the quota check in progress asks for */
    void (*checked)(struct part_upload *op); /* runs when the quota check has passed */
};

static void part_on_committed(void *arg, const struct vfs_result *result)
{
    struct part_upload *op = arg;
    struct s3_request *request = op->request;
    const struct s3_checksum *checksum = &op->part.checksum;
    char etag[S3_ETAG_SIZE], text[S3_CHECKSUM_TEXT_SIZE];
    s3_hex_encode(slice_of(op->part.md5, S3_MD5_SIZE), etag);
    vfs_discount(op->upload->directory, 0, op->freed);
    vfs_discount_end(s3_vfs(request), result->error == 0);
    if (checksum->kind != S3_CHECKSUM_NONE)
        s3_checksum_format(checksum, text);
    if (result->error < 0) {
        s3_upload_fail(op->upload, result);
    } else if (request->source_key) {
        struct s3_xml xml;
        s3_xml_begin(&xml, "CopyPartResult");
        s3_xml_time(&xml, "LastModified", op->part.time);
        s3_xml_text(&xml, "ETag", s3_etag_quoted(request, etag));
        if (checksum->kind != S3_CHECKSUM_NONE)
            s3_xml_text(&xml, s3_checksum_info(checksum->kind)->element, text);
        s3_reply_xml(request, 200, &xml);
    } else {
        s3_reply_header(request, "ETag", s3_etag_quoted(request, etag));
        if (checksum->kind != request->body_checksum.kind) /* the server repeats that one */
            s3_reply_header(request, s3_checksum_info(checksum->kind)->header, text);
        s3_reply(request, 200);
    }
}

/* Commits the part once its table entry has been written. Ignores `result`, because the commit
 * reports a failed write. */
static void part_on_entry_written(void *arg, const struct vfs_result *result)
{
    struct part_upload *op = arg;
    struct vfs_file *file = op->upload->file;
    (void)result;
    op->upload->file = NULL;
    vfs_edit_commit(file, S3_XATTR_KEY, part_on_committed, op);
}

static void part_write_entry(struct part_upload *op)
{
    const struct store_face *face = s3_face(op->request);
    uint8_t entry[S3_PART_ENTRY_SIZE];
    op->part.size = op->transfer->size;
    op->part.time = face->wall_ns(face->arg) / 1000000000;
    op->part.checksum = op->transfer->checksum;
    memcpy(op->part.md5, op->transfer->md5, S3_MD5_SIZE);
    s3_part_encode(&op->part, entry);
    vfs_write(op->upload->file, (uint64_t)op->part.number * S3_PART_ENTRY_SIZE,
              slice_of(entry, sizeof entry), part_on_entry_written, op);
}

static void part_on_quota(void *arg, const struct vfs_result *result);

/* An upload that counts nowhere is checked as if it were an object at its key. Any other is checked
 * as a new file in place of its own. */
static void part_ask_quota(void *arg, const struct vfs_result *credit)
{
    struct part_upload *op = arg;
    struct s3_request *request = op->request;
    const struct s3_upload *upload = op->upload;
    s3_upload_discount(upload, 1, op->freed);
    if (credit->error < 0)
        s3_fail_write(request, credit);
    else if (upload->is_counted)
        vfs_check_quota(s3_vfs(request), (struct vfs_path){.at = upload->directory, .text = "part"},
                        op->more, part_on_quota, op);
    else
        vfs_check_quota(s3_vfs(request), s3_object_path(request, request->key),
                        vfs_stored(upload->file) + op->more, part_on_quota, op);
}

/* Quotas are checked before and after the transfer, as for a PUT. The writes are exempt, because
 * one that a quota refuses could not be repeated with a credit. */
static void part_on_quota(void *arg, const struct vfs_result *result)
{
    struct part_upload *op = arg;
    if (s3_upload_find_credit(op->upload, S3_CREDIT_REPLACED, result, part_ask_quota, op))
        return;
    vfs_discount(op->upload->directory, UINT_MAX, INT64_MAX);
    if (result->error < 0)
        s3_fail_write(op->request, result);
    else
        op->checked(op);
}

/* Calls `checked` if quotas allow `more` bytes beyond what has been written, and otherwise ends the
 * request. */
static void part_check_quota(struct part_upload *op, uint64_t more,
                             void (*checked)(struct part_upload *op))
{
    op->more = more;
    op->checked = checked;
    s3_upload_drop_credit(op->upload);
    part_ask_quota(op, &(struct vfs_result){0});
}

/* Other parts may have used up the quota while this one was arriving. */
static void part_on_transferred(void *arg)
{
    part_check_quota(arg, 0, part_write_entry);
}

static void part_transfer(struct part_upload *op)
{
    s3_transfer_run(op->transfer, part_on_transferred, op);
}

static void part_prepare(void *arg, const struct vfs_result *source)
{
    struct part_upload *op = arg;
    struct s3_transfer *transfer = op->transfer;
    transfer->to = op->upload->file;
    if (source)
        vfs_limit_access(transfer->to, source);
    vfs_set_destination(transfer->to, s3_object_path(op->request, op->request->key));
    transfer->offset = op->part.number * S3_SLOT_SIZE;
    transfer->wanted = op->upload->checksum.algorithm;
    uint64_t stored = vfs_stored(transfer->to);
    vfs_punch(transfer->to, (struct vfs_range){transfer->offset, S3_SLOT_SIZE});
    op->freed = stored - vfs_stored(transfer->to);
    part_check_quota(op, transfer->range.size == S3_SIZE_UNKNOWN ? 0 : transfer->range.size,
                     part_transfer);
}

static void part_start(struct part_upload *op)
{
    if (op->request->source_key)
        s3_transfer_open_source(op->transfer, part_prepare, op);
    else
        part_prepare(op, NULL);
}

static void part_on_opened_again(void *arg, const struct vfs_result *result)
{
    struct part_upload *op = arg;
    s3_keep_open(op->request, result->file); /* NULL after an error, which the commit meets too */
    part_start(op);
}

static void part_on_upload(void *arg, const struct vfs_result *result)
{
    struct part_upload *op = arg;
    if (result->error < 0)
        s3_upload_fail(op->upload, result);
    else if (!op->upload->is_open)
        s3_fail(op->request, S3_NO_SUCH_UPLOAD);
    else if (op->part.number >= LONG_UPLOAD_PARTS)
        vfs_open(s3_vfs(op->request), s3_upload_path(op->upload), part_on_opened_again, op);
    else
        part_start(op);
}

void s3_upload_part(struct s3_request *request)
{
    struct part_upload *op = s3_alloc(request, sizeof *op);
    *op = (struct part_upload){
        .request = request, .upload = s3_upload_new(request), .transfer = s3_transfer_new(request)};
    if (s3_key_is_directory(request->key)) /* without a part, no completion can follow either */
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "A key that ends with / is a directory; create it with PutObject.");
    else if (s3_part_number_parse(s3_query(request, "partNumber"), &op->part.number))
        s3_upload_edit(op->upload, part_on_upload, op);
    else
        s3_fail_with(request, S3_INVALID_ARGUMENT, "partNumber must be from 1 to %d.",
                     S3_PARTS_MAX);
}

void s3_upload_part_copy(struct s3_request *request)
{
    s3_upload_part(request);
}
