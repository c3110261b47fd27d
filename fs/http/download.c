/* GET and HEAD of a file. The first piece is read before the status is sent, so most failures get a
 * status and a reason. A later failure can only break the connection. */
#include "http/percent_encoding.h"
#include "http/request_state.h"
#include "http/headers.h"
#include "http/snapshot_view.h"

#include <stdio.h>

enum { READ_SIZE = 1 << 20, HOLD_SIZE_MIN = 512 * 1024 };

/* ---- from the file to the connection ---- */

void download_read(struct exchange *exchange, vfs_done_fn *done)
{
    size_t size = (size_t)min_u64(exchange->end - exchange->offset, READ_SIZE);
    assert(exchange->piece == NULL);
    exchange_call(exchange);
    vfs_read_shared(exchange->file, exchange->offset, size, &exchange->piece, done, exchange);
}

void download_took(struct exchange *exchange, const struct vfs_result *result)
{
    exchange->broken = result->error < 0 || result->size == 0;
    if (exchange->broken)
        blob_unref(&exchange->piece);
    else
        exchange->offset += result->size;
}

static void download_on_read(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    download_took(exchange, result);
    if (result->error < 0 && !exchange->answered) {
        MHD_destroy_response(exchange->response);
        reply_failure(exchange, result);
    }
    exchange_wake(exchange);
}

enum pull_result download_pull(struct exchange *exchange, struct blob **ret)
{
    if (exchange->asked > 0)
        return PULL_WAIT;
    if (exchange->piece == NULL)
        return exchange->broken ? PULL_BROKEN : PULL_END;
    *ret = exchange->piece;
    exchange->piece = NULL;
    if (exchange->offset < exchange->end)
        download_read(exchange, download_on_read);
    return PULL_PIECE;
}

/* ---- the response ---- */

static void add_file_headers(struct exchange *exchange, const struct stat *attr, const char *tag)
{
    char text[100];
    reply_header(exchange, "Content-Type", files_content_type(exchange->path));
    reply_header(exchange, "X-Content-Type-Options", "nosniff");
    reply_header(exchange, "Content-Security-Policy", "sandbox");
    reply_header(exchange, "Cross-Origin-Resource-Policy", "same-origin");
    reply_header(exchange, "Accept-Ranges", "bytes");
    reply_header(exchange, "Cache-Control", "no-cache");
    reply_header(exchange, "ETag", tag);
    date_write(attr->st_mtim.tv_sec, text);
    reply_header(exchange, "Last-Modified", text);
    if (exchange->status != 206)
        return;
    snprintf(text, sizeof text, "bytes %llu-%llu/%llu", (unsigned long long)exchange->offset,
             (unsigned long long)exchange->end - 1, (unsigned long long)attr->st_size);
    reply_header(exchange, "Content-Range", text);
}

/* Works out from the Range header which part of the file to send, and stores it in *ret. That is
 * the whole file unless the request is a GET with a range, and any If-Range names the file's
 * version. */
static enum range_wants wanted_range(const struct exchange *exchange, const char *tag,
                                     uint64_t size, struct range *ret)
{
    const char *range = exchange_header(exchange, "Range");
    const char *only = exchange_header(exchange, "If-Range");
    bool whole = range == NULL || exchange->method != HTTP_GET || (only && strcmp(only, tag) != 0);
    *ret = (struct range){0, size};
    return whole ? RANGE_WHOLE : range_read(slice_str(range), size, ret);
}

static void reply_file(struct exchange *exchange, const struct vfs_result *file)
{
    char tag[TAG_SIZE], whole[40];
    struct range part;
    unsigned long long size = (unsigned long long)file->attr.st_size;
    tag_write(&file->version, tag);
    unsigned refusal = conditions_evaluate(exchange, file);
    enum range_wants wants = wanted_range(exchange, tag, size, &part);
    if (refusal == 412) {
        reply_error(exchange, -ECANCELED);
        return;
    }
    if (refusal == 0 && wants == RANGE_NOTHING) {
        reply_problem(exchange, 416, "the range is outside the file, which has %llu bytes", size);
        snprintf(whole, sizeof whole, "bytes */%llu", size);
        reply_header(exchange, "Content-Range", whole);
        return;
    }
    exchange->status = refusal ? refusal : wants == RANGE_PART ? 206 : 200;
    exchange->offset = part.first;
    exchange->end = part.first + (refusal || exchange->method == HTTP_HEAD ? 0 : part.count);
    exchange->response =
        connection_response(exchange->connection, refusal ? MHD_SIZE_UNKNOWN : part.count);
    if (refusal) /* else libmicrohttpd says that the file has 0 bytes, or sends an empty chunk */
        MHD_set_response_options(exchange->response, MHD_RF_HTTP_VERSION_1_0_ONLY, MHD_RO_END);
    add_file_headers(exchange, &file->attr, tag);
}

static void redirect_to_listing(struct exchange *exchange)
{
    const char *slash = strrchr(exchange->path, '/');
    struct buf place = {0};
    escape_encode(slice_str(slash ? slash + 1 : exchange->path), &place);
    buf_append(&place, "/", 2);
    exchange->status = 307;
    reply_header(exchange, "Location", (const char *)place.blob->data);
    buf_free(&place);
}

static void download_on_opened(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    exchange->file = result->file;
    if (!exchange_returned(exchange))
        return;
    if (result->error < 0)
        reply_failure(exchange, result);
    else
        reply_file(exchange, result);
    if (result->error == -EISDIR && exchange->snapshot == NULL)
        redirect_to_listing(exchange);
    if (exchange->snapshot && exchange->end - exchange->offset > HOLD_SIZE_MIN)
        snapshot_view_hold(exchange->snapshot);
    if (exchange->offset < exchange->end)
        download_read(exchange, download_on_read);
    else
        exchange_wake(exchange);
}

void download_serve(struct exchange *exchange)
{
    if (exchange_has_argument(exchange, "snapshot")) {
        const char *text = exchange_argument(exchange, "snapshot");
        uint64_t time_us = 0;
        if (text == NULL || !number_read(slice_str(text), &time_us) || time_us == 0) {
            reply_problem(exchange, 400, "`snapshot` must be a number from the file's ?versions");
            return;
        }
        exchange_read_snapshot(exchange, time_us);
    }
    vfs_open(exchange_call(exchange), (struct vfs_path){.text = exchange->path}, download_on_opened,
             exchange);
}
