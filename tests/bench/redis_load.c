/* redis_load: what rpc_load does to toystore, for Redis: so many clients, each with one request of
 * 1 KiB in flight; a put waits until one replica has it. Prints operations a second, as JSON.
 *
 *     redis_load HOST PORT put|get COUNT CLIENTS
 *
 * Keys are load-0 .. load-9999 in turn, so that `get` finds what `put` left. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { KEYS = 10000, VALUE_SIZE = 1024, CLIENTS_MAX = 64, ROOM = VALUE_SIZE + 256 };

/* What comes back when all is well: the count of replicas, one digit; the value's size and the
 * value. */
#define PUT_ANSWER "+OK\r\n:N\r\n"
#define GET_ANSWER "$1024\r\n"

struct client {
    pthread_t thread;
    int fd;
    bool put;
    unsigned first, step, end; /* of the requests, this client's */
};

static void die(const char *what)
{
    perror(what);
    exit(2);
}

static int dial(const char *host, const char *port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
    if (inet_pton(AF_INET, host, &to.sin_addr) != 1)
        die("HOST must be a numeric IPv4 address");
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&to, sizeof to) != 0)
        die("connect");
    int one = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    return fd;
}

static size_t request(const struct client *client, unsigned number, char out[ROOM])
{
    char key[32];
    int length = snprintf(key, sizeof key, "load-%u", number % KEYS);
    if (!client->put)
        return (size_t)snprintf(out, ROOM, "*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", length, key);
    return (size_t)snprintf(out, ROOM,
                            "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%0*d\r\n"
                            "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n",
                            length, key, VALUE_SIZE, VALUE_SIZE, 7);
}

static void take_answer(const struct client *client)
{
    char in[ROOM];
    size_t size = client->put ? sizeof PUT_ANSWER - 1 : sizeof GET_ANSWER - 1 + VALUE_SIZE + 2;
    for (size_t have = 0; have < size;) {
        ssize_t n = read(client->fd, in + have, sizeof in - have);
        if (n <= 0)
            die("read");
        have += (size_t)n;
        if (in[0] == '-' || (!client->put && have > 1 && in[1] == '-')) {
            fprintf(stderr, "redis_load: %.*s\n", (int)have, in);
            exit(1);
        }
    }
    if (client->put ? in[6] < '1' : memcmp(in, GET_ANSWER, sizeof GET_ANSWER - 1) != 0) {
        fprintf(stderr, "redis_load: an answer that does not fit\n");
        exit(1);
    }
}

static void *work(void *arg)
{
    const struct client *client = arg;
    char out[ROOM];
    for (unsigned i = client->first; i < client->end; i += client->step) {
        size_t size = request(client, i, out);
        if (write(client->fd, out, size) != (ssize_t)size)
            die("write");
        take_answer(client);
    }
    return NULL;
}

static double now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

int main(int argc, char **argv)
{
    static struct client clients[CLIENTS_MAX];
    unsigned count = argc == 6 ? (unsigned)atoi(argv[4]) : 0;
    unsigned many = argc == 6 ? (unsigned)atoi(argv[5]) : 0;
    if (count == 0 || many == 0 || many > CLIENTS_MAX) {
        fprintf(stderr, "usage: redis_load HOST PORT put|get COUNT CLIENTS\n");
        return 2;
    }
    for (unsigned i = 0; i < many; i++) {
        clients[i] = (struct client){.fd = dial(argv[1], argv[2]),
                                     .put = strcmp(argv[3], "put") == 0,
                                     .first = i,
                                     .step = many,
                                     .end = count};
    }
    double start = now();
    for (unsigned i = 0; i < many; i++) {
        if (pthread_create(&clients[i].thread, NULL, work, &clients[i]) != 0)
            die("pthread_create");
    }
    for (unsigned i = 0; i < many; i++)
        pthread_join(clients[i].thread, NULL);
    printf("{\"per_second\": %.0f}\n", count / (now() - start));
    return 0;
}
