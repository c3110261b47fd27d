/* Passes the decoded body to the handler. While the handler has one piece, a bulk thread decodes
 * and checksums the next, and a third arrives; when that is complete, the connection waits. */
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
    return is_discarding(exchange) || exchange->input.waiting == NULL;
}

static bool is_full(const struct buf *decoded)
{
    return decoded->size == CONNECTION_PIECE_SIZE;
}

bool s3_input_is_due(const struct s3_exchange *exchange)
{
    const struct s3_input *input = &exchange->input;
    return input->done &&
           (input->state != S3_INPUT_OPEN || (!input->is_decoding && is_full(&input->decoded)));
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
    blob_unref(&input->waiting);
}

/* ---- decoding ---- */

struct decoding {
    struct job job;
    struct s3_exchange *exchange;
    enum s3_error error;
};

/* Decodes `rest` until `decoded` is full. Decoding never adds bytes, so that buffer does not move.
 */
static enum s3_error decode(struct s3_input *input)
{
    enum s3_error error = S3_OK;
    while (error == S3_OK && input->rest.size > 0 && !is_full(&input->decoded)) {
        size_t size = min_size(input->rest.size, CONNECTION_PIECE_SIZE - input->decoded.size);
        error = s3_payload_feed(&input->payload, slice_of(input->rest.data, size), &input->decoded);
        input->rest = slice_of(input->rest.data + size, input->rest.size - size);
    }
    return error;
}

static void decode_if_due(struct s3_exchange *exchange);

static void decoding_run(struct job *job)
{
    struct decoding *decoding = container_of(job, struct decoding, job);
    decoding->error = decode(&decoding->exchange->input);
}

static void decoding_on_done(struct job *job)
{
    struct decoding *decoding = container_of(job, struct decoding, job);
    struct s3_exchange *exchange = decoding->exchange;
    exchange->input.is_decoding = false;
    if (job->cancelled || decoding->error != S3_OK)
        s3_input_fail(exchange, job->cancelled ? S3_INCOMPLETE_BODY : decoding->error);
    free(decoding);
    decode_if_due(exchange);
    if (exchange->ended && exchange->gone)
        s3_exchange_schedule(exchange);
}

static void decode_on_thread(struct s3_exchange *exchange)
{
    struct decoding *decoding = base_alloc(sizeof *decoding);
    *decoding = (struct decoding){{.run = decoding_run, .done = decoding_on_done}, exchange, S3_OK};
    exchange->input.is_decoding = true;
    node_offload(exchange->server->node, &decoding->job);
}

/* Starts or does one step of decoding. Returns false if none is possible. */
static bool decode_step(struct s3_exchange *exchange)
{
    struct s3_input *input = &exchange->input;
    const struct s3_payload *payload = &input->payload;
    enum s3_error error = S3_OK;
    if (input->rest.size == 0) {
        blob_unref(&input->raw);
        input->raw = input->waiting;
        input->rest = blob_slice(input->raw);
        input->waiting = NULL;
    }
    if (input->rest.size == 0 ? !input->is_complete : is_full(&input->decoded))
        return false;
    if (input->rest.size > 0 && input->decoded.blob == NULL) /* no more than is announced fits */
        input->decoded.blob =
            bulk_new((size_t)min_u64(payload->announced - payload->size, CONNECTION_PIECE_SIZE));
    if (is_bulk(input->rest.size))
        decode_on_thread(exchange);
    else if (input->rest.size > 0)
        error = decode(input);
    else if ((error = s3_payload_end(&input->payload)) == S3_OK)
        input->state = S3_INPUT_VERIFIED;
    if (error != S3_OK)
        s3_input_fail(exchange, error);
    return true;
}

static void decode_if_due(struct s3_exchange *exchange)
{
    while (!is_discarding(exchange) && !exchange->input.is_decoding && decode_step(exchange))
        continue;
    if (exchange->phase == S3_PHASE_BODY && s3_input_has_room(exchange))
        s3_exchange_resume(exchange);
    schedule_if_due(exchange);
}

void s3_input_take(struct s3_exchange *exchange, struct blob *piece)
{
    struct s3_input *input = &exchange->input;
    if (is_discarding(exchange)) {
        input->discarded += piece->size;
        blob_unref(&piece);
        return;
    }
    assert(input->waiting == NULL);
    input->waiting = piece;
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
    struct s3_piece piece = {.error = input->error, .last = input->state == S3_INPUT_VERIFIED};
    input->done = NULL;
    blob_unref(&input->delivered);
    if (piece.error == S3_OK) {
        piece.data = buf_slice(&input->decoded);
        input->delivered = input->decoded.blob;
        input->decoded = (struct buf){0};
    }
    if (piece.last) {
        memcpy(exchange->request.body_md5, input->payload.md5.bytes, S3_MD5_SIZE);
        exchange->request.body_checksum = input->payload.checksum;
    }
    decode_if_due(exchange);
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
