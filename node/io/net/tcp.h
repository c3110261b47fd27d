/* tcp: a connection, for the two files that serve it. */
#ifndef TOYSTORE_IO_TCP_H
#define TOYSTORE_IO_TCP_H

#include "io/driver_priv.h"
#include "secret/guard.h"
#include "wire/frame.h"

/* Bytes to send: a shared blob, or one of our own that small pieces are gathered in. */
struct tcp_piece {
    struct blob *blob;
    size_t size;
    bool gathering;
};

struct tcp_conn {
    struct tcp *tcp;
    uint64_t id;
    uv_tcp_t handle;
    uv_connect_t connect;
    struct list all, dirty, turn, greeting, sending;
    struct buf in; /* the beginning of a frame whose end has not come yet */
    struct frame_scanner scanner;
    struct tcp_piece *out; /* of this turn */
    size_t out_count, out_capacity, out_bytes;
    struct address peer;
    struct tls *tls; /* NULL: what is said can be read on the way */
    uint64_t connecting_since_ms;
    int refusal;     /* the status of EVENT_CLOSED */
    bool connecting; /* the core has not heard that it is open */
    bool closing;
    bool paused;  /* not read while its answers are not */
    bool unread;  /* the peer's window is closed: UNREAD_TIMEOUT_MS holds */
    bool waiting; /* more frames have arrived than a turn takes */
};

void tcp_conn_opened(struct tcp_conn *conn); /* tells the core */
/* Gives the frames in bytes that came, and keeps the rest. */
void tcp_conn_arrived(struct tcp_conn *conn, struct slice bytes);
/* Sends these as they are, and empties the buffer, which may stay. */
void tcp_conn_send_now(struct tcp_conn *conn, struct buf *bytes);

/* ---- tls_handshake.c: who is it? ---- */

/* We have reached somebody: shows who we are, if that is wanted. */
void tcp_greet(struct tcp_conn *conn);
/* It is closed: how is the next one to the same address to begin? */
void tcp_greet_otherwise(struct tcp_conn *conn);
/* The first bytes of an inbound connection under a guard. False: it is closed. */
bool tcp_greeted(struct tcp_conn *conn, struct slice first);
/* Bytes of a connection with TLS have come; or of one that begins, none. */
void tcp_secured(struct tcp_conn *conn, struct slice bytes);
/* Sends what is gathered so that nobody can read it on the way. */
void tcp_secure(struct tcp_conn *conn);
/* Closes; `tell`: the core hears of it. */
void tcp_conn_close(struct tcp_conn *conn, bool tell);
void tcp_conn_read(struct tcp_conn *conn);  /* begins to read */
void tcp_conn_go_on(struct tcp_conn *conn); /* gives the next turn's share of frames */
void tcp_conn_write(struct tcp_conn *conn); /* sends what is gathered */
void tcp_conn_sent(struct tcp_conn *conn);  /* bytes were given to the kernel */
/* Gives back what has been sent. */
void tcp_pieces_free(struct tcp *tcp, struct tcp_piece *pieces, size_t count);
size_t tcp_conn_unsent(const struct tcp_conn *conn);

#endif
