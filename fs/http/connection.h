/* connection: one client's connection to the HTTP or the S3 server.
 *
 * Each connection has its own instance of libmicrohttpd, so that it can change threads. The node's
 * loop runs it for headers and small bodies. For each piece of a body over 32 KiB, the loop lends
 * it to a worker thread (a *bulk thread*), which does the socket calls, the TLS and the copying.
 *
 * These threads are hidden from the server: its handlers run on the loop, and exchange bodies as
 * blobs. */
#ifndef TOYSTORE_FS_HTTP_CONNECTION_H
#define TOYSTORE_FS_HTTP_CONNECTION_H

#include <toystore/toystore.h>

#include <gnutls/abstract.h>
#include <microhttpd.h>
#include <sys/socket.h>

#include "base/blob.h"

struct connection;

/* The size of each piece of a request's body but the last. The file layer stores such a piece as a
 * chunk without copying it. */
enum { CONNECTION_PIECE_SIZE = 1 << 20 };

struct request_line {
    const char *method, *version;
    const char *target; /* the request target (URL) as the client sent it */
    const char *path;   /* the URL's path, percent-decoded and without the query */
};

enum pull_result {
    PULL_PIECE,
    PULL_WAIT, /* no piece is ready; `on_pull` is called again after connection_resume() */
    PULL_END,  /* a response body of unknown size has ended */
    PULL_BROKEN
};

/* A server's callbacks for one HTTP request. Each `request` argument is the value that `on_headers`
 * returned. */
struct request_handlers {
    void *(*on_headers)(void *server, struct connection *connection,
                        const struct request_line *line);
    /* Called after `on_headers`, after the end of the body, and after each connection_wait() is
     * resumed. It may queue a response, or wait. If the first call does neither, libmicrohttpd
     * sends "100 Continue", and takes no response until the body has ended. */
    enum MHD_Result (*on_step)(void *request);
    /* Returns true if the next piece of the request's body may be received. After false, it is
     * called again after connection_resume(). */
    bool (*has_room)(void *request);
    /* Takes ownership of a piece of the request's body. Returns false to close the connection. */
    bool (*on_piece)(void *request, struct blob *piece);
    /* Supplies the next piece of the body of a connection_response(). The piece must not be empty,
     * and the connection takes ownership of it. */
    enum pull_result (*on_pull)(void *request, struct blob **ret);
    /* Reports how many bytes of the bodies were sent and received since the last call. */
    void (*on_transferred)(void *request, size_t sent, size_t received);
    /* The last callback of a request: the response has been sent, or the connection is closed. */
    void (*on_ended)(void *request);
};

struct connection_config {
    /* Supplies the TLS certificate for HTTPS; NULL: plain HTTP. */
    gnutls_certificate_retrieve_function3 *certificate;
    /* Buffer bytes per connection, for the headers and for each read from the socket. */
    size_t memory;
    const struct request_handlers *handlers;
    void *server;
    bool is_closing; /* set by the listener: each response ends its connection */
};

/* ---- for a server, between `on_headers` and `on_ended` ---- */

/* Returns libmicrohttpd's connection, for the request's headers and for queueing the response. It
 * is not available while a body is transferred, except inside `on_step`. */
struct MHD_Connection *connection_library(const struct connection *connection);
/* Returns a response whose body comes from `on_pull`. `size` may be MHD_SIZE_UNKNOWN. */
struct MHD_Response *connection_response(struct connection *connection, uint64_t size);
/* Returns a response that announces `size` bytes but has no body, for HEAD. With any other method,
 * `on_pull` is called, and may abort the response. */
struct MHD_Response *connection_head_response(struct connection *connection, uint64_t size);
/* Queues the response to the request. Call it only in `on_step`. */
enum MHD_Result connection_respond(struct connection *connection, unsigned status,
                                   struct MHD_Response *response);
/* Suspends the request until connection_resume(). Call it only in `on_step`. */
void connection_wait(struct connection *connection);
/* Resumes a suspended request in the next iteration of the event loop. Does nothing for any other
 * request. */
void connection_resume(struct connection *connection);
/* Keeps the socket open for a while after the response, and discards its input. Use it for a
 * response that is sent before the request's body was read. Closing at once would reset the
 * connection, and the client would lose the response. Call it only in `on_step`. */
void connection_linger(struct connection *connection);

/* ---- for the listener ---- */

/* Reports a closed connection. After connection_linger(), `lingering_fd` is a duplicate of the
 * socket, which the callee owns; otherwise it is -1. */
typedef void connection_closed_fn(void *arg, int lingering_fd);

/* Returns false if libmicrohttpd lacks a feature that `config` needs. */
bool connection_is_supported(const struct connection_config *config);
/* Takes over the accepted socket `fd`, and serves it. Once the socket is closed, the connection
 * calls `on_closed` and frees itself. Returns NULL if the process is out of file descriptors.
 * `config` must outlive the connection. */
struct connection *connection_open(struct toystore *node, const struct connection_config *config,
                                   int fd, const struct sockaddr_storage *client,
                                   connection_closed_fn *on_closed, void *arg);
/* Returns the connection's socket, or -1 while the connection is lent to a worker thread, which may
 * close it. */
int connection_socket(const struct connection *connection);
/* Returns how long the connection has been without a request, or 0 during one. */
uint64_t connection_idle_ns(const struct connection *connection, uint64_t now_ns);
/* Closes the connection from a timer if it has been silent for too long. */
void connection_check_timeout(struct connection *connection);
/* Shuts the socket down, which aborts a request in progress. Does nothing while the connection is
 * lent to a worker thread, so repeat the call. */
void connection_break(struct connection *connection);
/* Ends the request and frees the connection, without calling `on_closed`. Call it only after the
 * node has been freed. */
void connection_abandon(struct connection *connection);

#endif
