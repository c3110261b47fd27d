/* listener: accepts the connections of one listening socket, and bounds their number. */
#ifndef TOYSTORE_FS_HTTP_LISTENER_H
#define TOYSTORE_FS_HTTP_LISTENER_H

#include "base/list.h"
#include "http/connection.h"
#include "http/shutdown_steps.h"

struct listener_address {
    /* Name and value of the address option, such as "--http", for messages. */
    const char *option, *text;
    struct sockaddr_storage socket;
    char host[300];
};

/* Parses [ADDR:]PORT; ADDR is 127.0.0.1 when it is not given. Returns 0, or -EINVAL with a message
 * that names the option. */
int listener_parse_address(const char *option, const char *text, struct listener_address *ret,
                           char *error, size_t error_size);

struct listener {
    struct toystore *node; /* the node whose event loop serves the socket; NULL: not listening */
    struct connection_config config;
    int fd;
    bool is_accepting; /* true while the event loop polls the socket for new connections */
    uint64_t timer;
    struct list clients, lingering;
    unsigned client_count, clients_max, lingering_count;
};

/* Starts listening at `address` and serving HTTP on the node's loop. Returns 0, or a negative errno
 * with a message that names the option. */
int listener_start(struct listener *listener, struct toystore *node,
                   const struct listener_address *address, const struct connection_config *config,
                   char *error, size_t error_size);

/* Applies the shutdown step `step`, and returns true if no connection is left. Call it on the
 * node's thread, every few milliseconds until then. Accepts a zeroed listener. */
bool listener_drain(struct listener *listener, enum listener_step step);

/* Stops the server, which ends all requests and closes all connections. Call it after the node has
 * been freed. Accepts a zeroed listener. */
void listener_stop(struct listener *listener);

#endif
