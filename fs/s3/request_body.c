/* Passes the decoded body to the handler. While the handler and the MD5 queue have one piece, a
 * bulk thread decodes and checksums the next, and a third arrives; when that is complete, the
 * connection waits. The handler gets the last piece only after every digest has matched. */
#include "s3/request_state.h"

#include "base/bulk_buffer.h"
#include "embed/bulk_threads_for_servers.h"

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

/* Returns true if `decoded` is a whole piece that need not wait for the body's verification. */
static bool has_inner_piece(const struct s3_input *input)
{
    if (input->is_decoding || input->hashed < CONNECTION_PIECE_SIZE)
        return false;
    return input->rest.size > 0 ||
           (!input->is_complete && input->payload.size < input->payload.announced);
}

bool s3_input_is_due(const struct s3_exchange *exchange)
{
    const struct s3_input *input = &exchange->input;
    return input->done && (input->state != S3_INPUT_OPEN || has_inner_piece(input));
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

static void decode_if_due(struct s3_exchange *exchange);

/* Continues after a job on a bulk thread, which may have been the exchange's last user. */
static void continue_after_job(struct s3_exchange *exchange, enum s3_error error)
{
    if (error != S3_OK)
        s3_input_fail(exchange, error);
    decode_if_due(exchange);
    if (exchange->ended && exchange->gone)
        s3_exchange_schedule(exchange);
}

/* ---- the MD5 ---- */

static void hashing_on_done(struct md5_request *request, bool cancelled)
{
    struct s3_exchange *exchange = container_of(request, struct s3_exchange, input.md5_request);
    blob_unref(&exchange->input.hashing);
    continue_after_job(exchange, cancelled ? S3_INCOMPLETE_BODY : S3_OK);
}

/* Adds `decoded`, which will not grow any more, to the body's MD5, or starts that. */
static void hash_decoded(struct s3_exchange *exchange)
{
    struct s3_input *input = &exchange->input;
    struct s3_hasher *hasher = &input->payload.md5_hasher;
    struct slice data = buf_slice(&input->decoded);
    assert(input->hashed == 0 && input->hashing == NULL);
    input->hashed = data.size;
    if (hasher->kind == S3_CHECKSUM_NONE || !is_bulk(data.size)) {
        s3_hasher_add(hasher, data);
        return;
    }
    input->hashing = blob_ref(input->decoded.blob);
    input->md5_request =
        (struct md5_request){.input = {&hasher->md5, data}, .done = hashing_on_done};
    md5_queue_add(&exchange->server->md5_queue, &input->md5_request);
}

/* ---- decoding ---- */

struct decoding {
    struct job job;
    struct s3_exchange *exchange;
    enum s3_error error;
};

/* Without framing, a piece of the connection becomes a piece for the handler, and is not copied. */
static enum s3_error decode_plain(struct s3_input *input)
{
    struct slice data = input->rest;
    assert(input->decoded.blob == NULL); /* only the last piece is short */
    input->decoded = (struct buf){.blob = input->raw, .size = data.size};
    input->raw = NULL;
    input->rest = slice_of(NULL, 0);
    return s3_payload_feed(&input->payload, data, NULL);
}

/* Decodes `rest` until `decoded` is full. Decoding never adds bytes, so that buffer does not move.
 */
static enum s3_error decode(struct s3_input *input)
{
    const struct s3_payload *payload = &input->payload;
    enum s3_error error = S3_OK;
    if (payload->state == S3_PAYLOAD_PLAIN)
        return decode_plain(input);
    if (input->decoded.blob == NULL) /* no more than is announced fits */
        input->decoded.blob =
            bulk_new((size_t)min_u64(payload->announced - payload->size, CONNECTION_PIECE_SIZE));
    while (error == S3_OK && input->rest.size > 0 && !is_full(&input->decoded)) {
        size_t size = min_size(input->rest.size, CONNECTION_PIECE_SIZE - input->decoded.size);
        error = s3_payload_feed(&input->payload, slice_of(input->rest.data, size), &input->decoded);
        input->rest = slice_of(input->rest.data + size, input->rest.size - size);
    }
    return error;
}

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
    continue_after_job(exchange, job->cancelled ? S3_INCOMPLETE_BODY : decoding->error);
    free(decoding);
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
    enum s3_error error = S3_OK;
    if (input->rest.size == 0) {
        blob_unref(&input->raw);
        input->raw = input->waiting;
        input->rest = blob_slice(input->raw);
        input->waiting = NULL;
    }
    bool can_decode = input->rest.size > 0 && !is_full(&input->decoded);
    bool has_ended = input->rest.size == 0 && input->is_complete;
    bool can_hash = (is_full(&input->decoded) || has_ended) && input->hashed < input->decoded.size;
    if (!can_decode && (input->hashing || !(can_hash || has_ended)))
        return false;
    if (can_decode && is_bulk(input->rest.size) && s3_payload_reads_data(&input->payload))
        decode_on_thread(exchange);
    else if (can_decode)
        error = decode(input);
    else if (can_hash)
        hash_decoded(exchange);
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
        input->hashed = 0;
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
