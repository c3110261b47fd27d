#include "http/listener.h"

#include "http/escape.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    IDLE_TIMEOUT_S = 60, /* an idle connection is closed after this time */
    LINGER_MS = 10000,
    LINGERING_MAX = 64
};

/* ---- connections whose input is discarded after their response ---- */

struct lingering {
    struct list link;
    struct listener *listener;
    int fd;
    uint64_t timer;
};

static void lingering_end(void *arg)
{
    struct lingering *lingering = arg;
    struct listener *listener = lingering->listener;
    if (listener->node)
        toystore_watch(listener->node, lingering->fd, NULL, NULL);
    close(lingering->fd);
    list_remove(&lingering->link);
    listener->lingering_count--;
    free(lingering);
}

static void lingering_on_readable(void *arg, int fd)
{
    struct lingering *lingering = arg;
    char discarded[65536];
    ssize_t size = recv(fd, discarded, sizeof discarded, MSG_DONTWAIT);
    if (size > 0 || (size < 0 && (errno == EAGAIN || errno == EINTR)))
        return;
    toystore_cancel(lingering->listener->node, lingering->timer);
    lingering_end(lingering);
}

/* Starts a lingering close: keeps the socket open through a duplicate of `fd`, which libmicrohttpd
 * is about to close, and discards its input for up to LINGER_MS. Does nothing if LINGERING_MAX
 * sockets already linger. */
static void lingering_begin(struct listener *listener, int fd)
{
    int copy = listener->lingering_count < LINGERING_MAX ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;
    if (copy < 0)
        return;
    struct lingering *lingering = base_alloc(sizeof *lingering);
    *lingering = (struct lingering){.listener = listener, .fd = copy};
    list_push_back(&listener->lingering, &lingering->link);
    listener->lingering_count++;
    shutdown(copy, SHUT_WR);
    lingering->timer = toystore_after(listener->node, LINGER_MS, lingering_end, lingering);
    toystore_watch(listener->node, copy, lingering_on_readable, lingering);
}

/* ---- the loop ---- */

static void run(void *arg);

static void run_after(struct listener *listener, unsigned ms)
{
    if (listener->timer)
        toystore_cancel(listener->node, listener->timer);
    listener->timer = toystore_after(listener->node, ms, run, listener);
}

static void run(void *arg)
{
    struct listener *listener = arg;
    MHD_UNSIGNED_LONG_LONG ms;
    if (listener->timer)
        toystore_cancel(listener->node, listener->timer);
    listener->timer = 0;
    listener->closed = false;
    MHD_run(listener->daemon);
    unsigned check_ms = clients_check(&listener->clients, toystore_now_ns());
    if (listener->closed)
        run_after(listener, 0);
    else if (MHD_get_timeout(listener->daemon, &ms) == MHD_YES)
        run_after(listener, (unsigned)min_u64(ms, check_ms));
}

/* Creates the client state when a connection opens. When it closes, frees that state, starts a
 * lingering close if one was requested, and requests another run of libmicrohttpd. At its
 * connection limit libmicrohttpd stops listening until its next run after a close; when all
 * connections close at once, nothing else causes that run. */
static void on_connection(void *cls, struct MHD_Connection *connection, void **client,
                          enum MHD_ConnectionNotificationCode what)
{
    struct listener *listener = cls;
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        *client = client_new(&listener->clients, fd, toystore_now_ns());
        return;
    }
    if (((struct client *)*client)->lingers && listener->node)
        lingering_begin(listener, ((struct client *)*client)->fd);
    client_free(&listener->clients, *client);
    listener->closed = true;
}

static struct client *client_of(struct MHD_Connection *connection)
{
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static void on_readable(void *arg, int fd)
{
    (void)fd;
    run(arg);
}

void listener_resume(struct listener *listener, struct MHD_Connection *connection)
{
    MHD_resume_connection(connection);
    run_after(listener, 0);
}

void listener_set_busy(struct MHD_Connection *connection, bool busy)
{
    client_of(connection)->silent_ns = busy ? 0 : toystore_now_ns();
}

void listener_linger(struct MHD_Connection *connection)
{
    client_of(connection)->lingers = true;
}

/* ---- start-up ---- */

static int parse_address(const char *text, struct sockaddr_storage *ret, char *host,
                         size_t host_size)
{
    const char *colon = strrchr(text, ':'), *digits = colon ? colon + 1 : text;
    char *end;
    unsigned long port = strtoul(digits, &end, 10);
    snprintf(host, host_size, "%.*s", colon ? (int)(colon - text) : 9, colon ? text : "127.0.0.1");
    size_t size = strlen(host);
    if (size > 1 && host[0] == '[' && host[size - 1] == ']') {
        memmove(host, host + 1, size - 2);
        host[size - 2] = '\0';
    }
    struct sockaddr_in *v4 = (struct sockaddr_in *)ret;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)ret;
    if (*digits < '0' || *digits > '9' || *end || port == 0 || port > UINT16_MAX)
        return -EINVAL;
    if (inet_pton(AF_INET, host, &v4->sin_addr) == 1) {
        v4->sin_family = AF_INET;
        v4->sin_port = htons((uint16_t)port);
    } else if (inet_pton(AF_INET6, host, &v6->sin6_addr) == 1) {
        v6->sin6_family = AF_INET6;
        v6->sin6_port = htons((uint16_t)port);
    } else {
        return -EINVAL;
    }
    return 0;
}

int listener_parse_address(const char *option, const char *text, struct listener_address *ret,
                           char *error, size_t error_size)
{
    *ret = (struct listener_address){.option = option, .text = text};
    int status = parse_address(text, &ret->socket, ret->host, sizeof ret->host);
    if (status < 0)
        snprintf(error, error_size, "%s %.100s: must be [ADDR:]PORT, where ADDR is an IP address",
                 option, text);
    return status;
}

static size_t unescape(void *cls, struct MHD_Connection *connection, char *text)
{
    (void)cls;
    (void)connection;
    return escape_decode_text(text);
}

/* Opens a non-blocking socket that listens at the address, and returns it or a negative errno.
 * libmicrohttpd could open it, but some of its versions do not report why that failed. SO_REUSEADDR
 * allows a restart right after a stop. */
static int listen_at(const struct sockaddr_storage *at)
{
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)at;
    bool is_v6 = at->ss_family == AF_INET6;
    int yes = 1, v6_only = is_v6 && !IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr);
    socklen_t size = is_v6 ? sizeof *v6 : sizeof(struct sockaddr_in);
    int fd = socket(at->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
        (!is_v6 || setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &v6_only, sizeof v6_only) == 0) &&
        bind(fd, (const struct sockaddr *)at, size) == 0 && listen(fd, SOMAXCONN) == 0)
        return fd;
    int error = -errno;
    close(fd);
    return error;
}

/* Starts libmicrohttpd on the listening socket `fd`, which it takes over. Returns false on
 * failure. */
static bool start_daemon(struct listener *listener, const struct listener_config *config, int fd)
{
    union {
        gnutls_certificate_retrieve_function3 *function;
        void *pointer;
    } certificate = {.function = config->certificate};
    struct MHD_OptionItem secure[] = {{MHD_OPTION_HTTPS_CERT_CALLBACK2, 0, certificate.pointer},
                                      {MHD_OPTION_END, 0, NULL}};
    struct MHD_OptionItem none[] = {{MHD_OPTION_END, 0, NULL}};
    unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME;
    flags |= config->certificate ? (unsigned)MHD_USE_TLS : 0;
    listener->daemon = MHD_start_daemon(
        flags, 0, NULL, NULL, config->on_request, config->arg, MHD_OPTION_LISTEN_SOCKET, fd,
        MHD_OPTION_URI_LOG_CALLBACK, config->on_target, config->arg, MHD_OPTION_NOTIFY_COMPLETED,
        config->on_ended, config->arg, MHD_OPTION_NOTIFY_CONNECTION, on_connection, listener,
        MHD_OPTION_CONNECTION_LIMIT, (unsigned)CONNECTIONS, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        config->memory, MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_TIMEOUT_S,
        MHD_OPTION_UNESCAPE_CALLBACK, unescape, NULL, MHD_OPTION_ARRAY,
        config->certificate ? secure : none, MHD_OPTION_END);
    return listener->daemon != NULL;
}

int listener_start(struct listener *listener, struct toystore *node,
                   const struct listener_address *address, const struct listener_config *config,
                   char *error, size_t error_size)
{
    *listener = (struct listener){.node = node};
    list_init(&listener->clients.all);
    list_init(&listener->lingering);
    int fd = listen_at(&address->socket);
    if (fd < 0 || !start_daemon(listener, config, fd)) {
        snprintf(error, error_size, "%s %.100s: %s%s", address->option, address->text,
                 fd < 0 ? strerror(-fd) : "libmicrohttpd did not start; it needs epoll and TLS",
                 fd == -EACCES ? "; a port below 1024 needs CAP_NET_BIND_SERVICE" : "");
        return fd < 0 ? fd : -ENOTSUP;
    }
    const union MHD_DaemonInfo *info =
        MHD_get_daemon_info(listener->daemon, MHD_DAEMON_INFO_EPOLL_FD);
    toystore_watch(node, info->epoll_fd, on_readable, listener);
    run_after(listener, 0);
    return 0;
}

void listener_stop(struct listener *listener)
{
    if (listener->daemon == NULL)
        return;
    listener->node = NULL;
    MHD_stop_daemon(listener->daemon);
    LIST_EACH(link, &listener->lingering)
    {
        lingering_end(container_of(link, struct lingering, link));
    }
}
