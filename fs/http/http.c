/* http: the life of one HTTP request, from its headers to its response. */
#include "base/name_quoting.h"
#include "http/request_state.h"

#include "http/cluster_health.h"
#include "http/percent_encoding.h"
#include "http/headers.h"
#include "http/listener.h"
#include "http/snapshot_view.h"
#include "http/vfs_pool.h"
#include "options/options.h"
#include "secret/secrets.h"

#include <arpa/inet.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct http {
    struct toystore *node; /* the node that runs the server; NULL once it has been freed */
    struct vfs_pool pool;
    struct listener listener;
    struct admission admission;
    struct list exchanges;
    struct cluster_cache *cluster;
};

struct toystore *http_node(struct http *http)
{
    return http->node;
}

struct cluster_cache *http_cluster_cache(struct http *http)
{
    return http->cluster;
}

/* ---- one exchange ---- */

static void exchange_free(struct exchange *exchange)
{
    /* Closing a file may send requests, which is impossible once the node has been freed. */
    bool cut_off = exchange->http->node == NULL && exchange->file != NULL;
    if (!exchange->gone || exchange->asked > 0 || cut_off)
        return;
    list_remove(&exchange->link);
    if (exchange->response)
        MHD_destroy_response(exchange->response);
    blob_unref(&exchange->body);
    blob_unref(&exchange->piece);
    vfs_close(exchange->file); /* an upload that broke off changes nothing */
    archive_free(exchange->archive);
    listing_free(exchange->rows);
    versions_free(exchange->versions);
    snapshot_view_free(exchange->snapshot);
    if (exchange->vfs)
        vfs_pool_give(&exchange->http->pool, exchange->vfs);
    free(exchange->host);
    free(exchange->path);
    free(exchange);
}

void exchange_wake(struct exchange *exchange)
{
    exchange->waits = false;
    if (exchange->gone)
        exchange_free(exchange);
    else
        connection_resume(exchange->connection);
}

void exchange_submit(struct exchange *exchange, const struct toystore_request *request,
                     toystore_done_fn *done)
{
    int error = toystore_submit(exchange->http->node, request, done, exchange);
    if (error < 0) {
        reply_error(exchange, error);
        return;
    }
    exchange->asked++;
    exchange->waits = true;
}

void exchange_submit_done(struct exchange *exchange)
{
    exchange->asked--;
}

struct vfs *exchange_call(struct exchange *exchange)
{
    if (exchange->vfs == NULL && exchange->snapshot == NULL)
        exchange->vfs = vfs_pool_take(&exchange->http->pool);
    exchange->asked++;
    /* The next piece of a streamed body arrives meanwhile. */
    if (!exchange->streams)
        exchange->waits = true;
    return exchange->snapshot ? snapshot_view_vfs(exchange->snapshot) : exchange->vfs;
}

void exchange_read_snapshot(struct exchange *exchange, uint64_t time_us)
{
    assert(exchange->asked == 0 && exchange->file == NULL);
    snapshot_view_free(exchange->snapshot);
    exchange->snapshot = snapshot_view_new(&exchange->http->pool, time_us);
}

bool exchange_returned(struct exchange *exchange)
{
    bool gone = exchange->gone;
    exchange->asked--;
    exchange_free(exchange);
    return !gone;
}

struct header_list {
    const char *name;
    struct buf *out;
    unsigned lines;
};

static enum MHD_Result add_header_line(void *cls, enum MHD_ValueKind kind, const char *name,
                                       const char *value)
{
    struct header_list *list = cls;
    (void)kind;
    if (strcasecmp(name, list->name) == 0 && value) {
        buf_append(list->out, ",", list->lines++ > 0);
        buf_append(list->out, value, strlen(value));
    }
    return MHD_YES;
}

unsigned exchange_header_list(const struct exchange *exchange, const char *name, struct buf *out)
{
    struct header_list list = {name, out, 0};
    MHD_get_connection_values(connection_library(exchange->connection), MHD_HEADER_KIND,
                              add_header_line, &list);
    return list.lines;
}

const char *exchange_header(const struct exchange *exchange, const char *name)
{
    return MHD_lookup_connection_value(connection_library(exchange->connection), MHD_HEADER_KIND,
                                       name);
}

const char *exchange_argument(const struct exchange *exchange, const char *name)
{
    return MHD_lookup_connection_value(connection_library(exchange->connection),
                                       MHD_GET_ARGUMENT_KIND, name);
}

bool exchange_has_argument(const struct exchange *exchange, const char *name)
{
    return MHD_lookup_connection_value_n(connection_library(exchange->connection),
                                         MHD_GET_ARGUMENT_KIND, name, strlen(name), NULL,
                                         NULL) == MHD_YES;
}

static enum http_method method_of(const char *word)
{
    static const char *const words[] = {"GET", "HEAD", "PUT", "DELETE", "POST"};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (strcmp(word, words[i]) == 0)
            return (enum http_method)i;
    return HTTP_OTHER;
}

/* Writes the client's address as text. An IPv4 client of an IPv6 socket gets its IPv4 address. */
static void client_address(struct MHD_Connection *connection, char ret[INET6_ADDRSTRLEN])
{
    const void *address =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    const struct sockaddr_in *v4 = address;
    const struct sockaddr_in6 *v6 = address;
    if (v4->sin_family == AF_INET)
        inet_ntop(AF_INET, &v4->sin_addr, ret, INET6_ADDRSTRLEN);
    else if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr))
        inet_ntop(AF_INET, &v6->sin6_addr.s6_addr[12], ret, INET6_ADDRSTRLEN);
    else
        inet_ntop(AF_INET6, &v6->sin6_addr, ret, INET6_ADDRSTRLEN);
}

static struct exchange *exchange_new(struct http *http, struct connection *connection,
                                     const char *url, const char *method)
{
    struct exchange *exchange = base_alloc(sizeof *exchange);
    struct slice authority;
    bool absolute = target_read(&url, &authority);
    *exchange = (struct exchange){.http = http,
                                  .connection = connection,
                                  .method = method_of(method),
                                  .path = base_string(slice_str(url + (*url == '/'))),
                                  .began_ns = toystore_now_ns(),
                                  .body_size = UINT64_MAX};
    list_push_back(&http->exchanges, &exchange->link);
    client_address(connection_library(connection), exchange->client);
    const char *host = exchange_header(exchange, "Host");
    if (absolute || host)
        exchange->host = base_string(absolute ? authority : slice_str(host));
    const char *length = exchange_header(exchange, "Content-Length");
    if (exchange_header(exchange, "Transfer-Encoding") == NULL) /* which overrides the length */
        exchange->body_size = length ? strtoull(length, NULL, 10) : 0;
    return exchange;
}

/* Returns true if libmicrohttpd can decode the body's transfer coding. */
static bool supports_coding(const struct exchange *exchange)
{
    const char *coding = exchange_header(exchange, "Transfer-Encoding");
    return coding == NULL || strcasecmp(coding, "chunked") == 0;
}

/* Returns true if the request has exactly one Host header, or is HTTP/1.0 and has none (RFC 9112,
 * section 3.2). */
static bool has_one_host(const struct exchange *exchange, const char *version)
{
    struct buf hosts = {0};
    unsigned lines = exchange_header_list(exchange, "Host", &hosts);
    buf_free(&hosts);
    return lines == 1 || (lines == 0 && strcmp(version, MHD_HTTP_VERSION_1_0) == 0);
}

/* Queues the response if it is ready, or suspends the connection if the exchange is waiting.
 * libmicrohttpd accepts a response before or after the body, but closes the connection if it gets
 * one in between. */
static enum MHD_Result queue_response(struct exchange *exchange)
{
    if (exchange->waits)
        connection_wait(exchange->connection);
    if (exchange->response == NULL || exchange->answered || exchange->waits)
        return MHD_YES;
    exchange->answered = true;
    return connection_respond(exchange->connection, exchange->status, exchange->response);
}

/* Serves a path below HTTP_TREE, the read-only view for programs that copy whole trees: strips the
 * prefix, serves GET and HEAD as for any file, and refuses other methods. */
static void serve_tree(struct exchange *exchange, size_t prefix)
{
    bool reads = exchange->method == HTTP_GET || exchange->method == HTTP_HEAD;
    exchange->tree = true;
    memmove(exchange->path, exchange->path + prefix, strlen(exchange->path + prefix) + 1);
    if (reads)
        files_serve(exchange);
    else
        reply_error(exchange, -EPERM);
}

static void serve(struct exchange *exchange)
{
    if (starts_with(exchange->path, HTTP_TREE))
        serve_tree(exchange, strlen(HTTP_TREE));
    else if (starts_with(exchange->path, ".toystore/"))
        control_serve(exchange);
    else if (exchange->method == HTTP_POST)
        form_serve(exchange);
    else
        files_serve(exchange);
}

/* ---- handlers of the connection ---- */

static void *request_on_headers(void *server, struct connection *connection,
                                const struct request_line *line)
{
    struct http *http = server;
    struct exchange *exchange = exchange_new(http, connection, line->path, line->method);
    admission_reload(&http->admission);
    if (!has_one_host(exchange, line->version))
        reply_problem(exchange, 400, "the request must have exactly one Host header");
    else if (!admission_check(&http->admission, exchange))
        ;
    else if (*line->path == '\0') /* see escape_decode_text() */
        reply_problem(exchange, 400, "the path contains a malformed %%XX escape or a NUL byte");
    else if (!supports_coding(exchange))
        reply_problem(exchange, 501, "only the Transfer-Encoding chunked is supported");
    else
        files_begin(exchange);
    return exchange;
}

/* Serves the request at the end of its body, and queues the response when it is ready. */
static enum MHD_Result request_on_step(void *request)
{
    struct exchange *exchange = request;
    if (exchange->phase == EXCHANGE_HEADERS) {
        exchange->phase = EXCHANGE_BODY;
    } else if (exchange->phase == EXCHANGE_BODY) {
        exchange->phase = EXCHANGE_RECEIVED;
        if (exchange->streams)
            upload_body(exchange);
        else if (exchange->response == NULL)
            serve(exchange);
    }
    return queue_response(exchange);
}

/* A streamed body begins only once its file is open, because the headers are needed until then. */
static bool request_has_room(void *request)
{
    const struct exchange *exchange = request;
    return exchange->response || (exchange->body == NULL && (!exchange->streams || exchange->file));
}

static bool request_on_piece(void *request, struct blob *piece)
{
    static_assert((size_t)VALUE_MAX <= CONNECTION_PIECE_SIZE,
                  "only a streamed body has two pieces");
    struct exchange *exchange = request;
    blob_unref(&exchange->body); /* which was not needed, because there is a response */
    exchange->body = piece;
    if (exchange->streams)
        upload_body(exchange);
    return true;
}

static enum pull_result request_on_pull(void *request, struct blob **ret)
{
    struct exchange *exchange = request;
    return exchange->archive ? archive_pull(exchange, ret) : download_pull(exchange, ret);
}

static void request_on_transferred(void *request, size_t sent, size_t received)
{
    metrics_note_bytes(request, sent, received);
}

static void request_on_ended(void *request)
{
    struct exchange *exchange = request;
    metrics_note(exchange);
    exchange->gone = true;
    exchange_free(exchange);
}

static const struct request_handlers handlers = {.on_headers = request_on_headers,
                                                 .on_step = request_on_step,
                                                 .has_room = request_has_room,
                                                 .on_piece = request_on_piece,
                                                 .on_pull = request_on_pull,
                                                 .on_transferred = request_on_transferred,
                                                 .on_ended = request_on_ended};

/* ---- responses ---- */

void reply_header(struct exchange *exchange, const char *name, const char *value)
{
    MHD_add_response_header(exchange->response, name, value);
}

/* Adds the content type, and headers that keep stored content from acting as this origin. */
static void add_common_headers(struct exchange *exchange, const char *type)
{
    reply_header(exchange, "Content-Type", type);
    reply_header(exchange, "X-Content-Type-Options", "nosniff");
    reply_header(exchange, "Cross-Origin-Resource-Policy", "same-origin");
    reply_header(exchange, "Referrer-Policy", "no-referrer");
}

void reply_text(struct exchange *exchange, unsigned status, const char *type, struct slice text)
{
    union {
        const uint8_t *bytes;
        void *memory;
    } data = {.bytes = text.data}; /* is copied */
    exchange->status = status;
    metrics_note_bytes(exchange, exchange->method == HTTP_HEAD ? 0 : text.size, 0);
    exchange->response =
        MHD_create_response_from_buffer(text.size, data.memory, MHD_RESPMEM_MUST_COPY);
    add_common_headers(exchange, type);
    reply_header(exchange, "Cache-Control", "no-store");
}

void reply_problem(struct exchange *exchange, unsigned status, const char *format, ...)
{
    char line[600];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    struct buf body = {0};
    const char *text = quote_text(line);
    buf_append(&body, text, strlen(text));
    buf_append(&body, "\n", 1);
    reply_text(exchange, status, "text/plain; charset=utf-8", buf_slice(&body));
    buf_free(&body);
}

static const struct {
    int error;
    unsigned status;
    const char *text; /* the error message for the client; NULL: use the message of the vfs */
} error_rows[] = {
    {-ENOENT, 404, "no file or directory has this name"},
    {-EISDIR, 409, "this is a directory; its URL ends with a slash"},
    {-ENOTDIR, 409, "a component of the path is not a directory; HTTP follows no symbolic links"},
    {-ELOOP, 409, "this is a symbolic link, which HTTP does not follow"},
    {-ENXIO, 409, "this is a FIFO, socket or device, which has no stored contents"},
    {-EAGAIN, 409, NULL},
    {-EEXIST, 412, "precondition failed: the file exists"},
    {-ECANCELED, 412, "precondition failed: the file is missing or has another version"},
    {-EINVAL, 400, "the path has an empty component, \".\" or \"..\""},
    {-EPERM, 403, "names below .toystore/ are reserved and cannot be changed"},
    {-ENAMETOOLONG, 414, "the path is longer than 4095 bytes, or a component longer than 255"},
    {-EFBIG, 413, "the file is too large"},
    {-ENOSPC, 507, NULL},
    {-EDQUOT, 507, "the quota of an enclosing directory is used up; see toystore quota"},
    {-ETIMEDOUT, 504, NULL}};

static void reply_with_reason(struct exchange *exchange, int error, const char *why)
{
    size_t i = 0;
    while (i < ARRAY_COUNT(error_rows) && error_rows[i].error != error)
        i++;
    bool known = i < ARRAY_COUNT(error_rows);
    reply_problem(exchange, known ? error_rows[i].status : 503, "%s",
                  known && error_rows[i].text ? error_rows[i].text : why);
}

void reply_error(struct exchange *exchange, int error)
{
    reply_with_reason(exchange, error, strerror(-error));
}

void reply_failure(struct exchange *exchange, const struct vfs_result *result)
{
    if (result->status == TOYSTORE_EXPIRED)
        reply_problem(exchange, 410, "%s", toystore_status_meaning(TOYSTORE_EXPIRED));
    else
        reply_with_reason(exchange, result->error, result->why);
}

/* ---- start-up ---- */

int http_start(struct toystore *node, const struct http_config *config, struct http **ret,
               char *error, size_t error_size)
{
    struct listener_address address;
    struct http *http = base_alloc(sizeof *http);
    http->node = node;
    vfs_pool_init(&http->pool, &http->node, (struct vfs_config){0});
    list_init(&http->exchanges);
    http->cluster = cluster_cache_new(&http->node);
    int status = listener_parse_address("--http", config->address, &address, error, error_size);
    if (status == 0) {
        snprintf(http->admission.host, sizeof http->admission.host, "%s", address.host);
        struct admission_config files = {.server = ADMISSION_HTTP,
                                         .secret_file = config->secret_file,
                                         .certificate_file = config->certificate,
                                         .certificate_option = "--http-cert"};
        status = admission_begin(&http->admission, node, &files, error, error_size);
    }
    struct connection_config serving = {.certificate = admission_certificate(&http->admission),
                                        .memory = HEADERS_MAX,
                                        .handlers = &handlers,
                                        .server = http};
    if (status == 0)
        status = listener_start(&http->listener, node, &address, &serving, error, error_size);
    if (status < 0)
        http_free(http);
    else
        *ret = http;
    return status;
}

int http_start_from_options(struct toystore *node, const struct options_more *options,
                            struct http **ret, char *error, size_t error_size)
{
    bool use_default = options->secret_file == NULL && access(SECRET_FILE, R_OK) == 0;
    struct http_config config = {.address = options->http,
                                 .secret_file = use_default ? SECRET_FILE : options->secret_file,
                                 .certificate = options->http_cert};
    return http_start(node, &config, ret, error, error_size);
}

bool http_drain(struct http *http, enum listener_step step)
{
    return http == NULL || (listener_drain(&http->listener, step) && list_empty(&http->exchanges));
}

void http_free(struct http *http)
{
    if (http == NULL)
        return;
    http->node = NULL;
    listener_stop(&http->listener);
    vfs_pool_abandon(&http->pool);
    admission_free(&http->admission);
    cluster_cache_free(http->cluster);
    free(http);
}
