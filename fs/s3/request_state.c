/* The lifetime of an exchange, and the resources that its handler gets from it. */
#include "s3/request_state.h"

#include "embed/bulk_threads_for_servers.h"
#include "vfs/vfs_uploads.h"

#include <inttypes.h>
#include <stdlib.h>

struct s3_cleanup {
    struct s3_cleanup *earlier;
    void (*run)(void *arg);
    void *arg;
};

static const struct s3_exchange *exchange_of_const(const struct s3_request *request)
{
    static_assert(offsetof(struct s3_exchange, request) == 0, "the cast below");
    return (const struct s3_exchange *)request;
}

struct s3_exchange *s3_exchange_new(struct s3_server *server, struct connection *connection)
{
    struct s3_exchange *exchange = base_alloc(sizeof *exchange);
    exchange->server = server;
    exchange->connection = connection;
    exchange->request = (struct s3_request){
        .operation = S3_OPERATION_UNKNOWN,
        .id = arena_format(&exchange->head.arena, "%016" PRIX64, server->next_id++),
        .secure = server->admission.credentials.certificate != NULL,
        .identity = {.grant.read_only = true}};
    list_push_back(&server->exchanges, &exchange->link);
    return exchange;
}

static void cancel_timer(const struct s3_exchange *exchange, uint64_t *timer)
{
    const struct store_face *face = s3_face(&exchange->request);
    if (*timer)
        face->cancel(face->arg, *timer);
    *timer = 0;
}

/* Only a request that has succeeded leaves its file in a state that the next one can build on. */
static void release_vfs(struct s3_exchange *exchange)
{
    struct s3_server *server = exchange->server;
    bool succeeded = exchange->output.status == 200 && !exchange->output.refused;
    if (exchange->kept_open && (succeeded || server->node == NULL)) {
        s3_parking_put(&server->parking, s3_query(&exchange->request, "uploadId"), exchange->vfs,
                       exchange->kept_open);
        return;
    }
    vfs_close(exchange->kept_open);
    vfs_pool_give(&server->pool, exchange->vfs);
}

void s3_exchange_free(struct s3_exchange *exchange)
{
    struct vfs_pool *pool = &exchange->server->pool;
    if (exchange->input.is_decoding || exchange->input.hashing)
        return;
    cancel_timer(exchange, &exchange->timer);
    cancel_timer(exchange, &exchange->keys_timer);
    for (const struct s3_cleanup *cleanup = exchange->cleanups; cleanup; cleanup = cleanup->earlier)
        cleanup->run(cleanup->arg);
    vfs_node_unref(exchange->request.bucket_node);
    if (exchange->second_vfs)
        vfs_pool_give(pool, exchange->second_vfs);
    if (exchange->vfs)
        release_vfs(exchange);
    if (exchange->output.response)
        MHD_destroy_response(exchange->output.response);
    s3_payload_free(&exchange->input.payload);
    blob_unref(&exchange->input.waiting);
    blob_unref(&exchange->input.raw);
    buf_free(&exchange->input.decoded);
    blob_unref(&exchange->input.delivered);
    s3_head_free(&exchange->head);
    list_remove(&exchange->link);
    free(exchange);
}

static void recheck_deliver(struct s3_exchange *exchange)
{
    void (*done)(void *arg) = exchange->recheck.done;
    exchange->recheck.done = NULL;
    if (exchange->revoked != S3_OK)
        s3_fail(&exchange->request, exchange->revoked);
    else
        done(exchange->recheck.arg);
}

static void exchange_on_timer(void *arg)
{
    struct s3_exchange *exchange = arg;
    bool due = exchange->recheck.done || s3_input_is_due(exchange) || s3_output_is_due(exchange);
    exchange->timer = 0;
    if (exchange->ended && exchange->gone)
        s3_exchange_free(exchange);
    else if (exchange->ended || !due || !s3_identity_is_current(exchange))
        return;
    else if (exchange->recheck.done)
        recheck_deliver(exchange);
    else if (s3_input_is_due(exchange))
        s3_input_deliver(exchange);
    else
        s3_output_deliver(exchange);
}

void s3_exchange_schedule(struct s3_exchange *exchange)
{
    const struct store_face *face = s3_face(&exchange->request);
    if (exchange->timer == 0)
        exchange->timer = face->after(face->arg, 0, exchange_on_timer, exchange);
}

void s3_exchange_resume(struct s3_exchange *exchange)
{
    if (!exchange->gone)
        connection_resume(exchange->connection);
}

void s3_exchange_end(struct s3_exchange *exchange)
{
    assert(!exchange->ended && exchange->input.done == NULL && exchange->output.done == NULL);
    exchange->ended = true;
    cancel_timer(exchange, &exchange->output.timer);
    if (exchange->gone)
        s3_exchange_schedule(exchange);
    else
        s3_exchange_resume(exchange);
}

/* ---- for handlers ---- */

struct vfs *s3_vfs(struct s3_request *request)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    bool adds_part =
        request->operation == S3_UPLOAD_PART || request->operation == S3_UPLOAD_PART_COPY;
    if (exchange->vfs == NULL && adds_part && request->identity.name)
        exchange->vfs = s3_parking_take(&exchange->server->parking, s3_query(request, "uploadId"),
                                        &exchange->kept_open);
    if (exchange->vfs == NULL)
        exchange->vfs = vfs_pool_take(&exchange->server->pool);
    return exchange->vfs;
}

bool s3_cluster_allows(struct s3_request *request, unsigned version)
{
    const struct store_face *face = vfs_face(s3_vfs(request));
    return face->protocol(face->arg) >= version;
}

void s3_keep_open(struct s3_request *request, struct vfs_file *upload)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    vfs_close(exchange->kept_open);
    exchange->kept_open = upload;
}

struct vfs *s3_second_vfs(struct s3_request *request)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    if (exchange->second_vfs == NULL)
        exchange->second_vfs = vfs_pool_take(&exchange->server->pool);
    return exchange->second_vfs;
}

const struct store_face *s3_face(const struct s3_request *request)
{
    return &exchange_of_const(request)->server->pool.config.face;
}

void *s3_alloc(struct s3_request *request, size_t size)
{
    return arena_alloc(&s3_exchange_of(request)->head.arena, size);
}

char *s3_string(struct s3_request *request, struct slice text)
{
    return arena_string(&s3_exchange_of(request)->head.arena, text);
}

char *s3_format(struct s3_request *request, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char *text = arena_vformat(&s3_exchange_of(request)->head.arena, format, args);
    va_end(args);
    return text;
}

void s3_defer(struct s3_request *request, void (*cleanup)(void *arg), void *arg)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    struct s3_cleanup *added = s3_alloc(request, sizeof *added);
    *added = (struct s3_cleanup){exchange->cleanups, cleanup, arg};
    exchange->cleanups = added;
}

void s3_recheck_key(struct s3_request *request, void (*done)(void *arg), void *arg)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    assert(exchange->recheck.done == NULL);
    exchange->recheck.done = done;
    exchange->recheck.arg = arg;
    s3_exchange_schedule(exchange);
}

struct data_wait {
    struct s3_request *request;
    void (*done)(void *arg);
    void *arg;
};

static void data_on_stored(void *arg, const struct vfs_result *result)
{
    const struct data_wait *wait = arg;
    if (result->error < 0)
        s3_fail_vfs(wait->request, result);
    else
        s3_recheck_key(wait->request, wait->done, wait->arg);
}

void s3_await_data(struct s3_request *request, void (*done)(void *arg), void *arg)
{
    struct data_wait *wait = s3_alloc(request, sizeof *wait);
    *wait = (struct data_wait){request, done, arg};
    vfs_await_chunks(s3_vfs(request), data_on_stored, wait);
}

void s3_compute(struct s3_request *request, size_t size, void (*run)(void *arg),
                void (*done)(void *arg), void *arg)
{
    node_compute(s3_exchange_of(request)->server->node, size, run, done, arg);
}

bool s3_client_gone(const struct s3_request *request)
{
    return exchange_of_const(request)->gone;
}

void *s3_shared(struct s3_request *request, const struct s3_shared_kind *kind)
{
    return s3_server_shared(s3_exchange_of(request)->server, kind);
}

void *s3_server_shared(struct s3_server *server, const struct s3_shared_kind *kind)
{
    size_t i = 0;
    while (i < S3_SHARED_MAX && server->shared[i].kind && server->shared[i].kind != kind)
        i++;
    assert(i < S3_SHARED_MAX);
    if (server->shared[i].kind == NULL) {
        server->shared[i].kind = kind;
        server->shared[i].state = kind->create(&server->pool.config);
    }
    return server->shared[i].state;
}
