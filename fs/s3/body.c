/* Passes the decoded body to the handler. While the handler has one piece, a bulk thread decodes
 * and checksums the next, and a third arrives; when that is full, the connection is suspended. */
#include "s3/exchange.h"

#include "base/bulk.h"
#include "node_offload.h"

#include <stdlib.h>

static bool is_discarding(const struct s3_exchange *exchange)
{
    return exchange->ended || exchange->input.state != S3_INPUT_OPEN;
}

bool s3_input_has_room(const struct s3_exchange *exchange)
{
    return is_discarding(exchange) || exchange->input.raw.size < S3_PIECE_MIN;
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
    buf_free(&input->raw);
    buf_free(&input->decoded);
}

/* ---- decoding ---- */

struct decoding {
    struct job job;
    struct s3_exchange *exchange;
    struct buf raw, decoded;
    enum s3_error error;
};

static void decode_if_due(struct s3_exchange *exchange);

static void decoding_run(struct job *job)
{
    struct decoding *decoding = container_of(job, struct decoding, job);
    decoding->error = s3_payload_feed(&decoding->exchange->input.payload, buf_slice(&decoding->raw),
                                      &decoding->decoded);
}

static void decoding_on_done(struct job *job)
{
    struct decoding *decoding = container_of(job, struct decoding, job);
    struct s3_exchange *exchange = decoding->exchange;
    struct s3_input *input = &exchange->input;
    input->is_decoding = false;
    buf_free(&input->decoded);
    if (is_discarding(exchange))
        buf_free(&decoding->decoded);
    input->decoded = decoding->decoded;
    if (job->cancelled || decoding->error != S3_OK)
        s3_input_fail(exchange, job->cancelled ? S3_INCOMPLETE_BODY : decoding->error);
    buf_free(&decoding->raw);
    free(decoding);
    decode_if_due(exchange);
    if (exchange->phase == S3_PHASE_BODY)
        s3_exchange_resume(exchange);
    if (exchange->ended && exchange->gone)
        s3_exchange_schedule(exchange);
}

static void decode_on_thread(struct s3_exchange *exchange)
{
    struct s3_input *input = &exchange->input;
    struct decoding *decoding = base_alloc(sizeof *decoding);
    *decoding = (struct decoding){{.run = decoding_run, .done = decoding_on_done},
                                  exchange,
                                  input->raw,
                                  input->decoded,
                                  S3_OK};
    input->raw = input->decoded = (struct buf){0};
    input->is_decoding = true;
    node_offload(exchange->server->node, &decoding->job);
}

static void decode_here(struct s3_exchange *exchange)
{
    struct s3_input *input = &exchange->input;
    enum s3_error error = s3_payload_feed(&input->payload, buf_slice(&input->raw), &input->decoded);
    buf_free(&input->raw);
    if (error == S3_OK && input->is_complete)
        error = s3_payload_end(&input->payload);
    if (error != S3_OK)
        s3_input_fail(exchange, error);
    else if (input->is_complete)
        input->state = S3_INPUT_VERIFIED;
}

/* Decodes the waiting bytes once they fill a piece or end the body, and there is room for them. */
static void decode_if_due(struct s3_exchange *exchange)
{
    const struct s3_input *input = &exchange->input;
    bool is_due = !is_discarding(exchange) && !input->is_decoding &&
                  (input->is_complete || input->raw.size >= S3_PIECE_MIN);
    if (is_due && !is_bulk(input->raw.size))
        decode_here(exchange);
    else if (is_due && input->decoded.size < S3_PIECE_MIN)
        decode_on_thread(exchange);
    schedule_if_due(exchange);
}

void s3_input_take(struct s3_exchange *exchange, struct slice bytes)
{
    struct s3_input *input = &exchange->input;
    s3_metrics_note_bytes(exchange, 0, bytes.size);
    if (is_discarding(exchange)) {
        input->discarded += bytes.size;
        return;
    }
    if (input->raw.size == 0 && is_bulk(bytes.size))
        buf_reserve(&input->raw, S3_PIECE_MIN + bytes.size);
    buf_append(&input->raw, bytes.data, bytes.size);
    decode_if_due(exchange);
}

void s3_input_end(struct s3_exchange *exchange)
{
    exchange->input.is_complete = true;
    decode_if_due(exchange);
}

/* ---- for the handler ---- */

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
    decode_if_due(exchange);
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
