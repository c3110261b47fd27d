/* tcp: a connection, for the files that serve it. */
#ifndef TOYSTORE_IO_TCP_H
#define TOYSTORE_IO_TCP_H

#include "io/driver_priv.h"
#include "io/net/stream.h"

struct tcp_conn {
    struct tcp *tcp;
    uint64_t id;
    uv_tcp_t handle; /* only to connect or accept; the stream then takes its socket */
    uv_connect_t connect;
    uv_poll_t poll;
    int events;       /* that `poll` waits for */
    unsigned handles; /* of those two, that libuv has not finished closing */
    struct list all, dirty, turn, greeting, sending;
    struct stream stream;
    struct pieces out; /* for the stream, once it has sent what it has */
    struct address peer;
    uint64_t connecting_since_ms;
    int refusal;     /* the status of EVENT_CLOSED */
    bool connecting; /* the core has not heard that it is open */
    bool closing;
    bool paused;          /* not read while its answers are not */
    bool unread;          /* the peer's window is closed: UNREAD_TIMEOUT_MS holds */
    bool has_large_input; /* the socket probably has a part of a large frame */

    uint64_t round_end;    /* the driver's `actions_done` at which the round ends (tcp_stream.c) */
    unsigned round_frames; /* given to the core in this round, counted up to FRAMES_PER_TURN */

    /* While a bulk thread has the stream, the loop uses only its `fd` and whether it has `tls`. */
    struct job job;
    bool is_lent;
    bool lent_reads;
    size_t lent_unsent;

    bool guard_changed; /* while it was lent or connecting; see tcp_guard_changed() */
};

/* ---- tcp.c ---- */

void tcp_conn_opened(struct tcp_conn *conn); /* tells the core */
/* Closes; `tell`: the core hears of it. */
void tcp_conn_close(struct tcp_conn *conn, bool tell);
/* Ends a connection that is closing, once its stream is not lent. */
void tcp_conn_release(struct tcp_conn *conn);
void tcp_conn_sent(struct tcp_conn *conn); /* bytes were given to the kernel */

/* ---- tls_handshake.c: who is it? ---- */

/* We have reached somebody: shows who we are, if that is wanted. */
void tcp_greet(struct tcp_conn *conn);
/* It is closed: how is the next one to the same address to begin? */
void tcp_greet_otherwise(struct tcp_conn *conn);
/* Looks at the first bytes of an inbound connection under a guard. Returns true if they may be
 * read now. */
bool tcp_greeted(struct tcp_conn *conn);
/* Closes the connection, and returns false, if the guard has changed and no longer accepts it. */
bool tcp_conn_check_guard(struct tcp_conn *conn);

/* ---- tcp_stream.c ---- */

/* Queues bytes to send, and takes the reference. `*blob` may be NULL. */
void tcp_conn_add(struct tcp_conn *conn, struct blob **blob);
/* Returns true if the actions that were queued at the start of its round have been carried out. */
bool tcp_conn_round_has_ended(const struct tcp_conn *conn);
/* Gives the core one turn's share of the received frames. */
void tcp_conn_go_on(struct tcp_conn *conn);
/* Ends the connection's turn: sends, and then lends the stream, polls it, or closes it. */
void tcp_conn_write(struct tcp_conn *conn);
/* Sends as much as the socket takes at once. The stream must not be lent. */
void tcp_conn_write_last(struct tcp_conn *conn);
size_t tcp_conn_unsent(const struct tcp_conn *conn);

#endif
