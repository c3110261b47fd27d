/* Accepts the connections of one listening socket, bounds their number, and closes idle ones; see
 * listener.h. */
#include "http/listener.h"

#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    CONNECTIONS_MAX = 256, /* open connections; further clients wait in the listen queue */
    /* File descriptors budgeted per connection. Each uses two, so two servers leave half for the
     * store. */
    DESCRIPTORS_PER_SLOT = 8,
    ACCEPTS_A_TURN = 16,
    CHECK_MS = 500,
    CHECK_FULL_MS = 10,    /* interval between checks while at the connection limit */
    IDLE_FULL_MS = 1000,   /* idle time allowed to a connection while at the connection limit */
    IDLE_CLOSING_MS = 250, /* after a longer pause, no request is likely to be on its way */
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

/* Takes over the socket `fd`, and discards its input for up to LINGER_MS. Closes it at once if
 * LINGERING_MAX sockets already linger. */
static void lingering_begin(struct listener *listener, int fd)
{
    if (listener->lingering_count == LINGERING_MAX) {
        close(fd);
        return;
    }
    struct lingering *lingering = base_alloc(sizeof *lingering);
    *lingering = (struct lingering){.listener = listener, .fd = fd};
    list_push_back(&listener->lingering, &lingering->link);
    listener->lingering_count++;
    shutdown(fd, SHUT_WR);
    lingering->timer = toystore_after(listener->node, LINGER_MS, lingering_end, lingering);
    toystore_watch(listener->node, fd, lingering_on_readable, lingering);
}

/* ---- clients ---- */

struct client {
    struct list link;
    struct listener *listener;
    struct connection *connection;
};

static void listener_on_readable(void *arg, int fd);
static void listener_on_timer(void *arg);

static void set_accepting(struct listener *listener, bool is_accepting)
{
    is_accepting = is_accepting && !listener->config.is_closing;
    if (listener->is_accepting != is_accepting)
        toystore_watch(listener->node, listener->fd, is_accepting ? listener_on_readable : NULL,
                       listener);
    listener->is_accepting = is_accepting;
}

static void schedule_check(struct listener *listener)
{
    unsigned ms = listener->client_count == listener->clients_max ? CHECK_FULL_MS : CHECK_MS;
    if (listener->timer && ms == CHECK_MS)
        return;
    if (listener->timer)
        toystore_cancel(listener->node, listener->timer);
    listener->timer = toystore_after(listener->node, ms, listener_on_timer, listener);
}

static void client_on_closed(void *arg, int lingering_fd)
{
    struct client *client = arg;
    struct listener *listener = client->listener;
    list_remove(&client->link);
    listener->client_count--;
    free(client);
    if (lingering_fd >= 0)
        lingering_begin(listener, lingering_fd);
    set_accepting(listener, true);
}

/* Returns 0 or a negative errno. */
static int accept_client(struct listener *listener)
{
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof address;
    int fd =
        accept4(listener->fd, (struct sockaddr *)&address, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0)
        return -errno;
    struct client *client = base_alloc(sizeof *client);
    client->listener = listener;
    client->connection =
        connection_open(listener->node, &listener->config, fd, &address, client_on_closed, client);
    if (client->connection == NULL) {
        free(client);
        return -EMFILE;
    }
    list_push_back(&listener->clients, &client->link);
    listener->client_count++;
    return 0;
}

/* Without a free slot, descriptor or memory, clients wait until a close or the next check. */
static void listener_on_readable(void *arg, int fd)
{
    struct listener *listener = arg;
    int error = 0;
    (void)fd;
    for (int i = 0; i < ACCEPTS_A_TURN && error == 0; i++)
        error = listener->client_count < listener->clients_max ? accept_client(listener) : -EMFILE;
    if (error == -EMFILE || error == -ENFILE || error == -ENOBUFS || error == -ENOMEM)
        set_accepting(listener, false);
    schedule_check(listener);
}

/* Makes libmicrohttpd notice input and closed connections. It polls edge-triggered (EPOLLET), and
 * assumes that a socket is empty after a short read, or when GnuTLS returns no data. That is wrong
 * if the client has closed before that read, or has sent a TLS 1.3 KeyUpdate with data behind it.
 * No further event follows, and the connection would hang until its timeout.
 *
 * Setting the default low-water mark raises an event for unread data. So does shutting down the
 * side that the client has already closed. Neither has another effect. */
static void repeat_lost_events(const struct listener *listener)
{
    struct pollfd polls[CONNECTIONS_MAX];
    nfds_t count = 0;
    LIST_ITEMS (struct client, client, &listener->clients, link) {
        int fd = connection_socket(client->connection);
        polls[count++] = (struct pollfd){.fd = fd, .events = POLLIN | POLLRDHUP};
    }
    if (poll(polls, count, 0) <= 0)
        return;
    for (nfds_t i = 0; i < count; i++) {
        const int one_byte = 1;
        if (polls[i].revents == POLLIN)
            setsockopt(polls[i].fd, SOL_SOCKET, SO_RCVLOWAT, &one_byte, sizeof one_byte);
        else if (polls[i].revents)
            shutdown(polls[i].fd, SHUT_RD);
    }
}

/* Frees the slots of clients that are disconnected or idle. */
static void listener_on_timer(void *arg)
{
    struct listener *listener = arg;
    bool is_full = listener->client_count == listener->clients_max;
    uint64_t now_ns = toystore_now_ns();
    listener->timer = 0;
    repeat_lost_events(listener);
    LIST_ITEMS (struct client, client, &listener->clients, link) {
        struct connection *connection = client->connection;
        connection_check_timeout(connection);
        if (is_full && connection_socket(connection) >= 0 &&
            connection_idle_ns(connection, now_ns) > IDLE_FULL_MS * UINT64_C(1000000))
            shutdown(connection_socket(connection), SHUT_RDWR);
    }
    set_accepting(listener, !is_full);
    if (listener->client_count > 0)
        schedule_check(listener);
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

/* Opens a non-blocking socket that listens at the address, and returns it or a negative errno.
 * SO_REUSEADDR allows a restart right after a stop. */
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

static unsigned allowed_connections(void)
{
    struct rlimit files = {.rlim_cur = RLIM_INFINITY};
    getrlimit(RLIMIT_NOFILE, &files);
    return (unsigned)min_u64(max_u64(files.rlim_cur / DESCRIPTORS_PER_SLOT, 1), CONNECTIONS_MAX);
}

int listener_start(struct listener *listener, struct toystore *node,
                   const struct listener_address *address, const struct connection_config *config,
                   char *error, size_t error_size)
{
    bool is_supported = connection_is_supported(config);
    int fd = is_supported ? listen_at(&address->socket) : -ENOTSUP;
    if (fd < 0) {
        snprintf(error, error_size, "%s %.100s: %s%s", address->option, address->text,
                 is_supported ? strerror(-fd)
                              : "libmicrohttpd did not start; it needs epoll and TLS",
                 fd == -EACCES ? "; a port below 1024 needs CAP_NET_BIND_SERVICE" : "");
        return fd;
    }
    *listener = (struct listener){
        .node = node, .config = *config, .fd = fd, .clients_max = allowed_connections()};
    list_init(&listener->clients);
    list_init(&listener->lingering);
    set_accepting(listener, true);
    return 0;
}

/* ---- the end ---- */

/* The clients in the listen queue may have sent their requests already. */
static void close_socket(struct listener *listener)
{
    while (listener->client_count < listener->clients_max && accept_client(listener) == 0)
        schedule_check(listener);
    close(listener->fd);
    listener->fd = -1;
}

bool listener_drain(struct listener *listener, enum listener_step step)
{
    if (listener->node == NULL)
        return true;
    listener->config.is_closing = step != LISTENER_SERVES;
    set_accepting(listener, listener->client_count < listener->clients_max);
    if (step == LISTENER_CLOSES && listener->fd >= 0)
        close_socket(listener);
    uint64_t now_ns = toystore_now_ns();
    LIST_ITEMS (struct client, client, &listener->clients, link) {
        struct connection *connection = client->connection;
        bool is_idle = connection_idle_ns(connection, now_ns) > IDLE_CLOSING_MS * UINT64_C(1000000);
        if (step == LISTENER_BREAKS || (step != LISTENER_SERVES && is_idle))
            connection_break(connection);
    }
    return listener->client_count == 0;
}

void listener_stop(struct listener *listener)
{
    if (listener->node == NULL)
        return;
    listener->node = NULL;
    if (listener->fd >= 0)
        close(listener->fd);
    LIST_ITEMS (struct client, client, &listener->clients, link) {
        connection_abandon(client->connection);
        free(client);
    }
    LIST_ITEMS (struct lingering, lingering, &listener->lingering, link)
        lingering_end(lingering);
}
