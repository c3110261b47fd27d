/* listener: runs libmicrohttpd on the node's loop, for one listening socket. The loop watches its
 * descriptor and runs its timeouts as timers. A request that waits for the node is suspended. */
#ifndef TOYSTORE_FS_HTTP_LISTENER_H
#define TOYSTORE_FS_HTTP_LISTENER_H

#include <toystore/toystore.h>

#include <gnutls/abstract.h>
#include <microhttpd.h>
#include <sys/socket.h>

#include "http/clients.h"

struct listener_address {
    const char *option, *text; /* for messages: "--http", and its value */
    struct sockaddr_storage socket;
    char host[300];
};

/* Parses [ADDR:]PORT; ADDR is 127.0.0.1 when it is not given. Returns 0, or -EINVAL with a message
 * that names the option. */
int listener_parse_address(const char *option, const char *text, struct listener_address *ret,
                           char *error, size_t error_size);

struct listener_config {
    gnutls_certificate_retrieve_function3 *certificate; /* for HTTPS; NULL: plain HTTP */
    size_t memory; /* per connection, for the headers and for each piece of a body */
    /* The callbacks of libmicrohttpd, and their first argument. `on_target` may be NULL. */
    void *(*on_target)(void *arg, const char *target, struct MHD_Connection *connection);
    MHD_AccessHandlerCallback on_request;
    MHD_RequestCompletedCallback on_ended;
    void *arg;
};

struct listener {
    struct toystore *node;
    struct MHD_Daemon *daemon;
    uint64_t timer;
    struct clients clients;
    bool closed; /* a connection was closed in the current run */
    struct list lingering;
    unsigned lingering_count;
};

/* Starts listening at `address` and serving HTTP on the node's loop. Returns 0, or a negative errno
 * with a message that names the option. */
int listener_start(struct listener *listener, struct toystore *node,
                   const struct listener_address *address, const struct listener_config *config,
                   char *error, size_t error_size);
/* Stops the server, which ends all requests and closes all connections. Call it after the node has
 * been freed, when no connection is suspended. Accepts a zeroed listener. */
void listener_stop(struct listener *listener);

/* Resumes a suspended connection. */
void listener_resume(struct listener *listener, struct MHD_Connection *connection);
/* Marks a connection as having a request in progress, or as idle. */
void listener_set_busy(struct MHD_Connection *connection, bool busy);
/* Marks the connection to stay open for up to 10 s after its response, discarding input. Use it for
 * a response that is sent before the request's body was read. Closing at once would reset the
 * connection, and the client would lose the response. */
void listener_linger(struct MHD_Connection *connection);

#endif
