/* tls_handshake: the TLS handshake that authenticates peers when the cluster has a secret. */
#include "io/net/tcp.h"

#include <stdio.h>
#include <sys/socket.h>

enum { REFUSED_EVERY_MS = 10000, FIRST_BYTES_MAX = 4096 };

/* ---- outbound ---- */

static struct slice peer_name(const struct tcp_conn *conn, char *buffer, size_t size)
{
    int written = snprintf(buffer, size, "%s %u", conn->peer.host, conn->peer.port);
    return slice_of(buffer, min_size((size_t)written, size - 1));
}

void tcp_greet(struct tcp_conn *conn)
{
    struct tcp *tcp = conn->tcp;
    char buffer[HOST_SIZE_MAX + 8];
    const struct guard *guard = tcp->driver->guard;
    if (guard == NULL || map_get(&tcp->plain, peer_name(conn, buffer, sizeof buffer))) {
        tcp_conn_opened(conn);
        return;
    }
    conn->stream.tls = tls_new(guard, false);
    if (conn->stream.tls)
        stream_greet(&conn->stream);
    else
        tcp_conn_close(conn, true);
}

/* Records whether the next connection to this peer uses TLS or plaintext, if plaintext is allowed.
 * After a failed handshake it is plaintext, since the peer may have no secret yet. After a
 * plaintext connection it is TLS, since the peer may have one now. */
void tcp_greet_otherwise(struct tcp_conn *conn)
{
    struct tcp *tcp = conn->tcp;
    const struct guard *guard = tcp->driver->guard;
    char buffer[HOST_SIZE_MAX + 8];
    struct slice name = peer_name(conn, buffer, sizeof buffer);
    if (guard == NULL || !guard_is_open(guard))
        return;
    if (conn->stream.tls == NULL)
        map_remove(&tcp->plain, name);
    else if (conn->connecting)
        map_put(&tcp->plain, name, tcp);
}

/* ---- inbound ---- */

/* Closes a plaintext connection. If the peer has sent a request, such as Hello, it first gets an
 * error that names the reason. */
static void refuse(struct tcp_conn *conn, struct slice first)
{
    struct frame_scanner scanner = {0};
    struct frame frame;
    struct buf answer = {0};
    struct tcp *tcp = conn->tcp;
    uint64_t now_ms = uv_now(&tcp->driver->loop);
    ssize_t size = frame_scan(&scanner, first);
    if (size > 0 && frame_decode(slice_of(first.data, (size_t)size), &frame) &&
        frame.type == FRAME_REQUEST) {
        frame_error(&answer, frame.id, TOYSTORE_MISMATCH,
                    "this cluster has a secret: give its file with --secret-file");
        struct blob *reply = buf_take(&answer);
        tcp_conn_add(conn, &reply);
        tcp_conn_write_last(conn);
    }
    if (tcp->refused_ms == 0 || now_ms - tcp->refused_ms >= REFUSED_EVERY_MS) {
        tcp->refused_ms = now_ms;
        driver_log(tcp->driver, 1, "%s is refused: it does not have the cluster's secret",
                   conn->peer.host);
    }
    tcp_conn_close(conn, false);
}

bool tcp_greeted(struct tcp_conn *conn)
{
    const struct guard *guard = conn->tcp->driver->guard;
    uint8_t bytes[FIRST_BYTES_MAX];
    ssize_t size = recv(conn->stream.fd, bytes, 1, MSG_PEEK);
    if (size < 0 && (errno == EAGAIN || errno == EINTR))
        return false;
    if (size <= 0) {
        tcp_conn_close(conn, false);
    } else if (tls_is_handshake(slice_of(bytes, 1))) {
        conn->stream.tls = tls_new(guard, true);
        if (conn->stream.tls == NULL)
            tcp_conn_close(conn, false);
    } else if (guard_is_open(guard)) {
        tcp_conn_opened(conn);
    } else {
        size = recv(conn->stream.fd, bytes, sizeof bytes, 0);
        refuse(conn, slice_of(bytes, size > 0 ? (size_t)size : 0));
    }
    return !conn->closing;
}

/* ---- a change of the secret ---- */

/* Returns true if `guard` accepts the connection, whose handshake, if any, has ended. */
static bool may_stay(const struct tcp_conn *conn, const struct guard *guard)
{
    if (conn->stream.tls)
        return tls_is_trusted(conn->stream.tls, guard);
    return guard_is_open(guard);
}

bool tcp_conn_check_guard(struct tcp_conn *conn)
{
    if (conn->guard_changed && !may_stay(conn, conn->tcp->driver->guard))
        tcp_conn_close(conn, true);
    conn->guard_changed = false;
    return !conn->closing;
}

/* The core gets no event of a connection that the current guard has not accepted. A lent connection
 * is therefore checked when it returns. One in its TLS handshake is checked when the handshake
 * ends, because the peer's certificate is not known before, and OpenSSL verifies it against the
 * former guard. One that has not begun a handshake begins it under the new guard. */
void tcp_guard_changed(struct tcp *tcp)
{
    const struct guard *guard = tcp->driver->guard;
    LIST_ITEMS (struct tcp_conn, conn, &tcp->all, all) {
        conn->guard_changed = true;
        if (!conn->is_lent && !conn->connecting)
            tcp_conn_check_guard(conn);
    }
    if (!guard_is_open(guard))
        map_free(&tcp->plain);
}
