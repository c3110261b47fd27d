#include "http/clients.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

enum {
    CHECK_MS = 500,
    CHECK_FULL_MS = 10, /* at the connection limit */
    IDLE_MS = 1000      /* idle time allowed at the connection limit */
};

struct client *client_new(struct clients *clients, int fd, uint64_t now_ns)
{
    struct client *client = base_alloc(sizeof *client);
    *client = (struct client){.fd = fd, .silent_ns = now_ns};
    list_push_back(&clients->all, &client->link);
    clients->count++;
    return client;
}

void client_free(struct clients *clients, struct client *client)
{
    list_remove(&client->link);
    clients->count--;
    free(client);
}

/* Makes libmicrohttpd notice closed connections. It polls edge-triggered (EPOLLET), and assumes
 * that a socket is empty after a short read. If a client has sent data and closed before that read,
 * no further event follows, and the connection would last until its timeout. Shutting down the side
 * that the client has already closed raises an event, and has no other effect. */
static void signal_hangups(const struct clients *clients)
{
    struct pollfd polls[CONNECTIONS];
    nfds_t count = 0;
    LIST_EACH(link, &clients->all)
    {
        if (count < CONNECTIONS)
            polls[count++] = (struct pollfd){.fd = container_of(link, struct client, link)->fd,
                                             .events = POLLRDHUP};
    }
    if (poll(polls, count, 0) <= 0)
        return;
    for (nfds_t i = 0; i < count; i++)
        if (polls[i].revents)
            shutdown(polls[i].fd, SHUT_RD);
}

static void close_idle(const struct clients *clients, uint64_t now_ns)
{
    LIST_EACH(link, &clients->all)
    {
        const struct client *client = container_of(link, struct client, link);
        if (client->silent_ns && now_ns - client->silent_ns > IDLE_MS * UINT64_C(1000000))
            shutdown(client->fd, SHUT_RDWR);
    }
}

unsigned clients_check(struct clients *clients, uint64_t now_ns)
{
    bool full = clients->count >= CONNECTIONS;
    unsigned every_ms = full ? CHECK_FULL_MS : CHECK_MS;
    if (now_ns - clients->looked_ns < every_ms * UINT64_C(1000000))
        return every_ms;
    clients->looked_ns = now_ns;
    signal_hangups(clients);
    if (full)
        close_idle(clients, now_ns);
    return every_ms;
}
