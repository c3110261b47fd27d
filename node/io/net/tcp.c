/* tcp: listens, connects and closes; which connection is which.
 *
 * Enters from io/driver.c and from libuv; leaves to io/net/tcp_stream.c, and to the core as
 * EVENT_OPENED and EVENT_CLOSED. */
#include "io/net/tcp.h"
#include "io/net/tcp_window.h"

#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { BACKLOG = 512, SWEEP_MS = 500, LOOK_MS = 1000 };

static struct slice id_slice(const uint64_t *id)
{
    return slice_of(id, sizeof *id);
}

static struct tcp_conn *find(const struct tcp *tcp, uint64_t id)
{
    return map_get(&tcp->conns, id_slice(&id));
}

int tcp_init(struct tcp *tcp, struct driver *driver)
{
    *tcp = (struct tcp){.driver = driver};
    list_init(&tcp->all);
    list_init(&tcp->dirty);
    list_init(&tcp->waiting);
    list_init(&tcp->greeting);
    list_init(&tcp->sending);
    uv_timer_init(&driver->loop, &tcp->sweep);
    uv_timer_init(&driver->loop, &tcp->look);
    tcp->sweep.data = tcp->look.data = tcp;
    return 0;
}

static struct tcp_conn *conn_new(struct tcp *tcp, uint64_t id)
{
    struct tcp_conn *conn = base_alloc(sizeof *conn);
    conn->tcp = tcp;
    conn->id = id;
    uv_tcp_init(&tcp->driver->loop, &conn->handle);
    conn->handle.data = conn;
    conn->handles = 1;
    conn->stream.fd = -1;
    map_put(&tcp->conns, id_slice(&id), conn);
    list_push_back(&tcp->all, &conn->all);
    if (id & CONN_INBOUND)
        tcp->inbound_count++;
    return conn;
}

static void on_closed(uv_handle_t *handle)
{
    struct tcp_conn *conn = handle->data;
    if (--conn->handles > 0)
        return;
    for (size_t i = 0; i < conn->out.count; i++)
        blob_unref(&conn->out.items[i].blob);
    free(conn->out.items);
    stream_close(&conn->stream);
    free(conn);
}

void tcp_conn_release(struct tcp_conn *conn)
{
    assert(conn->closing && !conn->is_lent);
    if (!conn->connecting)
        tcp_conn_write_last(conn);
    list_remove(&conn->sending);
    uv_close(conn->stream.fd >= 0 ? (uv_handle_t *)&conn->poll : (uv_handle_t *)&conn->handle,
             on_closed);
}

static void greeting_ends(struct tcp_conn *conn)
{
    if (!list_linked(&conn->greeting))
        return;
    list_remove(&conn->greeting);
    conn->tcp->greeting_count--;
}

void tcp_conn_close(struct tcp_conn *conn, bool tell)
{
    struct tcp *tcp = conn->tcp;
    uint64_t id = conn->id;
    if (conn->closing)
        return;
    conn->closing = true;
    if (id & CONN_INBOUND)
        tell = tell && !conn->connecting;
    else
        tcp_greet_otherwise(conn);
    greeting_ends(conn);
    map_remove(&tcp->conns, id_slice(&id));
    list_remove(&conn->all);
    list_remove(&conn->dirty);
    list_remove(&conn->turn);
    list_remove(&conn->sending);
    if (id & CONN_INBOUND)
        tcp->inbound_count--;
    if (conn->connecting)
        tcp->connecting_count--;
    if (!conn->is_lent)
        tcp_conn_release(conn);
    if (tell)
        driver_event(tcp->driver, &(struct core_event){
                                      .type = EVENT_CLOSED, .conn = id, .status = conn->refusal});
}

static void set_patience(const struct tcp_conn *conn, unsigned timeout_ms)
{
    setsockopt(conn->stream.fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
}

/* Moves the connected socket from libuv to the stream, because a libuv stream cannot be lent to
 * another thread. Returns 0 or a negative errno. Connections stay open for days: small frames leave
 * at once, and a peer whose machine is gone is noticed. */
static int start_stream(struct tcp_conn *conn)
{
    uv_os_fd_t fd;
    uv_tcp_nodelay(&conn->handle, 1);
    uv_tcp_keepalive(&conn->handle, 1, 10);
    int status = uv_fileno((uv_handle_t *)&conn->handle, &fd);
    if (status == 0 && (fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)) < 0)
        status = -errno;
    if (status == 0 && (status = uv_poll_init(&conn->tcp->driver->loop, &conn->poll, fd)) < 0)
        close(fd);
    if (status < 0)
        return status;
    conn->poll.data = conn;
    conn->handles++;
    conn->stream.fd = fd;
    uv_close((uv_handle_t *)&conn->handle, on_closed);
    set_patience(conn, UNACKED_TIMEOUT_MS);
    tcp_conn_go_on(conn);
    return 0;
}

/* ---- peers that read slowly ---- */

/* TCP_USER_TIMEOUT also runs while the peer's kernel answers that it has no room. A program that
 * reads slowly is not gone: it gets more time, until there is room again. */
static void on_look(uv_timer_t *timer)
{
    struct tcp *tcp = timer->data;
    LIST_EACH(link, &tcp->sending)
    {
        struct tcp_conn *conn = container_of(link, struct tcp_conn, sending);
        enum tcp_window window = tcp_window_state(conn->stream.fd);
        if (conn->unread != (window == WINDOW_CLOSED)) {
            conn->unread = !conn->unread;
            set_patience(conn, conn->unread ? UNREAD_TIMEOUT_MS : UNACKED_TIMEOUT_MS);
        }
        if (window == WINDOW_IDLE)
            list_remove(&conn->sending);
    }
    if (list_empty(&tcp->sending))
        uv_timer_stop(timer);
}

void tcp_conn_sent(struct tcp_conn *conn)
{
    struct tcp *tcp = conn->tcp;
    if (list_linked(&conn->sending))
        return;
    if (list_empty(&tcp->sending))
        uv_timer_start(&tcp->look, on_look, LOOK_MS, LOOK_MS);
    list_push_back(&tcp->sending, &conn->sending);
}

/* ---- until the core hears of it ---- */

static void on_sweep(uv_timer_t *timer)
{
    struct tcp *tcp = timer->data;
    uint64_t now = uv_now(&tcp->driver->loop);
    LIST_EACH(link, &tcp->all)
    {
        struct tcp_conn *conn = container_of(link, struct tcp_conn, all);
        if (conn->connecting && now - conn->connecting_since_ms >= CONNECT_TIMEOUT_MS)
            tcp_conn_close(conn, true);
    }
    if (tcp->connecting_count == 0)
        uv_timer_stop(timer);
}

static void opening(struct tcp_conn *conn)
{
    struct tcp *tcp = conn->tcp;
    conn->connecting = true;
    conn->connecting_since_ms = uv_now(&tcp->driver->loop);
    if (tcp->connecting_count++ == 0)
        uv_timer_start(&tcp->sweep, on_sweep, SWEEP_MS, SWEEP_MS);
}

void tcp_conn_opened(struct tcp_conn *conn)
{
    const struct tls *tls = conn->stream.tls;
    char *right = tls ? tls_peer_scope(tls) : NULL;
    struct core_event event = {.type = EVENT_OPENED,
                               .conn = conn->id,
                               .from = conn->peer,
                               .client_only = tls && tls_is_client(tls),
                               .right = right};
    conn->connecting = false;
    conn->tcp->connecting_count--;
    greeting_ends(conn);
    driver_event(conn->tcp->driver, &event);
    free(right);
}

/* Who says nothing costs a descriptor, for a moment; and strangers do not crowd members out. */
static void wait_for_greeting(struct tcp_conn *conn)
{
    struct tcp *tcp = conn->tcp;
    list_push_back(&tcp->greeting, &conn->greeting);
    if (++tcp->greeting_count > GREETING_MAX)
        tcp_conn_close(container_of(tcp->greeting.next, struct tcp_conn, greeting), false);
}

/* ---- inbound ---- */

static void on_inbound(uv_stream_t *listener, int status)
{
    struct tcp *tcp = listener->data;
    if (status < 0 || tcp->driver->closing)
        return;
    struct tcp_conn *conn = conn_new(tcp, CONN_INBOUND | ++tcp->inbound_id);
    struct sockaddr_storage peer = {0};
    int size = sizeof peer;
    status = uv_accept(listener, (uv_stream_t *)&conn->handle);
    if (status == 0 && tcp->inbound_count > CONNECTIONS_MAX) {
        driver_log(tcp->driver, 1, "refused a connection: the limit of %d inbound connections "
                                   "is reached",
                   CONNECTIONS_MAX);
        status = UV_EMFILE;
    }
    if (status == 0)
        status = uv_tcp_getpeername(&conn->handle, (struct sockaddr *)&peer, &size);
    if (status == 0)
        status = start_stream(conn);
    if (status < 0) {
        tcp_conn_close(conn, false);
        return;
    }
    address_from_socket((struct sockaddr *)&peer, &conn->peer);
    opening(conn);
    if (tcp->driver->guard)
        wait_for_greeting(conn);
    else
        tcp_conn_opened(conn);
}

static void stop_listening(struct tcp *tcp, uv_tcp_t *handle)
{
    /* The handle is used again only after its close has been seen. */
    uv_close((uv_handle_t *)handle, NULL);
    uv_run(&tcp->driver->loop, UV_RUN_NOWAIT);
}

static int listen_on(struct tcp *tcp, uv_tcp_t *handle, const char *host, uint16_t port)
{
    struct address address = {.port = port};
    struct sockaddr_storage socket;
    memcpy(address.host, host, strnlen(host, sizeof address.host - 1));
    int status = address_to_socket(&address, &socket);
    if (status < 0)
        return status;
    uv_tcp_init(&tcp->driver->loop, handle);
    handle->data = tcp;
    status = uv_tcp_bind(handle, (struct sockaddr *)&socket, 0);
    if (status == 0)
        status = uv_listen((uv_stream_t *)handle, BACKLOG, on_inbound);
    if (status < 0)
        stop_listening(tcp, handle);
    return status;
}

int tcp_listen(struct tcp *tcp, size_t listener, const char *host, uint16_t *port)
{
    uv_tcp_t *handle = &tcp->listeners[listener];
    const char *here = tcp->driver->options.host_here;
    struct address address;
    struct sockaddr_storage socket;
    int size = sizeof socket;
    int status = listen_on(tcp, handle, host, *port);
    if (status < 0)
        return status;
    status = uv_tcp_getsockname(handle, (struct sockaddr *)&socket, &size);
    if (status < 0) {
        stop_listening(tcp, handle);
        return status;
    }
    address_from_socket((struct sockaddr *)&socket, &address);
    *port = address.port;
    tcp->listens_here[listener] = here[0] && listen_on(tcp, &tcp->here[listener], here, *port) == 0;
    return 0;
}

void tcp_unlisten(struct tcp *tcp, size_t listener)
{
    stop_listening(tcp, &tcp->listeners[listener]);
    if (tcp->listens_here[listener])
        stop_listening(tcp, &tcp->here[listener]);
}

/* ---- outbound ---- */

static void on_connected(uv_connect_t *request, int status)
{
    struct tcp_conn *conn = request->data;
    if (conn->closing)
        return;
    if (status < 0 || start_stream(conn) < 0) {
        tcp_conn_close(conn, true);
        return;
    }
    tcp_greet(conn);
}

/* Others know this node by one address: what it sends comes from there, too. */
static void bind_source(struct tcp_conn *conn, const struct sockaddr_storage *to)
{
    struct address self = {.port = 0};
    struct sockaddr_storage source;
    memcpy(self.host, conn->tcp->driver->options.host, sizeof self.host);
    if (address_to_socket(&self, &source) == 0 && source.ss_family == to->ss_family)
        uv_tcp_bind(&conn->handle, (struct sockaddr *)&source, 0);
}

void tcp_connect(struct tcp *tcp, uint64_t id, const struct address *to)
{
    struct sockaddr_storage socket;
    struct tcp_conn *conn = conn_new(tcp, id);
    conn->peer = *to;
    int status = address_to_socket(to, &socket);
    if (status == 0) {
        bind_source(conn, &socket);
        conn->connect.data = conn;
        status =
            uv_tcp_connect(&conn->connect, &conn->handle, (struct sockaddr *)&socket, on_connected);
    }
    if (status < 0) {
        tcp_conn_close(conn, true);
        return;
    }
    opening(conn);
}

/* ---- frames out, closing ---- */

void tcp_send(struct tcp *tcp, uint64_t id, struct blob **head, struct blob **body)
{
    struct tcp_conn *conn = find(tcp, id);
    if (conn == NULL)
        return; /* it broke meanwhile, and the core has heard or will hear */
    tcp_conn_add(conn, head);
    tcp_conn_add(conn, body);
    if (tcp_conn_unsent(conn) > OUT_BYTES_MAX) {
        driver_log(tcp->driver, 1, "closed the connection to %s: its peer does not read",
                   conn->peer.host);
        tcp_conn_close(conn, true);
    }
}

void tcp_close(struct tcp *tcp, uint64_t id)
{
    struct tcp_conn *conn = find(tcp, id);
    if (conn != NULL)
        tcp_conn_close(conn, false);
}

void tcp_flush(struct tcp *tcp)
{
    for (struct list *link; (link = list_pop_front(&tcp->dirty)) != NULL;)
        tcp_conn_write(container_of(link, struct tcp_conn, dirty));
}

bool tcp_go_on(struct tcp *tcp)
{
    struct list now;
    list_init(&now);
    LIST_EACH(link, &tcp->waiting)
    {
        if (!tcp_conn_round_has_ended(container_of(link, struct tcp_conn, turn)))
            continue;
        list_remove(link);
        list_push_back(&now, link);
    }
    bool any = !list_empty(&now);
    while (!list_empty(&now))
        tcp_conn_go_on(container_of(now.next, struct tcp_conn, turn));
    return any;
}

bool tcp_unsent(const struct tcp *tcp)
{
    LIST_EACH(link, &tcp->all)
    {
        if (tcp_conn_unsent(container_of(link, struct tcp_conn, all)) > 0)
            return true;
    }
    return false;
}

void tcp_close_all(struct tcp *tcp)
{
    LIST_EACH(link, &tcp->all)
    tcp_conn_close(container_of(link, struct tcp_conn, all), false);
}

void tcp_free(struct tcp *tcp)
{
    map_free(&tcp->conns);
    map_free(&tcp->plain);
    free(tcp->scratch);
    blob_unref(&tcp->gather);
}
