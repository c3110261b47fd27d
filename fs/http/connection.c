/* connection: see connection.h.
 *
 * libmicrohttpd calls back on whichever thread runs it. A callback that is on the wrong thread for
 * its work *yields*: it suspends the connection, and advance() resumes it on the other one. On a
 * bulk thread, callbacks use only `struct transfer`, which the loop does not touch meanwhile. */
#include "http/connection.h"

#include "base/bulk_buffer.h"
#include "base/clock.h"
#include "http/percent_encoding.h"
#include "http/headers.h"
#include "embed/bulk_threads_for_servers.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum {
    IDLE_TIMEOUT_S = 60,
    SEND_SIZE = 256 * 1024,
    /* Longest wait of a bulk thread for the socket, so that a slow client does not occupy the
     * thread. */
    THREAD_WAIT_MS = 1,
    THREAD_TURN_MS = 5
};

/* The state of whichever thread runs libmicrohttpd. */
struct transfer {
    struct MHD_Daemon *daemon;
    struct MHD_Connection *mhd; /* libmicrohttpd's connection; NULL once it is closed */
    bool is_suspended;
    char *target; /* the URL of the latest request line */

    /* The body pieces being received and being sent; NULL: none. */
    struct blob *incoming, *outgoing;
    size_t filled, taken; /* bytes received into `incoming`, and bytes consumed from `outgoing` */
    enum { BODY_NOT_BEGUN, BODY_ARRIVING, BODY_ENDED } body;
    /* Announced body bytes that follow `incoming`; used only to size the pieces. */
    uint64_t body_left;

    /* Not yet reported to the server or the listener. */
    size_t sent, received;
    bool has_request_ended;
    int lingering_fd;
};

struct connection {
    struct toystore *node;
    const struct connection_config *config;
    connection_closed_fn *on_closed;
    void *arg;
    int fd, epoll_fd;
    bool is_watched, lingers;
    uint64_t timer;

    void *request;          /* the server's state for the current request; NULL: none */
    bool is_waiting;        /* true while the request waits for connection_resume() */
    uint64_t idle_since_ns; /* time since which the connection has had no request */
    int queued_bytes;       /* bytes in the socket's send buffer at the last timeout check */

    bool is_lent;
    struct job job;
    struct transfer transfer;
};

static void suspend(struct transfer *transfer)
{
    if (!transfer->is_suspended)
        MHD_suspend_connection(transfer->mhd);
    transfer->is_suspended = true;
}

static void resume(struct transfer *transfer)
{
    if (transfer->is_suspended)
        MHD_resume_connection(transfer->mhd);
    transfer->is_suspended = false;
}

static bool needs_thread(const struct transfer *transfer)
{
    return is_bulk(blob_slice(transfer->incoming).size) ||
           is_bulk(blob_slice(transfer->outgoing).size);
}

static bool wants_to_run(const struct transfer *transfer)
{
    MHD_UNSIGNED_LONG_LONG ms;
    return MHD_get_timeout(transfer->daemon, &ms) == MHD_YES && ms == 0;
}

/* ---- on the loop: calls of the server ---- */

static void report_progress(struct connection *connection)
{
    const struct request_handlers *handlers = connection->config->handlers;
    struct transfer *transfer = &connection->transfer;
    void *request = connection->request;
    if (request && transfer->sent + transfer->received > 0)
        handlers->on_transferred(request, transfer->sent, transfer->received);
    transfer->sent = transfer->received = 0;
    if (request && transfer->has_request_ended) {
        connection->request = NULL;
        connection->is_waiting = false;
        connection->idle_since_ns = toystore_now_ns();
        handlers->on_ended(request);
    }
    transfer->has_request_ended = false;
}

/* Passes the incoming piece of the body to `on_piece`, once it is full or the body has ended. */
static void deliver_piece(struct connection *connection)
{
    struct transfer *transfer = &connection->transfer;
    struct blob *piece = transfer->incoming;
    if (piece == NULL || (transfer->filled < piece->size && transfer->body != BODY_ENDED))
        return;
    transfer->incoming = NULL;
    piece->size = transfer->filled;
    if (!connection->config->handlers->on_piece(connection->request, piece))
        shutdown(connection->fd, SHUT_RDWR);
}

/* Allocates the next incoming piece, or makes the connection wait for the server. */
static void begin_piece(struct connection *connection)
{
    struct transfer *transfer = &connection->transfer;
    uint64_t left = transfer->body_left > 0 ? transfer->body_left : UINT64_MAX;
    connection->is_waiting = !connection->config->handlers->has_room(connection->request);
    if (connection->is_waiting)
        return;
    transfer->incoming = bulk_new((size_t)min_u64(left, CONNECTION_PIECE_SIZE));
    transfer->filled = 0;
    transfer->body_left = left - transfer->incoming->size;
}

static uint64_t announced_size(struct MHD_Connection *mhd)
{
    const char *length = MHD_lookup_connection_value(mhd, MHD_HEADER_KIND, "Content-Length");
    uint64_t size;
    bool is_known = !MHD_lookup_connection_value(mhd, MHD_HEADER_KIND, "Transfer-Encoding") &&
                    length && number_read(slice_str(length), &size);
    return is_known ? size : UINT64_MAX;
}

/* ---- on either thread: callbacks of libmicrohttpd ---- */

static void *library_on_target(void *arg, const char *target, struct MHD_Connection *mhd)
{
    struct transfer *transfer = &((struct connection *)arg)->transfer;
    (void)mhd;
    free(transfer->target);
    transfer->target = base_string(slice_str(target));
    return NULL;
}

/* Copies as much of `bytes` as fits into the incoming piece, and returns that number. */
static size_t receive(struct connection *connection, struct slice bytes)
{
    struct transfer *transfer = &connection->transfer;
    if (!connection->is_lent && !transfer->is_suspended) {
        if (transfer->body == BODY_NOT_BEGUN)
            transfer->body_left = announced_size(transfer->mhd);
        transfer->body = BODY_ARRIVING;
        deliver_piece(connection);
        if (transfer->incoming == NULL)
            begin_piece(connection);
    }
    struct blob *piece = transfer->incoming;
    size_t size = 0;
    if (piece && connection->is_lent == is_bulk(piece->size)) {
        size = min_size(bytes.size, piece->size - transfer->filled);
        memcpy(piece->data + transfer->filled, bytes.data, size);
        transfer->filled += size;
        transfer->received += size;
    }
    if (size < bytes.size || (connection->is_lent && transfer->filled == piece->size))
        suspend(transfer); /* libmicrohttpd presents the remaining bytes again */
    return size;
}

static enum MHD_Result library_on_request(void *arg, struct MHD_Connection *mhd, const char *path,
                                          const char *method, const char *version,
                                          const char *upload, size_t *upload_size, void **state)
{
    struct connection *connection = arg;
    struct transfer *transfer = &connection->transfer;
    const struct connection_config *config = connection->config;
    (void)mhd;
    (void)state;
    if (*upload_size > 0) {
        *upload_size -= receive(connection, slice_of(upload, *upload_size));
        return MHD_YES;
    }
    if (transfer->body == BODY_ARRIVING)
        transfer->body = BODY_ENDED;
    if (connection->is_lent) {
        suspend(transfer);
        return MHD_YES;
    }
    report_progress(connection);
    deliver_piece(connection);
    if (connection->request == NULL)
        connection->request = config->handlers->on_headers(
            config->server, connection,
            &(struct request_line){method, version, transfer->target, path});
    return config->handlers->on_step(connection->request);
}

/* Copies the next bytes of the response into libmicrohttpd's buffer. libmicrohttpd asks for more
 * only when it has sent all that it has taken. */
static ssize_t library_on_pull(void *arg, uint64_t offset, char *to, size_t room)
{
    struct connection *connection = arg;
    struct transfer *transfer = &connection->transfer;
    (void)offset;
    if (transfer->outgoing && transfer->taken == transfer->outgoing->size)
        blob_unref(&transfer->outgoing);
    if (transfer->outgoing == NULL && !connection->is_lent) {
        enum pull_result result =
            connection->config->handlers->on_pull(connection->request, &transfer->outgoing);
        if (result == PULL_END)
            return MHD_CONTENT_READER_END_OF_STREAM;
        if (result == PULL_BROKEN)
            return MHD_CONTENT_READER_END_WITH_ERROR;
        assert((result == PULL_PIECE) == (blob_slice(transfer->outgoing).size > 0));
        connection->is_waiting = result == PULL_WAIT;
        transfer->taken = 0;
    }
    if (transfer->outgoing == NULL || connection->is_lent != needs_thread(transfer)) {
        suspend(transfer);
        return 0;
    }
    size_t size = min_size(transfer->outgoing->size - transfer->taken, room);
    memcpy(to, transfer->outgoing->data + transfer->taken, size);
    transfer->taken += size;
    transfer->sent += size;
    return (ssize_t)size;
}

static void library_on_ended(void *arg, struct MHD_Connection *mhd, void **state,
                             enum MHD_RequestTerminationCode why)
{
    struct connection *connection = arg;
    struct transfer *transfer = &connection->transfer;
    (void)mhd;
    (void)state;
    (void)why;
    blob_unref(&transfer->incoming);
    blob_unref(&transfer->outgoing);
    transfer->body = BODY_NOT_BEGUN;
    transfer->has_request_ended = true;
    if (!connection->is_lent)
        report_progress(connection);
}

static void library_on_connection(void *arg, struct MHD_Connection *mhd, void **state,
                                  enum MHD_ConnectionNotificationCode what)
{
    struct connection *connection = arg;
    struct transfer *transfer = &connection->transfer;
    (void)state;
    transfer->mhd = what == MHD_CONNECTION_NOTIFY_STARTED ? mhd : NULL;
    if (transfer->mhd == NULL && connection->lingers) /* the library closes it next */
        transfer->lingering_fd = fcntl(connection->fd, F_DUPFD_CLOEXEC, 0);
}

static size_t library_unescape(void *arg, struct MHD_Connection *mhd, char *text)
{
    (void)arg;
    (void)mhd;
    return escape_decode_text(text);
}

/* ---- running ---- */

static void advance(struct connection *connection);

static void on_timer(void *arg)
{
    struct connection *connection = arg;
    connection->timer = 0;
    advance(connection);
}

static void on_readable(void *arg, int fd)
{
    (void)fd;
    advance(arg);
}

static void schedule(struct connection *connection)
{
    if (connection->timer == 0)
        connection->timer = toystore_after(connection->node, 0, on_timer, connection);
}

static void watch(struct connection *connection, bool is_watched)
{
    if (connection->is_watched != is_watched)
        toystore_watch(connection->node, connection->epoll_fd, is_watched ? on_readable : NULL,
                       connection);
    connection->is_watched = is_watched;
}

static void lent_run(struct job *job)
{
    struct connection *connection = container_of(job, struct connection, job);
    struct transfer *transfer = &connection->transfer;
    struct pollfd events = {.fd = connection->epoll_fd, .events = POLLIN};
    do
        MHD_run(transfer->daemon);
    while (needs_thread(transfer) && !transfer->is_suspended &&
           monotonic_ms() - job->started_ms < THREAD_TURN_MS &&
           (wants_to_run(transfer) || poll(&events, 1, THREAD_WAIT_MS) > 0));
}

static void lent_on_done(struct job *job)
{
    struct connection *connection = container_of(job, struct connection, job);
    struct transfer *transfer = &connection->transfer;
    connection->is_lent = false;
    if (needs_thread(transfer) && !transfer->is_suspended && !wants_to_run(transfer)) {
        report_progress(connection);
        watch(connection, true);
    } else {
        schedule(connection); /* which does nothing while the node stops */
    }
}

static void lend(struct connection *connection)
{
    watch(connection, false);
    connection->is_lent = true;
    connection->job = (struct job){.run = lent_run, .done = lent_on_done};
    node_offload_io(connection->node, &connection->job);
}

static void connection_free(struct connection *connection)
{
    MHD_stop_daemon(connection->transfer.daemon);
    free(connection->transfer.target);
    free(connection);
}

static void finish(struct connection *connection)
{
    watch(connection, false);
    if (connection->timer)
        toystore_cancel(connection->node, connection->timer);
    connection->on_closed(connection->arg, connection->transfer.lingering_fd);
    connection_free(connection);
}

/* Reports a bulk thread's progress to the server, and then runs libmicrohttpd once, on the loop or
 * on a bulk thread. */
static void advance(struct connection *connection)
{
    struct transfer *transfer = &connection->transfer;
    if (connection->is_lent)
        return;
    report_progress(connection);
    deliver_piece(connection);
    if (transfer->body == BODY_ARRIVING && transfer->body_left > 0 && transfer->incoming == NULL) {
        begin_piece(connection);
        if (connection->is_waiting && transfer->is_suspended)
            return;
    }
    if (!connection->is_waiting)
        resume(transfer);
    if (needs_thread(transfer)) {
        lend(connection);
        return;
    }
    MHD_run(transfer->daemon);
    report_progress(connection);
    if (transfer->mhd == NULL)
        finish(connection);
    else if (transfer->is_suspended ? !connection->is_waiting : wants_to_run(transfer))
        schedule(connection);
    else if (!transfer->is_suspended)
        watch(connection, true);
}

/* ---- for a server ---- */

struct MHD_Connection *connection_library(const struct connection *connection)
{
    assert(!connection->is_lent && !connection->transfer.has_request_ended);
    return connection->transfer.mhd;
}

struct MHD_Response *connection_response(struct connection *connection, uint64_t size)
{
    size_t block_size = (size_t)min_u64(max_u64(size, 1), SEND_SIZE);
    return MHD_create_response_from_callback(size, block_size, library_on_pull, connection, NULL);
}

struct MHD_Response *connection_head_response(struct connection *connection, uint64_t size)
{
    return MHD_create_response_from_callback(size, 1, library_on_pull, connection, NULL);
}

enum MHD_Result connection_respond(struct connection *connection, unsigned status,
                                   struct MHD_Response *response)
{
    if (connection->config->is_closing)
        MHD_add_response_header(response, MHD_HTTP_HEADER_CONNECTION, "close");
    return MHD_queue_response(connection_library(connection), status, response);
}

void connection_wait(struct connection *connection)
{
    assert(!connection->is_lent);
    connection->is_waiting = true;
    suspend(&connection->transfer);
}

void connection_resume(struct connection *connection)
{
    if (connection->is_waiting)
        schedule(connection);
    connection->is_waiting = false;
}

void connection_linger(struct connection *connection)
{
    assert(!connection->is_lent);
    connection->lingers = true;
}

/* ---- for the listener ---- */

static struct MHD_Daemon *daemon_new(const struct connection_config *config,
                                     struct connection *connection)
{
    union {
        gnutls_certificate_retrieve_function3 *function;
        void *pointer;
    } certificate = {.function = config->certificate};
    struct MHD_OptionItem secure[] = {{MHD_OPTION_HTTPS_CERT_CALLBACK2, 0, certificate.pointer},
                                      {MHD_OPTION_END, 0, NULL}};
    struct MHD_OptionItem none[] = {{MHD_OPTION_END, 0, NULL}};
    unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET;
    flags |= config->certificate ? (unsigned)MHD_USE_TLS : 0;
    return MHD_start_daemon(
        flags, 0, NULL, NULL, library_on_request, connection, MHD_OPTION_URI_LOG_CALLBACK,
        library_on_target, connection, MHD_OPTION_NOTIFY_COMPLETED, library_on_ended, connection,
        MHD_OPTION_NOTIFY_CONNECTION, library_on_connection, connection,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, config->memory, MHD_OPTION_CONNECTION_TIMEOUT,
        (unsigned)IDLE_TIMEOUT_S, MHD_OPTION_UNESCAPE_CALLBACK, library_unescape, NULL,
        MHD_OPTION_ARRAY, config->certificate ? secure : none, MHD_OPTION_END);
}

bool connection_is_supported(const struct connection_config *config)
{
    struct MHD_Daemon *daemon = daemon_new(config, NULL);
    if (daemon)
        MHD_stop_daemon(daemon);
    return daemon != NULL;
}

struct connection *connection_open(struct toystore *node, const struct connection_config *config,
                                   int fd, const struct sockaddr_storage *client,
                                   connection_closed_fn *on_closed, void *arg)
{
    struct connection *connection = base_alloc(sizeof *connection);
    struct MHD_Daemon *daemon = daemon_new(config, connection);
    *connection = (struct connection){.node = node,
                                      .config = config,
                                      .on_closed = on_closed,
                                      .arg = arg,
                                      .fd = fd,
                                      .idle_since_ns = toystore_now_ns(),
                                      .transfer = {.daemon = daemon, .lingering_fd = -1}};
    socklen_t size =
        client->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
    if (daemon == NULL) {
        close(fd);
        free(connection);
        return NULL;
    }
    if (MHD_add_connection(daemon, fd, (const struct sockaddr *)client, size) != MHD_YES) {
        connection_free(connection); /* the library has closed the socket */
        return NULL;
    }
    connection->epoll_fd = MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    schedule(connection);
    return connection;
}

int connection_socket(const struct connection *connection)
{
    return connection->is_lent || connection->transfer.mhd == NULL ? -1 : connection->fd;
}

uint64_t connection_idle_ns(const struct connection *connection, uint64_t now_ns)
{
    return connection->request ? 0 : now_ns - connection->idle_since_ns;
}

/* libmicrohttpd counts only its own sends as activity. A socket becomes writable once a third of
 * its buffer is free, which takes a slow client longer than the timeout. */
static void extend_timeout_while_draining(struct connection *connection)
{
    const struct transfer *transfer = &connection->transfer;
    int queued_bytes = 0;
    if (transfer->outgoing == NULL || transfer->is_suspended ||
        ioctl(connection->fd, TIOCOUTQ, &queued_bytes) < 0 ||
        queued_bytes == connection->queued_bytes)
        return;
    connection->queued_bytes = queued_bytes;
    /* The library restarts only a timeout that was off. */
    MHD_set_connection_option(transfer->mhd, MHD_CONNECTION_OPTION_TIMEOUT, 0U);
    MHD_set_connection_option(transfer->mhd, MHD_CONNECTION_OPTION_TIMEOUT,
                              (unsigned)IDLE_TIMEOUT_S);
}

void connection_check_timeout(struct connection *connection)
{
    if (connection_socket(connection) < 0)
        return;
    extend_timeout_while_draining(connection);
    if (wants_to_run(&connection->transfer))
        schedule(connection);
}

void connection_break(struct connection *connection)
{
    if (connection_socket(connection) >= 0)
        shutdown(connection->fd, SHUT_RDWR);
}

void connection_abandon(struct connection *connection)
{
    struct transfer *transfer = &connection->transfer;
    if (connection->is_lent) /* its thread outlived the node, and keeps the memory */
        return;
    connection->is_waiting = connection->lingers = false;
    transfer->sent = transfer->received = 0;
    resume(transfer); /* libmicrohttpd cannot stop otherwise */
    report_progress(connection);
    if (transfer->lingering_fd >= 0)
        close(transfer->lingering_fd);
    connection_free(connection);
}
