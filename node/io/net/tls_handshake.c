/* tls_handshake: the TLS handshake that authenticates peers when the cluster has a secret, and the
 * encryption and decryption of frames. */
#include "io/net/tcp.h"

#include <stdio.h>

enum {
    PIECE_SIZE = 256 * 1024,
    PART_SIZE = 128 * 1024,
    REFUSED_EVERY_MS = 10000,
    SLACK_SIZE = 4096
};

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
    conn->tls = tls_new(guard, false);
    if (conn->tls)
        tcp_secured(conn, slice_of(NULL, 0));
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
    if (conn->tls == NULL)
        map_remove(&tcp->plain, name);
    else if (!tls_ready(conn->tls))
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
        tcp_conn_send_now(conn, &answer);
        buf_free(&answer);
    }
    if (tcp->refused_ms == 0 || now_ms - tcp->refused_ms >= REFUSED_EVERY_MS) {
        tcp->refused_ms = now_ms;
        driver_log(tcp->driver, 1, "%s is refused: it does not have the cluster's secret",
                   conn->peer.host);
    }
    tcp_conn_close(conn, false);
}

bool tcp_greeted(struct tcp_conn *conn, struct slice first)
{
    const struct guard *guard = conn->tcp->driver->guard;
    if (tls_is_handshake(first)) {
        conn->tls = tls_new(guard, true);
        if (conn->tls == NULL)
            tcp_conn_close(conn, false);
    } else if (guard_is_open(guard)) {
        tcp_conn_opened(conn);
    } else {
        refuse(conn, first);
    }
    return !conn->closing;
}

/* ---- a change of the secret ---- */

/* Returns true if `guard` accepts the connection. A peer that has sent nothing yet is checked when
 * its first bytes arrive. */
static bool may_stay(const struct tcp_conn *conn, const struct guard *guard)
{
    if (conn->tls)
        return tls_is_trusted(conn->tls, guard);
    return guard_is_open(guard) || list_linked(&conn->greeting);
}

void tcp_guard_changed(struct tcp *tcp)
{
    const struct guard *guard = tcp->driver->guard;
    LIST_EACH(link, &tcp->all)
    {
        struct tcp_conn *conn = container_of(link, struct tcp_conn, all);
        if (!may_stay(conn, guard))
            tcp_conn_close(conn, true);
    }
    if (!guard_is_open(guard))
        map_free(&tcp->plain);
}

/* ---- encryption and decryption ---- */

/* Returns the buffer to decrypt into: the connection's own if a large frame is partly received,
 * otherwise the shared scratch buffer. */
static uint8_t *decrypt_buffer(struct tcp_conn *conn, size_t *ret_size)
{
    struct tcp *tcp = conn->tcp;
    size_t least = conn->scanner.least, kept = conn->in.size;
    *ret_size = PIECE_SIZE;
    if (kept > 0 && least > kept + SLACK_SIZE && least <= FRAME_SIZE_MAX) {
        *ret_size = min_size(least - kept + SLACK_SIZE, PIECE_SIZE);
        buf_reserve(&conn->in, least - kept + SLACK_SIZE);
        return conn->in.blob->data + kept;
    }
    if (tcp->scratch_said == NULL)
        tcp->scratch_said = base_alloc(PIECE_SIZE);
    return tcp->scratch_said;
}

void tcp_secured(struct tcp_conn *conn, struct slice bytes)
{
    struct buf answer = {0};
    ssize_t got;
    do {
        size_t capacity;
        uint8_t *plain = decrypt_buffer(conn, &capacity);
        got = tls_read(conn->tls, &bytes, plain, capacity, &answer);
        tcp_conn_send_now(conn, &answer);
        buf_free(&answer);
        if (conn->connecting && tls_ready(conn->tls)) {
            tcp_conn_opened(conn);
            if (!conn->closing)
                tcp_conn_write(conn);
        }
        if (got > 0 && !conn->closing)
            tcp_conn_arrived(conn, slice_of(plain, (size_t)got));
    } while (got > 0 && !conn->closing && tls_has_pending(conn->tls));
    if (got < 0 && !conn->closing) {
        conn->refusal = -EACCES;
        tcp_conn_close(conn, true);
    }
}

/* Encrypts and sends one part, so that encryption overlaps with the transfer and decryption of the
 * previous part. Returns false if the connection has failed. */
static bool send_part(struct tcp_conn *conn, struct slice part, bool last)
{
    struct buf *sealed = &conn->tcp->sealed;
    if (!tls_write(conn->tls, part, sealed)) {
        sealed->size = 0;
        return false;
    }
    if (last || sealed->size >= PART_SIZE)
        tcp_conn_send_now(conn, sealed);
    return !conn->closing;
}

void tcp_secure(struct tcp_conn *conn)
{
    struct tcp_piece *pieces = conn->out;
    size_t count = conn->out_count;
    bool good = true;
    for (size_t i = 0; good && i < count; i++) {
        struct slice rest = slice_of(pieces[i].blob->data, pieces[i].size);
        while (good && rest.size > 0) {
            size_t size = min_size(rest.size, PART_SIZE);
            struct slice part = slice_of(rest.data, size);
            rest = slice_of(rest.data + size, rest.size - size);
            good = send_part(conn, part, rest.size == 0 && i + 1 == count);
        }
    }
    conn->out_count = 0;
    tcp_pieces_free(conn->tcp, pieces, count);
    if (!good)
        tcp_conn_close(conn, true);
}
