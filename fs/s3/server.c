/* Turns the requests of connections into exchanges, and starts and stops the server. */
#include "s3/server.h"

#include "core/state/state.h"
#include "embed/node_thread.h"
#include "options/options.h"
#include "s3/request_state.h"
#include "s3/lifecycle/lifecycle.h"
#include "s3/object/object.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    CONNECTION_MEMORY = 128 * 1024,
    /* A body up to this size is received at once, and its connection survives a refusal. */
    SMALL_BODY_MAX = 64 * 1024,
    /* Most bytes of a body without a length that are received after a failure, before the
     * connection is broken off. */
    DISCARD_MAX = 16 << 20,
    DOMAIN_MAX = 189 /* leaves room for a bucket name in a host name */
};

/* ---- one request ---- */

static enum MHD_Result add_header(void *arg, enum MHD_ValueKind kind, const char *name,
                                  const char *value)
{
    (void)kind;
    return s3_head_add_header(arg, name, value ? value : "") ? MHD_YES : MHD_NO;
}

static void *request_on_headers(void *server, struct connection *connection,
                                const struct request_line *line)
{
    struct s3_exchange *exchange = s3_exchange_new(server, connection);
    exchange->began_ns = toystore_now_ns();
    s3_head_set_target(&exchange->head, line->target);
    MHD_get_connection_values(connection_library(connection), MHD_HEADER_KIND, add_header,
                              &exchange->head);
    if (exchange->head.error == S3_OK)
        s3_head_finish(&exchange->head, line->method);
    s3_admit(exchange);
    return exchange;
}

static enum MHD_Result respond_or_wait(struct s3_exchange *exchange)
{
    struct s3_output *output = &exchange->output;
    if (output->response == NULL) {
        connection_wait(exchange->connection);
        return MHD_YES;
    }
    if (output->queued)
        return MHD_YES;
    output->queued = true;
    return connection_respond(exchange->connection, output->status, output->response);
}

/* Decides the step after the headers: lets libmicrohttpd read the body, queues an early response,
 * or suspends the connection. libmicrohttpd sends "100 Continue" and reads the body once this
 * returns without suspending. From then on it takes no response until the body has ended, so a
 * large body is held back until the handler asks for it. */
static enum MHD_Result after_headers(struct s3_exchange *exchange)
{
    uint64_t size = s3_wire_size(&exchange->head);
    bool small =
        size == 0 || (size <= SMALL_BODY_MAX && !s3_head_header(&exchange->head, "expect"));
    bool responds = exchange->output.response != NULL;
    bool decodes = exchange->input.state != S3_INPUT_UNCHECKED;
    /* The headers may be incomplete after this error, and with them the size. */
    bool unread = exchange->head.error == S3_HEADERS_TOO_LARGE || exchange->head.method == NULL;
    if (responds ? small && !unread : decodes && (small || exchange->input.wanted)) {
        exchange->phase = S3_PHASE_BODY;
        return MHD_YES;
    }
    if (responds)
        connection_linger(exchange->connection);
    return respond_or_wait(exchange);
}

static enum MHD_Result request_on_step(void *request)
{
    struct s3_exchange *exchange = request;
    if (exchange->phase == S3_PHASE_HEADERS)
        return after_headers(exchange);
    if (exchange->phase == S3_PHASE_BODY) {
        exchange->phase = S3_PHASE_RESPONSE;
        s3_input_end(exchange);
    }
    return respond_or_wait(exchange);
}

static bool request_has_room(void *request)
{
    return s3_input_has_room(request);
}

static bool request_on_piece(void *request, struct blob *piece)
{
    struct s3_exchange *exchange = request;
    s3_input_take(exchange, piece);
    uint64_t announced = exchange->input.payload.announced;
    uint64_t tolerated = DISCARD_MAX + (announced == S3_SIZE_UNKNOWN ? 0 : announced);
    return exchange->input.discarded <= tolerated;
}

static enum pull_result request_on_pull(void *request, struct blob **ret)
{
    return s3_output_pull(request, ret);
}

static void request_on_transferred(void *request, size_t sent, size_t received)
{
    s3_metrics_note_bytes(request, sent, received);
}

static void request_on_ended(void *request)
{
    struct s3_exchange *exchange = request;
    exchange->gone = true;
    exchange->connection = NULL;
    s3_metrics_note(exchange);
    if (exchange->ended) {
        s3_exchange_free(exchange);
        return;
    }
    if (!exchange->input.is_complete)
        s3_input_fail(exchange, S3_INCOMPLETE_BODY);
    s3_exchange_schedule(exchange);
}

static const struct request_handlers handlers = {.on_headers = request_on_headers,
                                                 .on_step = request_on_step,
                                                 .has_room = request_has_room,
                                                 .on_piece = request_on_piece,
                                                 .on_pull = request_on_pull,
                                                 .on_transferred = request_on_transferred,
                                                 .on_ended = request_on_ended};

void s3_trace(struct s3_request *request, const char *operation, const char *from, const char *to)
{
    const struct s3_server *server = s3_exchange_of(request)->server;
    char line[512];
    if (!server->traces || server->node == NULL)
        return;
    snprintf(line, sizeof line, "%s %s %.100s/%.300s: %s -> %s", operation, request->id,
             request->bucket, request->key, from, to);
    node_log(server->node, LOG_DEBUG, line);
}

/* ---- start and stop ---- */

static int check_options(const struct options_more *options, char *error, size_t error_size)
{
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.";
    const char *domain = options->s3_domain;
    size_t size = domain ? strlen(domain) : 0;
    if ((domain || options->s3_cert) && options->s3 == NULL) {
        snprintf(error, error_size, "%s needs --s3", domain ? "--s3-domain" : "--s3-cert");
        return -EINVAL;
    }
    if (domain && (size > DOMAIN_MAX || strspn(domain, letters) != size || domain[0] == '.' ||
                   strspn(domain, "0123456789.") == size || domain[size - 1] == '.')) {
        snprintf(error, error_size,
                 "--s3-domain %.200s: must be a host name without a port, such as s3.example.org",
                 domain);
        return -EINVAL;
    }
    if (options->s3 && s3_checksum_missing()) {
        snprintf(error, error_size, "--s3: S3 needs %s, which OpenSSL does not provide here",
                 s3_checksum_missing());
        return -ENOTSUP;
    }
    return 0;
}

static void server_on_running(void *arg)
{
    struct s3_server *server = arg;
    s3_server_shared(server, &s3_upload_expiry);
    server->lifecycle = s3_lifecycle_start(server->node, &server->pool.config);
}

static struct s3_server *server_new(struct toystore *node, const char *domain)
{
    struct s3_server *server = base_alloc(sizeof *server);
    server->node = node;
    server->domain = domain ? base_string(slice_str(domain)) : NULL;
    server->traces = driver_core(node->driver)->config.log_level >= LOG_DEBUG;
    server->next_id = (uint64_t)toystore_wall_ns();
    vfs_pool_init(&server->pool, &server->node, (struct vfs_config){.durable = true, .strict = 1});
    s3_parking_init(&server->parking, &server->pool);
    s3_keyring_init(&server->keyring, &server->pool.config.face);
    md5_queue_init(&server->md5_queue, node, sysconf(_SC_NPROCESSORS_ONLN));
    list_init(&server->exchanges);
    return server;
}

int s3_server_start(struct toystore *node, const struct options_more *options,
                    struct s3_server **ret, char *error, size_t error_size)
{
    struct listener_address address;
    *ret = NULL;
    int status = check_options(options, error, error_size);
    if (status < 0 || options->s3 == NULL)
        return status;
    struct s3_server *server = server_new(node, options->s3_domain);
    struct admission_config files = {
        .server = ADMISSION_S3,
        .certificate_file = options->s3_cert ? options->s3_cert : options->http_cert,
        .certificate_option = options->s3_cert ? "--s3-cert" : "--http-cert"};
    status = listener_parse_address("--s3", options->s3, &address, error, error_size);
    if (status == 0)
        status = admission_begin(&server->admission, node, &files, error, error_size);
    struct connection_config serving = {.certificate = admission_certificate(&server->admission),
                                        .memory = CONNECTION_MEMORY,
                                        .handlers = &handlers,
                                        .server = server};
    if (status == 0)
        status = listener_start(&server->listener, node, &address, &serving, error, error_size);
    if (status < 0) {
        s3_server_free(server);
        return status;
    }
    s3_metrics_register();
    toystore_after(node, 0, server_on_running, server);
    *ret = server;
    return 0;
}

bool s3_server_drain(struct s3_server *server, enum listener_step step)
{
    if (server == NULL)
        return true;
    s3_lifecycle_pause(server->lifecycle, step != LISTENER_SERVES);
    if (!listener_drain(&server->listener, step) || !list_empty(&server->exchanges))
        return false;
    s3_parking_clear(&server->parking);
    return true;
}

void s3_server_free(struct s3_server *server)
{
    /* An interrupted handler or a parked vfs has files open, which cannot be closed without the
     * node. Its memory is given up, and this reference tells leak checkers so. */
    static struct s3_server *volatile interrupted;
    if (server == NULL)
        return;
    server->node = NULL;
    LIST_ITEMS (struct s3_exchange, exchange, &server->exchanges, link)
        if (exchange->gone && exchange->ended)
            s3_exchange_free(exchange);
    listener_stop(&server->listener);
    for (size_t i = 0; i < S3_SHARED_MAX && server->shared[i].kind; i++)
        server->shared[i].kind->destroy(server->shared[i].state);
    s3_lifecycle_free(server->lifecycle);
    vfs_pool_abandon(&server->pool);
    s3_keyring_free(&server->keyring);
    admission_free(&server->admission);
    free(server->domain);
    if (list_empty(&server->exchanges) && server->parking.count == 0)
        free(server);
    else
        interrupted = server;
    (void)interrupted;
}
