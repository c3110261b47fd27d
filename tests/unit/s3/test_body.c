/* The way of a large body from the connection to the handler: its jobs, its copies and its MD5.
 * The test stands for the connection, the handler and the bulk threads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/bulk_buffer.h"
#include "embed/bulk_threads_for_servers.h"
#include "s3/request_state.h"

#include "replay.h"

#include <stdio.h>
#include <stdlib.h>

enum { PIECE = CONNECTION_PIECE_SIZE, UPLOADS_MAX = 2 * MD5_LANES, PIECES_MAX = 8 };

static struct upload {
    struct s3_exchange exchange;
    struct blob *data, *wire;
    const uint8_t *pieces[PIECES_MAX + 1]; /* as the connection has passed them on */
    size_t sent, delivered, copied;        /* bytes */
    enum s3_error error;
    bool has_ended;
} uploads[UPLOADS_MAX];

static size_t upload_count, job_count;
static struct s3_server server;
static struct list jobs;

void node_offload(struct toystore *node, struct job *job)
{
    (void)node;
    job_count++;
    list_push_back(&jobs, &job->link);
}

void s3_exchange_schedule(struct s3_exchange *exchange)
{
    (void)exchange;
}

void s3_exchange_resume(struct s3_exchange *exchange)
{
    (void)exchange;
}

static void handler_on_piece(void *arg, const struct s3_piece *piece)
{
    struct upload *upload = arg;
    assert_true(slice_equal(piece->data,
                            slice_of(upload->data->data + upload->delivered, piece->data.size)));
    if (piece->data.data != upload->pieces[upload->delivered / PIECE])
        upload->copied += piece->data.size;
    upload->delivered += piece->data.size;
    upload->error = piece->error;
    upload->has_ended = piece->last || piece->error != S3_OK;
    if (!upload->has_ended)
        s3_body_read(&upload->exchange.request, handler_on_piece, upload);
}

static struct blob *framed(struct slice data)
{
    struct buf wire = {0};
    char line[32];
    buf_append(&wire, line, (size_t)snprintf(line, sizeof line, "%zx\r\n", data.size));
    buf_append(&wire, data.data, data.size);
    buf_append(&wire, "\r\n0\r\n\r\n", 7);
    return buf_take(&wire);
}

/* `headers` are further lines. If they name a streaming form, the body is framed. */
static struct upload *upload_begin(size_t size, const char *headers)
{
    struct upload *upload = &uploads[upload_count++];
    struct replay replay;
    char head[300];
    *upload = (struct upload){.exchange.server = &server, .data = blob_new(size)};
    for (size_t i = 0; i < size; i++)
        upload->data->data[i] = (uint8_t)(i / 251 + i * upload_count);
    upload->wire =
        strstr(headers, "STREAMING") ? framed(blob_slice(upload->data)) : blob_ref(upload->data);
    snprintf(head, sizeof head, "PUT /b/k HTTP/1.1\r\nContent-Length: %zu\r\n%s\r\n",
             upload->wire->size, headers);
    assert_true(replay_head(&replay, slice_str(head)) &&
                s3_route_check(&replay.head, &replay.request));
    assert_true(s3_payload_begin(&upload->exchange.input.payload, &replay.head, &replay.request,
                                 &replay.signer));
    replay_free(&replay);
    upload->exchange.input.state = S3_INPUT_OPEN;
    s3_body_read(&upload->exchange.request, handler_on_piece, upload);
    return upload;
}

/* Does one step of the handler or of the connection. Returns false if both must wait. */
static bool upload_step(struct upload *upload)
{
    struct s3_exchange *exchange = &upload->exchange;
    size_t size = min_size(upload->wire->size - upload->sent, PIECE);
    if (s3_input_is_due(exchange)) {
        s3_input_deliver(exchange);
    } else if (size > 0 && s3_input_has_room(exchange)) {
        struct blob *piece = bulk_copy(slice_of(upload->wire->data + upload->sent, size));
        upload->pieces[upload->sent / PIECE] = piece->data;
        upload->sent += size;
        s3_input_take(exchange, piece);
    } else if (size == 0 && !exchange->input.is_complete) {
        s3_input_end(exchange);
    } else {
        return false;
    }
    return true;
}

/* The threads are the slowest part: a job ends only when nothing else can advance. */
static void run_uploads(bool cancels_jobs)
{
    for (;;) {
        for (size_t i = 0; i < upload_count; i++)
            while (upload_step(&uploads[i]))
                continue;
        if (list_empty(&jobs))
            return;
        struct job *job = container_of(list_pop_front(&jobs), struct job, link);
        job->cancelled = cancels_jobs;
        if (!cancels_jobs)
            job->run(job);
        job->done(job);
    }
}

static void assert_all_stored(void)
{
    for (const struct upload *upload = uploads; upload < uploads + upload_count; upload++) {
        struct s3_checksum md5 = s3_checksum_of(S3_CHECKSUM_MD5, blob_slice(upload->data));
        assert_true(upload->has_ended);
        assert_int_equal(upload->error, S3_OK);
        assert_int_equal(upload->delivered, upload->data->size);
        assert_memory_equal(upload->exchange.request.body_md5, md5.bytes, S3_MD5_SIZE);
    }
}

static int reset(void **state)
{
    (void)state;
    for (; upload_count > 0; upload_count--) {
        struct upload *upload = &uploads[upload_count - 1];
        struct s3_input *input = &upload->exchange.input;
        assert_true(input->hashing == NULL && !input->is_decoding);
        s3_payload_free(&input->payload);
        blob_unref(&input->raw);
        buf_free(&input->decoded);
        blob_unref(&input->delivered);
        blob_unref(&upload->data);
        blob_unref(&upload->wire);
    }
    job_count = 0;
    list_init(&jobs);
    md5_queue_init(&server.md5_queue, NULL, 2);
    return 0;
}

static void concurrent_uploads_share_their_jobs(void **state)
{
    for (size_t count = MD5_LANES; count <= UPLOADS_MAX; count *= 2) {
        for (size_t i = 0; i < count; i++)
            upload_begin((size_t)PIECES_MAX * PIECE, "");
        run_uploads(false);
        assert_all_stored();
        assert_in_range(job_count, 1, count * PIECES_MAX / MD5_LANES + 1); /* the first is alone */
        reset(state);
    }
}

static void spare_processors_hash_uploads_apart(void **state)
{
    (void)state;
    md5_queue_init(&server.md5_queue, NULL, 8);
    for (size_t i = 0; i < 4; i++)
        upload_begin((size_t)2 * PIECE, "");
    run_uploads(false);
    assert_all_stored();
    assert_int_equal(job_count, 4 * 2);
}

static void only_framed_bodies_are_copied(void **state)
{
    static const size_t sizes[] = {1,     SMALL_VALUE_MAX + 1, PIECE - 1,
                                   PIECE, PIECE + 1,           5 * PIECE / 2};
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        const struct upload *plain = upload_begin(sizes[i], "");
        upload_begin(sizes[i], "x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER\r\n");
        run_uploads(false);
        assert_all_stored();
        assert_int_equal(plain->copied, 0);
        reset(state);
    }
}

static void a_wrong_md5_withholds_the_last_piece(void **state)
{
    (void)state;
    const struct upload *upload =
        upload_begin((size_t)2 * PIECE, "Content-MD5: JfnnlDI7RTiF9RgfG2JNCw==\r\n");
    run_uploads(false);
    assert_int_equal(upload->error, S3_BAD_DIGEST);
    assert_int_equal(upload->delivered, PIECE);
}

static void a_stopping_node_fails_all_uploads(void **state)
{
    (void)state;
    for (size_t i = 0; i < UPLOADS_MAX; i++)
        upload_begin((size_t)2 * PIECE, "");
    run_uploads(true);
    for (size_t i = 0; i < UPLOADS_MAX; i++)
        assert_int_equal(uploads[i].error, S3_INCOMPLETE_BODY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(concurrent_uploads_share_their_jobs, reset),
        cmocka_unit_test_teardown(spare_processors_hash_uploads_apart, reset),
        cmocka_unit_test_teardown(only_framed_bodies_are_copied, reset),
        cmocka_unit_test_teardown(a_wrong_md5_withholds_the_last_piece, reset),
        cmocka_unit_test_teardown(a_stopping_node_fails_all_uploads, reset)};
    return cmocka_run_group_tests(tests, reset, NULL);
}
