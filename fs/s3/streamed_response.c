/* Responses whose body is produced while it is sent: the bytes of an object, and the spaces that
 * keep a client waiting for a slow operation. The connection pulls them from `unsent`, and waits
 * while there are none. */
#include "s3/request_state.h"

#include "base/bulk_buffer.h"

enum { EARLY_STATUS_MS = 10000, SPACE_INTERVAL_MS = 3000 };

bool s3_output_is_due(const struct s3_exchange *exchange)
{
    return exchange->output.done && (exchange->output.unsent.size == 0 || exchange->gone);
}

void s3_output_deliver(struct s3_exchange *exchange)
{
    struct s3_output *output = &exchange->output;
    void (*done)(void *arg, bool sent) = output->done;
    bool sent = output->unsent.size == 0 && exchange->revoked == S3_OK;
    output->done = NULL;
    output->unsent.size = 0;
    done(output->arg, sent);
}

enum pull_result s3_output_pull(struct s3_exchange *exchange, struct blob **ret)
{
    struct s3_output *output = &exchange->output;
    if (output->unsent.size == 0 && exchange->ended) /* a complete stream is not asked for more */
        return output->kind == S3_OUTPUT_SPACES ? PULL_END : PULL_BROKEN;
    if (output->unsent.size == 0)
        return PULL_WAIT;
    *ret = bulk_share(output->unsent);
    output->unsent.size = 0;
    if (s3_output_is_due(exchange))
        s3_exchange_schedule(exchange);
    return PULL_PIECE;
}

/* ---- objects ---- */

void s3_reply_head(struct s3_request *request, unsigned status, uint64_t size)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    s3_output_set(exchange, status, connection_head_response(exchange->connection, size));
    s3_exchange_end(exchange);
}

void s3_stream_begin(struct s3_request *request, unsigned status, uint64_t size)
{
    struct s3_output *output = &s3_exchange_of(request)->output;
    assert(output->kind == S3_OUTPUT_WHOLE && output->response == NULL);
    output->kind = S3_OUTPUT_STREAM;
    output->status = status;
    output->size = size;
}

void s3_stream_write(struct s3_request *request, struct slice data,
                     void (*done)(void *arg, bool sent), void *arg)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    struct s3_output *output = &exchange->output;
    assert(output->kind == S3_OUTPUT_STREAM && output->done == NULL);
    output->done = done;
    output->arg = arg;
    if (output->response == NULL && data.size == output->size && !is_bulk(data.size)) {
        /* The headers and the body then leave in one system call. */
        s3_output_set(exchange, output->status, s3_output_copy(exchange, data));
    } else {
        output->unsent = data;
        if (output->response == NULL)
            s3_output_set(exchange, output->status,
                          connection_response(exchange->connection, output->size));
        s3_exchange_resume(exchange);
    }
    if (s3_output_is_due(exchange))
        s3_exchange_schedule(exchange);
}

void s3_stream_end(struct s3_request *request)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    struct s3_output *output = &exchange->output;
    assert(output->kind == S3_OUTPUT_STREAM);
    if (output->response == NULL)
        s3_output_set(exchange, output->status,
                      connection_response(exchange->connection, output->size));
    s3_exchange_end(exchange);
}

/* ---- slow operations ---- */

/* Keeps the client of a slow operation waiting, and rearms the timer. The first call sends status
 * 200 and the XML declaration, which must be the first bytes of a document; later calls send a
 * space. */
static void spaces_on_timer(void *arg)
{
    struct s3_exchange *exchange = arg;
    struct s3_output *output = &exchange->output;
    const struct store_face *face = s3_face(&exchange->request);
    output->timer = face->after(face->arg, SPACE_INTERVAL_MS, spaces_on_timer, exchange);
    if (output->response == NULL) {
        output->kind = S3_OUTPUT_SPACES;
        output->unsent = slice_str(S3_XML_DECLARATION);
        s3_reply_header(&exchange->request, "Content-Type", "application/xml");
        s3_output_set(exchange, 200, connection_response(exchange->connection, MHD_SIZE_UNKNOWN));
    } else if (output->unsent.size == 0) {
        output->unsent = slice_str(" ");
        s3_exchange_resume(exchange);
    }
}

void s3_keep_alive(struct s3_request *request)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    const struct store_face *face = s3_face(request);
    if (exchange->output.timer == 0)
        exchange->output.timer = face->after(face->arg, EARLY_STATUS_MS, spaces_on_timer, exchange);
}

void s3_output_after_spaces(struct s3_exchange *exchange, struct slice document)
{
    struct s3_output *output = &exchange->output;
    size_t skipped = strlen(S3_XML_DECLARATION);
    assert(document.size > skipped && memcmp(document.data, S3_XML_DECLARATION, skipped) == 0);
    output->unsent = slice_str(s3_format(
        &exchange->request, "%.*s%.*s", (int)output->unsent.size, (const char *)output->unsent.data,
        (int)(document.size - skipped), (const char *)document.data + skipped));
}
