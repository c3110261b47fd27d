/* Passes the decoded body to the handler. One buffer fills while the handler has the other; when it
 * is full, the connection is suspended. */
#include "s3/exchange.h"

enum { DECODED_MAX = 2 * S3_PIECE_MIN };

static bool is_discarding(const struct s3_exchange *exchange)
{
    return exchange->ended || exchange->input.state != S3_INPUT_OPEN;
}

bool s3_input_has_room(const struct s3_exchange *exchange)
{
    return is_discarding(exchange) || exchange->input.decoded.size < DECODED_MAX;
}

bool s3_input_is_due(const struct s3_exchange *exchange)
{
    const struct s3_input *input = &exchange->input;
    return input->done && (input->state != S3_INPUT_OPEN || input->decoded.size >= S3_PIECE_MIN);
}

static void schedule_if_due(struct s3_exchange *exchange)
{
    if (s3_input_is_due(exchange))
        s3_exchange_schedule(exchange);
}

void s3_input_fail(struct s3_exchange *exchange, enum s3_error error)
{
    struct s3_input *input = &exchange->input;
    if (input->state == S3_INPUT_FAILED)
        return;
    input->state = S3_INPUT_FAILED;
    input->error = error;
    buf_free(&input->decoded);
}

void s3_input_take(struct s3_exchange *exchange, struct slice bytes)
{
    struct s3_input *input = &exchange->input;
    s3_metrics_note_bytes(exchange, 0, bytes.size);
    if (is_discarding(exchange)) {
        input->discarded += bytes.size;
        return;
    }
    enum s3_error error = s3_payload_feed(&input->payload, bytes, &input->decoded);
    if (error != S3_OK)
        s3_input_fail(exchange, error);
    schedule_if_due(exchange);
}

void s3_input_end(struct s3_exchange *exchange)
{
    struct s3_input *input = &exchange->input;
    if (is_discarding(exchange))
        return;
    enum s3_error error = s3_payload_end(&input->payload);
    if (error != S3_OK)
        s3_input_fail(exchange, error);
    else
        input->state = S3_INPUT_VERIFIED;
    schedule_if_due(exchange);
}

void s3_input_deliver(struct s3_exchange *exchange)
{
    struct s3_input *input = &exchange->input;
    s3_piece_fn *done = input->done;
    if (exchange->revoked != S3_OK)
        s3_input_fail(exchange, exchange->revoked);
    struct buf emptied = {input->delivered.blob, 0};
    input->delivered = input->decoded;
    input->decoded = emptied;
    input->done = NULL;
    struct s3_piece piece = {.error = input->error,
                             .data = buf_slice(&input->delivered),
                             .last = input->state == S3_INPUT_VERIFIED};
    if (piece.last) {
        memcpy(exchange->request.body_md5, input->payload.md5.bytes, S3_MD5_SIZE);
        exchange->request.body_checksum = input->payload.checksum;
    }
    if (exchange->phase == S3_PHASE_BODY)
        s3_exchange_resume(exchange);
    done(input->arg, &piece);
}

void s3_body_read(struct s3_request *request, s3_piece_fn *done, void *arg)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    struct s3_input *input = &exchange->input;
    assert(input->done == NULL && exchange->output.kind != S3_OUTPUT_STREAM);
    input->wanted = true;
    input->done = done;
    input->arg = arg;
    if (exchange->phase == S3_PHASE_HEADERS)
        s3_exchange_resume(exchange);
    schedule_if_due(exchange);
}
