/* PUT and DELETE.
 *
 * With preconditions, the file is inspected first (preconditions.c). A body that is already in
 * memory is then stored by vfs_put(). A streamed body goes through the same calls one by one, while
 * the next piece arrives; the connection waits when that is complete, and from the end of the body
 * until the response. After an error, the rest of the body is discarded. */
#include "http/request_state.h"
#include "http/headers.h"

static void upload_on_stored(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    char tag[TAG_SIZE];
    if (!exchange_returned(exchange))
        return;
    if (result->error == -ENOTDIR && exchange->method == HTTP_DELETE)
        reply_error(exchange, -ENOENT);
    else if (result->error < 0)
        reply_failure(exchange, result);
    else
        reply_text(exchange, result->created ? 201 : 204, "text/plain", slice_of(NULL, 0));
    if (result->error == 0 && exchange->method == HTTP_PUT && result->version.sequence != 0) {
        tag_write(&result->version, tag);
        reply_header(exchange, "ETag", tag);
    }
    exchange_wake(exchange);
}

/* ---- a streamed body ---- */

static void stream_continue(struct exchange *exchange, const struct vfs_result *result)
{
    if (result->error < 0) {
        vfs_close(exchange->file);
        exchange->file = NULL;
        reply_failure(exchange, result);
        exchange_wake(exchange);
    } else {
        upload_body(exchange);
    }
}

static void stream_on_written(void *arg, const struct vfs_result *result)
{
    if (exchange_returned(arg))
        stream_continue(arg, result);
}

static void stream_on_created(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    exchange->file = result->file;
    if (exchange_returned(exchange))
        stream_continue(exchange, result);
}

void upload_body(struct exchange *exchange)
{
    if (exchange->response)
        return;
    if (exchange->phase == EXCHANGE_RECEIVED)
        exchange->waits = true;
    if (exchange->asked > 0)
        return;
    if (exchange->body) {
        exchange_call(exchange);
        vfs_write(exchange->file, exchange->offset, blob_slice(exchange->body), stream_on_written,
                  exchange);
        exchange->offset += exchange->body->size;
        blob_unref(&exchange->body);
    } else if (exchange->phase == EXCHANGE_RECEIVED) {
        struct vfs_file *file = exchange->file;
        exchange->file = NULL;
        exchange_call(exchange);
        vfs_commit(file, NULL, upload_on_stored, exchange);
    }
    if (exchange->phase != EXCHANGE_RECEIVED)
        connection_resume(exchange->connection);
}

/* ---- the beginning ---- */

static void upload_start(struct exchange *exchange)
{
    struct vfs *vfs = exchange_call(exchange);
    struct vfs_path path = {.text = exchange->path, .flags = VFS_MAKE_PARENTS};
    const struct vfs_condition *condition = &exchange->condition;
    if (exchange->method == HTTP_DELETE)
        vfs_remove(vfs, path, VFS_UNLINK_UNWRITTEN, condition, upload_on_stored, exchange);
    else if (exchange->streams)
        vfs_create(vfs, path, exchange->existing, condition, stream_on_created, exchange);
    else
        vfs_put(vfs, path, exchange->existing, condition, blob_slice(exchange->body),
                upload_on_stored, exchange);
}

static void upload_on_stat(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    const struct vfs_result *file = result->error == 0 ? result : NULL;
    bool absent = result->error == -ENOENT || result->error == -ENOTDIR;
    if (absent && exchange->method == HTTP_DELETE) {
        reply_error(exchange, -ENOENT);
    } else if (result->error < 0 && result->error != -ENOENT) {
        reply_failure(exchange, result);
    } else if (file && S_ISDIR(file->attr.st_mode)) {
        reply_error(exchange, -EISDIR);
    } else if (conditions_evaluate(exchange, file) != 0) {
        reply_error(exchange, -ECANCELED);
    } else {
        conditions_bind(exchange, file);
        upload_start(exchange);
        return;
    }
    exchange_wake(exchange);
}

void upload_serve(struct exchange *exchange)
{
    exchange->existing = VFS_OVERWRITE;
    if (!conditions_well_formed(exchange))
        reply_problem(exchange, 400, "If-Match and If-None-Match take `*` or a list of ETags");
    else if (conditions_present(exchange))
        vfs_stat(exchange_call(exchange), (struct vfs_path){.text = exchange->path}, upload_on_stat,
                 exchange);
    else
        upload_start(exchange);
}
