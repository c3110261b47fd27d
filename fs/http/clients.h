/* clients: tracks the server's connections, and frees the slots of closed and idle ones. */
#ifndef TOYSTORE_FS_HTTP_CLIENTS_H
#define TOYSTORE_FS_HTTP_CLIENTS_H

#include "base/list.h"

enum { CONNECTIONS = 256 }; /* concurrent; further ones wait in the listen queue */

struct clients {
    struct list all;
    unsigned count;
    uint64_t looked_ns;
};

struct client {
    struct list link;
    int fd;
    uint64_t silent_ns; /* idle since this time; 0: a request is in progress */
    bool lingers;       /* see listener_linger() */
};

struct client *client_new(struct clients *clients, int fd, uint64_t now_ns);
void client_free(struct clients *clients, struct client *client);

/* Makes libmicrohttpd notice disconnected clients, and closes idle connections at the connection
 * limit. Call it after each run of the server, and again after the number of ms that it returns. */
unsigned clients_check(struct clients *clients, uint64_t now_ns);

#endif
